/** The parent's record of one kid's memory, and its remote control for that kid's heap profiler. */

import type { HeapCommand } from '../../../protocol/commands.js'
import { type HeapProfile, type HeapReading, MessageJoiner } from '../protocol.js'
import { PeakTracker } from './rules.js'

/** What a kid can run out of: its heap, the memory of its cgroup or machine, or `maxRss`. */
export type MemoryResource = 'heap' | 'memory' | 'maxRss'

/** Sampling ends if a kid has not grown for as long as it had lived before, but at least this. */
const minSamplingMs = 60_000

export class WatchedKid {
  readonly number: number
  readonly upAt: number
  readonly startupMs: number
  /** Its anonymous memory when it came up; undefined if that cannot be read. */
  readonly initialBytes: number | undefined
  /** Set once a leak is confirmed: the kid waits for its turn to be replaced. */
  confirmedLeak: { readonly resource: MemoryResource; readonly reason: string } | undefined
  recycleAttempts = 0
  /** The kid was near a limit, and only the backoff has kept it. */
  wasExemptByBackoff = false
  readonly #send: (command: HeapCommand) => void
  readonly #messageJoiner = new MessageJoiner()
  readonly #peaks: Partial<Record<MemoryResource, PeakTracker>> = {}
  #samplingUntil: number | undefined
  readonly #profileCallbacks: ((profile: HeapProfile | undefined) => void)[] = []

  constructor(
    start: Pick<WatchedKid, 'number' | 'upAt' | 'startupMs' | 'initialBytes'>,
    send: (command: HeapCommand) => void,
  ) {
    this.number = start.number
    this.upAt = start.upAt
    this.startupMs = start.startupMs
    this.initialBytes = start.initialBytes
    this.#send = send
  }

  get isSampling(): boolean {
    return this.#samplingUntil !== undefined
  }

  /**
   * Records a high reading, and samples the kid while the readings rise. Returns whether it has
   * risen while it was sampled, so that a profile can explain the growth.
   */
  recordHighReading(
    resource: MemoryResource,
    { used, limit, initial }: Pick<HeapReading, 'used' | 'limit' | 'initial'>,
    now: number,
  ): boolean {
    this.#peaks[resource] ??= new PeakTracker(initial)
    if (!this.#peaks[resource].recordReading(used, limit)) return false
    const wasSampling = this.isSampling
    this.keepSamplingUntil(now + Math.max(minSamplingMs, now - this.upAt))
    return wasSampling
  }

  keepSamplingUntil(time: number): void {
    if (!this.isSampling) this.#send('sample')
    this.#samplingUntil = Math.max(time, this.#samplingUntil ?? 0)
  }

  stopSamplingIfDue(now: number): void {
    if (this.#samplingUntil === undefined || now < this.#samplingUntil) return
    this.#samplingUntil = undefined
    this.#send('unsample')
    this.resolveProfileRequests(undefined)
  }

  /** `callback` gets undefined if the kid exits or its sampling ends before it has answered. */
  requestProfile(callback: (profile: HeapProfile | undefined) => void): void {
    this.#profileCallbacks.push(callback)
    if (this.isSampling) this.#send('profile')
    else this.resolveProfileRequests(undefined)
  }

  resolveProfileRequests(profile: HeapProfile | undefined): void {
    for (const callback of this.#profileCallbacks.splice(0)) callback(profile)
  }

  /** Handles a `heap` status. Returns the reading that it completes, if any. */
  receiveHeapStatus(text: string): HeapReading | undefined {
    const message = this.#messageJoiner.addFragment(text)
    if (message?.type !== 'profile') return message
    this.resolveProfileRequests(message)
    return undefined
  }
}
