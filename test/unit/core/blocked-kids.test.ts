/**
 * Tests how blocked kids are detected and handled, and that healthy kids are never mistaken for
 * them.
 */

import { test } from 'tap'
import type { CoreSettings } from '../../../src/core/settings.js'
import { describeOrders, effectTypes, ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const never = Number.POSITIVE_INFINITY
const severalSlots = { slots: 4, startKids: 2, minKids: 2, maxKids: 2 }
const oneSlot = { ...severalSlots, slots: 1 }

/** A pool in which each kid has one connection. */
function busyPool(changes: Partial<CoreSettings> = {}): Scenario {
  const scenario = Scenario.ready({ ...severalSlots, ...changes }, ' pings')
  const { startKids } = scenario.state.settings
  scenario.arriveAndTurn(startKids)
  for (let kid = 1; kid <= startKids; kid++) scenario.answerOrder(kid, 1)
  scenario.turn()
  return scenario
}

function pingedKids(effects: ReturnType<Scenario['turn']>): number[] {
  return ofType(effects, 'ping').map(({ kid }) => kid)
}

function describeKills(effects: ReturnType<Scenario['turn']>): string[] {
  return ofType(effects, 'kill').map(({ kid, reason }) => `${kid}: ${reason}`)
}

test('ping: a silent kid is pinged every other second, and one that sends statuses is not', async (t) => {
  const scenario = busyPool()
  scenario.advanceSeconds(1)
  t.strictSame(pingedKids(scenario.advanceSeconds(4)), [1, 2, 1, 2])
  for (let second = 0; second < 9; second++) {
    const seq = scenario.kid(2).activeBatches[0]?.seq
    scenario.receiveLine(2, `label ${seq} at ${second}`)
    t.notOk(pingedKids(scenario.advanceSeconds(1)).includes(2))
  }
  t.strictSame(scenario.states(), ['idle', 'idle'])
})

test('ping: a kid without connections is pinged only rarely, unless its order is late', async (t) => {
  const scenario = Scenario.ready({ ...severalSlots, hangTimeout: 5_000 }, ' pings')
  t.equal(pingedKids(scenario.advanceSeconds(60)).length, 2 * 5)
  scenario.arriveAndTurn()
  scenario.advance(10)
  scenario.answerOrder(1, 1)
  t.ok(pingedKids(scenario.advanceSeconds(2, 2)).includes(2))
  t.strictSame(describeKills(scenario.advanceSeconds(9, 2)), ['2: hangs'])
})

test('blocked kid: gets no orders, does not count as capacity, and loses no connections', async (t) => {
  const scenario = busyPool()
  scenario.advanceSeconds(4, 1)
  t.equal(scenario.kidState(1), 'late')
  t.match(scenario.poolSnapshot, {
    stayingCount: 2,
    idleCount: 1,
    lateCount: 0,
    lateFreeSlots: 0,
  })
  t.strictSame(
    describeOrders(scenario.arriveAndTurn(6)),
    ['2 x 3'],
    'the other kid is ordered for its free slots',
  )
  scenario.answerOrder(2, 3)
  t.strictSame(describeOrders(scenario.turn()), [])
  const wakeEffects = [...scenario.receiveLine(1, 'pong'), ...scenario.turn()]
  t.strictSame(describeOrders(wakeEffects), ['1 x 3'])
  t.strictSame(scenario.counters.kills, {})
  t.equal(scenario.counters.lost, 0)
})

test('blocked kid: its free slots do not prevent an overload', async (t) => {
  const scenario = busyPool({ startKids: 1, minKids: 1, maxKids: 1 })
  scenario.arriveAndTurn()
  scenario.advance(10)
  t.match(scenario.poolSnapshot, { lateCount: 1, lateFreeSlots: 3 })
  scenario.advanceSeconds(4, 1)
  t.match(scenario.poolSnapshot, { lateCount: 0, lateFreeSlots: 0 })
  t.ok(scenario.state.overload.reportedSince !== undefined, 'the overload is reported')
})

test('blocked kid: an elastic pool spawns an extra kid, and retires one after recovery', async (t) => {
  const elasticSettings = { minKids: 0, minSpare: 1, maxSpare: 1, startKids: 1, maxKids: 2 }
  const scenario = Scenario.ready(elasticSettings, ' pings')
  t.match(scenario.poolSnapshot, { idleCount: 1, stayingCount: 1 })
  t.match(ofType(scenario.advanceSeconds(14, 1), 'spawn'), [{ kid: 2, index: 1 }])
  scenario.receiveLine(2, 'idle 1 pings')
  t.strictSame(ofType(scenario.advanceSeconds(20, 1), 'spawn'), [], 'never more than maxKids')
  scenario.receiveLine(1, 'pong')
  t.strictSame(scenario.counters.kills, {})
  t.match(ofType(scenario.advanceSeconds(60), 'leaving'), [{ reason: 'retire' }])
  t.equal(scenario.counters.spawns, 2)
})

test('blocked kid: a fixed pool spawns no extra kid', async (t) => {
  const scenario = busyPool()
  t.strictSame(ofType(scenario.advanceSeconds(20, 1, 2), 'spawn'), [])
})

test('blocked kid: is not chosen for retirement', async (t) => {
  const scenario = busyPool({ startKids: 3, maxKids: 3, minKids: 0, minSpare: 1, maxSpare: 1 })
  scenario.advanceSeconds(3, 2)
  scenario.finishConnection(3)
  scenario.advanceSeconds(25, 2)
  t.strictSame(scenario.kidsInState('leaving'), [3], 'although kid 2 has been idle for longer')
})

test('hangTimeout: a blocked kid is killed, whether or not clients are waiting', async (t) => {
  const scenario = busyPool({ hangTimeout: 5_000 })
  scenario.advanceSeconds(3)
  t.strictSame(pingedKids(scenario.advanceSeconds(1, 2)), [1, 2])
  t.strictSame(describeKills(scenario.advanceSeconds(4, 2)), [])
  const detail = 'its event loop was blocked for 5000 ms'
  t.match(ofType(scenario.advanceSeconds(1, 2), 'kill'), [{ kid: 2, reason: 'hangs', detail }])
})

test('hangTimeout: any status line restarts it', async (t) => {
  const scenario = busyPool({ hangTimeout: 5_000 })
  for (let second = 0; second < 60; second++) {
    if (second % 4 === 0)
      scenario.receiveLine(1, `label ${scenario.kid(1).activeBatches[0]?.seq} at ${second}`)
    t.strictSame(describeKills(scenario.advanceSeconds(1, 1)), [])
  }
  t.strictSame(describeKills(scenario.advanceSeconds(5, 1)), ['1: hangs'])
})

test('hangTimeout: a one-slot kid is logged once per blockage, not killed', async (t) => {
  const scenario = busyPool(oneSlot)
  const loggedKids = (seconds: number) =>
    ofType(scenario.advanceSeconds(seconds, 1), 'blocked').map(({ kid }) => kid)
  t.strictSame(loggedKids(20), [])
  t.strictSame(loggedKids(3_600), [1])
  scenario.receiveLine(1, 'pong')
  t.equal(scenario.kidState(1), 'busy')
  t.strictSame(loggedKids(40), [1])
  t.strictSame(scenario.counters.kills, {})
  t.equal(scenario.counters.lost, 0)
})

for (const why of ['starved', 'stopped'] as const) {
  test(`hangTimeout: a ${why} kid is not killed`, async (t) => {
    const scenario = busyPool({ hangTimeout: 10_000 })
    for (let second = 0; second < 50; second++) {
      if (scenario.kid(1).ping !== undefined)
        scenario.dispatch({ type: why, kid: 1, cpuWaitMs: 900 })
      t.strictSame(describeKills(scenario.advanceSeconds(1, 1)), [])
    }
  })
}

test('hangTimeout: a kid that was suspended with its parent is not killed', async (t) => {
  const scenario = busyPool({ hangTimeout: 5_000 })
  scenario.advanceSeconds(4, 1)
  scenario.now += 3_600_000
  t.strictSame(describeKills(scenario.advanceSeconds(1, 1)), [])
  t.strictSame(describeKills(scenario.advanceSeconds(5, 1)), ['1: hangs'])
})

for (const [kind, pool] of Object.entries({ one: oneSlot, several: severalSlots })) {
  /**
   * The kills when kid 1 is found stopped once per second, while the `stopped` kids do not answer.
   */
  const killsWhenStopped = (clients: number, stopped: number[], bySignal: boolean): string[] => {
    const scenario = Scenario.ready(pool, ' pings')
    scenario.advanceSeconds(15, ...stopped)
    if (clients > 0) scenario.arriveAndTurn(clients)
    return [1, 2, 3].flatMap(() => [
      ...describeKills(scenario.advanceSeconds(1, ...stopped)),
      ...describeKills(scenario.dispatch({ type: 'stopped', kid: 1, bySignal })),
    ])
  }
  test(`stopped kid (${kind}): is killed only for a client that no other kid can take`, async (t) => {
    t.strictSame(killsWhenStopped(1, [1, 2], true), ['1: accept timeout'])
    t.strictSame(killsWhenStopped(0, [1, 2], true), [], 'no client waits')
    t.strictSame(killsWhenStopped(1, [1, 2], false), [], 'a debugger is attached')
  })
}

test('stopped kid: is not killed for the time in which the parent was stopped too', async (t) => {
  const scenario = Scenario.ready(oneSlot, ' pings')
  scenario.advanceSeconds(15, 1, 2)
  scenario.arriveAndTurn()
  scenario.now += 60_000
  t.strictSame(describeKills(scenario.dispatch({ type: 'stopped', kid: 1, bySignal: true })), [])
})

test('stopped kid: is not killed while another kid takes the clients', async (t) => {
  const scenario = Scenario.ready(severalSlots, ' pings')
  scenario.advanceSeconds(15, 1)
  scenario.arriveAndTurn()
  scenario.answerOrder(2, 1)
  scenario.advanceSeconds(3, 1)
  t.strictSame(describeKills(scenario.dispatch({ type: 'stopped', kid: 1, bySignal: true })), [])
})

test('hangTimeout: time that counts as both suspension and CPU starvation extends it only once', async (t) => {
  const scenario = busyPool({ hangTimeout: 5_000 })
  scenario.advanceSeconds(4, 1)
  scenario.now += 3_600_000
  scenario.dispatch({ type: 'starved', kid: 1, cpuWaitMs: 3_600_000 })
  t.strictSame(describeKills(scenario.advanceSeconds(7, 1)), ['1: hangs'])
})

for (const [slots, hangs] of [
  [1, []],
  [4, ['1: hangs']],
] as const) {
  test(`acceptTimeout: a blocked kid with ${slots} slot(s) is not killed for its open order`, async (t) => {
    const scenario = Scenario.ready({ slots, startKids: 1, minKids: 1, maxKids: 1 }, ' pings')
    scenario.arriveAndTurn()
    t.strictSame(describeKills(scenario.advanceSeconds(29, 1)), [])
    t.strictSame(describeKills(scenario.advanceSeconds(9, 1)), hangs)
  })
}

test('acceptTimeout: a kid that answers pings but not its order is killed', async (t) => {
  const scenario = Scenario.ready(oneSlot, ' pings')
  scenario.arriveAndTurn()
  t.match(describeKills(scenario.advanceSeconds(4)), [/accept timeout/])
})

test('acceptTimeout: if it is set explicitly, it also applies to blocked kids', async (t) => {
  const scenario = busyPool({ acceptTimeout: 2_000 })
  scenario.arriveAndTurn()
  t.strictSame(describeKills(scenario.advance(1_999)), [])
  t.match(describeKills(scenario.advance(1)), [/accept timeout/])
})

test('hangTimeout: does not apply to starting or draining kids', async (t) => {
  const scenario = busyPool({ readyTimeout: never, stopTimeout: 60_000, startKids: 1 })
  scenario.receiveLine(1, 'leaving tired')
  t.strictSame(describeKills(scenario.advanceSeconds(59, 1, 2)), [])
  t.strictSame(describeKills(scenario.advanceSeconds(1, 1, 2)), ['1: stop timeout'])
  t.equal(scenario.kidState(2), 'pending')
})

test('ping: an unsolicited pong is a protocol violation', async (t) => {
  t.match(describeKills(busyPool().receiveLine(1, 'pong')), ['1: protocol'])
  const scenario = Scenario.ready(severalSlots)
  t.match(describeKills(scenario.receiveLine(1, 'pong')), ['1: protocol'])
})

/** Two full kids without ping support, and one more connection waiting. */
function poolWithoutPings(
  changes: Partial<CoreSettings> = {},
  capabilities = ' clients',
): Scenario {
  const scenario = Scenario.ready({ ...severalSlots, slots: 2, ...changes }, capabilities)
  const { slots } = scenario.state.settings
  scenario.arriveAndTurn(2 * slots)
  scenario.answerOrder(1, slots)
  scenario.answerOrder(2, slots)
  scenario.arriveAndTurn()
  return scenario
}

test('kid without ping support: is probed with `report` during an overload, and killed if it hangs', async (t) => {
  const scenario = poolWithoutPings()
  t.match(effectTypes(scenario.advanceSeconds(3, 2)), [
    'overloadBegan',
    'report',
    'report',
    'reported',
  ])
  t.strictSame(describeKills(scenario.advanceSeconds(32, 2)), ['2: hangs'])
})

test('kid without ping support: is not killed for being blocked once the overload is over', async (t) => {
  const scenario = poolWithoutPings()
  scenario.advanceSeconds(10, 1, 2)
  scenario.finishConnection(2)
  scenario.turn()
  scenario.answerOrder(2, 1)
  scenario.finishConnection(2)
  t.strictSame(describeKills(scenario.advanceSeconds(100, 1, 2)), [])
})

for (const [who, changes, capabilities] of [
  ['a kid that cannot list its clients', {}, ' next'],
  ['a one-slot kid', { slots: 1 }, ' clients'],
] as const) {
  test(`kid without ping support: ${who} is not probed`, async (t) => {
    const effects = poolWithoutPings(changes, capabilities).advanceSeconds(100, 1, 2)
    t.strictSame(effectTypes(effects), ['overloadBegan'])
  })
}

testScripts({
  'ping: a kid with an open order is pinged as often as one with connections': [
    { startKids: 1, maxKids: 1, acceptTimeout: 5_000 },
    `
      kidsSupport pings; connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      runFor 1001ms; tick: send ping to kid1`,
  ],
})

test('stopped kid: is reported once, when a timeout passes without a kill', async (t) => {
  for (const [hasOrder, bySignal, expected] of [
    [true, true, [1, 0]],
    [false, true, [0, 1]],
    [true, false, [0, 0]],
  ] as const) {
    const scenario = Scenario.ready({ ...oneSlot, hangTimeout: 30_000 }, ' pings')
    if (hasOrder) {
      scenario.arriveAndTurn()
      scenario.backlogs[0] = 0
    }
    const countReportsIn = (seconds: number) =>
      Array.from({ length: seconds }, () => {
        scenario.advanceSeconds(1, 2)
        return ofType(scenario.dispatch({ type: 'stopped', kid: 2, bySignal }), 'suspended')
      }).flat().length
    t.strictSame([countReportsIn(20), countReportsIn(40)], expected)
  }
})

test('acceptTimeout: spares a blocked kid only for the rest of a burst that it has limited', async (t) => {
  const table: [string, Partial<CoreSettings>, number, number, string[]][] = [
    ['part of the burst', {}, 2, 0, []],
    ['all of the burst', {}, 4, 0, ['1: accept timeout']],
    ['lateAfter never', { lateAfter: never }, 2, 0, ['1: accept timeout']],
    ['a later client', {}, 2, 1_000, ['1: accept timeout']],
  ]
  for (const [title, changes, acceptedCount, pauseMs, kills] of table) {
    const pool = { slots: 20, startKids: 1, minKids: 1, maxKids: 1 }
    const scenario = Scenario.ready({ ...pool, acceptTimeout: 1_000, ...changes }, ' pings')
    scenario.arriveAndTurn(4)
    scenario.answerOrder(1, acceptedCount)
    scenario.now += pauseMs
    scenario.arriveAndTurn()
    t.ok(scenario.kid(1).order, title)
    t.same(describeKills(scenario.advance(3_000)), kills, title)
  }
})
