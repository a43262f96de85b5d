/** Tests that the core handles a record of a journal at its own time, and moves nothing back. */

import { test } from 'tap'
import { describeOrders, Scenario } from './scenario.js'

/** Two kids of an app, each with one parked connection, at the time 2,000. */
function setUp(pick: 'warm' | 'fair' = 'warm') {
  const scenario = Scenario.ready({ slots: 100, pick }, ' pings more')
  scenario.arrive(2)
  scenario.turn()
  for (const kid of [1, 2]) {
    const { seq } = scenario.kid(kid).order ?? {}
    scenario.answerOrder(kid, 1)
    scenario.receiveLine(kid, `park ${seq} 1`)
  }
  scenario.turn()
  scenario.now = 2_000
  const record = (kid: number, type: 'resume' | 'park', recordedAt: number) =>
    scenario.dispatch({ type: 'status', kid, status: { type, seq: 1, count: 1 }, recordedAt })
  return { scenario, record }
}

test('journal record: a resume starts a slot and traffic at its time, and a park is a sign of life', async (t) => {
  const { scenario, record } = setUp()
  const kid = scenario.kid(1)
  record(1, 'resume', 1_500)
  t.strictSame([kid.activeBatches[0]?.startedAt, scenario.state.traffic.lastAt], [1_500, 1_500])
  t.equal(kid.lastStatusAt, 1_000, 'the request may still block in the same turn')
  record(1, 'park', 1_600)
  t.equal(kid.lastStatusAt, 1_600)
})

test('journal record: an old one moves back neither the last status nor the last traffic', async (t) => {
  const { scenario, record } = setUp()
  scenario.receiveLine(1, 'resume 1 1')
  record(1, 'park', 1_400)
  record(2, 'resume', 1_500)
  t.strictSame([scenario.kid(1).lastStatusAt, scenario.state.traffic.lastAt], [2_000, 2_000])
})

test("journal record: restarts a ping's timeout only if it is the later of the two", async (t) => {
  const { scenario, record } = setUp()
  const ping = { sentAt: 1_100, timeoutStartedAt: 1_600, isLate: true, isLogged: false }
  scenario.kid(1).ping = { ...ping }
  record(1, 'resume', 1_400)
  record(1, 'park', 1_500)
  record(1, 'resume', 1_650)
  t.strictSame(scenario.kid(1).ping, ping)
  record(1, 'park', 1_700)
  t.strictSame(scenario.kid(1).ping, { ...ping, timeoutStartedAt: 1_700, isLate: false })
})

for (const [pick, expectedKid] of [
  ['warm', 1],
  ['fair', 2],
] as const) {
  test(`journal record: pick ${pick} ranks kids by its time, not by the order of the pull`, async (t) => {
    const { scenario, record } = setUp(pick)
    record(1, 'resume', 1_700)
    record(1, 'park', 1_800)
    record(2, 'resume', 1_200)
    record(2, 'park', 1_300)
    scenario.arrive()
    t.match(describeOrders(scenario.turn()), [new RegExp(`^\\D*${expectedKid}`)])
  })
}
