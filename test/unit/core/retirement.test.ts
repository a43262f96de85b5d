/** Tests which kids a shrinking pool retires. `Scenario` checks the invariant after every step. */

import { test } from 'tap'
import fc from '../../support/harness/fast-check.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const onDemand = { startKids: 1, minKids: 0, minSpare: 0, idleTimeout: 100, slots: 4 }
const threeKids = { startKids: 3, maxKids: 3, slots: 4 }

testScripts({
  'shrinking pool: a kid retires as soon as it has been idle for idleTimeout': [
    { ...onDemand, idleTimeout: 5_000 },
    `
      runFor 1000ms; nextTurnIn: 4000ms;
      runFor 4000ms: leaving kid1 reason="retire", send leave to kid1`,
  ],
  'shrinking pool: an empty kid with sessions stays': [
    onDemand,
    `
      kid1 sends sessions on; runFor 3000ms; kid1 sends sessions off;
      runFor 1000ms: leaving kid1 reason="retire", send leave to kid1`,
  ],
  'shrinking pool: retires no kid in newest-first mode': [
    onDemand,
    'kid1 sends overload on; turn: newestFirstToggled, send lifo to kid1; runFor 3000ms',
  ],
  'resize: a blocked kid is not the one to retire': [
    threeKids,
    `
      kid2 inspectionBegins; resize by=-1: resized maxKids=2;
      runFor 1000ms: leaving kid3 reason="retire", send leave to kid3`,
  ],
  'resize: a kid with a client retires before one with sessions': [
    threeKids,
    `
      kid3 acceptsNewClient; turn: watch listener0; kid2 sends sessions on;
      resize by=-1: resized maxKids=2;
      runFor 1000ms: leaving kid3 reason="retire", send leave to kid3`,
  ],
  'resize: the kid with the fewest clients retires': [
    threeKids,
    `
      kid3 acceptsNewClient; turn: watch listener0; kid2 acceptsNewClient; turn: watch listener0;
      kid3 finishesConnection: done kid3 count=1; resize by=-1: resized maxKids=2;
      runFor 1000ms: leaving kid3 reason="retire", send leave to kid3`,
  ],
  'resize: of two empty kids, the one that has been idle longer retires': [
    { ...threeKids, slots: 1 },
    `
      kid3 acceptsNewClient; turn: watch listener0; kid2 acceptsNewClient; turn: watch listener0;
      kid3 finishesConnection: done kid3 count=1; kid2 finishesConnection: done kid2 count=1;
      resize by=-1: resized maxKids=2;
      runFor 1000ms: leaving kid3 reason="retire", send leave to kid3`,
  ],
  'maxSpare: only as many kids retire as were spare at the peak of the previous 10 s': [
    { startKids: 4, minKids: 0, minSpare: 1, maxSpare: 2 },
    `
      runFor 15000ms; kid4 acceptsNewClient; turn: watch listener0;
      kid4 finishesConnection: done kid4 count=1;
      runFor 14000ms: leaving kid2 reason="retire", send leave to kid2; kid2 dies: gone kid2;
      runFor 1000ms: leaving kid3 reason="retire", send leave to kid3`,
  ],
  'maxSpare: only as many kids retire as were spare at the peak of the current 10 s': [
    { startKids: 5, minKids: 0, minSpare: 1, maxSpare: 2 },
    `
      runFor 20000ms: leaving kid2 reason="retire", send leave to kid2; kid5 acceptsNewClient;
      turn: watch listener0; kid5 finishesConnection: done kid5 count=1;
      runFor 5000ms: leaving kid3 reason="retire", send leave to kid3`,
  ],
  'shrinking pool: a kid with a client and free slots retires only after the client has left': [
    onDemand,
    `
      kid1 acceptsNewClient; turn: watch listener0; runFor 5000ms;
      kid1 finishesConnection: done kid1 count=1;
      runFor 1000ms: leaving kid1 reason="retire", send leave to kid1`,
  ],
  'shrinking pool: a kid with parked connections stays until it agrees to retire': [
    onDemand,
    `
      kid1 acceptsNewClient; turn: watch listener0; kid1 sends park seq=1 count=1;
      runFor 2000ms: send retireIfIdle to kid1, send retireIfIdle to kid1; kidStates: idle;
      kid1 sends leaving reason="retire": leaving kid1 reason="retire", send leave to kid1`,
  ],
  'shrinking pool: the empty kid of an app stays until it agrees to retire': [
    { ...onDemand, mayHavePendingWork: true },
    `
      runFor 2000ms: send retireIfIdle to kid1, send retireIfIdle to kid1; kidStates: idle;
      kid1 sends leaving reason="retire": leaving kid1 reason="retire", send leave to kid1`,
  ],
  'resize: the kid of an app is not asked': [
    { ...threeKids, mayHavePendingWork: true },
    `
      resize by=-1: resized maxKids=2;
      runFor 1000ms: leaving kid2 reason="retire", send leave to kid2`,
  ],
})

