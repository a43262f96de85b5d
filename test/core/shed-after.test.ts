/** Tests that `shedAfter` sheds exactly the connections that have waited too long. */

import t from 'tap'
import fc from '../fast-check.js'
import { ofType, Scene } from './scene.js'

const shedAfter = 1_000

/** One busy kid, and a backlog whose arrival times are recorded. */
class Waiting {
  readonly scene = Scene.ready({ startKids: 1, maxKids: 1, shedAfter })
  readonly arrivals: number[] = []
  readonly ages: number[] = []

  constructor() {
    this.scene.rush()
    this.scene.answers(1, 1)
    this.scene.turn()
  }

  arrive(count: number): void {
    for (let i = 0; i < count; i++) this.arrivals.push(this.scene.now)
    this.perform(this.scene.arrive(count))
    this.turn()
  }

  /** Adds a connection that causes no event, unless the listener is watched. */
  slipIn(): void {
    if (this.scene.listener().watched) {
      this.arrive(1)
      return
    }
    this.arrivals.push(this.scene.now)
    this.scene.queues[0] = this.arrivals.length
  }

  /** Runs a turn. If the kid is ordered, it accepts immediately. */
  turn(): void {
    this.perform(this.scene.turn())
    if (this.scene.state.kids.get(1)?.order === undefined) return
    this.arrivals.shift()
    this.scene.answers(1, 1)
    this.perform(this.scene.turn())
  }

  pass(milliseconds: number): void {
    const until = this.scene.now + milliseconds
    while (this.scene.state.due <= until) {
      this.scene.now = this.scene.state.due
      this.turn()
    }
    this.scene.now = until
  }

  /** The kid finishes its connection and accepts the next. */
  serve(): void {
    if (this.scene.kid(1).holds.length > 0) this.scene.finishes(1)
    this.turn()
  }

  perform(effects: ReturnType<Scene['turn']>): void {
    for (const { count } of ofType(effects, 'turnAway')) {
      for (const at of this.arrivals.splice(0, count)) this.ages.push(this.scene.now - at)
      this.scene.queues[0] = this.arrivals.length
      this.perform(this.scene.feed({ type: 'shed', listener: 0, count }))
    }
  }
}

t.test(
  'shedAfter: a connection is shed when it has waited that long, and not before',
  async (t) => {
    const queue = new Waiting()
    queue.arrive(3)
    queue.pass(999)
    t.strictSame(queue.ages, [])
    queue.pass(1)
    t.strictSame(queue.ages, [1_000, 1_000, 1_000])
  },
)

t.test('shedAfter: later connections are shed when their own time is up', async (t) => {
  const queue = new Waiting()
  queue.arrive(1)
  queue.pass(500)
  queue.arrive(2)
  queue.pass(500)
  t.strictSame(queue.ages, [1_000])
  queue.pass(499)
  t.strictSame(queue.ages, [1_000])
  queue.pass(101)
  t.strictSame(queue.ages, [1_000, 1_100, 1_100], 'within a tenth of shedAfter')
})

t.test(
  'shedAfter: a connection that a kid accepts meanwhile does not cause an extra shed',
  async (t) => {
    const queue = new Waiting()
    queue.arrive(2)
    queue.pass(900)
    queue.serve()
    queue.arrive(1)
    queue.pass(100)
    t.strictSame(queue.ages, [1_000], 'one was accepted, one is shed, and one is still young')
  },
)

t.test(
  'shedAfter: a connection that a dead kid may have accepted does not count as waiting',
  async (t) => {
    const queue = new Waiting()
    queue.arrive(2)
    queue.pass(900)
    queue.scene.finishes(1)
    queue.scene.turn()
    // The kid accepts and dies without answering, and a new client arrives.
    queue.arrivals.shift()
    queue.scene.queues[0] = 1
    queue.scene.reaped(1)
    queue.slipIn()
    queue.turn()
    queue.scene.says(2, 'idle 1')
    queue.scene.turn()
    queue.arrivals.shift()
    queue.scene.answers(2, 1)
    queue.turn()
    queue.pass(999)
    t.strictSame(queue.ages, [], 'the early connections are gone, and the last is still young')
    queue.pass(101)
    t.equal(queue.ages.length, 1)
  },
)

t.test('shedAfter: the arrival samples are cleared when the backlog is empty', async (t) => {
  const queue = new Waiting()
  queue.arrive(1)
  queue.pass(900)
  // The connection is accepted without being reported.
  queue.scene.finishes(1)
  queue.arrivals.shift()
  queue.scene.queues[0] = 0
  queue.turn()
  t.ok(queue.scene.listener().watched)
  t.strictSame(queue.scene.listener().tail, [])
})

t.test(
  'shedAfter: sheds nothing without an overload, however long a connection waits',
  async (t) => {
    const scene = new Scene({ startKids: 1, maxKids: 1, shedAfter })
    scene.turn()
    scene.rush(3)
    t.strictSame(ofType(scene.pass(5_000), 'turnAway'), [], 'the kid is still starting')
  },
)

t.test(
  'shedAfter: in any sequence, no younger connection is shed, and none waits 1.1 times as long',
  async (t) => {
    const happening = fc.record({
      what: fc.constantFrom('arrive', 'slipIn', 'serve', 'pass'),
      much: fc.integer({ min: 1, max: 400 }),
    })
    fc.assert(
      fc.property(fc.array(happening, { maxLength: 60 }), (happened) => {
        const queue = new Waiting()
        for (const { what, much } of happened) {
          if (what === 'arrive') queue.arrive(1 + (much % 3))
          else if (what === 'slipIn') queue.slipIn()
          else if (what === 'serve') queue.serve()
          else queue.pass(much)
          queue.turn()
          const oldest = queue.scene.now - (queue.arrivals[0] ?? queue.scene.now)
          if (oldest > 1.1 * shedAfter + 1) throw new Error(`one has waited ${oldest} ms`)
        }
        return queue.ages.every((age) => age >= shedAfter)
      }),
      { numRuns: Number(process.env.RUNS ?? 150) },
    )
    t.pass()
  },
)
