/** Parked connections that must end: all of them, or some because there are too many. */

import type { Book } from '../book/records.js'
import type { World } from './world.js'

/** How long, in milliseconds, to wait before ending some. A new connection may get its first request by then. */
const thinAfter = 10
/** If this part of the most is parked, responses announce the end of their connections. */
const nearAt = 0.9
/** How many connections end for one `rebalance`. A proxy opens a new one only when its pool is empty. */
const endsPerRebalance = 8

export class Crowd {
  /** Called when all parked connections must end. */
  readonly unpark = new Set<() => void>()
  /** Called with how many there are too many. */
  readonly listeners = new Set<(excess: number) => void>()
  readonly #book: Book
  readonly #most: () => number
  readonly #world: World
  #timer: object | undefined
  #closes = false
  #toRebalance = 0
  /** From how many parked connections on responses announce the end of their connections. Asked for each response. */
  near: number

  constructor(world: World, book: Book, most: () => number) {
    this.#world = world
    this.#book = book
    this.#most = most
    this.near = most() * nearAt
  }

  /** From now on none may be added: the server stops soon. */
  close(): void {
    this.#closes = true
    this.near = 0
  }

  /** The parent wants some clients to reach other kids. Repeated requests do not add up. */
  rebalance(): void {
    this.#toRebalance = endsPerRebalance
  }

  /** Whether the connection of the next response should end for that. Counts it if so. */
  takeRebalance(): boolean {
    if (this.#toRebalance === 0) return false
    this.#toRebalance--
    return true
  }

  /** A connection was parked, or has come. */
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
