/** Which responses count for the new and the old release of a canary. */

import { type Test, test } from 'tap'
import type { ReportedEffect } from '../../../../../src/core/events.js'
import {
  CanarySampler,
  ReleaseTotals,
} from '../../../../../src/features/monitoring/scoreboard/parent/canary-sampler.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { responseCounts as counts, setCanary } from '../../../core/rollouts.js'
import { ScriptedServer } from '../../scripted-server.js'
import { KidEntry } from './kid-entry.js'

/** Kids 1 and 2 are old. Kid 3 is the canary, and is still warming up. */
function setUp(t: Test) {
  const clock = new FakeClock(t)
  const server = new ScriptedServer({}, { startKids: 3 })
  server.setKid(3, { generation: 2, isCanary: true, slots: 0 })
  const kids = [new KidEntry(), new KidEntry(), new KidEntry()] as const
  const sampler = new CanarySampler(server.view, (kid) => kids[kid - 1]?.readWithOutcomes())
  const { state } = server.scenario
  const emit = (type: string, kid?: number) => sampler.onEvent({ type, kid } as ReportedEffect)
  const begin = ({ generation = 2, durationMs = 0, isSideBySide = true } = {}) => {
    setCanary(state, durationMs, { generation })
    if (!isSideBySide) state.generations.current = generation
    emit('canaryBegan')
  }
  const takeResponses = () => server.dispatched.splice(0).filter(({ type }) => type === 'responses')
  return { clock, server, kids, sampler, state, emit, begin, takeResponses }
}

test('CanarySampler: counts each response since the canary began once, for the right release', async (t) => {
  const { clock, server, kids, sampler, emit, begin, takeResponses } = setUp(t)
  const [first, second, canary] = kids
  first.respond(500).respond(500).respond(500)
  begin()
  first.respond(200)
  clock.advance(25)
  t.strictSame(takeResponses(), [], 'there is nothing to compare before the new kid is up')

  server.setKid(3, { slots: 1 })
  first.respond(200)
  second.respond(502).respond(200)
  canary.respond(200).respond(500, { url: '/pay' }).respond(503, { url: '/busy' })
  emit('up', 3)
  const responses = {
    type: 'responses',
    generation: 2,
    candidate: counts(3, 1, { succeeded: 1, intentional5xx: 1 }),
    old: counts(4, 1),
    baselineFailureRate: 3 / 32,
    failingPath: 'GET /pay',
  }
  t.strictSame(takeResponses(), [{ ...responses, busiestOldKid: 2 }])
  sampler.onKidExit()
  t.strictSame(takeResponses(), [{ ...responses, busiestOldKid: undefined }])

  begin({ generation: 3 })
  sampler.onKidExit()
  t.strictSame(takeResponses(), [], 'the kid of the previous canary does not count')
  server.setKid(2, { generation: 3 })
  sampler.onKidExit()
  t.has(takeResponses(), [{ candidate: counts(0), old: counts(0), failingPath: 'GET /' }])
})

test('CanarySampler: samples more often in a reload check than in a canary, and stops afterwards', async (t) => {
  const { clock, server, sampler, state, begin, takeResponses } = setUp(t)
  server.setKid(3, { slots: 1 })
  for (const [durationMs, sampleCount] of [
    [0, 8],
    [60_000, 2],
  ]) {
    begin({ durationMs })
    clock.advance(200)
    t.equal(takeResponses().length, sampleCount)
  }
  state.rollout = undefined
  clock.advance(100)
  t.strictSame([sampler.releaseTotals, clock.timerCount], [undefined, 0])
})

test('CanarySampler: if old kids drain first, their responses of the last 10 s are the baseline', async (t) => {
  const { clock, kids, sampler, begin } = setUp(t)
  kids[0].respond(200).respond(500).respond(404)
  begin({ isSideBySide: false })
  t.strictSame(sampler.releaseTotals?.old.toResponseCounts([], 500), counts(3, 1))
  clock.now += 10_001
  begin({ isSideBySide: false })
  t.strictSame(sampler.releaseTotals?.old.toResponseCounts([], 500), counts(0))
})

test('CanarySampler: reports the recent traffic before a reload', async (t) => {
  const { clock, server, kids, sampler } = setUp(t)
  sampler.prepareChange('reload')
  kids[0].respond(200, { ended: 900 })
  kids[1].respond(200, { ended: 700 })
  sampler.prepareChange('upgrade')
  t.strictSame(server.dispatched, [])
  sampler.prepareChange('reload')
  clock.now = 800
  sampler.prepareChange('reload')
  const traffic = server.dispatched.map((event) =>
    event.type === 'traffic' ? [Math.round(event.lastAt), event.responses] : event,
  )
  t.strictSame(traffic[0], [900, 2])
  t.strictSame(traffic[1], [800, 2], 'a time in the future counts as now')
})

test('CanarySampler: a request counts as overdue only if it is far slower than the old release', async (t) => {
  for (const [oldDurationMs, expected] of [
    [1, { timedOut: 1, overdue: 1, stalled: 0 }],
    [400, { timedOut: 0, overdue: 0, stalled: 0 }],
  ] as const) {
    await t.test(`old requests take ${oldDurationMs} ms`, async (t) => {
      const { clock, server, kids, begin, takeResponses } = setUp(t)
      kids[0].respond(200, { durationMs: oldDurationMs })
      begin()
      server.setKid(3, { slots: 1 })
      kids[2].respond(499, { durationMs: 100 }).respond(499, { durationMs: 900 })
      kids[2].startRequest('/cart?id=1')
      clock.advance(1_000)
      t.has(takeResponses().at(-1), {
        candidate: { requests: 3, succeeded: 0, failed: 0, ...expected },
      })
      clock.advance(16_000)
      t.has(takeResponses().at(-1), {
        candidate: { overdue: 1, stalled: 1 },
        failingPath: 'GET /cart',
      })
    })
  }
})

test('ReleaseTotals: the counts stay consistent, whatever a kid writes to the scoreboard', async (t) => {
  const entry = new KidEntry().respond(200).readWithOutcomes()
  const withOutcomes = (changes: object) => ({
    ...entry,
    outcomes: { ...entry.outcomes, ...changes },
  })
  const afterChange = (changes: object, previous?: object) => {
    const sums = new ReleaseTotals()
    sums.addReadingDelta(withOutcomes(changes), previous && withOutcomes(previous))
    return sums.toResponseCounts([], 500)
  }
  const afterHistory = (changes: object) => {
    const sums = new ReleaseTotals()
    sums.addEarlierResponses(withOutcomes(changes).outcomes)
    return sums.toResponseCounts([], 500)
  }
  t.strictSame(afterChange({}, { good: 9, received: 9 }), counts(0))
  t.strictSame(afterChange({ failed: 2 }), counts(3, 2))
  t.strictSame(afterHistory({ recentlyFailed: 5 }), counts(1, 1))
  t.strictSame(afterHistory({ good: 100 }), counts(32))
})
