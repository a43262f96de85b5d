/** Decides which of the kid's listeners a program gets. Used each time that it calls `listen()`. */

import type { ListenOptions, Server } from 'node:net'
import type { Asked } from './asked.js'

/** A listener of the kid, as a program may ask for it. */
export interface Place {
  /** Its number. */
  readonly number: number
  /** The path of a Unix socket. */
  readonly path?: string
  readonly port?: number
  readonly host?: string
}

/** What a program gets where it listens. */
export type Claim =
  /** These listeners. None: the program has them already. */
  | readonly Place[]
  /** There is none for it. Node.js opens one, which only this process has. */
  | 'alone'
  /** The code of the error that Node.js gives for such a place. */
  | { readonly code: string }

/** Says which listeners a program gets. */
export interface Claims {
  /** Whether the parent opens what the program asks for. If not, that gets the listeners that the option `listen` names. */
  readonly areOpened: boolean
  claim(asked: Asked, server: Server): Claim
  /** The program listens nowhere, but exports something to serve. Returns where. */
  forExport(): ListenOptions
  /** The program has closed its server. `atOnce`: Node.js is about to open the same address. */
  release(places: readonly Place[], atOnce: boolean): void
  /** The addresses at which the program is still expected to listen. */
  readonly missing: readonly string[]
  /** The program has had its time for those. */
  dropMissing(): void
  /** Whether the program needs to claim nothing more. */
  readonly areComplete: boolean
  /** How long, in milliseconds, it may take from one `listen()` to the next before it is up without the rest. */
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

/** The claims on the listeners of a kid. */
export class KidClaims implements Claims {
  readonly areOpened = false
  readonly patience = 1_000
  readonly #free: Set<Place>
  /** What the program has, and what it has asked for. */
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

  /** The option `listen` keeps them open. */
  dropMissing(): void {}

  claim(asked: Asked): readonly Place[] | 'alone' {
    const free = [...this.#free]
    const isThere = free.some((place) => isSame(asked, place))
    // Programs listen at 127.0.0.1 and at ::1. The first of them may have got both.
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
 * The listeners for what a program asks: those with its port or path, or else those of the first port that is free. Several
 * listeners may have the same port, at 127.0.0.1 and ::1 for example. A program that listens once gets them all, and one
 * that asks for each host gets each.
 */
function placesFor(asked: Asked, free: readonly Place[]): Place[] {
  const [first] = [...free.filter((place) => isSame(asked, place)), ...free]
  if (first === undefined) return []
  const together = free.filter((place) => place === first || sharesPort(first, place))
  const exact = together.filter(({ host }) => host !== undefined && host === asked.host)
  return exact.length > 0 ? exact : together
}

/** Whether the port or the path is the same. Port 0 is any. */
function isSame(asked: Asked, place: Asked | Place): boolean {
  if (asked.path !== undefined) return asked.path === place.path
  return asked.port !== 0 && asked.port === place.port
}

function sharesPort(one: Place, other: Place): boolean {
  return one.port !== undefined && one.port === other.port
}
