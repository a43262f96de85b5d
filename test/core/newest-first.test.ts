/**
 * Tests LIFO mode in the parent: when clients give up, the queue moves into the kids, within
 * limits.
 */

import t from 'tap'
import type { CoreSettings } from '../../src/core/settings.js'
import { classic, names, ofType, orders, Scene } from './scene.js'

/** Two busy one-slot kids that were sent `lifo` and queue for listener 0. */
function overloaded(changes: Partial<CoreSettings> = {}): Scene {
  const scene = Scene.ready({ maxKids: 2, ...changes }, ' next pings')
  scene.rush(2)
  for (const kid of [1, 2]) scene.answers(kid, 1)
  scene.says(1, 'overload on')
  scene.turn()
  for (const kid of [1, 2]) scene.says(kid, 'queues 0')
  return scene
}

/** Has a kid accept into its queue, and report that as preforkd's own kids do. */
function queue(scene: Scene, kid: number, count: number): void {
  scene.says(kid, `queued ${scene.kid(kid).queued + count}`)
  scene.answers(kid, count)
}

t.test('newest first: one overloaded kid switches all, until the last has drained', async (t) => {
  const scene = Scene.ready()
  scene.says(1, 'overload on')
  t.strictSame(names(scene.turn()), ['newestFirst', 'lifo', 'lifo'])
  t.strictSame(names(scene.turn()), [], 'each kid is notified once')
  scene.says(2, 'overload grow')
  scene.says(1, 'overload off')
  t.strictSame(names(scene.turn()), [])
  scene.says(2, 'overload off')
  t.strictSame(names(scene.turn()), ['newestFirst', 'fifo', 'fifo'])
})

t.test('newest first: ends if the only overloaded kid dies', async (t) => {
  const scene = overloaded()
  scene.reaped(1)
  t.match(ofType(scene.turn(), 'fifo'), [{ kid: 2 }])
})

t.test('newest first: never begins with fifo, abrupt overload or the classic round', async (t) => {
  for (const changes of [{ queueOrder: 'fifo' }, { overload: 'abrupt' }, classic] as const) {
    const scene = Scene.ready(changes)
    scene.says(1, 'overload on')
    t.strictSame(names(scene.turn()), [], JSON.stringify(changes))
  }
})

t.test('newest first: busy kids get orders, and their connections begin parked', async (t) => {
  const scene = overloaded()
  scene.says(1, 'queued 3')
  const effects = scene.rush(5)
  t.strictSame(orders(effects), ['2 x 64'], 'the kid with the shortest queue')
  t.match(ofType(effects, 'order'), [{ forQueue: true, standing: false }])
  queue(scene, 2, 5)
  t.match(scene.kid(2), { held: 1, parked: 5, queued: 5, stage: 'up' })
  scene.says(2, 'skip 0 2')
  scene.says(2, 'abandoned 2')
  t.match(scene.counters, { accepted: 7, skipped: 2, gaveUp: 2 })
})

t.test('newest first: a listener without HTTP clients waits for a free slot', async (t) => {
  const scene = overloaded({ depthKnown: [true, true] })
  t.strictSame(orders(scene.rush(5, 1)), [])
  scene.finishes(1)
  t.match(ofType(scene.turn(), 'order'), [{ kid: 1, listener: 1, count: 1, forQueue: undefined }])
})

t.test('newest first: a kid whose slots are held by long requests gets no more', async (t) => {
  const scene = overloaded()
  scene.finishes(2)
  t.strictSame(orders(scene.rush(1)), ['2 x 64'], 'a kid with a free slot comes first')
  queue(scene, 2, 1)
  scene.pass(500)
  t.strictSame(orders(scene.rush(1)), ['2 x 64'], 'although its queue is longer')
  t.strictSame(orders(scene.pass(10)), [], 'even though its order is late')
})

t.test('newest first: a kid that ignores lifo is ordered for its free slots', async (t) => {
  const scene = Scene.ready()
  scene.says(1, 'overload on')
  scene.turn()
  for (const line of ['queues 0', 'queued 1']) scene.says(1, line)
  t.match(ofType(scene.rush(3), 'order'), [
    { kid: 2, count: 1, forQueue: undefined },
    { kid: 1, count: 64, forQueue: true },
  ])
})

