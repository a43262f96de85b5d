/**
 * The event loops of the simulated parent and kids: the order of the phases in a turn, and their
 * CPU cost.
 */

import type { KidTimes } from '../../core/pool/load.js'
import { tickMs } from './clock.js'
import type { SimulatedKid } from './kid.js'
import { nothingToRun, type SimulatedMachine, SimulatedProcess } from './machine.js'
import type { SimulatedParent } from './parent.js'

/**
 * The CPU cost in milliseconds of an event loop turn, of reading or writing a line, and of
 * accepting a connection and creating its socket.
 */
const cpuCostsMs = { turn: 10 * tickMs, line: 4 * tickMs, accept: 50 * tickMs }

export class ParentProcess extends SimulatedProcess {
  /** Kids that have exited and are not reaped yet. */
  readonly unreapedKids = new Set<number>()
  /** The parent's once-per-second tick is due. */
  isTickDue = false
  override readonly hasPriority = true
  readonly #parent: SimulatedParent
  #hasPolled = false
  /**
   * The maximum number of bytes per read from a pipe. A low value simulates a read that races with
   * a write.
   */
  maxReadBytes = () => Number.POSITIVE_INFINITY

  constructor(machine: SimulatedMachine, parent: SimulatedParent) {
    super(machine)
    this.#parent = parent
  }

  /** Runs the poll phase or the check phase, alternately, so that time passes between them. */
  runStep(): number {
    const { simulatedIo, state } = this.#parent
    if (this.#hasPolled) {
      this.#hasPolled = false
      const { orders } = state.counters
      this.#parent.runImmediates()
      return tickMs + cpuCostsMs.line * (state.counters.orders - orders)
    }
    const isDue = this.isTickDue
    this.isTickDue = false
    if (isDue) this.#parent.tick()
    const hasInput = simulatedIo.readableKids.size > 0
    const lines = simulatedIo.poll(this.maxReadBytes())
    const hasDead = this.unreapedKids.size > 0
    for (const kid of this.unreapedKids) simulatedIo.reap(kid)
    this.unreapedKids.clear()
    this.#hasPolled = simulatedIo.immediates.length > 0
    if (!this.#hasPolled && !isDue && !hasInput && !hasDead) return nothingToRun
    return cpuCostsMs.turn + cpuCostsMs.line * lines
  }
}

/** Models the Node.js event loop of a kid: timers, then I/O, then the check phase. */
export class KidProcess extends SimulatedProcess {
  /** Pending I/O events from clients. Each returns its CPU time. */
  readonly pendingIoEvents: (() => number)[] = []
  /** Continuations of the current call, which run after its CPU time has passed. */
  readonly pendingContinuations: (() => number)[] = []
  readonly #kid: SimulatedKid
  /** How many timers and events are left in this turn. */
  #timersLeftInTurn = 0
  #eventsLeftInTurn = 0
  #hasCommands = false
  #isInTurn = false
  /** When the latest turn started. `previousTurnAt` is the start of the one before. */
  turnStartedAt = 0
  previousTurnAt = 0
  /** Whether the latest turn has found any work, and the duration of all such turns before it. */
  #hasTurnBegun = false
  #finishedTurnsMs = 0
  /** The value of `cpuWaitMs` at the last call of `takeStarvedMs`. */
  #lastCpuWaitMs = 0

  constructor(machine: SimulatedMachine, kid: SimulatedKid) {
    super(machine)
    this.#kid = kid
  }

  /** The total milliseconds that the kid was runnable but had no CPU. */
  cpuWaitMs(now: number): number {
    const isWaiting = this.state === 'waits' && !this.isStopped
    return this.runQueueMs + (isWaiting ? now - this.queuedAt : 0)
  }

  /** What a real parent reads from /proc and the scoreboard. */
  readTimes(now: number): KidTimes {
    return {
      computingMs: this.usedCpuMs + this.cpuWaitMs(now),
      isRunnable: this.state === 'runs' || this.state === 'waits',
      busyMs: this.#finishedTurnsMs,
      iterationMs: this.#hasTurnBegun ? now - this.turnStartedAt : 0,
    }
  }

  /** The increase of `cpuWaitMs` since the last call. */
  takeStarvedMs(now: number): number {
    const before = this.#lastCpuWaitMs
    this.#lastCpuWaitMs = this.cpuWaitMs(now)
    return this.#lastCpuWaitMs - before
  }

  runStep(): number {
    const kid = this.#kid
    const call = this.pendingContinuations.shift()
    if (call !== undefined) return call()
    const { io } = kid
    if (kid.isDone) kid.exit()
    if (!kid.isAlive || io.isBlockedOnWrite) return nothingToRun
    if (this.#timersLeftInTurn > 0) {
      this.#timersLeftInTurn--
      io.expiredTimers.shift()?.callback?.()
      return tickMs
    }
    if (this.#eventsLeftInTurn > 0) {
      this.#eventsLeftInTurn--
      return (this.pendingIoEvents.shift() as () => number)()
    }
    if (this.#hasCommands) {
      this.#hasCommands = false
      return this.#readCommands()
    }
    if (this.#isInTurn) {
      this.#isInTurn = false
      if (io.runCheckPhase()) return tickMs
    }
    return this.#beginTurn()
  }

  #readCommands(): number {
    const { io, connections } = this.#kid
    const lines = io.commandPipe.lineCount
    const before = connections.size
    io.onCommandsReadable?.()
    const { blockedMs } = io
    io.blockedMs = 0
    return (
      blockedMs +
      cpuCostsMs.line * lines +
      cpuCostsMs.accept * Math.max(0, connections.size - before)
    )
  }

  #beginTurn(): number {
    const { io } = this.#kid
    this.previousTurnAt = this.turnStartedAt
    this.turnStartedAt = io.now()
    this.#timersLeftInTurn = io.expiredTimers.length
    this.#eventsLeftInTurn = this.pendingIoEvents.length
    this.#hasCommands = io.hasPendingCommands
    const isIdle =
      this.#timersLeftInTurn + this.#eventsLeftInTurn === 0 &&
      !io.hasCheckPhaseWork &&
      !this.#hasCommands
    if (this.#hasTurnBegun) this.#finishedTurnsMs += this.turnStartedAt - this.previousTurnAt
    this.#hasTurnBegun = !isIdle
    if (isIdle) return nothingToRun
    this.#isInTurn = true
    return cpuCostsMs.turn
  }
}
