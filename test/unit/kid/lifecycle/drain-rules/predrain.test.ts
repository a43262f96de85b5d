/** For how long one copy keeps serving after a reload, and how long new clients then wait. */

import { test } from 'tap'
import fc from '../../../../support/harness/fast-check.js'
import {
  type ConnectionModel,
  type Scene,
  simulateDrain,
  timeoutMs,
  timerChain,
  workUntil,
} from './simulated-drain.js'

const request = (opensAt: number, endsAt = Infinity): ConnectionModel => ({
  kind: 'request',
  opensAt,
  endsAt,
})
const having = (...connections: ConnectionModel[]): Scene => ({ connections })
const answered = request(-100, 50)
const jobsEvery =
  (gapMs: number, durationMs: number, lastStartAt: number): Scene['work'] & {} =>
  (now, scope) =>
    Array.from({ length: lastStartAt / gapMs + 1 }, (_, index) => index * gapMs)
      .filter((startsAt) => startsAt <= now)
      .flatMap((startsAt) => workUntil(startsAt + durationMs, { id: startsAt })(now, scope))

interface Expected {
  /** In seconds. */
  serves: number
  pauses: number
  closed?: number[]
  refused?: number[]
  warns?: true
}

// biome-ignore format: one row a line
const rows: [title: string, scene: Scene, expected: Expected][] = [
  ['an idle app drains at once', {}, { serves: 0, pauses: 0 }],
  ['a slow request is awaited', having(request(0, 8_000)), { serves: 8, pauses: 0 }],
  ['an idle connection has its grace before the drain', having({ kind: 'keep-alive' }), { serves: 1, pauses: 0, closed: [0] }],
  ['an event stream is not awaited', having({ kind: 'events' }), { serves: 0, pauses: 0, closed: [0] }],
  ['a GET whose client has gone is awaited while that costs nothing', having({ ...request(0, 8_000), isAbandoned: true }), { serves: 8, pauses: 0 }],
  ['but it does not keep new clients waiting', { ...having({ ...request(0), isAbandoned: true }), forcedAt: 1_000 }, { serves: 1, pauses: 0, closed: [0] }],
  ['a raw connection is awaited until it is quiet', having({ kind: 'raw', activeUntil: 2_000 }), { serves: 7, pauses: 0, closed: [0] }],
  ["a WebSocket's message is awaited", { caughtUpAt: 4_000 }, { serves: 4, pauses: 0 }],
  ['a job is awaited', { work: workUntil(12_000) }, { serves: 12, pauses: 0 }],
  ['a later request is left to the drain', having(request(0, 2_000), request(1_500, 9_000)), { serves: 2, pauses: 7 }],
  ['a long poll that returns at once is left to the successor', having(request(0, 4_000), request(4_000, 8_000)), { serves: 4, pauses: 0, refused: [1] }],
  ['an endless request gets its time only once', having(request(0)), { serves: 30, pauses: 0, closed: [0], warns: true }],
  ['the same holds if the parent ends the wait late', { ...having(request(0)), forcedAt: 32_000 }, { serves: 32, pauses: 0, closed: [0], warns: true }],
  ['a later request gets its full time even then', having({ ...request(0), activeUntil: Infinity }, request(29_000, 49_000)), { serves: 30, pauses: 19, closed: [0], warns: true }],
  ['a forced drain counts the time of the wait', { ...having(request(0)), forcedAt: 10_000 }, { serves: 10, pauses: 20, closed: [0], warns: true }],
  ['a full kid drains at once', { ...having(request(0, 8_000)), isFull: true }, { serves: 0, pauses: 8 }],
  ['an app that answers nothing gets no new client', having(request(-3_000, 9_000), request(-1_500, 9_000), request(500)), { serves: 0.5, pauses: 8.5, refused: [2] }],
  ['a burst of slow requests is no hang', having(request(-2_000, 9_000), request(-1_900, 9_000), request(500, 9_000)), { serves: 9, pauses: 0 }],
  ['two slow requests beside an answered one are no hang', having(request(-1_500, 9_000), request(-400, 9_000), answered, request(3_000, 3_100)), { serves: 9, pauses: 0 }],
  ['many stalled requests are a hang, although one was answered', having(...[5, 4, 3, 2, 1].map((age) => request(-1_000 * age, 9_000)), answered, request(500)), { serves: 0.5, pauses: 8.5, refused: [6] }],
  ['work that may never end gets 3 s', { work: workUntil(Infinity, { mayNeverEnd: true }) }, { serves: 0, pauses: 3, warns: true }],
  ['a call over a broker is awaited if a stream may need its result', { ...having({ kind: 'events' }), work: workUntil(10_000, { mayNeverEnd: true, mayBeCall: true }) }, { serves: 10, pauses: 0, closed: [0] }],
  ['work that has outlasted the wait gets 3 s more', { work: workUntil(Infinity, { id: 1 }) }, { serves: 30, pauses: 3, warns: true }],
  ["work that cannot be told from a later request's keeps its time", { work: workUntil(40_000) }, { serves: 30, pauses: 10 }],
  ['the jobs of later requests do not prolong the wait, and keep their time', { work: jobsEvery(1_000, 4_000, 10_000) }, { serves: 4, pauses: 10 }],
  ['a job keeps its time in a forced drain', { work: workUntil(12_000), forcedAt: 1_000 }, { serves: 1, pauses: 11 }],
  ["a long job's last write gets 3 s of its own", { work: (now, scope) => workUntil(12_000, now < 10_000 ? {} : { mayNeverEnd: true })(now, scope), forcedAt: 1_000 }, { serves: 1, pauses: 11 }],
  ['timers that never end do not use up the timeout', { work: timerChain(500, Infinity) }, { serves: 3, pauses: 3, warns: true }],
]

