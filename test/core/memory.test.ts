/** Tests how many kids fit in memory, and how that limits the pool. */

import t from 'tap'
import {
  kidsThatFit,
  type Memory,
  moreKidsNow,
  mostKids,
  needOfKid,
  oldSpaceThatFits,
} from '../../src/core/pool/memory.js'
import fc from '../fast-check.js'
import { ofType, Scene } from './scene.js'

/**
 * A memory reading from values in MB: other processes use 100, and each of `kids` uses `perKid`.
 */
function memory(limit: number, ofKid: number, kids = 1): Memory {
  const ofKids = kids * ofKid * 1e6
  return { limit: limit * 1e6, used: 100e6 + ofKids, ofKids, ofKid: ofKid * 1e6 }
}

const table: [string, Memory, fits: number, more: number][] = [
  ['each kid is counted with 25% headroom', memory(900, 80), 8, 9],
  ['the result does not depend on the current number of kids', memory(900, 80, 5), 8, 9],
  ['room is left for the extra kid that a reload needs', memory(340, 80), 2, 2],
  ['a small kid is counted at the minimum size', memory(500, 9), 10, 11],
  ['before any kid is up, a large size is assumed', memory(500, 0), 2, 2],
  ['no kid fits if other processes use everything', memory(100, 80), 0, 0],
  ['no kid fits if usage exceeds the limit', memory(50, 80), 0, 0],
  // The two values are not read at the same moment.
  ["the kids' total may exceed the reported usage", { ...memory(900, 80), used: 0 }, 9, 10],
]

for (const [title, facts, fits, more] of table) {
  t.test(`memory: ${title}`, async (t) => {
    t.equal(kidsThatFit(facts), fits)
    t.equal(moreKidsNow(facts, 1), more)
  })
}

t.test(
  'memory: the kids that fit stay below the limit, after growth or with one extra kid',
  async () => {
    const megabytes = fc.integer({ min: 1, max: 100_000 })
    fc.assert(
      fc.property(megabytes, megabytes, fc.nat(50), (limit, ofKid, kids) => {
        const facts = memory(limit, ofKid, kids)
        const fits = kidsThatFit(facts)
        const free = facts.limit - 100e6
        const hasRoom = fits * needOfKid(facts) <= free && (fits + 1) * facts.ofKid <= free
        return fits === 0 || (hasRoom && moreKidsNow(facts, fits) >= 1)
      }),
    )
  },
)

t.test(
  'memory: the pool always gets minSpare and one kid, and never more than maxKids',
  async (t) => {
    t.equal(mostKids({ maxKids: 16, minSpare: 0 }, memory(50, 80)), 1)
    t.equal(mostKids({ maxKids: 16, minSpare: 3 }, memory(50, 80)), 3)
    t.equal(mostKids({ maxKids: 4, minSpare: 1 }, memory(9_000, 80)), 4)
    t.equal(moreKidsNow(undefined, 16), Number.POSITIVE_INFINITY)
  },
)

t.test('memory: heaps that could outgrow the limit get a smaller old space', async (t) => {
  // A container of 1 GB, and one of 8 GB.
  t.equal(oldSpaceThatFits(memory(1_074, 50), 4, 587e6), 136)
  t.equal(oldSpaceThatFits(memory(8_590, 50), 4, 4_345e6), 1_928)
  t.equal(oldSpaceThatFits(memory(8_590, 50), 4, 2_000e6), undefined)
  t.equal(oldSpaceThatFits(memory(300, 50), 4, 587e6), 0, 'fewer kids would fit')
})

const elastic = { startKids: 2, maxKids: 16, leastKids: 0, minSpare: 1, maxSpare: 4 }

/** Runs enough turns for any burst of spawns. */
function turns(scene: Scene) {
  return Array.from({ length: 20 }, () => scene.turn()).flat()
}

/** Brings pending kids up until there are none left. Returns all effects. */
function allUp(scene: Scene) {
  const effects = turns(scene)
  for (let some = scene.those('pending'); some.length > 0; some = scene.those('pending')) {
    for (const kid of some) effects.push(...scene.says(kid, 'idle 1'))
    effects.push(...turns(scene))
  }
  return effects
}

t.test('memory: limits the growth of the pool, which is reported once', async (t) => {
  const scene = Scene.ready(elastic)
  scene.feed({ type: 'memory', memory: memory(640, 80, 2) })
  scene.rush(2)
  for (const kid of [1, 2]) scene.answers(kid, 1)
  const effects = [...scene.arrive(40), ...turns(scene)]
  t.equal(scene.state.kids.size, 5)
  t.same(
    ofType(effects, 'memoryShort').map(({ kids }) => kids),
    [5],
  )
  scene.feed({ type: 'memory', memory: undefined })
  turns(scene)
  t.equal(scene.state.kids.size, 16, 'only maxKids applies without a memory limit')
})

t.test('memory: a pool that is already too large keeps its kids', async (t) => {
  const scene = Scene.ready({ ...elastic, startKids: 4 })
  scene.feed({ type: 'memory', memory: memory(200, 80, 4) })
  t.same(ofType(scene.pass(30_000), 'leaving'), [])
})

t.test(
  'memory: one initial kid starts first, and the others once they are known to fit',
  async (t) => {
    const scene = new Scene({ ...elastic, startKids: 4 })
    scene.feed({ type: 'memory', memory: memory(300, 0) })
    t.equal(ofType(turns(scene), 'spawn').length, 1)
    scene.says(1, 'idle 1')
    scene.feed({ type: 'memory', memory: memory(300, 40) })
    const effects = turns(scene)
    t.equal(ofType(effects, 'spawn').length, 3)
    t.same(ofType(effects, 'memoryShort'), [])
  },
)

t.test(
  'memory: a reload without room for a second pool starts kids as old ones exit',
  async (t) => {
    const scene = Scene.ready({ ...elastic, startKids: 4 })
    // Room for four kids, plus one extra.
    scene.feed({ type: 'memory', memory: memory(500, 80, 4) })
    scene.feed({ type: 'reload', settings: scene.state.settings })
    let most = 0
    const effects = scene.turn()
    for (let i = 0; i < 20 && ofType(effects, 'reloaded').length === 0; i++) {
      effects.push(...allUp(scene))
      most = Math.max(most, scene.state.kids.size)
      for (const kid of scene.those('leaving')) effects.push(...scene.reaped(kid))
    }
    t.equal(ofType(effects, 'reloaded').length, 1)
    t.equal(most, 5)
  },
)

t.test('memory: a reload without any free memory replaces one kid at a time', async (t) => {
  const scene = Scene.ready(elastic)
  scene.feed({ type: 'memory', memory: memory(50, 80, 2) })
  scene.feed({ type: 'reload', settings: scene.state.settings })
  const effects = allUp(scene)
  t.equal(ofType(effects, 'spawn').length, 1)
  for (const kid of scene.those('leaving')) scene.reaped(kid)
  effects.push(...scene.pass(3_000))
  t.equal(ofType(effects, 'reloaded').length, 1)
})
