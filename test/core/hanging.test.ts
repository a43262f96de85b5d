/**
 * Tests how blocked kids are detected and handled, and that healthy kids are never mistaken for
 * them.
 */

import t from 'tap'
import type { CoreSettings } from '../../src/core/settings.js'
import { names, ofType, orders, Scene } from './scene.js'

const never = Number.POSITIVE_INFINITY
const several = { slots: 4, startKids: 2, leastKids: 2, maxKids: 2 }
const one = { ...several, slots: 1 }

/** A pool in which each kid has one connection. */
function scene(changes: Partial<CoreSettings> = {}): Scene {
  const stage = Scene.ready({ ...several, ...changes }, ' pings')
  const { startKids } = stage.state.settings
  stage.rush(startKids)
  for (let kid = 1; kid <= startKids; kid++) stage.answers(kid, 1)
  stage.turn()
  return stage
}

function pinged(effects: ReturnType<Scene['turn']>): number[] {
  return ofType(effects, 'ping').map(({ kid }) => kid)
}

function killed(effects: ReturnType<Scene['turn']>): string[] {
  return ofType(effects, 'kill').map(({ kid, reason }) => `${kid}: ${reason}`)
}

t.test(
  'ping: a silent kid is pinged every other second, and one that sends statuses is not',
  async (t) => {
    const stage = scene()
    stage.seconds(1)
    t.strictSame(pinged(stage.seconds(4)), [1, 2, 1, 2])
    for (let second = 0; second < 9; second++) {
      const seq = stage.kid(2).holds[0]?.seq
      stage.says(2, `label ${seq} at ${second}`)
      t.notOk(pinged(stage.seconds(1)).includes(2))
    }
    t.strictSame(stage.states(), ['idle', 'idle'])
  },
)

t.test(
  'ping: a kid without connections is pinged only rarely, unless its order is late',
  async (t) => {
    const stage = Scene.ready({ ...several, hangTimeout: 5_000 }, ' pings')
    t.equal(pinged(stage.seconds(60)).length, 2 * 5)
    stage.rush()
    stage.pass(10)
    stage.answers(1, 1)
    t.ok(pinged(stage.seconds(2, 2)).includes(2))
    t.strictSame(killed(stage.seconds(9, 2)), ['2: hangs'])
  },
)

t.test(
  'blocked kid: gets no orders, does not count as capacity, and loses no connections',
  async (t) => {
    const stage = scene()
    stage.seconds(4, 1)
    t.equal(stage.does(1), 'late')
    t.match(stage.census, { staying: 2, idle: 1, late: 0, lateRoom: 0 })
    t.strictSame(orders(stage.rush(6)), ['2 x 3'], 'the other kid is ordered for its free slots')
    stage.answers(2, 3)
    t.strictSame(orders(stage.turn()), [])
    const woken = [...stage.says(1, 'pong'), ...stage.turn()]
    t.strictSame(orders(woken), ['1 x 3'])
    t.match(stage.counters, { kills: {}, lost: 0 })
  },
)

t.test('blocked kid: its free slots do not prevent an overload', async (t) => {
  const stage = scene({ startKids: 1, leastKids: 1, maxKids: 1 })
  stage.rush()
  stage.pass(10)
  t.match(stage.census, { late: 1, lateRoom: 3 })
  stage.seconds(4, 1)
  t.match(stage.census, { late: 0, lateRoom: 0 })
  t.ok(stage.state.overload.announced !== undefined, 'the overload is reported')
})

t.test(
  'blocked kid: an elastic pool spawns an extra kid, and retires one after recovery',
  async (t) => {
    const elastic = { leastKids: 0, minSpare: 1, maxSpare: 1, startKids: 1, maxKids: 2 }
    const stage = Scene.ready(elastic, ' pings')
    t.match(stage.census, { idle: 1, staying: 1 })
    t.match(ofType(stage.seconds(14, 1), 'spawn'), [{ kid: 2, index: 1 }])
    stage.says(2, 'idle 1 pings')
    t.strictSame(ofType(stage.seconds(20, 1), 'spawn'), [], 'never more than maxKids')
    stage.says(1, 'pong')
    t.match(ofType(stage.seconds(60), 'leaving'), [{ reason: 'retire' }])
    t.match(stage.counters, { kills: {}, spawns: 2 })
  },
)