t.test('newest first: all queues together stay within backlog', async (t) => {
  const scene = overloaded({ backlog: 10 })
  t.strictSame(orders(scene.rush(50)), ['1 x 5', '2 x 5'])
  for (const kid of [1, 2]) queue(scene, kid, 5)
  const atTheBound = scene.pass(500)
  t.strictSame(orders(atTheBound), [])
  t.strictSame(ofType(atTheBound, 'listenerRests'), [], 'the listener does not back off')
  scene.says(2, 'queued 4')
  t.strictSame(
    orders(scene.turn()),
    ['2 x 1'],
    'one connection is accepted when one has left the queue',
  )
})

t.test('newest first: kids that find nothing are retried with backoff, not killed', async (t) => {
  const scene = overloaded()
  scene.rush(1)
  for (let round = 0; round < 400; round++) {
    for (const kid of [1, 2]) if (scene.kid(kid).order) scene.answers(kid, 0)
    scene.pass(1)
  }
  t.ok(scene.counters.empty > 4 && scene.counters.empty < 30, `${scene.counters.empty} orders`)
  t.strictSame(scene.counters.kills, {})
})

t.test('newest first: a kid that blocks with an order for its queue is not killed', async (t) => {
  const scene = overloaded({ acceptTimeout: 1_000 })
  scene.rush(1)
  t.strictSame(ofType(scene.seconds(3, 1, 2), 'kill'), [])
})

t.test('newest first: queued requests are an overload, also with an empty backlog', async (t) => {
  const scene = overloaded({ slots: 100 })
  scene.says(1, 'queued 7')
  scene.turn()
  t.equal(ofType(scene.pass(100), 'overloadBegan').length, 1)
})

t.test('newest first: the pool grows by one kid at a time, while there is CPU', async (t) => {
  const scene = overloaded({ slots: 100, maxKids: 8 })
  scene.says(1, 'queued 500')
  t.strictSame(ofType(scene.pass(3_000), 'spawn'), [])
  scene.says(1, 'overload grow')
  t.equal(ofType(scene.pass(3_000), 'spawn').length, 1)
  scene.says(3, 'idle 100')
  t.match(ofType(scene.turn(), 'lifo'), [{ kid: 3 }], 'the new kid is sent lifo too')
})

t.test('newest first: limits recycle no kid while it is on, but an operator can', async (t) => {
  const scene = overloaded({ maxAge: 5_000, maxConnections: 20 })
  scene.rush(60)
  queue(scene, 1, 60)
  scene.feed({ type: 'recycle', kid: 1, reason: 'maxRss: 900 MB' })
  t.strictSame(ofType(scene.pass(10_000), 'spawn'), [])
  scene.feed({ type: 'recycle', kid: 2 })
  t.strictSame([scene.kid(1).outgoing, scene.kid(2).outgoing], ['', 'asked'])
  scene.says(1, 'overload off')
  scene.pass(1)
  t.equal(scene.kid(1).outgoing, 'maxAge')
})

t.test('newest first: a draining kid gets more time while its queue shrinks', async (t) => {
  const scene = overloaded({ stopTimeout: 1_000 })
  scene.rush(5)
  queue(scene, 1, 5)
  scene.says(1, 'leaving recycle')
  for (const left of [4, 3, 2]) {
    t.strictSame(ofType(scene.pass(900), 'kill'), [])
    scene.says(1, `queued ${left}`)
  }
  t.match(ofType(scene.pass(1_000), 'kill'), [{ kid: 1, reason: 'stop timeout' }])
  t.match(ofType(scene.reaped(1), 'lost'), [{ lost: 6, idle: 3 }], 'queued requests are not idle')
})

t.test('newest first: a kid that names an unknown listener is killed', async (t) => {
  t.match(ofType(Scene.ready().says(1, 'queues 1'), 'kill'), [{ reason: 'protocol' }])
})
