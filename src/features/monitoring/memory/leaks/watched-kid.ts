/** The parent's record of one kid's memory. */

import type { HeapCommand } from '../../../../protocol/commands.js'
import type { HeapReading } from '../../../../protocol/heap-reports.js'
import { RemoteProfiler } from './profiler.js'
import { HeapTrend, hasRoomOnReserve, isGrowth, isHeapTight } from './rules.js'

/** Sampling ends if a kid has not grown for as long as it had lived before, but at least this. */
const minSamplingMs = 60_000

/** A kid that is running out of heap, and is sampled to name the cause. */
interface Diagnosis {
  readonly reading: HeapReading
  /** When to take a profile, until one has found growth. Empty while the last is awaited. */
  readonly profileTimes: number[]
}

export class WatchedKid {
  readonly number: number
  readonly upAt: number
  /** Its anonymous memory when it came up; undefined if that cannot be read. */
  readonly initialBytes: number | undefined
  readonly profiler: RemoteProfiler
  readonly heapTrend = new HeapTrend()
  lastReading: HeapReading | undefined
  diagnosis: Diagnosis | undefined
  /** Set once the kid is running out and the log has said so. It waits for its replacement. */
  confirmedLeak: { readonly resource: 'heap' | 'memory'; readonly reason: string } | undefined
  /** A profile has found room on its reserve. */
  hasHadRoomOnReserve = false
  recycleAttempts = 0
  /** The kid was past a mark, and only the backoff has kept it. */
  wasExemptByBackoff = false
  readonly #peakBytes: { memory?: number; maxRss?: number } = {}

  constructor(
    start: Pick<WatchedKid, 'number' | 'upAt' | 'initialBytes'>,
    send: (command: HeapCommand) => void,
  ) {
    this.number = start.number
    this.upAt = start.upAt
    this.initialBytes = start.initialBytes
    this.profiler = new RemoteProfiler(send)
  }

  get isHeapTight(): boolean {
    return this.lastReading !== undefined && isHeapTight(this.lastReading)
  }

  get isStayingOnReserve(): boolean {
    const { hasHadRoomOnReserve, lastReading } = this
    return hasHadRoomOnReserve && lastReading !== undefined && hasRoomOnReserve(lastReading, true)
  }

  /**
   * Records the kid's resident memory against one of two limits. Returns whether it has risen: only
   * a new peak, clearly above the last, is a rise.
   */
  recordResidentBytes(kind: 'memory' | 'maxRss', bytes: number, limit: number): boolean {
    this.#peakBytes[kind] ??= this.initialBytes ?? bytes
    const isRise = isGrowth(bytes - this.#peakBytes[kind], limit)
    if (isRise) this.#peakBytes[kind] = bytes
    return isRise
  }

  /** Samples a kid that grows and may well be healthy, unless that could harm it. */
  sampleGrowth(now: number): void {
    if (!this.isHeapTight) this.profiler.acquire('growth', this.samplingEnd(now))
  }

  endDiagnosis(): void {
    this.diagnosis = undefined
    this.profiler.release('limit')
  }

  /** When sampling ends if the kid does not grow any more. */
  samplingEnd(now: number): number {
    return now + Math.max(minSamplingMs, now - this.upAt)
  }

  recordReading(reading: HeapReading): void {
    this.lastReading = reading
    if (this.isHeapTight) this.profiler.release('growth')
  }
}
