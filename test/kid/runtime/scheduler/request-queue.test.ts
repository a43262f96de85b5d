/** Which queued request starts next, and which are skipped. */

import t from 'tap'
import {
  averageTimeoutMs,
  chooseNewestRequest,
  shouldSkipRequest,
} from '../../../../src/kid/runtime/scheduler/request-queue.js'
import type { QueuedWork } from '../../../../src/kid/runtime/scheduler/types.js'

t.test(
  'chooseNewest: the newest, a patient client every fourth time, the closed last',
  async (t) => {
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
      const queue = [...names].map(
        (name) => ({ queuedAt: 0, isDeferred: name < 'a' }) as QueuedWork,
      )
      const request = chooseNewestRequest(queue, { startsSinceOldest, clientTimeoutMs }, now)
      t.equal(request && names[queue.indexOf(request)], expected, `${names} after ${now} ms`)
    }
  },
)

t.test('averageTimeoutMs: follows the waits of 250 ms or more', async (t) => {
  const averages = [
    averageTimeoutMs(0, 250),
    averageTimeoutMs(900, 249),
    averageTimeoutMs(900, 1_900),
  ]
  t.strictSame(averages, [250, 900, 1_000])
})

t.test('shouldSkip: an app skips no write, and a handler every client that gave up', async (t) => {
  const skips = (['reads', 'given up', 'none'] as const).map((rule) =>
    [false, true].flatMap((isWrite) =>
      [true, false].map((hasGivenUp) => Number(shouldSkipRequest(rule, { isWrite, hasGivenUp }))),
    ),
  )
  t.strictSame(
    skips.map((row) => row.join('')),
    ['1100', '1010', '0000'],
  )
})
