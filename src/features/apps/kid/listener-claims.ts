/** Decides which of the kid's listeners a program gets each time it calls `listen()`. */

import type { ListenOptions, Server } from 'node:net'
import { isSameHost } from '../../../common/ip-address.js'
import type { ListenRequest } from './listen-arguments.js'

/** One of the kid's listeners and its address. */
export interface ListenerAddress {
  /** The listener's number. */
  readonly number: number
  /** The path of a Unix socket. */
  readonly path?: string
  readonly port?: number
  readonly host?: string
}

/** The result of a `listen()` call. */
export type ClaimResult =
  /** The listeners for this server. Empty if the program has already claimed them. */
  | readonly ListenerAddress[]
  /** No shared listener fits, so Node.js opens a socket for this process only. */
  | 'alone'
  /** The address cannot be opened: the error code to emit. */
  | { readonly code: string }

/** Assigns listeners to a program's servers. */
export interface ListenerClaims {
  /**
   * True if the parent opens whatever the program requests; false if the option `listen` fixes the
   * listeners.
   */
  readonly opensOnRequest: boolean
  claim(request: ListenRequest, server: Server): ClaimResult
  /** The address for a program that exports an app instead of listening. */
  addressForExport(): ListenOptions
  /**
   * Called when the program closes a server. `immediately`: Node.js is about to bind the same
   * address.
   */
  release(listeners: readonly ListenerAddress[], immediately: boolean): void
  /** The addresses at which the program is still expected to listen. */
  readonly missing: readonly string[]
  /** Stops waiting for the missing addresses. */
  dropMissing(): void
  /** Whether the program has claimed all expected listeners. */
  readonly isComplete: boolean
  /**
   * How long to wait for the next `listen()` call before the kid reports ready without the rest.
   */
  readonly nextListenTimeoutMs: number
}

/** For a worker that is forked while its unit drains: its servers listen, and get no clients. */
export const noClaims: ListenerClaims = {
  opensOnRequest: true,
  isComplete: true,
  nextListenTimeoutMs: 0,
  missing: [],
  claim: () => [],
  addressForExport: () => ({ port: 0 }),
  release() {},
  dropMissing() {},
}

/** Assigns the listeners that the option `listen` has opened. */
export class StaticListeners implements ListenerClaims {
  readonly opensOnRequest = false
  readonly nextListenTimeoutMs = 1_000
  readonly #unclaimedListeners: Set<ListenerAddress>
  /** The claimed listeners, each with the request that claimed them. */
  readonly #claimedListeners = new Map<readonly ListenerAddress[], ListenRequest>()

  constructor(listeners: readonly ListenerAddress[]) {
    this.#unclaimedListeners = new Set(listeners)
  }

  get isComplete(): boolean {
    return this.#unclaimedListeners.size === 0
  }

  get missing(): string[] {
    const takenListeners = [...this.#claimedListeners.keys()].flat()
    return [...this.#unclaimedListeners]
      .filter((listener) => !takenListeners.some((other) => sharesPort(listener, other)))
      .map(({ path, port }) => path ?? `port ${port}`)
  }

  /** Nothing to do: the option `listen` keeps them open. */
  dropMissing(): void {}

  claim(request: ListenRequest): readonly ListenerAddress[] | 'alone' {
    const freeListeners = [...this.#unclaimedListeners]
    const hasMatch = freeListeners.some((listener) => matchesAddress(request, listener))
    // A program may listen on 127.0.0.1 and then on ::1, and its first call may have claimed both.
    if (!hasMatch && this.#isTaken(request)) return []
    const listeners = selectListeners(request, freeListeners)
    if (listeners.length === 0) return 'alone'
    for (const listener of listeners) this.#unclaimedListeners.delete(listener)
    this.#claimedListeners.set(listeners, request)
    return listeners
  }

  addressForExport(): ListenOptions {
    return { port: 0 }
  }

  release(listeners: readonly ListenerAddress[]): void {
    this.#claimedListeners.delete(listeners)
    for (const listener of listeners) this.#unclaimedListeners.add(listener)
  }

  #isTaken(request: ListenRequest): boolean {
    return [...this.#claimedListeners].some(
      ([listeners, earlier]) =>
        matchesAddress(request, earlier) ||
        listeners.some((listener) => matchesAddress(request, listener)),
    )
  }
}

/**
 * Picks the listeners with the requested port or path, or else those of the first unclaimed port.
 * Several listeners may share a port, such as 127.0.0.1 and ::1. A program that listens once gets
 * all of them; one that names each host gets them one by one.
 */
function selectListeners(
  request: ListenRequest,
  free: readonly ListenerAddress[],
): ListenerAddress[] {
  const [first] = [...free.filter((listener) => matchesAddress(request, listener)), ...free]
  if (first === undefined) return []
  const samePort = free.filter((listener) => listener === first || sharesPort(first, listener))
  const exactMatches = samePort.filter(
    ({ host }) => host !== undefined && isSameHost(host, request.host),
  )
  return exactMatches.length > 0 ? exactMatches : samePort
}

/** Whether the port or path matches. Port 0 matches nothing. */
function matchesAddress(
  request: ListenRequest,
  listener: ListenRequest | ListenerAddress,
): boolean {
  if (request.path !== undefined) return request.path === listener.path
  return request.port !== 0 && request.port === listener.port
}

function sharesPort(first: ListenerAddress, second: ListenerAddress): boolean {
  return first.port !== undefined && first.port === second.port
}
