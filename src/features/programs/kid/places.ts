/** Decides which of the kid's listeners a program gets each time it calls `listen()`. */

import type { ListenOptions, Server } from 'node:net'
import type { Asked } from './asked.js'

/** One of the kid's listeners and its address. */
export interface Place {
  /** The listener's number. */
  readonly number: number
  /** The path of a Unix socket. */
  readonly path?: string
  readonly port?: number
  readonly host?: string
}

/** The result of a `listen()` call. */
export type Claim =
  /** The listeners for this server. Empty if the program has already claimed them. */
  | readonly Place[]
  /** No shared listener fits, so Node.js opens a socket for this process only. */
  | 'alone'
  /** The address cannot be opened: the error code to emit. */
  | { readonly code: string }

/** Assigns listeners to a program's servers. */
export interface Claims {
  /**
   * True if the parent opens whatever the program requests; false if the option `listen` fixes the
   * listeners.
   */
  readonly areOpened: boolean
  claim(asked: Asked, server: Server): Claim
  /** The address for a program that exports an app instead of listening. */
  forExport(): ListenOptions
  /**
   * Called when the program closes a server. `immediately`: Node.js is about to bind the same
   * address.
   */
  release(places: readonly Place[], atOnce: boolean): void
  /** The addresses at which the program is still expected to listen. */
  readonly missing: readonly string[]
  /** Stops waiting for the missing addresses. */
  dropMissing(): void
  /** Whether the program has claimed all expected listeners. */
  readonly areComplete: boolean
  /**
   * How long to wait for the next `listen()` call before the kid reports ready without the rest.
   */
  readonly patience: number
}

/** For a worker that is forked while its unit drains: its servers listen, and get no clients. */
export const noClaims: Claims = {
  areOpened: true,
  areComplete: true,
  patience: 0,
  missing: [],
  claim: () => [],
  forExport: () => ({ port: 0 }),
  release() {},
  dropMissing() {},
}

/** Assigns the listeners that the option `listen` has opened. */
export class KidClaims implements Claims {
  readonly areOpened = false
  readonly patience = 1_000
  readonly #free: Set<Place>
  /** The claimed listeners, each with the request that claimed them. */
  readonly #taken = new Map<readonly Place[], Asked>()

  constructor(places: readonly Place[]) {
    this.#free = new Set(places)
  }

  get areComplete(): boolean {
    return this.#free.size === 0
  }

  get missing(): string[] {
    const taken = [...this.#taken.keys()].flat()
    return [...this.#free]
      .filter((place) => !taken.some((other) => sharesPort(place, other)))
      .map(({ path, port }) => path ?? `port ${port}`)
  }

  /** Nothing to do: the option `listen` keeps them open. */
  dropMissing(): void {}

  claim(asked: Asked): readonly Place[] | 'alone' {
    const free = [...this.#free]
    const isThere = free.some((place) => isSame(asked, place))
    // A program may listen on 127.0.0.1 and then on ::1, and its first call may have claimed both.
    if (!isThere && this.#isTaken(asked)) return []
    const places = placesFor(asked, free)
    if (places.length === 0) return 'alone'
    for (const place of places) this.#free.delete(place)
    this.#taken.set(places, asked)
    return places
  }

  forExport(): ListenOptions {
    return { port: 0 }
  }

  release(places: readonly Place[]): void {
    this.#taken.delete(places)
    for (const place of places) this.#free.add(place)
  }

  #isTaken(asked: Asked): boolean {
    return [...this.#taken].some(
      ([places, before]) => isSame(asked, before) || places.some((place) => isSame(asked, place)),
    )
  }
}

/**
 * Picks the listeners with the requested port or path, or else those of the first unclaimed port.
 * Several listeners may share a port, such as 127.0.0.1 and ::1. A program that listens once gets
 * all of them; one that names each host gets them one by one.
 */
function placesFor(asked: Asked, free: readonly Place[]): Place[] {
  const [first] = [...free.filter((place) => isSame(asked, place)), ...free]
  if (first === undefined) return []
  const together = free.filter((place) => place === first || sharesPort(first, place))
  const exact = together.filter(({ host }) => host !== undefined && host === asked.host)
  return exact.length > 0 ? exact : together
}

/** Whether the port or path matches. Port 0 matches nothing. */
function isSame(asked: Asked, place: Asked | Place): boolean {
  if (asked.path !== undefined) return asked.path === place.path
  return asked.port !== 0 && asked.port === place.port
}

function sharesPort(one: Place, other: Place): boolean {
  return one.port !== undefined && one.port === other.port
}
