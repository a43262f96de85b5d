/** How long things take, as metrics tell it: counted by the right class, and never more than was. */

import t from 'tap'
import { Histogram } from '../../../src/features/timings/histogram.js'
import { Timings } from '../../../src/features/timings/in-parent.js'
import { QueueTimes } from '../../../src/features/timings/queue-times.js'
import { classes } from '../../../src/protocol/duration-classes.js'
import { parseStatus, type Status } from '../../../src/protocol/statuses.js'
import { Scene } from '../../core/scene.js'

/** The upper ends of the classes that hold something, with how much. */
function held(histogram: Histogram): [number, number][] {
  const ends = [...classes, Number.POSITIVE_INFINITY]
  return [...histogram.counts].flatMap((count, at) => (count === 0 ? [] : [[ends[at] ?? 0, count]]))
}

t.test('a duration falls into the first class that holds it', async (t) => {
  const histogram = new Histogram()
  for (const duration of [-1, 0, 0.1, 0.11, 1_000, 1_000_000]) histogram.add(duration)
  histogram.add(7, 3)
  t.strictSame(held(histogram), [
    [0.1, 3],
    [0.25, 1],
    [10, 3],
    [1_000, 1],
    [Number.POSITIVE_INFINITY, 1],
  ])
  t.equal(sum(histogram.counts), 9)
  t.equal(histogram.sum, 0.1 + 0.11 + 1_000 + 1_000_000 + 21)
})

t.test('a connection has waited since the backlog was first so long', async (t) => {
  const waits = new Histogram()
  const queue = new QueueTimes(waits)
  queue.look(2, 0)
  queue.look(2, 10)
  queue.look(3, 100)
  queue.accepted(1, 0, 100)
  t.equal(waits.sum, 100, 'the first has waited since 0')
  queue.accepted(2, 1, 150)
  t.equal(waits.sum, 100 + 150 + 50, 'the second too, the third since 100')
  queue.accepted(1, 3, 200)
  t.equal(waits.sum, 300, 'one that was never seen waiting has not waited')
  // More looks than are remembered: then the newest seem to have waited for less time.
  for (let i = 1; i <= 1_000; i++) queue.look(4 + i, 1_000 + i)
  queue.accepted(1_000, 4, 3_000)
  t.equal(sum(waits.counts), 1_004)
  t.ok(waits.sum <= 300 + 1_000 * 2_000, 'never more than it was')
  t.ok(waits.sum >= 300 + 1_000 * 1_000)
})

/** Timings that see what kid 1 says before the core does. */
function watching(scene: Scene) {
  const timings = new Timings()
  const see = (line: string, kid = 1) =>
    timings.see(
      scene.state,
      { type: 'status', kid, status: parseStatus(line) as Status },
      scene.now,
    )
  const says = (line: string) => {
    see(line)
    scene.says(1, line)
  }
  return { timings, see, says }
}

t.test('answers, connections, waits and starts are measured from what happens', async (t) => {
  const scene = new Scene({ startKids: 1 })
  const { timings, see, says } = watching(scene)
  scene.turn()
  scene.now += 300
  says('idle 1')
  scene.turn()
  scene.arrive(1)
  timings.see(scene.state, { type: 'turn', depths: scene.depths() }, scene.now)
  scene.turn()
  scene.now += 2
  const seq = scene.kid(1).order?.seq
  scene.queues[0] = 0
  says(`accepted ${seq} 1`)
  scene.now += 40
  says(`done ${seq} 1`)
  t.strictSame(held(timings.starts), [[500, 1]])
  t.strictSame(held(timings.answers), [[2.5, 1]])
  t.strictSame(held(timings.waits), [[2.5, 1]])
  t.strictSame(held(timings.connections), [[50, 1]])
  see('idle 1', 9)
  see('done 99 1')
  t.equal(sum(timings.connections.counts), 1, 'what a kid makes up is not measured')
})

t.test('a request on a kept connection has waited since its kid said so', async (t) => {
  const scene = Scene.ready({ startKids: 1 })
  const { timings, says } = watching(scene)
  scene.rush(1)
  scene.answers(1, 1)
  for (const line of ['park 1 1', 'resume 1 1', 'park 1 1']) says(line)
  t.equal(sum(timings.allWaits()), 0, 'the first found a free slot')
  says('waiting 1')
  scene.now += 40
  says('resume 1 1')
  says('waiting 0')
  t.strictSame(timings.allWaits().indexOf(1), classes.indexOf(50))
  t.equal(sum(timings.allWaits()), 1)
  t.equal(sum(timings.waits.counts), 0, 'the backlog is told by itself')
})

function sum(numbers: ArrayLike<number>): number {
  return Array.from(numbers).reduce((all, each) => all + each, 0)
}
