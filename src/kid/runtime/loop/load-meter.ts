/**
 * Measures a kid's load: its event loop, its queues, and the clients that hang up. Turns and waits
 * are divided by the time scale, which scales every threshold that they are compared with.
 */

import { type LoadSample, longTurnMs, minBusyUtilization } from '../scheduler/admission.js'
import type { KidIo } from './kid-io.js'

/** The time constant of the moving averages. */
const movingAverageMs = 1_000
/** The shares of hang-ups and writes cover at least about this many requests. */
const minRequestsForShare = 40
/**
 * After a long turn, the loop is behind until it has been idle for this share of the turn, or for
 * at most `longTurnMs`. It may be idle for a moment only because all its requests wait for I/O.
 */
const catchUpIdleShare = 1 / 8
/**
 * Without a slot limit, a shorter wait does not count: a few long turns cause it, even in a kid
 * that keeps up with all its requests.
 */
const longWaitMs = 500

/** The meter's view of the queues. */
export interface Queues {
  /** When the oldest request in the kid's queue arrived; undefined if there is none. */
  oldestQueuedAt(): number | undefined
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
  eventCounts = { ...zeroCounts }
  /** Whether the caller should sample every few milliseconds. If not, turns are not measured. */
  needsFrequentSamples = false
  sampledAt: number
  acceptedSinceLongTurn = 0
  consecutiveDeadClients = 0
  /** How long the last connection that was checked had waited in the backlog. */
  backlogWaitMs = 0
  /** The hang-ups since the last sample at which no request was waiting. */
  hangUpCount = 0
  readonly #io: KidIo
  readonly #queues: Queues
  /** Moving averages, per millisecond. */
  readonly #averageRates = { started: 0, finished: 0, busyMs: 0, cpuWaitMs: 0 }
  /** Sums in which older requests count less and less. */
  readonly #decayingSums = { requests: 0, writes: 0, hangUps: 0 }
  #idleMs: number
  #cpuWaitMs: number
  #cpuWaitReadAt: number
  #turnStartedAt = 0
  #turnMs = 0
  #lastLongTurn = { durationMs: 0, endedAt: 0, idleMs: 0 }
  #peakTurnMs = 0
  /** Averages of those averages, which lag by another second. */
  readonly #laggingAverages = { started: 0, busyMs: 0 }
  #consecutiveLongTurns = 0
  /** The moving average of the running requests while the kid keeps up. */
  #averageRunningCount = 0
  #queueNonEmptySince: number | undefined
  #queuedWrites = 0

  constructor(io: KidIo, queues: Queues) {
    this.#io = io
    this.#queues = queues
    this.sampledAt = io.now()
    this.#idleMs = io.idleTimeMs()
    this.#cpuWaitMs = io.cpuWaitMs()
    this.#cpuWaitReadAt = this.sampledAt
  }

