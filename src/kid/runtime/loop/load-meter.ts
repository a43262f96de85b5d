/**
 * Measures a kid's load: its event loop, its queues, and the clients that hang up. Turns and waits
 * are divided by the time scale, which scales every threshold that they are compared with.
 */

import { busyUtilization, type Load, longTurnMs } from '../scheduler/admission.js'
import type { World } from './world.js'

/** The time constant of the moving averages. */
const averageMs = 1_000
/** The shares of hang-ups and writes cover at least about this many requests. */
const minShareRequests = 40
/**
 * After a long turn, the loop is behind until it has been idle for this share of the turn, or for
 * at most `longTurnMs`. It may be idle for a moment only because all its requests wait for I/O.
 */
const behindShare = 1 / 8
/**
 * Without a slot limit, a shorter wait does not count: a few long turns cause it, even in a kid
 * that keeps up with all its requests.
 */
const longWaitMs = 500

/** The meter's view of the queues. */
export interface Queues {
  /** When the oldest request in the kid's queue arrived; undefined if there is none. */
  oldestSince(): number | undefined
  countWrites(): number
  countRunning(): number
  hasBacklog(): boolean
  readonly hasSlotLimit: boolean
}

const zeroCounts = { requests: 0, writes: 0, started: 0, finished: 0, hangUps: 0 }

export class LoadMeter {
  /**
   * Events since the last sample. `started` and `finished` leave out writes, which are not paced.
   */
  counts = { ...zeroCounts }
  /** Whether the caller should sample every few milliseconds. If not, turns are not measured. */
  isWatching = false
  sampledAt: number
  acceptedSinceLongTurn = 0
  deadInARow = 0
  /** How long the last connection that was checked had waited in the backlog. */
  backlogWaitMs = 0
  /** The hang-ups since the last sample at which no request was waiting. */
  hangUps = 0
  readonly #world: World
  readonly #queues: Queues
  /** Moving averages, per millisecond. */
  readonly #rates = { started: 0, finished: 0, busyMs: 0, cpuWaitMs: 0 }
  /** Sums in which older requests count less and less. */
  readonly #recent = { requests: 0, writes: 0, hangUps: 0 }
  #idleMs: number
  #cpuWaitMs: number
  #cpuWaitReadAt: number
  #turnStartedAt = 0
  #turnMs = 0
  #lastLongTurn = { durationMs: 0, endedAt: 0, idleMs: 0 }
  #peakTurnMs = 0
  /** Averages of those averages, which lag by another second. */
  readonly #earlier = { started: 0, busyMs: 0 }
  #longTurns = 0
  /** The moving average of the running requests while the kid keeps up. */
  #usualRunning = 0
  #standingSince: number | undefined
  #queuedWrites = 0

  constructor(world: World, queues: Queues) {
    this.#world = world
    this.#queues = queues
    this.sampledAt = world.now()
    this.#idleMs = world.idleTime()
    this.#cpuWaitMs = world.cpuWaitMs()
    this.#cpuWaitReadAt = this.sampledAt
  }

