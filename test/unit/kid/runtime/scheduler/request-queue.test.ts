/** Which queued request starts next, and which are skipped. */

import { test } from 'tap'
import {
  averageTimeoutMs,
  chooseNewestRequest,
  shouldSkipRequest,
} from '../../../../../src/kid/runtime/scheduler/request-queue.js'
import type { QueuedWork } from '../../../../../src/kid/runtime/scheduler/types.js'

test('chooseNewestRequest: picks the newest request, an old one every fourth time, and closed ones last', async (t) => {
  /** A capital letter is a request whose client has closed. */
  const table: [string, number, number, number, string | undefined][] = [
    ['abc', 0, 0, 9_000, 'c'],
    ['abC', 0, 0, 0, 'b'],
    ['AB', 0, 0, 0, 'A'],
    ['', 0, 0, 0, undefined],
    ['Abc', 3, 0, 1_000, 'b'],
    ['abc', 7, 0, 1_000, 'a'],
    ['abc', 3, 0, 999, 'c'],
    ['abc', 3, 2_000, 3_999, 'c'],
    ['abc', 3, 2_000, 4_000, 'a'],
  ]
  for (const [names, startsSinceOldest, clientTimeoutMs, now, expected] of table) {
    const queue = [...names].map((name) => ({ queuedAt: 0, isDeferred: name < 'a' }) as QueuedWork)
    const request = chooseNewestRequest(queue, { startsSinceOldest, clientTimeoutMs }, now)
    t.equal(request && names[queue.indexOf(request)], expected, `${names} after ${now} ms`)
  }
})

test('averageTimeoutMs: is a moving average that ignores waits below 250 ms', async (t) => {
  const averages = [
    averageTimeoutMs(0, 250),
    averageTimeoutMs(900, 249),
    averageTimeoutMs(900, 1_900),
  ]
  t.strictSame(averages, [250, 900, 1_000])
})

test('shouldSkipRequest: skips all reads, all clients that gave up, or nothing, depending on the rule', async (t) => {
  const requests = Object.entries({
    readGivenUp: { isWrite: false, hasGivenUp: true },
    otherRead: { isWrite: false, hasGivenUp: false },
    writeGivenUp: { isWrite: true, hasGivenUp: true },
    otherWrite: { isWrite: true, hasGivenUp: false },
  })
  const skippedByRule = (['reads', 'given up', 'none'] as const).map((rule) => [
    rule,
    requests.filter(([, request]) => shouldSkipRequest(rule, request)).map(([name]) => name),
  ])
  t.strictSame(Object.fromEntries(skippedByRule), {
    reads: ['readGivenUp', 'otherRead'],
    'given up': ['readGivenUp', 'writeGivenUp'],
    none: [],
  })
})
