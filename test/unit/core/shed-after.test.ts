/** Tests that `shedAfter` sheds exactly the connections that have waited too long. */

import t from 'tap'
import fc from '../../support/harness/fast-check.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const shedAfter = 1_000

/** One busy kid, and a backlog whose arrival times are recorded. */
class TimedBacklog {
  readonly scenario = Scenario.ready({ startKids: 1, maxKids: 1, shedAfter })
  readonly arrivals: number[] = []
  readonly ages: number[] = []

  constructor() {
    this.scenario.arriveAndTurn()
    this.scenario.answerOrder(1, 1)
    this.scenario.turn()
  }

  arrive(count: number): void {
    for (let i = 0; i < count; i++) this.arrivals.push(this.scenario.now)
    this.perform(this.scenario.arrive(count))
    this.turn()
  }

  /** Adds a connection that causes no event, unless the listener is watched. */
  arriveSilently(): void {
    if (this.scenario.listener().watched) {
      this.arrive(1)
      return
    }
    this.arrivals.push(this.scenario.now)
    this.scenario.backlogs[0] = this.arrivals.length
  }

  /** Runs a turn. If the kid is ordered, it accepts immediately. */
  turn(): void {
    this.perform(this.scenario.turn())
    if (this.scenario.state.kids.get(1)?.order === undefined) return
    this.arrivals.shift()
    this.scenario.answerOrder(1, 1)
    this.perform(this.scenario.turn())
  }

  advance(milliseconds: number): void {
    const endTime = this.scenario.now + milliseconds
    while (this.scenario.state.nextTurnAt <= endTime) {
      this.scenario.now = this.scenario.state.nextTurnAt
      this.turn()
    }
    this.scenario.now = endTime
  }

  /** The kid finishes its connection and accepts the next. */
  serve(): void {
    if (this.scenario.kid(1).activeBatches.length > 0) this.scenario.finishConnection(1)
    this.turn()
  }

  perform(effects: ReturnType<Scenario['turn']>): void {
    for (const { count } of ofType(effects, 'shedConnections')) {
      for (const arrivedAt of this.arrivals.splice(0, count))
        this.ages.push(this.scenario.now - arrivedAt)
      this.scenario.backlogs[0] = this.arrivals.length
      this.perform(this.scenario.dispatch({ type: 'shed', listener: 0, count }))
    }
  }
}

t.test(
  'shedAfter: a connection is shed when it has waited that long, and not before',
  async (t) => {
    const queue = new TimedBacklog()
    queue.arrive(3)
    queue.advance(999)
    t.strictSame(queue.ages, [])
    queue.advance(1)
    t.strictSame(queue.ages, [1_000, 1_000, 1_000])
  },
)

t.test('shedAfter: later connections are shed when their own time is up', async (t) => {
  const queue = new TimedBacklog()
  queue.arrive(1)
  queue.advance(500)
  queue.arrive(2)
  queue.advance(500)
  t.strictSame(queue.ages, [1_000])
  queue.advance(499)
  t.strictSame(queue.ages, [1_000])
  queue.advance(101)
  t.strictSame(queue.ages, [1_000, 1_100, 1_100], 'within a tenth of shedAfter')
})

t.test(
  'shedAfter: a connection that a kid accepts meanwhile does not cause an extra shed',
  async (t) => {
    const queue = new TimedBacklog()
    queue.arrive(2)
    queue.advance(900)
    queue.serve()
    queue.arrive(1)
    queue.advance(100)
    t.strictSame(queue.ages, [1_000], 'one was accepted, one is shed, and one is still young')
  },
)