t.test('blocked kid: a fixed pool spawns no extra kid', async (t) => {
  const stage = scene()
  t.strictSame(ofType(stage.seconds(20, 1, 2), 'spawn'), [])
})

t.test('blocked kid: is not chosen for retirement', async (t) => {
  const stage = scene({ startKids: 3, maxKids: 3, leastKids: 0, minSpare: 1, maxSpare: 1 })
  stage.seconds(28, 2)
  t.strictSame(stage.those('leaving'), [3], 'although kid 2 has been idle for longer')
})

t.test('hangTimeout: a blocked kid is killed, whether or not clients are waiting', async (t) => {
  const stage = scene({ hangTimeout: 5_000 })
  stage.seconds(3)
  t.strictSame(pinged(stage.seconds(1, 2)), [1, 2])
  t.strictSame(killed(stage.seconds(4, 2)), [])
  const detail = 'its event loop was blocked for 5000 ms'
  t.match(ofType(stage.seconds(1, 2), 'kill'), [{ kid: 2, reason: 'hangs', detail }])
})

t.test('hangTimeout: any status line restarts it', async (t) => {
  const stage = scene({ hangTimeout: 5_000 })
  for (let second = 0; second < 60; second++) {
    if (second % 4 === 0) stage.says(1, `label ${stage.kid(1).holds[0]?.seq} at ${second}`)
    t.strictSame(killed(stage.seconds(1, 1)), [])
  }
  t.strictSame(killed(stage.seconds(5, 1)), ['1: hangs'])
})

t.test('hangTimeout: a one-slot kid is logged once per blockage, not killed', async (t) => {
  const stage = scene(one)
  const named = (seconds: number) =>
    ofType(stage.seconds(seconds, 1), 'blocked').map(({ kid }) => kid)
  t.strictSame(named(20), [])
  t.strictSame(named(3_600), [1])
  stage.says(1, 'pong')
  t.equal(stage.does(1), 'busy')
  t.strictSame(named(40), [1])
  t.match(stage.counters, { kills: {}, lost: 0 })
})

for (const why of ['starved', 'stopped'] as const) {
  t.test(`hangTimeout: a ${why} kid is not killed`, async (t) => {
    const stage = scene({ hangTimeout: 10_000 })
    for (let second = 0; second < 50; second++) {
      if (stage.kid(1).ping !== undefined) stage.feed({ type: why, kid: 1, time: 900 })
      t.strictSame(killed(stage.seconds(1, 1)), [])
    }
  })
}

t.test('hangTimeout: a kid that was suspended with its parent is not killed', async (t) => {
  const stage = scene({ hangTimeout: 5_000 })
  stage.seconds(4, 1)
  stage.now += 3_600_000
  t.strictSame(killed(stage.seconds(1, 1)), [])
  t.strictSame(killed(stage.seconds(5, 1)), ['1: hangs'])
})

for (const [kind, pool] of Object.entries({ one, several })) {
  /**
   * The kills when kid 1 is found stopped once per second, while the `stopped` kids do not answer.
   */
  const killsOf = (clients: number, stopped: number[], bySignal: boolean): string[] => {
    const stage = Scene.ready(pool, ' pings')
    stage.seconds(15, ...stopped)
    if (clients > 0) stage.rush(clients)
    return [1, 2, 3].flatMap(() => [
      ...killed(stage.seconds(1, ...stopped)),
      ...killed(stage.feed({ type: 'stopped', kid: 1, bySignal })),
    ])
  }
  t.test(
    `stopped kid (${kind}): is killed only for a client that no other kid can take`,
    async (t) => {
      t.strictSame(killsOf(1, [1, 2], true), ['1: accept timeout'])
      t.strictSame(killsOf(0, [1, 2], true), [], 'no client waits')
      t.strictSame(killsOf(1, [1, 2], false), [], 'a debugger is attached')
    },
  )
}

