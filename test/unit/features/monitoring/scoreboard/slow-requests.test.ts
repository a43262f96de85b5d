/** Which requests the slow request log names, when, and how often. */

import { type Test, test } from 'tap'
import type { ScoreboardEntry } from '../../../../../src/features/monitoring/scoreboard/entry.js'
import {
  createSlowRequestLog,
  slowRequestLine,
} from '../../../../../src/features/monitoring/scoreboard/parent/slow-requests.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { useRealTimeScale } from '../../../../support/harness/time-scale.js'
import { ScriptedServer } from '../../scripted-server.js'

useRealTimeScale()

/** It is 10,000 on the monotonic clock, and a request is slow after a second. */
function setUp(t: Test) {
  new FakeClock(t).now = 10_000
  const server = new ScriptedServer({ slowAfter: 1_000 })
  const entries = new Map<number, Partial<ScoreboardEntry>>()
  const onTick = createSlowRequestLog(server.view, (kid) => entries.get(kid) as ScoreboardEntry)
  const tick = () => {
    onTick()
    return server.takeLines()
  }
  return { server, entries, tick }
}

// The fake `Date.now` is far from `timeOrigin`, as after the system's time was set.
const request = (text: string, since: number) => ({
  text,
  startedAt: performance.timeOrigin + since,
  queuedMs: 0,
})
const served = 'warn: kid 1 has served GET /a for'

// biome-ignore format: a table
for (const [situation, since, kid, stackSummary, line] of [
  ['is not slow yet', 9_001, { lastStatusAt: 9_900 }, undefined, undefined],
  ['waits in a free event loop', 9_000, { lastStatusAt: 9_101 }, undefined, `${served} 1.0 s; it waits, the event loop is free`],
  ['may be blocking its kid', 9_000, { lastStatusAt: 9_100 }, undefined, undefined],
  ['has delayed a ping briefly', 7_000, { ping: { timeoutStartedAt: 8_000 } }, undefined, undefined],
  ['has delayed a ping for long', 7_000, { ping: { timeoutStartedAt: 7_999 } }, undefined, `${served} 3.0 s; it is blocked`],
  ['blocks at a known place', 7_000, { ping: { timeoutStartedAt: 9_500 } }, 'in spin', `${served} 3.0 s; it was in spin`],
] as const) {
  test(`slow log: a request that ${situation} is ${line ? '' : 'not '}logged`, async (t) => {
    const { server, entries, tick } = setUp(t)
    server.setKid(1, kid)
    if (stackSummary !== undefined) server.activities.set(1, { stackSummary })
    entries.set(1, { running: [request('GET /a', since)] })
    t.strictSame(tick(), line === undefined ? [] : [line])
    t.strictSame(tick(), [], 'no request is logged twice')
  })
}

test('slow log: one line names the oldest request, and counts the others', async (t) => {
  const { server, entries, tick } = setUp(t)
  const ended = (durationMs: number) => ({ ...request('GET /a', 5_000), durationMs, status: 200 })
  entries.set(1, { slowest: ended(999) })
  t.strictSame(tick(), [])
  server.setKid(1, { ping: { timeoutStartedAt: 7_000 } })
  entries.set(1, { running: [request('GET /b', 6_000)], slowest: ended(1_000) })
  t.strictSame(tick(), [`${served} 1.0 s, and has answered it; 1 more are slow too`])
})

test('slow log: a request that got no response is not called answered', async (t) => {
  const { entries, tick } = setUp(t)
  entries.set(1, { slowest: { ...request('GET /a', 5_000), durationMs: 1_000, status: 499 } })
  t.strictSame(tick(), [`${served} 1.0 s, until its connection closed`])
})

test('slowRequestLine: mentions a wait only if it does not round to zero', async (t) => {
  const lineAfter = (queuedMs: number) =>
    slowRequestLine(
      { kid: 1, text: 'GET /', durationMs: 2_000, queuedMs, hasEnded: true },
      0,
      undefined,
    )
  t.notMatch(lineAfter(49)[2], 'waited')
  t.match(lineAfter(50)[2], 'after it had waited for 0.1 s')
})
