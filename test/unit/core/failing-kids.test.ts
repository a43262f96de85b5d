/** Tests that a failing kid gets no more than its share, and that other clients do not pay. */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { describeOrders, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const never = Number.POSITIVE_INFINITY

function fixedPool(kids: number, changes: Partial<CoreSettings> = {}): Partial<CoreSettings> {
  return { startKids: kids, minSpare: kids, maxKids: kids, slots: 200, ...changes }
}

function startPool(kids: number, changes: Partial<CoreSettings> = {}): Scenario {
  return Scenario.ready(fixedPool(kids, changes), ' pings')
}

type Outcome = 'fails' | 'succeeds' | 'lasts'

/** Sends `count` clients, one after another. Returns the kid of each. */
function serve(scenario: Scenario, count: number, outcomeIn: (kid: number) => Outcome): number[] {
  return Array.from({ length: count }, () => {
    const [{ kid, seq } = { kid: 0, seq: 0 }] = ofType(scenario.arriveAndTurn(), 'order')
    const outcome = outcomeIn(kid)
    scenario.answerOrder(kid, 1)
    if (outcome === 'fails') scenario.receiveLine(kid, 'failure')
    if (outcome !== 'lasts') scenario.receiveLine(kid, `done ${seq} 1`)
    scenario.turn()
    return kid
  })
}

const breakKid1 = (kid: number): Outcome => (kid === 1 ? 'fails' : 'lasts')
const countKid1 = (kids: readonly number[]): number => kids.filter((kid) => kid === 1).length

test('failing kid: gets one of N connections although it is the least loaded', async (t) => {
  for (const pick of ['warm', 'fair'] as const) {
    for (const size of [2, 3, 4, 8]) {
      const count = countKid1(serve(startPool(size, { pick }), 96, breakKid1))
      t.ok(Math.abs(count - 96 / size) <= 1, `${pick}, ${size} kids: ${count} of 96`)
    }
  }
})

test('failing kid: a burst is split equally', async (t) => {
  const scenario = startPool(3)
  serve(scenario, 30, breakKid1)
  t.strictSame(describeOrders(scenario.arriveAndTurn(12)).sort(), ['1 x 4', '2 x 4', '3 x 4'])
})

test('failing kid: is chosen by its load again after N orders without a failure', async (t) => {
  const scenario = startPool(4)
  serve(scenario, 8, breakKid1)
  const kids = serve(scenario, 30, (kid) => (kid === 1 ? 'succeeds' : 'lasts'))
  t.match(kids.join(''), /^[234]*1([234]{2,4}1){3}1+$/)
})

test('failing kid: a client whose every other request fails does not skew the rest', async (t) => {
  const scenario = startPool(2)
  const polls = Array.from({ length: 40 }).flatMap(() => {
    serve(scenario, 1, () => 'fails')
    return serve(scenario, 1, () => 'lasts')
  })
  t.ok(Math.abs(countKid1(polls) - 20) <= 4, `kid 1 has ${countKid1(polls)} of 40 long polls`)
})

test('failing kid: a lone client returns to its kid after a pause of 1 s', async (t) => {
  const scenario = startPool(4)
  const first = serve(scenario, 1, () => 'succeeds')
  for (const failures of [1, 2, 3, 9]) {
    serve(scenario, failures, () => 'fails')
    scenario.advance(1_000)
    t.strictSame(
      serve(scenario, 1, () => 'succeeds'),
      first,
      `after ${failures} failures`,
    )
  }
})

test('failing kid: sparse requests leave it after its second failure', async (t) => {
  for (const brokenKids of [[4], [3, 4], [2, 3, 4]]) {
    const scenario = startPool(4)
    const kids = Array.from({ length: 20 }).flatMap(() => {
      scenario.advance(1_000)
      return serve(scenario, 1, (kid) => (brokenKids.includes(kid) ? 'fails' : 'succeeds'))
    })
    const failures = kids.filter((kid) => brokenKids.includes(kid))
    t.equal(failures.length, 2 * brokenKids.length, kids.join(''))
  }
})

test('failing kid: pick fair does not prefer it for sparse requests', async (t) => {
  const scenario = startPool(4, { pick: 'fair' })
  const kids = Array.from({ length: 8 }).flatMap(() => {
    scenario.advance(1_000)
    return serve(scenario, 1, (kid) => (kid === 1 ? 'fails' : 'succeeds'))
  })
  t.equal(countKid1(kids), 2)
})

test('failing kid: no rotation if the pool would not shrink or all clients could wait', async (t) => {
  const table: [string, Partial<CoreSettings>, boolean][] = [
    ['by default', {}, true],
    ['minSpare 0', { minSpare: 0 }, false],
    ['acceptTimeout', { acceptTimeout: 1_000 }, true],
    ['lateAfter never', { lateAfter: never }, false],
    ['acceptTimeout with one slot', { acceptTimeout: 1_000, slots: 1 }, true],
    ['lateAfter never with a blocking handler', { lateAfter: never, isSequential: true }, true],
  ]
  for (const [title, settings, rotates] of table)
    t.equal(new Set(serve(startPool(4, settings), 8, () => 'fails')).size > 1, rotates, title)
})

/** One kid gets an order that it does not answer, after the clients of the other had `outcome`. */
function orderSilentKid(outcome: 'fails' | 'lasts', settings: Partial<CoreSettings>) {
  const scenario = startPool(2, settings)
  const [silentKid = 0] = serve(scenario, 1, () => 'lasts')
  for (let count = 0; count < 4; count++) {
    const [{ kid, seq } = { kid: 0, seq: 0 }] = ofType(scenario.arriveAndTurn(), 'order')
    if (kid === silentKid) return { scenario, silentKid }
    scenario.answerOrder(kid, 1)
    if (outcome === 'fails')
      for (const line of ['failure', `done ${seq} 1`]) scenario.receiveLine(kid, line)
    scenario.turn()
  }
  throw new Error(`kid ${silentKid} was not ordered`)
}

test('failing kid: acceptTimeout spares a blocked kid only if it stands in for a failing one', async (t) => {
  for (const [outcome, killedCount] of [
    ['fails', 0],
    ['lasts', 1],
  ] as const) {
    const { scenario, silentKid } = orderSilentKid(outcome, { acceptTimeout: 1_000 })
    const kills = ofType(scenario.advance(1_000), 'kill').filter(({ kid }) => kid === silentKid)
    t.equal(kills.length, killedCount, outcome)
  }
})

test('failing kid: acceptTimeout does not spare a stopped kid that stands in for it', async (t) => {
  const strict = { acceptTimeout: 1_000 }
  const table: [string, Partial<CoreSettings>, waitMs: number, bySignal: boolean, string[]][] = [
    ['after the timeout', strict, 1_000, true, ['accept timeout']],
    ['before the timeout', strict, 999, true, []],
    ['under a debugger', strict, 1_000, false, []],
    ['by default', {}, 1_000, true, []],
  ]
  for (const [title, settings, waitMs, bySignal, expected] of table) {
    const { scenario, silentKid: kid } = orderSilentKid('fails', settings)
    // The other kid takes the client, so that nobody waits.
    for (const order of ofType(scenario.advance(100), 'order')) scenario.answerOrder(order.kid, 1)
    scenario.advance(waitMs - 100)
    const kills = ofType(scenario.dispatch({ type: 'stopped', kid, bySignal }), 'kill')
    const reasons = kills.map(({ reason }) => reason)
    t.strictSame(reasons, expected, title)
  }
})

test('failing kid: no rotation if a kid with several slots has no pings', async (t) => {
  t.equal(new Set(serve(Scenario.ready(fixedPool(4)), 8, () => 'fails')).size, 1)
})

test('failing kid: a failing canary still gets the share of the reload check', async (t) => {
  const scenario = startPool(4)
  const { settings } = scenario.state
  scenario.dispatch({ type: 'traffic', lastAt: scenario.now, responses: 100 })
  scenario.dispatch({ type: 'reload', settings, check: { durationMs: 0 } })
  scenario.turn()
  scenario.receiveLine(5, 'idle 200 pings')
  const kids = serve(scenario, 12, (kid) => (kid === 5 ? 'fails' : 'succeeds'))
  t.ok(kids.filter((kid) => kid === 5).length >= 5, kids.join())
})

const kid3Fails = `
  kidsSupport pings; kid3 acceptsNewClient; turn: watch listener0; kid3 sends failure;
  kid3 finishesConnection: done kid3 count=1`

testScripts({
  'failing kid: is ordered at once if no other kid has a free slot': [
    fixedPool(2, { slots: 1 }),
    `
      kidsSupport pings; kid2 acceptsNewClient; turn: watch listener0; kid1 acceptsNewClient;
      turn: watch listener0; kid1 sends failure; kid1 finishesConnection: done kid1 count=1;
      kid1 acceptsNewClient`,
  ],
  'failing kid: the rotation outlasts a pause of under 1 s': [
    fixedPool(3),
    `${kid3Fails}; runFor 999ms; kid2 acceptsNewClient`,
  ],
  'failing kid: the rotation outlasts a pause while a connection is open': [
    fixedPool(3),
    `
      ${kid3Fails}; kid2 acceptsNewClient; turn: watch listener0; runFor 5000ms;
      kid1 acceptsNewClient`,
  ],
  'failing kid: a failure that follows its done also undoes the use': [
    fixedPool(3),
    `
      ${kid3Fails}; kid2 acceptsNewClient; turn: watch listener0;
      kid2 finishesConnection: done kid2 count=1; kid2 sends failure; runFor 1000ms;
      kid3 acceptsNewClient`,
  ],
})