const toHalfSeconds = (ms: number) => Math.round(ms / 500) / 2

for (const [title, scene, expected] of rows)
  test(`predrain: ${title}`, async (t) => {
    const outcome = simulateDrain(scene, 'no listener', 'single reload')
    const { drainedAt, exitedAt, closed, refused, warns } = outcome
    const [serves, pauses] = [drainedAt, exitedAt - drainedAt].map(toHalfSeconds)
    t.strictSame(
      { serves, pauses, closed, refused, warns },
      { closed: [], refused: [], warns: false, ...expected },
    )
  })

test('predrain: a raw connection delays a listener by 5 s, and only once', async (t) => {
  const scene = having({ kind: 'raw', activeUntil: Infinity, endsAt: 6_000 })
  const { drainedAt, exitedAt } = simulateDrain(scene, 'listener', 'single reload')
  t.strictSame([drainedAt, exitedAt].map(toHalfSeconds), [5, 6])
})

test('predrain: names what it waits for, but not in a short wait', async (t) => {
  const noticesOf = (scene: Scene) => simulateDrain(scene, 'listener', 'single reload').notices
  t.strictSame(noticesOf(having(request(0, 1_400))), [])
  t.strictSame(noticesOf({ ...having(request(0, 4_000)), work: workUntil(8_000) }), [
    'a request',
    'a job',
  ])
})

test('predrain: no request that a drain alone would finish is cut', async (t) => {
  const arbitraryRequest = fc
    .tuple(fc.integer({ min: -5_000, max: 40_000 }), fc.integer({ min: 1, max: 24_000 }))
    .map(([opensAt, durationMs]) => request(opensAt, opensAt + durationMs))
  const serves = fc.constantFrom('listener' as const, 'no listener' as const)
  fc.assert(
    fc.property(fc.array(arbitraryRequest, { maxLength: 8 }), serves, (connections, serves) => {
      const outcome = simulateDrain({ connections }, serves, 'single reload')
      const { drainedAt, exitedAt, closed, warns } = outcome
      return closed.length === 0 && !warns && drainedAt <= timeoutMs && exitedAt < 2 * timeoutMs
    }),
  )
  t.pass('for all generated requests')
})
