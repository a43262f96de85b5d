/**
 * Measures how long a request waited because this kid was busy, and tracks whether other kids had
 * room.
 */

import type { KidIo } from './kid-io.js'

/** Shorter waits are ignored, because TCP_INFO ages have a resolution of up to 10 ms. */
const minWaitMs = 10
/**
 * Requests that are read in the same event loop turn share one delay, so one measurement per
 * millisecond is enough.
 */
const minMeasureIntervalMs = 1
/** How often to sample the kid's CPU wait time. A sample takes 13 us on a loaded machine. */
const sampleIntervalMs = 20
/** How long the parent's `room` command stays valid, and how often the kid may prompt one. */
const freeSlotNoticeTtlMs = 1_000
const minReportIntervalMs = 100

interface CpuWaitSample {
  readonly sampledAt: number
  readonly cpuWaitMs: number
}

export class QueueDelay {
  readonly #io: KidIo
  #othersHaveSlotsUntil = Number.NEGATIVE_INFINITY
  #lastReportedAt = Number.NEGATIVE_INFINITY
  #nextMeasureAt = Number.NEGATIVE_INFINITY
  /** The last two samples of the kid's total CPU wait time. */
  #latestSample: CpuWaitSample
  #previousSample: CpuWaitSample

  constructor(io: KidIo) {
    this.#io = io
    this.#latestSample = { sampledAt: io.now(), cpuWaitMs: io.cpuWaitMs() }
    this.#previousSample = this.#latestSample
  }

  /** Handles the parent's `room` command: other kids have had free slots for a while. */
  onFreeSlotNotice(): void {
    this.#othersHaveSlotsUntil = this.#io.now() + freeSlotNoticeTtlMs
  }

  /** Whether other kids had free slots recently. */
  get othersHaveFreeSlots(): boolean {
    return this.#io.now() < this.#othersHaveSlotsUntil
  }

  /** Whether to report a wait now, which prompts the parent to send `room`. Rate-limited. */
  mayReportWait(now: number): boolean {
    if (this.othersHaveFreeSlots || now - this.#lastReportedAt < minReportIntervalMs) return false
    this.#lastReportedAt = now
    return true
  }

  /**
   * How many milliseconds the request that starts on this connection has waited, divided by the
   * time scale. Returns 0 for a short wait, or if another request has just been measured.
   */
  measureWaitMs(fd: number, now: number): number {
    if (now < this.#nextMeasureAt) return 0
    const ageMs = this.#io.tcpAgesOf(fd).msSinceReceived
    // The next requests arrived later, so their waits stay short for at least the difference.
    this.#nextMeasureAt = now + Math.max(minMeasureIntervalMs, minWaitMs - Math.max(0, ageMs))
    const isDue = now - this.#latestSample.sampledAt >= sampleIntervalMs
    if (ageMs < minWaitMs && !isDue) return 0
    const cpuWaitMs = this.#io.cpuWaitMs()
    // Subtract the time spent waiting for a CPU, which any other kid would have lost too.
    const baseline =
      this.#latestSample.sampledAt <= now - ageMs ? this.#latestSample : this.#previousSample
    const waitedMs = ageMs - (cpuWaitMs - baseline.cpuWaitMs)
    if (isDue) {
      this.#previousSample = this.#latestSample
      this.#latestSample = { sampledAt: now, cpuWaitMs }
    }
    const scaledMs = waitedMs / this.#io.timeScale
    return scaledMs >= minWaitMs ? scaledMs : 0
  }
}
