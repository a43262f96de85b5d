/** The parent's record of one kid's memory, and its remote control for that kid's heap profiler. */

import type { HeapCommand } from '../../../protocol/commands.js'
import { type HeapProfile, type HeapReading, MessageJoiner } from '../protocol.js'
import { Peak } from './rules.js'

/** What a kid can run out of: its heap, the memory of its cgroup or machine, or `maxRss`. */
export type Resource = 'heap' | 'memory' | 'maxRss'

/** Sampling ends if a kid has not grown for as long as it had lived before, but at least this. */
const minSamplingMs = 60_000

export class WatchedKid {
  readonly number: number
  readonly upAt: number
  readonly startupMs: number
  /** Its anonymous memory when it came up; undefined if that cannot be read. */
  readonly initialBytes: number | undefined
  /** Set once a leak is confirmed: the kid waits for its turn to be replaced. */
  verdict: { readonly resource: Resource; readonly reason: string } | undefined
  recycleAttempts = 0
  /** The kid was near a limit, and only the backoff has kept it. */
  wasSpared = false
  readonly #send: (command: HeapCommand) => void
  readonly #joiner = new MessageJoiner()
  readonly #peaks: Partial<Record<Resource, Peak>> = {}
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
  record(
    resource: Resource,
    { used, limit, initial }: Pick<HeapReading, 'used' | 'limit' | 'initial'>,
    now: number,
  ): boolean {
    this.#peaks[resource] ??= new Peak(initial)
    if (!this.#peaks[resource].record(used, limit)) return false
    const wasSampling = this.isSampling
    this.sampleUntil(now + Math.max(minSamplingMs, now - this.upAt))
    return wasSampling
  }

  sampleUntil(time: number): void {
    if (!this.isSampling) this.#send('sample')
    this.#samplingUntil = Math.max(time, this.#samplingUntil ?? 0)
  }

  stopSamplingIfDue(now: number): void {
    if (this.#samplingUntil === undefined || now < this.#samplingUntil) return
    this.#samplingUntil = undefined
    this.#send('unsample')
    this.settleProfile(undefined)
  }

  /** `callback` gets undefined if the kid exits or its sampling ends before it has answered. */
  requestProfile(callback: (profile: HeapProfile | undefined) => void): void {
    this.#profileCallbacks.push(callback)
    if (this.isSampling) this.#send('profile')
    else this.settleProfile(undefined)
  }

  settleProfile(profile: HeapProfile | undefined): void {
    for (const callback of this.#profileCallbacks.splice(0)) callback(profile)
  }

  /** Handles a `heap` status. Returns the reading that it completes, if any. */
  receive(text: string): HeapReading | undefined {
    const message = this.#joiner.add(text)
    if (message?.type !== 'profile') return message
    this.settleProfile(message)
    return undefined
  }
}
