/** Tests listeners that a kid has tampered with: what is detected, and which kid is blamed. */

import t from 'tap'
import { meddlingsWith } from '../../src/core/listeners/meddling.js'
import { names, ofType, orders, Scene } from './scene.js'

const sound = { shut: 0, blocking: 0, backlog: 8, SO_LINGER: -1, TCP_DEFER_ACCEPT: 0 }

const its = { shut: 0, blocking: 1, backlog: 511, SO_LINGER: 0, TCP_DEFER_ACCEPT: 1 }

/**
 * Each case has: the changed properties, whether the kids take orders, and the expected findings.
 * The listener-guard tests make each single change to a real listener.
 */
const looks: [what: string, found: Partial<typeof sound>, commanded: boolean, done: string[]][] = [
  ['an intact listener has no findings', {}, true, []],
  [
    'a listener that is shut down is not also reported for its backlog',
    { shut: 1, backlog: -22 },
    true,
    ['shut'],
  ],
  ['several changes are all reported', { blocking: 1, backlog: 0 }, true, ['blocking', 'backlog']],
  ['an unreadable backlog limit is not a change', { backlog: -95 }, true, []],
  ['a self-accepting server may change the socket options', its, false, []],
  ['a self-accepting server may not shut the listener down', { ...its, shut: 1 }, false, ['shut']],
]

t.test('tampering: detects which properties of a listener were changed', async (t) => {
  for (const [what, found, commanded, done] of looks) {
    t.strictSame(meddlingsWith({ ...sound, ...found }, sound, commanded), done, what)
  }
})

t.test(
  'tampering: a repaired listener is polled in the same turn, and an unrepaired one stays paused',
  async (t) => {
    for (const code of [undefined, 'EADDRINUSE']) {
      const scene = Scene.ready()
      scene.arrive()
      scene.feed({ type: 'turn', depths: [-22] })
      t.strictSame(scene.turn(), [], 'the listener is backing off')
      const effects = scene.feed({ type: 'meddled', listener: 0, done: ['shut'], code })
      t.match(effects, [{ type: 'meddled', done: ['shut'], code }])
      if (code === undefined) t.strictSame(orders(scene.turn()), ['2 x 1'])
      else t.strictSame(scene.turn(), [])
      t.equal(scene.counters.meddled, 1)
    }
  },
)

t.test('tampering: is not reported for a listener that the server has closed', async (t) => {
  const scene = Scene.ready()
  scene.stop()
  scene.turn()
  t.strictSame(scene.feed({ type: 'meddled', listener: 0, done: ['shut'], code: undefined }), [])
  t.equal(scene.counters.meddled, 0)
})

t.test('accept error EINVAL: the kid is not killed if the listener was shut down', async (t) => {
  const scene = Scene.ready()
  scene.rush()
  t.strictSame(scene.fails(2, 'EINVAL'), [])
  t.strictSame(ofType(scene.feed({ type: 'turn', depths: [-22] }), 'kill'), [])
  scene.pass(100)
  t.equal(scene.does(2), 'idle')
})

t.test('accept error EINVAL: the kid is killed if the listener is intact', async (t) => {
  const scene = Scene.ready()
  scene.rush()
  scene.fails(2, 'EINVAL')
  const effects = scene.turn()
  t.match(effects, [{ type: 'kill', kid: 2, reason: 'bad listener' }])
  t.strictSame(orders(effects), ['1 x 1'], 'another kid gets the connection')
  t.strictSame(names(scene.reaped(2)), ['gone'])
})

t.test('accept error EINVAL: a kid that has died in the meantime is ignored', async (t) => {
  const scene = Scene.ready()
  scene.rush()
  scene.fails(2, 'EINVAL')
  scene.reaped(2)
  t.strictSame(ofType(scene.turn(), 'kill'), [])
})
