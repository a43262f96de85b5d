/** Counts HTTP clients that hang up before they are served, and feeds the overload detector. */

import type { Work } from '../contract.js'
import {
  beginWindow,
  createOverloadDetector,
  isSaturated,
  isWindowOver,
  type KidTotals,
  type OverloadDetector,
  recordAccept,
  recordHangUp,
  standingQueueMs,
} from '../scheduler/overload/overload-detector.js'
import type { World } from './world.js'

/**
 * Polling a socket for a disconnect is a system call. So a kid polls at most once per interval, but
 * for every request within `alertForMs` of a hang-up. An overload lasts for many intervals.
 */
const checkIntervalMs = 10
const alertForMs = 1_000
/** How many running requests one sweep checks. */
const maxSweep = 256

/** The part of a connection that a sweep needs. */
export interface SweptConnection {
  readonly lastWork: Work | undefined
  readonly hasGivenUp: boolean
}

export interface HangUpEvents {
  /** Whether requests are waiting in the kid, or connections in a backlog. */
  hasQueue(): boolean
  onHangUp(): void
  onOverload(): void
}

export class HangUps {
  /** How many requests have reached the kid, and how many of their clients have hung up. */
  requests = 0
  count = 0
  readonly #world: World
  readonly #events: HangUpEvents
  readonly #overloadDetector: OverloadDetector
  #checkedAt = Number.NEGATIVE_INFINITY
  #acceptCheckedAt = Number.NEGATIVE_INFINITY
  #hungUpAt = Number.NEGATIVE_INFINITY
  #lastSweep = { now: 0, idleMs: 0 }

  constructor(world: World, events: HangUpEvents) {
    this.#world = world
    this.#events = events
    this.#overloadDetector = createOverloadDetector(this.#totalsAt(world.now()))
  }

  /** Whether to poll the client of a new request for a disconnect. */
  isCheckDue(now: number): boolean {
    if (!this.#isDue(this.#checkedAt, now)) return false
    this.#checkedAt = now
    this.#moveWindow(now)
    return true
  }

  /** Whether to poll a newly accepted connection for a disconnect. */
  isAcceptCheckDue(now: number): boolean {
    if (!this.#isDue(this.#acceptCheckedAt, now)) return false
    this.#acceptCheckedAt = now
    return true
  }

  #isDue(checkedAt: number, now: number): boolean {
    return now - checkedAt >= checkIntervalMs || now - this.#hungUpAt <= alertForMs
  }

  /**
   * Called when a request or connection ends; occasionally polls the clients of the other running
   * requests. A saturated event loop may not poll for seconds, and would answer many clients
   * without noticing that they have disconnected.
   */
  sweep(clients: Iterable<SweptConnection>): void {
    const now = this.#world.now()
    const previous = this.#lastSweep
    if (now - previous.now < standingQueueMs) return
    this.#lastSweep = { now, idleMs: this.#world.idleTime() }
    if (!isSaturated(previous, this.#lastSweep)) return
    let remaining = maxSweep
    for (const client of clients) {
      const work = client.lastWork
      if (work?.state !== 'runs' || work.isAbandoned || work.hasResponse !== false) continue
      if (client.hasGivenUp) this.add(work)
      if (--remaining === 0) return
    }
  }

  /**
   * Counts a client that hung up before it was served. Without `work`, its request was never read.
   */
  add(work?: Work): void {
    if (work === undefined) this.requests++
    else if (work.isAbandoned) return
    else work.isAbandoned = true
    const now = this.#world.now()
    this.#moveWindow(now)
    this.#hungUpAt = now
    this.count++
    this.#events.onHangUp()
    const totals = this.#totalsAt(now)
    if (recordHangUp(this.#overloadDetector, totals, this.#events.hasQueue()))
      this.#events.onOverload()
  }

  /**
   * Records the check of an accepted connection. `hasGivenUp`: its client sent data and then hung
   * up.
   */
  recordAccepted(hasGivenUp: boolean): void {
    const isDead = hasGivenUp && this.#events.hasQueue()
    if (recordAccept(this.#overloadDetector, this.#world.now(), isDead)) this.#events.onOverload()
  }

  #moveWindow(now: number): void {
    if (!isWindowOver(this.#overloadDetector, now, this.requests)) return
    beginWindow(this.#overloadDetector, this.#totalsAt(now))
  }

  #totalsAt(now: number): KidTotals {
    return { now, requests: this.requests, hangUps: this.count, idleMs: this.#world.idleTime() }
  }
}
