/**
 * The event loops of the simulated parent and kids: the order of the phases in a turn, and their
 * CPU cost.
 */

import { tickMs } from './clock.js'
import type { Kid } from './kid.js'
import { asleep, type Machine, Process } from './machine.js'
import type { Parent } from './parent.js'

/**
 * The CPU cost in milliseconds of an event loop turn, of reading or writing a line, and of
 * accepting a connection and creating its socket.
 */
const cpuCostsMs = { turn: 10 * tickMs, line: 4 * tickMs, accept: 50 * tickMs }

export class ParentProcess extends Process {
  /** Kids that have exited and are not reaped yet. */
  readonly dead = new Set<number>()
  /** The parent's once-per-second tick is due. */
  isTickDue = false
  override readonly hasPriority = true
  readonly #parent: Parent
  #hasPolled = false
  /**
   * The maximum number of bytes per read from a pipe. A low value simulates a read that races with
   * a write.
   */
  maxReadBytes = () => Number.POSITIVE_INFINITY

  constructor(machine: Machine, parent: Parent) {
    super(machine)
    this.#parent = parent
  }

  /** Runs the poll phase or the check phase, alternately, so that time passes between them. */
  runStep(): number {
    const { simulatedWorld, state } = this.#parent
    if (this.#hasPolled) {
      this.#hasPolled = false
      const { orders } = state.counters
      this.#parent.runImmediates()
      return tickMs + cpuCostsMs.line * (state.counters.orders - orders)
    }
    const isDue = this.isTickDue
    this.isTickDue = false
    if (isDue) this.#parent.tick()
    const hasInput = simulatedWorld.readableKids.size > 0
    const lines = simulatedWorld.poll(this.maxReadBytes())
    const hasDead = this.dead.size > 0
    for (const kid of this.dead) simulatedWorld.reap(kid)
    this.dead.clear()
    this.#hasPolled = simulatedWorld.immediates.length > 0
    if (!this.#hasPolled && !isDue && !hasInput && !hasDead) return asleep
    return cpuCostsMs.turn + cpuCostsMs.line * lines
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
  #timersLeftInTurn = 0
  #eventsLeftInTurn = 0
  #hasCommands = false
  #isInTurn = false
  /** When the latest turn started. `previousTurnAt` is the start of the one before. */
  turnStartedAt = 0
  previousTurnAt = 0
  /** The value of `cpuWaitMs` at the last call of `takeStarvedMs`. */
  #lastCpuWaitMs = 0

  constructor(machine: Machine, kid: Kid) {
    super(machine)
    this.#kid = kid
  }

  /** The total milliseconds that the kid was runnable but had no CPU. */
  cpuWaitMs(now: number): number {
    return this.runQueueMs + (this.state === 'waits' ? now - this.queuedAt : 0)
  }

  /** The increase of `cpuWaitMs` since the last call. */
  takeStarvedMs(now: number): number {
    const before = this.#lastCpuWaitMs
    this.#lastCpuWaitMs = this.cpuWaitMs(now)
    return this.#lastCpuWaitMs - before
  }

  runStep(): number {
    const kid = this.#kid
    const call = this.calls.shift()
    if (call !== undefined) return call()
    const { world } = kid
    if (kid.isDone) kid.exit()
    if (!kid.isAlive || world.isBlockedOnWrite) return asleep
    if (this.#timersLeftInTurn > 0) {
      this.#timersLeftInTurn--
      world.due.shift()?.callback?.()
      return tickMs
    }
    if (this.#eventsLeftInTurn > 0) {
      this.#eventsLeftInTurn--
      return (this.events.shift() as () => number)()
    }
    if (this.#hasCommands) {
      this.#hasCommands = false
      return this.#readCommands()
    }
    if (this.#isInTurn) {
      this.#isInTurn = false
      if (world.immediates.length > 0) {
        const callbacks = world.immediates
        world.immediates = []
        for (const callback of callbacks) callback()
        return tickMs
      }
    }
    return this.#beginTurn()
  }

  #readCommands(): number {
    const { world, connections } = this.#kid
    const lines = world.orders.lines
    const before = connections.size
    world.onCommandsReadable?.()
    const { blockedMs } = world
    world.blockedMs = 0
    return (
      blockedMs +
      cpuCostsMs.line * lines +
      cpuCostsMs.accept * Math.max(0, connections.size - before)
    )
  }

  #beginTurn(): number {
    const { world } = this.#kid
    this.previousTurnAt = this.turnStartedAt
    this.turnStartedAt = world.now()
    this.#timersLeftInTurn = world.due.length
    this.#eventsLeftInTurn = this.events.length
    this.#hasCommands = world.hasPendingCommands
    const isIdle =
      this.#timersLeftInTurn + this.#eventsLeftInTurn + world.immediates.length === 0 &&
      !this.#hasCommands
    if (isIdle) return asleep
    this.#isInTurn = true
    return cpuCostsMs.turn
  }
}
