/** Tests that kids are not killed for a suspended parent or for CPU starvation. */

import t from 'tap'
import { ofType, Scene } from './scene.js'

t.test(
  'suspend: an open order keeps its remaining time after parent and kids resume',
  async (t) => {
    const scene = Scene.ready({ startKids: 1, maxKids: 1 })
    scene.rush(1)
    // The parent and its kid were stopped for three seconds, so the order looks long overdue.
    scene.now += 3_000
    t.strictSame(ofType(scene.turn(), 'kill'), [])
    scene.answers(1, 1)
    t.equal(scene.state.counters.accepted, 1)
  },
)

t.test(
  'suspend: a kid that still does not answer is killed one timeout after resuming',
  async (t) => {
    const scene = Scene.ready({ startKids: 1, maxKids: 1 })
    scene.rush(1)
    scene.now += 3_000
    scene.turn()
    t.strictSame(ofType(scene.pass(999), 'kill'), [])
    t.strictSame(
      ofType(scene.pass(1), 'kill').map(({ reason }) => reason),
      ['accept timeout'],
    )
  },
)

t.test('suspend: a parent that is delayed repeatedly still kills eventually', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1 })
  scene.rush(1)
  let killed = 0
  for (let i = 0; i < 8; i++) {
    scene.now += 1_500
    killed += ofType(scene.turn(), 'kill').length
  }
  t.equal(killed, 1)
})

t.test('suspend: a short pause extends deadlines only by that pause', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1, connectionTimeout: 60_000 })
  scene.rush(1)
  scene.answers(1, 1)
  scene.turn()
  scene.pass(59_500)
  scene.feed({ type: 'awake' })
  scene.now += 1_000
  t.strictSame(ofType(scene.turn(), 'kill'), [])
  scene.feed({ type: 'awake' })
  t.equal(ofType(scene.pass(1_000), 'kill').length, 1)
})

t.test('suspend: a starting kid keeps its remaining readyTimeout', async (t) => {
  const scene = new Scene({ startKids: 1, maxKids: 1 })
  scene.turn()
  scene.now += 60_000
  t.strictSame(ofType(scene.turn(), 'kill'), [])
  scene.says(1, 'idle 1')
  t.equal(scene.does(1), 'idle')
})

t.test(
  'CPU starvation: a kid gets more time to answer, but at most ten times as much',
  async (t) => {
    const scene = Scene.ready({ startKids: 1, maxKids: 1 })
    scene.rush(1)
    const begun = scene.now
    let killed: unknown[] = []
    while (killed.length === 0) {
      // Before it kills a kid, the parent checks for CPU starvation.
      const before = scene.now
      scene.now = Math.max(scene.due(), before + 1)
      scene.feed({ type: 'starved', kid: 1, time: scene.now - before })
      killed = ofType(scene.turn(), 'kill')
    }
    t.match(killed, [{ detail: 'did not answer order 1 within 1000 ms' }])
    const took = scene.now - begun
    t.ok(took > 9_000 && took < 11_100, `killed after ${took} ms`)
  },
)

t.test(
  'CPU starvation: is credited once, and only to timeouts that had already started',
  async (t) => {
    const scene = Scene.ready({
      ...{ slots: 2, startKids: 1, maxKids: 1 },
      connectionTimeout: 10_000,
    })
    scene.rush(1)
    scene.answers(1, 1)
    scene.turn()
    const { due = 0 } = scene.kid(1).holds[0] ?? {}
    scene.now += 3_000
    scene.feed({ type: 'starved', kid: 1, time: 1_000 })
    scene.feed({ type: 'starved', kid: 1, time: 1_000 })
    t.equal(scene.kid(1).holds[0]?.due, due + 1_000)
    scene.now += 50
    scene.rush(1)
    const { due: answer = 0 } = scene.kid(1).order ?? {}
    scene.feed({ type: 'starved', kid: 1, time: 50 })
    t.equal(scene.kid(1).order?.due, answer)
  },
)

t.test('CPU starvation: a starting kid is credited exactly the time that it waited', async (t) => {
  const scene = new Scene({ startKids: 1, maxKids: 1, readyTimeout: 10_000 })
  scene.turn()
  const killedAfter = (ms: number, time: number) => {
    scene.pass(ms - 1)
    scene.now += 1
    scene.feed({ type: 'starved', kid: 1, time })
    return ofType(scene.turn(), 'kill').map(({ reason }) => reason)
  }
  t.strictSame(killedAfter(10_000, 7_000), [])
  t.strictSame(killedAfter(7_000, 5_000), [])
  t.strictSame(killedAfter(5_000, 0), ['ready timeout'])
})

t.test('CPU starvation: does not extend stopTimeout', async (t) => {
  const scene = Scene.ready({ startKids: 1, maxKids: 1, stopTimeout: 10_000 })
  scene.rush(1)
  scene.answers(1, 1)
  scene.stop()
  scene.turn()
  scene.now += 10_000
  scene.feed({ type: 'starved', kid: 1, time: 9_000 })
  t.match(ofType(scene.turn(), 'kill'), [{ reason: 'stop timeout' }])
})