  /** As of the last sample: how much longer the loop is behind if it stays idle. */
  get behindForMs(): number {
    const { durationMs, endedAt, idleMs } = this.#lastLongTurn
    const missingIdleMs = durationMs * catchUpIdleShare - (this.#idleMs - idleMs)
    return Math.max(0, Math.min(endedAt + longTurnMs - this.sampledAt, missingIdleMs))
  }

  countHangUp(): void {
    this.eventCounts.hangUps++
    this.hangUpCount++
  }

  /** Leaves the time since the last sample out of the turn, because the kid chose to spend it. */
  restartTurn(): void {
    this.#turnStartedAt = this.#io.now()
  }

  /** Ends the current turn. `isHolding`: the kid is in newest-first mode. */
  takeSample(isHolding: boolean): void {
    const io = this.#io
    const queues = this.#queues
    const now = io.now()
    const totalIdleMs = io.idleTimeMs()
    const elapsedMs = now - this.sampledAt
    const idleMs = Math.min(elapsedMs, totalIdleMs - this.#idleMs)
    const turnMs = Math.max(0, now - this.#turnStartedAt - idleMs)
    this.#turnMs = this.needsFrequentSamples ? turnMs / io.timeScale : 0
    this.sampledAt = now
    this.#turnStartedAt = now
    this.#idleMs = totalIdleMs
    if (this.#turnMs >= longTurnMs) {
      this.#lastLongTurn = { durationMs: this.#turnMs, endedAt: now, idleMs: totalIdleMs }
      this.acceptedSinceLongTurn = 0
    }
    const isBehind = this.behindForMs > 0
    this.#consecutiveLongTurns =
      isHolding && this.#turnMs >= longTurnMs ? this.#consecutiveLongTurns + 1 : 0
    this.#updateAverages(elapsedMs, elapsedMs - idleMs)
    this.#queuedWrites = queues.countWrites()

    // Polling the backlog is a system call, so it comes last.
    const isAnyWaiting =
      queues.oldestQueuedAt() !== undefined ||
      (isBehind && this.#lastLongTurn.durationMs >= longWaitMs) ||
      ((this.backlogWaitMs >= longWaitMs || (queues.hasSlotLimit && this.hangUpCount > 0)) &&
        queues.hasBacklog())
    if (isAnyWaiting) this.#queueNonEmptySince ??= now
    else {
      this.#queueNonEmptySince = undefined
      this.hangUpCount = 0
      this.consecutiveDeadClients = 0
      this.backlogWaitMs = 0
    }
    const isBusy =
      this.#averageRates.busyMs >= minBusyUtilization ||
      elapsedMs - idleMs >= elapsedMs * minBusyUtilization
    this.needsFrequentSamples = isHolding || isBusy || isBehind || isAnyWaiting
  }

  /** The load as of the last sample, plus the waits and the requests since. */
  readLoad(): LoadSample {
    const now = this.#io.now()
    const { timeScale } = this.#io
    const rates = this.#averageRates
    const counts = this.eventCounts
    const recent = this.#decayingSums
    // Streams start but do not finish. A recent rise in starts may not have shown its cost yet.
    const lastingStarts = Math.min(rates.started, this.#laggingAverages.started)
    const requests = Math.max(1, recent.requests + counts.requests)
    return {
      now,
      hasSlotLimit: this.#queues.hasSlotLimit,
      utilization: rates.busyMs,
      earlierUtilization: this.#laggingAverages.busyMs,
      cpuWaitShare: rates.cpuWaitMs,
      busyMsPerRequest: rates.busyMs / Math.max(1 / movingAverageMs, rates.finished, lastingStarts),
      turnMs: this.#turnMs,
      peakTurnMs: this.#peakTurnMs,
      sinceLongTurnMs: now - this.#lastLongTurn.endedAt,
      isCatchingUp: this.behindForMs > 0,
      acceptedSinceLongTurn: this.acceptedSinceLongTurn,
      runningAboveAverage: this.#queues.countRunning() - this.#averageRunningCount,
      consecutiveLongTurns: this.#consecutiveLongTurns,
      queueWaitMs: (now - (this.#queues.oldestQueuedAt() ?? now)) / timeScale,
      queuedWrites: this.#queuedWrites,
      queueNonEmptyMs: (now - (this.#queueNonEmptySince ?? now)) / timeScale,
      hangUpCount: this.hangUpCount,
      consecutiveDeadClients: this.consecutiveDeadClients,
      hangUpShare: (recent.hangUps + counts.hangUps) / requests,
      writeShare: (recent.writes + counts.writes) / requests,
    }
  }

  #updateAverages(elapsedMs: number, busyMs: number): void {
    const rates = this.#averageRates
    const counts = this.eventCounts
    const decay = Math.exp(-elapsedMs / movingAverageMs)
    const weight = elapsedMs > 0 ? (1 - decay) / elapsedMs : 1 / movingAverageMs
    rates.started = rates.started * decay + counts.started * weight
    rates.finished = rates.finished * decay + counts.finished * weight
    rates.busyMs = rates.busyMs * decay + busyMs * weight
    rates.cpuWaitMs = rates.cpuWaitMs * decay + this.#takeCpuWaitMs() * weight
    const sums = this.#decayingSums
    const shareDecay = Math.max(decay, Math.exp(-counts.requests / minRequestsForShare))
    sums.requests = sums.requests * shareDecay + counts.requests
    sums.writes = sums.writes * shareDecay + counts.writes
    sums.hangUps = sums.hangUps * shareDecay + counts.hangUps
    this.eventCounts = { ...zeroCounts }
    const lagging = this.#laggingAverages
    lagging.started = lagging.started * decay + rates.started * (1 - decay)
    lagging.busyMs = lagging.busyMs * decay + rates.busyMs * (1 - decay)
    this.#peakTurnMs = Math.max(this.#turnMs, this.#peakTurnMs * decay)
    if (this.behindForMs === 0 && this.#queueNonEmptySince === undefined)
      this.#averageRunningCount =
        this.#averageRunningCount * decay + this.#queues.countRunning() * (1 - decay)
  }

  /** Reads a file in /proc, so not in every turn. */
  #takeCpuWaitMs(): number {
    if (this.sampledAt - this.#cpuWaitReadAt < longTurnMs) return 0
    const previousMs = this.#cpuWaitMs
    this.#cpuWaitMs = this.#io.cpuWaitMs()
    this.#cpuWaitReadAt = this.sampledAt
    return this.#cpuWaitMs - previousMs
  }
}