  /** As of the last sample: how much longer the loop is behind if it stays idle. */
  get behindForMs(): number {
    const { durationMs, endedAt, idleMs } = this.#lastLongTurn
    const missingIdleMs = durationMs * behindShare - (this.#idleMs - idleMs)
    return Math.max(0, Math.min(endedAt + longTurnMs - this.sampledAt, missingIdleMs))
  }

  countHangUp(): void {
    this.counts.hangUps++
    this.hangUps++
  }

  /** Leaves the time since the last sample out of the turn, because the kid chose to spend it. */
  restartTurn(): void {
    this.#turnStartedAt = this.#world.now()
  }

  /** Ends the current turn. `isHolding`: the kid is in newest-first mode. */
  sample(isHolding: boolean): void {
    const [world, queues] = [this.#world, this.#queues]
    const [now, totalIdleMs] = [world.now(), world.idleTime()]
    const elapsedMs = now - this.sampledAt
    const idleMs = Math.min(elapsedMs, totalIdleMs - this.#idleMs)
    const turnMs = Math.max(0, now - this.#turnStartedAt - idleMs)
    this.#turnMs = this.isWatching ? turnMs / world.timeScale : 0
    this.sampledAt = now
    this.#turnStartedAt = now
    this.#idleMs = totalIdleMs
    if (this.#turnMs >= longTurnMs) {
      this.#lastLongTurn = { durationMs: this.#turnMs, endedAt: now, idleMs: totalIdleMs }
      this.acceptedSinceLongTurn = 0
    }
    const isBehind = this.behindForMs > 0
    this.#longTurns = isHolding && this.#turnMs >= longTurnMs ? this.#longTurns + 1 : 0
    this.#updateAverages(elapsedMs, elapsedMs - idleMs)
    this.#queuedWrites = queues.countWrites()

    // Polling the backlog is a system call, so it comes last.
    const isAnyWaiting =
      queues.oldestSince() !== undefined ||
      (isBehind && this.#lastLongTurn.durationMs >= longWaitMs) ||
      ((this.backlogWaitMs >= longWaitMs || (queues.hasSlotLimit && this.hangUps > 0)) &&
        queues.hasBacklog())
    if (isAnyWaiting) this.#standingSince ??= now
    else {
      this.#standingSince = undefined
      this.hangUps = 0
      this.deadInARow = 0
      this.backlogWaitMs = 0
    }
    const isBusy =
      this.#rates.busyMs >= busyUtilization || elapsedMs - idleMs >= elapsedMs * busyUtilization
    this.isWatching = isHolding || isBusy || isBehind || isAnyWaiting
  }

  /** The load as of the last sample, plus the waits and the requests since. */
  read(): Load {
    const now = this.#world.now()
    const { timeScale } = this.#world
    const rates = this.#rates
    const [counts, recent] = [this.counts, this.#recent]
    // Streams start but do not finish. A recent rise in starts may not have shown its cost yet.
    const lastingStarts = Math.min(rates.started, this.#earlier.started)
    const requests = Math.max(1, recent.requests + counts.requests)
    return {
      now,
      hasSlotLimit: this.#queues.hasSlotLimit,
      utilization: rates.busyMs,
      earlierUtilization: this.#earlier.busyMs,
      cpuWaitShare: rates.cpuWaitMs,
      costMs: rates.busyMs / Math.max(1 / averageMs, rates.finished, lastingStarts),
      turnMs: this.#turnMs,
      peakTurnMs: this.#peakTurnMs,
      sinceLongTurnMs: now - this.#lastLongTurn.endedAt,
      isBehind: this.behindForMs > 0,
      acceptedSinceLongTurn: this.acceptedSinceLongTurn,
      extraRunning: this.#queues.countRunning() - this.#usualRunning,
      longTurns: this.#longTurns,
      queueWaitMs: (now - (this.#queues.oldestSince() ?? now)) / timeScale,
      queuedWrites: this.#queuedWrites,
      standingMs: (now - (this.#standingSince ?? now)) / timeScale,
      hangUps: this.hangUps,
      deadInARow: this.deadInARow,
      hangUpShare: (recent.hangUps + counts.hangUps) / requests,
      writeShare: (recent.writes + counts.writes) / requests,
    }
  }

  #updateAverages(elapsedMs: number, busyMs: number): void {
    const [rates, counts] = [this.#rates, this.counts]
    const decay = Math.exp(-elapsedMs / averageMs)
    const weight = elapsedMs > 0 ? (1 - decay) / elapsedMs : 1 / averageMs
    const increments = { ...counts, busyMs, cpuWaitMs: this.#takeCpuWaitMs() }
    for (const name of Object.keys(rates) as (keyof typeof rates)[])
      rates[name] = rates[name] * decay + increments[name] * weight
    const shareDecay = Math.max(decay, Math.exp(-counts.requests / minShareRequests))
    for (const name of ['requests', 'writes', 'hangUps'] as const)
      this.#recent[name] = this.#recent[name] * shareDecay + counts[name]
    this.counts = { ...zeroCounts }
    for (const name of ['started', 'busyMs'] as const)
      this.#earlier[name] = this.#earlier[name] * decay + rates[name] * (1 - decay)
    this.#peakTurnMs = Math.max(this.#turnMs, this.#peakTurnMs * decay)
    if (this.behindForMs === 0 && this.#standingSince === undefined)
      this.#usualRunning = this.#usualRunning * decay + this.#queues.countRunning() * (1 - decay)
  }

  /** Reads a file in /proc, so not in every turn. */
  #takeCpuWaitMs(): number {
    if (this.sampledAt - this.#cpuWaitReadAt < longTurnMs) return 0
    const previousMs = this.#cpuWaitMs
    this.#cpuWaitMs = this.#world.cpuWaitMs()
    this.#cpuWaitReadAt = this.sampledAt
    return this.#cpuWaitMs - previousMs
  }
}
