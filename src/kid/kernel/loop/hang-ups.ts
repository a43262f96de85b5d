/** Notices HTTP clients that hang up before they are served, counts them, and finds out if they prove an overload. */

import {
  beginWindow,
  type Evidence,
  isSaturated,
  isWindowOver,
  newEvidence,
  noteAccept,
  noteHangUp,
  standingQueueMs,
  type Totals,
} from '../book/overload/evidence.js'
import type { Work } from '../contract.js'
import type { World } from './world.js'

/**
 * Asking the kernel whether a client is still there takes about 1 us. So a kid asks at most once in
 * this time, but for every request while it has found a hang-up within `alertForMs`.
 */
const checkIntervalMs = 1
const alertForMs = 1_000
/** How many running requests one sweep checks. */
const maxSweep = 256

/** A connection, as far as it matters here. */
export interface Client {
  readonly lastWork: Work | undefined
  readonly hasGivenUp: boolean
}

export interface HangUpEvents {
  /** Whether requests wait in the kid, or connections in a backlog. */
  hasQueue(): boolean
  counted(): void
  provedOverload(): void
}

export class HangUps {
  /** How many requests have reached the kid, and how many of their clients have hung up. */
  requests = 0
  count = 0
  readonly #world: World
  readonly #on: HangUpEvents
  readonly #evidence: Evidence
  #checkedAt = Number.NEGATIVE_INFINITY
  #acceptCheckedAt = Number.NEGATIVE_INFINITY
  #hungUpAt = Number.NEGATIVE_INFINITY
  #swept = { now: 0, idleMs: 0 }

  constructor(world: World, on: HangUpEvents) {
    this.#world = world
    this.#on = on
    this.#evidence = newEvidence(this.#totalsAt(world.now()))
  }

  /** Whether to ask the kernel about the client of a request that has just come. */
  isCheckDue(now: number): boolean {
    if (!this.#isDue(this.#checkedAt, now)) return false
    this.#checkedAt = now
    this.#moveWindow(now)
    return true
  }

  /** The same for a connection that has just been accepted. */
  isAcceptCheckDue(now: number): boolean {
    if (!this.#isDue(this.#acceptCheckedAt, now)) return false
    this.#acceptCheckedAt = now
    return true
  }

  #isDue(checkedAt: number, now: number): boolean {
    return now - checkedAt >= checkIntervalMs || now - this.#hungUpAt <= alertForMs
  }

  /**
   * A request or its connection has ended. If the event loop is saturated, it may not poll for
   * seconds, and would answer many clients without noticing that they have gone. So this checks
   * those of the other running requests now and then.
   */
  sweep(clients: Iterable<Client>): void {
    const now = this.#world.now()
    const before = this.#swept
    if (now - before.now < standingQueueMs) return
    this.#swept = { now, idleMs: this.#world.idleTime() }
    if (!isSaturated(before, this.#swept)) return
    let left = maxSweep
    for (const client of clients) {
      const work = client.lastWork
      if (work?.state !== 'runs' || work.isAbandoned || work.hasResponse !== false) continue
      if (client.hasGivenUp) this.add(work)
      if (--left === 0) return
    }
  }

  /** A client has hung up before it was served. Without `work`, its request was never read. */
  add(work?: Work): void {
    if (work === undefined) this.requests++
    else if (work.isAbandoned) return
    else work.isAbandoned = true
    const now = this.#world.now()
    this.#moveWindow(now)
    this.#hungUpAt = now
    this.count++
    this.#on.counted()
    const totals = this.#totalsAt(now)
    if (noteHangUp(this.#evidence, totals, this.#on.hasQueue())) this.#on.provedOverload()
  }

  /** The client of an accepted connection was checked. `hasGivenUp`: after it sent something. */
  accepted(hasGivenUp: boolean): void {
    const isDead = hasGivenUp && this.#on.hasQueue()
    if (noteAccept(this.#evidence, this.#world.now(), isDead)) this.#on.provedOverload()
  }

  #moveWindow(now: number): void {
    if (!isWindowOver(this.#evidence, now, this.requests)) return
    beginWindow(this.#evidence, this.#totalsAt(now))
  }

  #totalsAt(now: number): Totals {
    return { now, requests: this.requests, hangUps: this.count, idleMs: this.#world.idleTime() }
  }
}
