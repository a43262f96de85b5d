/** Tests how kid indexes are assigned, and that a pool always has a kid with index 0. */

import t from 'tap'
import { lowestFreeIndex, stays } from '../../src/core/kids/indexes.js'
import { newKid } from '../../src/core/kids/kid-record.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { Scene, settingsWith } from './scene.js'

function fixed(kids: number, changes: Partial<CoreSettings> = {}): Scene {
  const pool = { startKids: kids, maxKids: kids, leastKids: kids, minSpare: kids, maxSpare: kids }
  return Scene.ready({ ...pool, ...changes })
}

function elastic(changes: Partial<CoreSettings> = {}): Scene {
  return Scene.ready({ leastKids: 0, minSpare: 1, maxSpare: 4, maxKids: 64, ...changes })
}

function turns(scene: Scene): void {
  while (scene.turn().some(({ type }) => type === 'again'));
}

/** Advances time, bringing all pending kids up and reaping all exiting ones. */
function settled(scene: Scene): void {
  for (let i = 0; i < 30; i++) {
    turns(scene)
    for (const number of scene.those('pending')) scene.says(number, 'idle 1')
    for (const number of [...scene.those('leaving'), ...scene.those('killed')]) scene.reaped(number)
    scene.pass(1_000)
  }
}

/** Maps each kid's number to its index. */
function indexes(scene: Scene): Record<number, number> {
  return Object.fromEntries([...scene.state.kids.values()].map((kid) => [kid.number, kid.index]))
}

t.test('index: a new kid gets the lowest one that no pool member has', async (t) => {
  const kids = (...list: [index: number, changes?: object][]) =>
    list.map(([index, changes]) => ({
      ...newKid(index + 1, index, 1, settingsWith(), 0),
      ...changes,
    }))
  for (const [list, index] of [
    [kids(), 0],
    [kids([0]), 1],
    [kids([1], [2]), 0],
    [kids([2], [0]), 1],
    [kids([0], [1, { stage: 'leaving' }], [2]), 1],
    [kids([0, { stage: 'killed' }], [1]), 0],
    [kids([0, { outgoing: 'maxAge' }], [1]), 0],
    [kids([0, { outgoing: 'maxAge' }], [0]), 1],
  ] as const) {
    t.equal(
      lowestFreeIndex(list),
      index,
      JSON.stringify(list.map((kid) => [kid.index, stays(kid)])),
    )
  }
})

t.test('index: the initial kids are numbered from 0', async (t) => {
  t.strictSame(indexes(fixed(3)), { 1: 0, 2: 1, 3: 2 })
})

t.test('index: the replacement of a dead kid gets the same one', async (t) => {
  const scene = fixed(3)
  scene.reaped(2)
  turns(scene)
  t.strictSame(indexes(scene), { 1: 0, 3: 2, 4: 1 })
})

t.test('index: after a reload, the new kids have the same ones as the old', async (t) => {
  const scene = fixed(3)
  scene.feed({ type: 'reload', settings: { ...scene.state.settings, reloadStep: 3 } })
  turns(scene)
  t.strictSame(indexes(scene), { 1: 0, 2: 1, 3: 2, 4: 0, 5: 1, 6: 2 })
  settled(scene)
  t.strictSame(indexes(scene), { 4: 0, 5: 1, 6: 2 })
})

t.test('index: after a failed reload, the old kids keep theirs, without duplicates', async (t) => {
  const scene = fixed(3)
  scene.feed({ type: 'reload', settings: { ...scene.state.settings, reloadStep: 3 } })
  turns(scene)
  scene.reaped(4)
  for (const kid of [5, 6]) scene.reaped(kid)
  turns(scene)
  t.strictSame(indexes(scene), { 1: 0, 2: 1, 3: 2 })
  scene.reaped(1)
  turns(scene)
  t.strictSame(indexes(scene), { 2: 1, 3: 2, 7: 0 })
})

t.test(
  'index: a recycled kid shares it with its successor while it is still serving',
  async (t) => {
    const scene = fixed(2)
    scene.feed({ type: 'recycle', kid: 1, reason: 'maxRss: 300 MB' })
    turns(scene)
    t.strictSame(indexes(scene), { 1: 0, 2: 1, 3: 0 })
    settled(scene)
    t.strictSame(indexes(scene), { 2: 1, 3: 0 })
  },
)

t.test('index 0: its kid is not retired when the pool shrinks', async (t) => {
  const scene = elastic({ startKids: 8, maxSpare: 1 })
  settled(scene)
  t.strictSame(indexes(scene), { 1: 0 })
})

t.test('index 0: its kid is replaced after a death, even if there are enough spares', async (t) => {
  const scene = elastic({ startKids: 3 })
  settled(scene)
  scene.reaped(2)
  settled(scene)
  t.strictSame(indexes(scene), { 1: 0, 3: 2 }, 'a kid with another index is not replaced')
  scene.reaped(1)
  turns(scene)
  t.strictSame(indexes(scene), { 3: 2, 4: 0 })
})

t.test(
  'index 0: its kid gets a successor when recycled, even if there are enough spares',
  async (t) => {
    const scene = elastic({ startKids: 3 })
    settled(scene)
    scene.feed({ type: 'recycle', kid: 1, reason: 'maxRss: 300 MB' })
    settled(scene)
    t.strictSame(indexes(scene), { 2: 1, 3: 2, 4: 0 })
  },
)

t.test(
  'index 0: no kid is spawned for it after a failed reload if an old kid has it',
  async (t) => {
    const scene = elastic({ startKids: 3 })
    settled(scene)
    scene.feed({ type: 'reload', settings: scene.state.settings })
    turns(scene)
    scene.reaped(4)
    settled(scene)
    t.strictSame(indexes(scene), { 1: 0, 2: 1, 3: 2 })
  },
)

t.test('index 0: is restored if its kid dies while the pool is being shrunk', async (t) => {
  const scene = fixed(3)
  scene.feed({ type: 'resize', by: -1 })
  scene.reaped(1)
  settled(scene)
  t.strictSame(indexes(scene), { 3: 2, 4: 0 })
})

t.test('index 0: an on-demand pool neither keeps nor spawns a kid for it', async (t) => {
  const scene = Scene.ready({
    ...{ leastKids: 0, minSpare: 0, maxKids: 4, idleTimeout: 5_000 },
    startKids: 2,
  })
  scene.reaped(1)
  turns(scene)
  t.strictSame(indexes(scene), { 2: 1 })
  settled(scene)
  t.strictSame(indexes(scene), {})
})
