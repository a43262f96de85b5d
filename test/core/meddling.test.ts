/** What comes of a listener that some kid has changed: what is noticed, who is blamed, and who is not; run with the other tests. */

import t from 'tap'
import { meddlingsWith } from '../../src/core/listeners/meddling.js'
import { names, ofType, orders, Scene } from './scene.js'

const sound = { shut: 0, blocking: 0, backlog: 8, SO_LINGER: -1, TCP_DEFER_ACCEPT: 0 }

const its = { shut: 0, blocking: 1, backlog: 511, SO_LINGER: 0, TCP_DEFER_ACCEPT: 1 }

/**
 * What is found of a listener that was sound, whether kids accept there as they are ordered, and what was done to it.
 * Each single change is made to a real listener in the tests of the guard.
 */
const looks: [what: string, found: Partial<typeof sound>, commanded: boolean, done: string[]][] = [
  ['a sound listener is left alone', {}, true, []],
  ['it has no backlog then, and gets it with the rest', { shut: 1, backlog: -22 }, true, ['shut']],
  ['several at once', { blocking: 1, backlog: 0 }, true, ['blocking', 'backlog']],
  ['a backlog that the system does not tell', { backlog: -95 }, true, []],
  ['a server that accepts by itself chooses all', its, false, []],
  ['but whether it listens', { ...its, shut: 1 }, false, ['shut']],
]

t.test('what was done to a listener', async (t) => {
  for (const [what, found, commanded, done] of looks) {
    t.strictSame(meddlingsWith({ ...sound, ...found }, sound, commanded), done, what)
  }
})

t.test(
  'a listener that listens again is looked at in the same turn; another goes on resting',
  async (t) => {
    for (const code of [undefined, 'EADDRINUSE']) {
      const scene = Scene.ready()
      scene.arrive()
      scene.feed({ type: 'turn', depths: [-22] })
      t.strictSame(scene.turn(), [], 'it rests')
      const effects = scene.feed({ type: 'meddled', listener: 0, done: ['shut'], code })
      t.match(effects, [{ type: 'meddled', done: ['shut'], code }])
      if (code === undefined) t.strictSame(orders(scene.turn()), ['2 x 1'])
      else t.strictSame(scene.turn(), [])
      t.equal(scene.counters.meddled, 1)
    }
  },
)

t.test('at a listener that the server has closed nothing is told any more', async (t) => {
  const scene = Scene.ready()
  scene.stop()
  scene.turn()
  t.strictSame(scene.feed({ type: 'meddled', listener: 0, done: ['shut'], code: undefined }), [])
  t.equal(scene.counters.meddled, 0)
})

t.test('a kid whose accept finds the listener shut down is not to blame', async (t) => {
  const scene = Scene.ready()
  scene.rush()
  t.strictSame(scene.fails(2, 'EINVAL'), [])
  t.strictSame(ofType(scene.feed({ type: 'turn', depths: [-22] }), 'kill'), [])
  scene.pass(100)
  t.equal(scene.does(2), 'idle')
})

t.test('where the listener is sound, EINVAL is the fault of the kid', async (t) => {
  const scene = Scene.ready()
  scene.rush()
  scene.fails(2, 'EINVAL')
  const effects = scene.turn()
  t.match(effects, [{ type: 'kill', kid: 2, reason: 'bad listener' }])
  t.strictSame(orders(effects), ['1 x 1'], 'another gets the connection')
  t.strictSame(names(scene.reaped(2)), ['gone'])
})

t.test('a kid that is gone by then is not looked for', async (t) => {
  const scene = Scene.ready()
  scene.rush()
  scene.fails(2, 'EINVAL')
  scene.reaped(2)
  t.strictSame(ofType(scene.turn(), 'kill'), [])
})