t.test('stopped kid: is not killed while another kid takes the clients', async (t) => {
  const stage = Scene.ready(several, ' pings')
  stage.seconds(15, 1)
  stage.rush()
  stage.answers(2, 1)
  stage.seconds(3, 1)
  t.strictSame(killed(stage.feed({ type: 'stopped', kid: 1, bySignal: true })), [])
})

t.test(
  'hangTimeout: time that is both a suspension and starvation is credited only once',
  async (t) => {
    const stage = scene({ hangTimeout: 5_000 })
    stage.seconds(4, 1)
    stage.now += 3_600_000
    stage.feed({ type: 'starved', kid: 1, time: 3_600_000 })
    t.strictSame(killed(stage.seconds(7, 1)), ['1: hangs'])
  },
)

for (const [slots, hangs] of [
  [1, []],
  [4, ['1: hangs']],
] as const) {
  t.test(
    `acceptTimeout: a blocked kid with ${slots} slot(s) is not killed for its open order`,
    async (t) => {
      const stage = Scene.ready({ slots, startKids: 1, leastKids: 1, maxKids: 1 }, ' pings')
      stage.rush()
      t.strictSame(killed(stage.seconds(29, 1)), [])
      t.strictSame(killed(stage.seconds(9, 1)), hangs)
    },
  )
}

t.test('acceptTimeout: a kid that answers pings but not its order is killed', async (t) => {
  const stage = Scene.ready(one, ' pings')
  stage.rush()
  t.match(killed(stage.seconds(4)), [/accept timeout/])
})

t.test('acceptTimeout: if it is set explicitly, it also applies to blocked kids', async (t) => {
  const stage = scene({ acceptTimeout: 2_000 })
  stage.rush()
  t.strictSame(killed(stage.pass(1_999)), [])
  t.match(killed(stage.pass(1)), [/accept timeout/])
})

t.test('hangTimeout: does not apply to starting or draining kids', async (t) => {
  const stage = scene({ readyTimeout: never, stopTimeout: 60_000, startKids: 1 })
  stage.says(1, 'leaving tired')
  t.strictSame(killed(stage.seconds(59, 1, 2)), [])
  t.strictSame(killed(stage.seconds(1, 1, 2)), ['1: stop timeout'])
  t.equal(stage.does(2), 'pending')
})

t.test('ping: an unsolicited pong is a protocol violation', async (t) => {
  t.match(killed(scene().says(1, 'pong')), ['1: protocol'])
  const stage = Scene.ready(several)
  t.match(killed(stage.says(1, 'pong')), ['1: protocol'])
})

/** Two full kids without ping support, and one more connection waiting. */
function older(changes: Partial<CoreSettings> = {}, able = ' clients'): Scene {
  const stage = Scene.ready({ ...several, slots: 2, ...changes }, able)
  const { slots } = stage.state.settings
  stage.rush(2 * slots)
  stage.answers(1, slots)
  stage.answers(2, slots)
  stage.rush()
  return stage
}

t.test('no ping support: the kid is probed with `report` during an overload', async (t) => {
  const stage = older()
  t.match(names(stage.seconds(3, 2)), ['overloadBegan', 'report', 'report', 'reported'])
  t.strictSame(killed(stage.seconds(32, 2)), ['2: hangs'])
})

t.test('no ping support: a blocked kid is not killed once the overload is over', async (t) => {
  const stage = older()
  stage.seconds(10, 1, 2)
  stage.finishes(2)
  stage.turn()
  stage.answers(2, 1)
  stage.finishes(2)
  t.strictSame(killed(stage.seconds(100, 1, 2)), [])
})

for (const [who, changes, able] of [
  ['a kid that cannot list its clients', {}, ' next'],
  ['a one-slot kid', { slots: 1 }, ' clients'],
] as const) {
  t.test(`no ping support: ${who} is not probed`, async (t) => {
    const effects = older(changes, able).seconds(100, 1, 2)
    t.strictSame(names(effects), ['overloadBegan'])
  })
}