t.test(
  'shedAfter: a connection that a dead kid may have accepted does not count as waiting',
  async (t) => {
    const queue = new TimedBacklog()
    queue.arrive(2)
    queue.advance(900)
    queue.scenario.finishConnection(1)
    queue.scenario.turn()
    // The kid accepts and dies without answering, and a new client arrives.
    queue.arrivals.shift()
    queue.scenario.backlogs[0] = 1
    queue.scenario.reap(1)
    queue.arriveSilently()
    queue.turn()
    queue.scenario.receiveLine(2, 'idle 1')
    queue.scenario.turn()
    queue.arrivals.shift()
    queue.scenario.answerOrder(2, 1)
    queue.turn()
    queue.advance(999)
    t.strictSame(queue.ages, [], 'the early connections are gone, and the last is still young')
    queue.advance(101)
    t.equal(queue.ages.length, 1)
  },
)

t.test('shedAfter: the arrival samples are cleared when the backlog is empty', async (t) => {
  const queue = new TimedBacklog()
  queue.arrive(1)
  queue.advance(900)
  // The connection is accepted without being reported.
  queue.scenario.finishConnection(1)
  queue.arrivals.shift()
  queue.scenario.backlogs[0] = 0
  queue.turn()
  t.ok(queue.scenario.listener().watched)
  t.strictSame(queue.scenario.listener().arrivals, [])
})

t.test(
  'shedAfter: sheds nothing without an overload, however long a connection waits',
  async (t) => {
    const scenario = new Scenario({ startKids: 1, maxKids: 1, shedAfter })
    scenario.turn()
    scenario.arriveAndTurn(3)
    t.strictSame(
      ofType(scenario.advance(5_000), 'shedConnections'),
      [],
      'the kid is still starting',
    )
  },
)

t.test(
  'shedAfter: in any sequence, no younger connection is shed, and none waits 1.1 times as long',
  async (t) => {
    const actionArbitrary = fc.record({
      what: fc.constantFrom('arrive', 'arriveSilently', 'serve', 'pass'),
      much: fc.integer({ min: 1, max: 400 }),
    })
    fc.assert(
      fc.property(fc.array(actionArbitrary, { maxLength: 60 }), (actions) => {
        const queue = new TimedBacklog()
        for (const { what, much } of actions) {
          if (what === 'arrive') queue.arrive(1 + (much % 3))
          else if (what === 'arriveSilently') queue.arriveSilently()
          else if (what === 'serve') queue.serve()
          else queue.advance(much)
          queue.turn()
          const oldestAgeMs = queue.scenario.now - (queue.arrivals[0] ?? queue.scenario.now)
          if (oldestAgeMs > 1.1 * shedAfter + 1) throw new Error(`one has waited ${oldestAgeMs} ms`)
        }
        return queue.ages.every((age) => age >= shedAfter)
      }),
      { numRuns: Number(process.env.RUNS ?? 150) },
    )
    t.pass()
  },
)

const oneKid = { startKids: 1, minKids: 1, maxKids: 1, shedAfter }
const crashes = `
  kid1 acceptsNewClient; turn: watch listener0;
  kid1 dies: lost kid1 connections=1 unanswered=0, gone kid1`

testScripts({
  'shedAfter: holds while the replacement of a crashed kid starts': [
    oneKid,
    `
      ${crashes}; connect 2 clients + turn: unwatch listener0, spawn kid2; runFor 999ms;
      runFor 1ms: shedConnections count=2`,
  ],
  'shedAfter: does not hold at the first start': [
    oneKid,
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      connect 2 clients + turn: unwatch listener0; runFor 5000ms`,
  ],
  'shedAfter: does not hold with reloadStep 0': [
    { ...oneKid, reloadStep: 0 },
    `${crashes}; connect 2 clients + turn: unwatch listener0, spawn kid2; runFor 5000ms`,
  ],
  'shedAfter: holds in a growing pool only once a start has failed': [
    { ...oneKid, maxKids: 2 },
    `
      kid1 acceptsNewClient; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, spawn kid2; runFor 5000ms; kid2 dies: gone kid2;
      turn: spawn kid3, shedConnections count=1`,
  ],
})
