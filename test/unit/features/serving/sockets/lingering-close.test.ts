/** The deadlines of lingering sockets, with a fake clock. */

import { test } from 'tap'
import type { ConnectionSocket } from '../../../../../src/features/serving/sockets/connection-socket.js'
import {
  LINGER_TIMEOUT_MS,
  LingeringSockets,
  MAX_LINGERING_SOCKETS,
} from '../../../../../src/features/serving/sockets/lingering-close.js'
import { FakeWorld } from '../../../kid/runtime/loop/fake-world.js'
import { withFakeClock } from '../handlers/fakes.js'

/** Runs a scenario to its end. Returns what happened to its sockets, and when. */
function play(
  scenario: (
    sockets: LingeringSockets,
    create: (name: string, deliversUntil?: number) => ConnectionSocket,
    world: FakeWorld,
  ) => void,
): string[] {
  const world = Object.assign(new FakeWorld(), { nowMs: 0 })
  const log: string[] = []
  const create = (name: string, deliversUntil = 0) => {
    const owner = {
      isDelivering: () => world.now() < deliversUntil,
      isOutputHeld: deliversUntil > 0,
    }
    return { owner, destroy: () => log.push(`destroy ${name} at ${world.now()}`) } as never
  }
  withFakeClock(world, () => {
    scenario(new LingeringSockets(), create, world)
    world.advance(10 * LINGER_TIMEOUT_MS)
  })
  return log
}

test('lingering close: each socket expires once, 2 s after it was last added or still delivered', async (t) => {
  const log = play((sockets, create, world) => {
    const [restarted, closed] = [create('restarted'), create('closed')]
    for (const socket of [restarted, closed, create('delivering', 5_000)]) sockets.add(socket)
    world.advance(100)
    sockets.add(create('second'))
    sockets.remove(closed)
    world.advance(100)
    sockets.add(restarted)
    world.advance(2_700)
    sockets.add(create('later'))
  })
  t.strictSame(log, [
    'destroy second at 2100',
    'destroy restarted at 2200',
    'destroy later at 4900',
    'destroy delivering at 6000',
  ])
})

test('lingering close: one timer runs, and only while a socket lingers', async (t) => {
  const log = play((sockets, create, world) => {
    const both = [create('first'), create('second')]
    for (const socket of both) sockets.add(socket)
    t.equal(world.timers.size, 1)
    for (const socket of both) sockets.remove(socket)
    t.equal(world.timers.size, 0)
    sockets.add(create('third'))
  })
  t.strictSame(log, ['destroy third at 2000'])
})

test('lingering close: the oldest socket closes early only when the limit is exceeded', async (t) => {
  const log = play((sockets, create) => {
    for (let i = 0; i <= MAX_LINGERING_SOCKETS; i++) sockets.add(create(`${i}`))
  })
  t.strictSame(log.slice(0, 2), ['destroy 0 at 0', 'destroy 1 at 2000'])
})

for (const [delivered, closed] of [
  [7, 7],
  [MAX_LINGERING_SOCKETS, 0],
]) {
  test(`lingering close: the limit closes socket ${closed} if only ${delivered} has delivered`, async (t) => {
    const log = play((sockets, create) => {
      for (let i = 0; i <= MAX_LINGERING_SOCKETS; i++)
        sockets.add(create(`${i}`, i === delivered ? 0 : 1))
    })
    t.equal(log[0], `destroy ${closed} at 0`)
  })
}