test('shrinking pool: the kid of an app may decline for an hour without a long pause', async (t) => {
  const scenario = Scenario.ready({ ...onDemand, mayHavePendingWork: true })
  // Unlike `advance`, this runs no turn for each second.
  const passMinutes = (minutes: number) =>
    Array.from({ length: minutes }).flatMap(() => {
      scenario.now += 60_000
      scenario.state.nextTurnAt = scenario.now
      return ofType(scenario.turn(), 'leave')
    })
  t.strictSame(passMinutes(50), [])
  scenario.receiveLine(1, 'sessions on')
  t.strictSame(passMinutes(10), [])
  scenario.receiveLine(1, 'sessions off')
  t.strictSame(passMinutes(60), [], 'the hour has begun anew')
  t.strictSame(passMinutes(1), [{ type: 'leave', kid: 1 }])
})

test('shrinking pool: kids with parked connections are sent `retire` in rotation', async (t) => {
  const scenario = Scenario.ready({ ...onDemand, startKids: 3 })
  for (const kid of [1, 2, 3]) scenario.receiveLine(kid, 'adopted 1')
  const recipients = ofType(scenario.advance(6_000), 'retire').map(({ kid }) => kid)
  t.strictSame(recipients, [1, 2, 3, 1, 2, 3])
})

test('shrinking pool: a kid that ignores `retire` does not get its pipe filled', async (t) => {
  const scenario = Scenario.ready(onDemand)
  scenario.receiveLine(1, 'adopted 1')
  t.equal(ofType(scenario.advance(300_000), 'retire').length, 100)
})

test('on-demand pool: an empty kid gets its idleTimeout although another has an old client', async (t) => {
  const scenario = Scenario.ready({ ...onDemand, startKids: 2, idleTimeout: 10_000 })
  scenario.arriveAndTurn()
  scenario.answerOrder(2, 1)
  scenario.advance(9_000)
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  scenario.finishConnection(1)
  t.strictSame(ofType(scenario.advance(9_000), 'leave'), [])
  t.strictSame(ofType(scenario.advance(2_000), 'leave'), [{ type: 'leave', kid: 1 }])
})

const moves = ['arrive', 'accept', 'done', 'park', 'detach', 'close', 'wait'] as const

/** Makes a move with a kid, if that is possible now. A draining kid exits with all it holds. */
function makeMove(scenario: Scenario, move: (typeof moves)[number], number: number): void {
  const { order, activeBatches, parked = 0, detached = 0 } = scenario.state.kids.get(number) ?? {}
  const seq = activeBatches?.[0]?.seq
  if (move === 'arrive') scenario.arrive(3)
  else if (move === 'wait') scenario.advance(7_000)
  else if (move === 'accept') {
    if (order !== undefined) scenario.answerOrder(number, order.count)
  } else if (move === 'close') {
    if (parked > 0) scenario.receiveLine(number, `done 0 ${parked}`)
    if (detached > 0) scenario.receiveLine(number, `ended ${detached}`)
  } else if (seq !== undefined) scenario.receiveLine(number, `${move} ${seq} 1`)
  for (const kid of scenario.kidsInState('pending')) scenario.receiveLine(kid, 'idle 4')
  for (const kid of scenario.kidsInState('leaving')) scenario.reap(kid)
  scenario.turn()
}

test('shrinking pool: under random traffic it loses no client, and ends at its minimum', async () => {
  const never = Number.POSITIVE_INFINITY
  const steps = fc.array(fc.tuple(fc.constantFrom(...moves), fc.nat(3)), { maxLength: 60 })
  const property = fc.property(fc.nat(1), steps, (spares, sequence) => {
    const scenario = Scenario.ready({
      ...onDemand,
      startKids: 4,
      minSpare: spares,
      maxSpare: spares,
      lateAfter: never,
      acceptTimeout: never,
    })
    const { counters, kids } = scenario.state
    for (const [move, index] of sequence) makeMove(scenario, move, [...kids.keys()][index] ?? 0)
    while (scenario.backlogs[0] !== 0 || counters.accepted > counters.done + counters.lost) {
      for (const kid of [0, ...kids.keys()])
        for (const move of ['accept', 'done', 'close'] as const) makeMove(scenario, move, kid)
    }
    for (let count = 0; count < 5; count++) makeMove(scenario, 'wait', 0)
    return counters.lost + counters.unanswered === 0 && kids.size === spares
  })
  fc.assert(property, { numRuns: Number(process.env.RUNS ?? 50) })
})
