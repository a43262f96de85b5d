/**
 * The event loops of the simulated parent and kids: the order of the phases in a turn, and their
 * CPU cost.
 */

import { tick } from './clock.js'
import type { Kid } from './kid.js'
import { asleep, type Machine, Process } from './machine.js'
import type { Parent } from './parent.js'

/**
 * The CPU cost in milliseconds of an event loop turn, of reading or writing a line, and of
 * accepting a connection and creating its socket.
 */
const costs = { turn: 10 * tick, line: 4 * tick, accept: 50 * tick }

export class ParentProcess extends Process {
  /** Kids that have exited and are not reaped yet. */
  readonly dead = new Set<number>()
  /** The parent's once-per-second tick is due. */
  isSecondOver = false
  override readonly isFirst = true
  readonly #parent: Parent
  #hasPolled = false
  /**
   * The maximum number of bytes per read from a pipe. A low value simulates a read that races with
   * a write.
   */
  piece = () => Number.POSITIVE_INFINITY

  constructor(machine: Machine, parent: Parent) {
    super(machine)
    this.#parent = parent
  }

  /** Runs the poll phase or the check phase, alternately, so that time passes between them. */
  act(): number {
    const { around, state } = this.#parent
    if (this.#hasPolled) {
      this.#hasPolled = false
      const { orders } = state.counters
      this.#parent.check()
      return tick + costs.line * (state.counters.orders - orders)
    }
    const isDue = this.isSecondOver
    this.isSecondOver = false
    if (isDue) this.#parent.lookAround()
    const isTalking = around.talking.size > 0
    const lines = around.poll(this.piece())
    const hasDead = this.dead.size > 0
    for (const kid of this.dead) around.reap(kid)
    this.dead.clear()
    this.#hasPolled = around.immediates.length > 0
    if (!this.#hasPolled && !isDue && !isTalking && !hasDead) return asleep
    return costs.turn + costs.line * lines
  }
}

/** Models the Node.js event loop of a kid: timers, then I/O, then the check phase. */
export class KidProcess extends Process {
  /** Pending I/O events from clients. Each returns its CPU time. */
  readonly events: (() => number)[] = []
  /** Continuations of the current call, which run after its CPU time has passed. */
  readonly calls: (() => number)[] = []
  readonly #kid: Kid
  /** How many timers and events are left in this turn. */
  #timers = 0
  #events = 0
  #hears = false
  #isInTurn = false
  /** When the latest turn started. `previousTurnAt` is the start of the one before. */
  turnedAt = 0
  turnedBefore = 0
  /** The value of `coreWait` at the last call of `takeStarvedMs`. */
  #waitedThen = 0

  constructor(machine: Machine, kid: Kid) {
    super(machine)
    this.#kid = kid
  }

  /** The total milliseconds that the kid was runnable but had no CPU. */
  coreWait(now: number): number {
    return this.waited + (this.doing === 'waits' ? now - this.waitsSince : 0)
  }

  /** The increase of `coreWait` since the last call. */
  starved(now: number): number {
    const before = this.#waitedThen
    this.#waitedThen = this.coreWait(now)
    return this.#waitedThen - before
  }

  act(): number {
    const kid = this.#kid
    const call = this.calls.shift()
    if (call !== undefined) return call()
    const { world } = kid
    if (kid.isDone) kid.exit()
    if (!kid.isAlive || world.isHeldUp) return asleep
    if (this.#timers > 0) {
      this.#timers--
      world.due.shift()?.act?.()
      return tick
    }
    if (this.#events > 0) {
      this.#events--
      return (this.events.shift() as () => number)()
    }
    if (this.#hears) {
      this.#hears = false
      return this.#hear()
    }
    if (this.#isInTurn) {
      this.#isInTurn = false
      if (world.immediates.length > 0) {
        const all = world.immediates
        world.immediates = []
        for (const act of all) act()
        return tick
      }
    }
    return this.#beginTurn()
  }

  #hear(): number {
    const { world, connections } = this.#kid
    const lines = world.orders.lines
    const before = connections.size
    world.hear?.()
    const { spent } = world
    world.spent = 0
    return spent + costs.line * lines + costs.accept * Math.max(0, connections.size - before)
  }

  #beginTurn(): number {
    const { world } = this.#kid
    this.turnedBefore = this.turnedAt
    this.turnedAt = world.now()
    this.#timers = world.due.length
    this.#events = this.events.length
    this.#hears = world.hasToHear
    const isIdle = this.#timers + this.#events + world.immediates.length === 0 && !this.#hears
    if (isIdle) return asleep
    this.#isInTurn = true
    return costs.turn
  }
}
