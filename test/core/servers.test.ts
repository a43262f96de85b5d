/**
 * Tests servers that call accept() themselves: staggered starts, up after a delay, and never
 * ordered.
 */

import t from 'tap'
import { testRules } from './rules.js'
import { names, ofType, Scene, still } from './scene.js'

/** The settings for a fixed pool of `count` such servers. */
const settingsOf = (count: number) => {
  return { startKids: count, maxKids: count, ...still(count), commanded: false }
}

const servers = (count: number, changes = {}) => new Scene({ ...settingsOf(count), ...changes })

t.test('self-accepting server: the listener is not watched, and no kid is ordered', async (t) => {
  const scene = servers(2)
  const effects = [...scene.turn(), ...scene.turn(), ...scene.pass(5_000)]
  scene.queues[0] = 5
  effects.push(...scene.pass(5_000))
  t.strictSame([...new Set(names(effects))], ['spawn', 'up'])
  t.strictSame(scene.states(), ['idle', 'idle'])
})

t.test(
  'self-accepting server: warmupDelay separates any two starts, also after a death',
  async (t) => {
    const scene = servers(3, { spawnGap: 400 })
    const spawned: number[] = []
    const note = () => {
      if (ofType(scene.turn(), 'spawn').length > 0) spawned.push(scene.now)
    }
    for (let i = 0; i < 300; i++, scene.now += 10) note()
    t.strictSame(
      spawned.map((at) => at - (spawned[0] ?? 0)),
      [0, 400, 800],
    )
    scene.reaped(1)
    t.match(ofType(scene.turn(), 'spawn'), [{ kid: 4 }], 'long after the last start')
    scene.reaped(2)
    t.strictSame(ofType(scene.turn(), 'spawn'), [])
    t.match(ofType(scene.pass(400), 'spawn'), [{ kid: 5 }])
  },
)

t.test(
  'self-accepting server: a stop drains all kids immediately, whatever is in the backlog',
  async (t) => {
    const scene = servers(2)
    scene.turn()
    scene.turn()
    scene.pass(2_000)
    scene.queues[0] = 7
    scene.stop()
    t.strictSame(names(scene.turn()), ['leave', 'leave', 'closeListener'])
    scene.reaped(1)
    t.match(ofType(scene.reaped(2), 'stopped').length, 1)
  },
)

t.test(
  'self-accepting server: a reload drains each old kid once a new one counts as up',
  async (t) => {
    const scene = servers(2)
    scene.turn()
    scene.turn()
    scene.pass(2_000)
    scene.feed({ type: 'reload', settings: { ...scene.state.settings, reloadStep: 2 } })
    t.strictSame(ofType([...scene.turn(), ...scene.turn()], 'spawn').length, 2)
    t.strictSame(ofType(scene.pass(900), 'leave'), [])
    t.strictSame(
      ofType(scene.pass(200), 'leave').map(({ kid }) => kid),
      [1, 2],
    )
  },
)

testRules({
  'self-accepting server: counts as up after running for a second': [
    settingsOf(1),
    'begin; turn: spawn 1; pass 999; pass 1: up 1; kids: idle',
  ],
  'self-accepting server: one that dies immediately counts as a failed start': [
    settingsOf(1),
    'begin; turn: spawn 1; 1 dies: gone 1; turn: closeListener, stopped',
  ],
})
