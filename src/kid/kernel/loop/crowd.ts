/**
 * Limits the number of parked connections, and notifies protocols when some or all of them must
 * close.
 */

import type { Book } from '../book/records.js'
import type { World } from './world.js'

/** Delay before the excess is closed, in which a new connection may send its first request. */
const thinAfter = 10
/** Above this share of the limit, responses close their connections. */
const nearAt = 0.9
/**
 * How many connections one `rebalance` closes. A proxy opens a new one only when its pool is empty.
 */
const endsPerRebalance = 8

export class Crowd {
  /** Called when all parked connections must close. */
  readonly unpark = new Set<() => void>()
  /** Called with the number of connections over the limit. */
  readonly listeners = new Set<(excess: number) => void>()
  readonly #book: Book
  readonly #most: () => number
  readonly #world: World
  #timer: object | undefined
  #closes = false
  #toRebalance = 0
  /**
   * From this many parked connections on, responses close their connections. Cached, because every
   * response reads it.
   */
  near: number

  constructor(world: World, book: Book, most: () => number) {
    this.#world = world
    this.#book = book
    this.#most = most
    this.near = most() * nearAt
  }

  /** Stops further parking, because the server is about to stop. */
  close(): void {
    this.#closes = true
    this.near = 0
  }

  /** The parent wants some clients to move to other kids. Repeated requests do not add up. */
  rebalance(): void {
    this.#toRebalance = endsPerRebalance
  }

  /**
   * Whether the next response should close its connection for rebalancing. Each true result is
   * counted.
   */
  takeRebalance(): boolean {
    if (this.#toRebalance === 0) return false
    this.#toRebalance--
    return true
  }

  /** Call this when a connection is parked or accepted. */
  grown(): void {
    const most = this.#most()
    if (!this.#closes) this.near = most * nearAt
    if (this.#book.parked > most) {
      this.#timer ??= this.#world.setTimeout(this.#thin, thinAfter)
    }
  }

  readonly #thin = (): void => {
    this.#timer = undefined
    const excess = this.#book.parked - this.#book.waiting - this.#most()
    if (excess > 0) for (const listener of this.listeners) listener(excess)
  }
}
