/** Decides which of the kid's listeners an app gets each time it calls `listen()`. */

import type { Server } from 'node:net'
import { isSameHost } from '../../../../common/ip-address.js'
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
  /** The listeners for this server. Empty if the app has already claimed them. */
  | readonly ListenerAddress[]
  /** No shared listener fits, so Node.js opens a socket for this process only. */
  | 'alone'
  /** The address cannot be opened: the error code to emit. */
  | { readonly code: string }

/** Assigns listeners to an app's servers. */
export interface ListenerClaims {
  /**
   * True if the parent opens whatever the app requests; false if the option `listen` fixes the
   * listeners.
   */
  readonly opensListenersOnRequest: boolean
  claimListeners(request: ListenRequest, server: Server): ClaimResult
  /**
   * Called when the app closes a server. `immediately`: Node.js is about to bind the same
   * address.
   */
  releaseListeners(listeners: readonly ListenerAddress[], immediately: boolean): void
  /**
   * Asks the parent to shut a listener that is public although the app has asked for loopback, or
   * the reverse, and returns whether it did. The option `listen` overrides the app, and lacks this.
   */
  vacateListener?(listener: number): boolean
  /** The addresses at which the app is still expected to listen. */
  readonly missingAddresses: readonly string[]
  /** The open listeners for which the app has no server. */
  readonly unservedListeners: readonly ListenerAddress[]
  /** Stops waiting for the missing addresses. */
  stopWaitingForMissing(): void
  /** Whether the app has claimed all expected listeners. */
  readonly hasClaimedAll: boolean
  /**
   * How long to wait for the next `listen()` call before the kid reports ready without the rest.
   */
  readonly nextListenTimeoutMs: number
}

/** For a worker that is forked while its unit drains: its servers listen, and get no clients. */
export const noListenerClaims: ListenerClaims = {
  opensListenersOnRequest: true,
  hasClaimedAll: true,
  nextListenTimeoutMs: 0,
  missingAddresses: [],
  unservedListeners: [],
  claimListeners: () => [],
  releaseListeners() {},
  stopWaitingForMissing() {},
}

/** Assigns the listeners that the option `listen` has opened. */
export class StaticListeners implements ListenerClaims {
  readonly opensListenersOnRequest = false
  readonly nextListenTimeoutMs = 1_000
  readonly #unclaimedListeners: Set<ListenerAddress>
  /** The claimed listeners, each with the request that claimed them. */
  readonly #claimedListeners = new Map<readonly ListenerAddress[], ListenRequest>()

  constructor(listeners: readonly ListenerAddress[]) {
    this.#unclaimedListeners = new Set(listeners)
  }

  get hasClaimedAll(): boolean {
    return this.#unclaimedListeners.size === 0
  }

  get missingAddresses(): string[] {
    return this.unservedListeners.map(({ path, port }) => path ?? `port ${port}`)
  }

  get unservedListeners(): ListenerAddress[] {
    const takenListeners = [...this.#claimedListeners.keys()].flat()
    return [...this.#unclaimedListeners].filter(
      (listener) => !takenListeners.some((other) => sharesPort(listener, other)),
    )
  }

  /** Nothing to do: the option `listen` keeps them open. */
  stopWaitingForMissing(): void {}

  claimListeners(request: ListenRequest): readonly ListenerAddress[] | 'alone' {
    const freeListeners = [...this.#unclaimedListeners]
    const hasMatch = freeListeners.some((listener) => matchesAddress(request, listener))
    // An app may listen on 127.0.0.1 and then on ::1, and its first call may have claimed both.
    if (!hasMatch && this.#isAddressClaimed(request)) return []
    const listeners = selectListeners(request, freeListeners)
    if (listeners.length === 0) return 'alone'
    for (const listener of listeners) this.#unclaimedListeners.delete(listener)
    this.#claimedListeners.set(listeners, request)
    return listeners
  }

  releaseListeners(listeners: readonly ListenerAddress[]): void {
    this.#claimedListeners.delete(listeners)
    for (const listener of listeners) this.#unclaimedListeners.add(listener)
  }

  #isAddressClaimed(request: ListenRequest): boolean {
    return [...this.#claimedListeners].some(
      ([listeners, earlier]) =>
        matchesAddress(request, earlier) ||
        listeners.some((listener) => matchesAddress(request, listener)),
    )
  }
}

/**
 * Whether `request` names a listener that `holder` got only because it was the next unused one.
 *
 * An app may also read the port from `holder.address()`, and add a server for another host on it,
 * as Fastify does for the addresses of `localhost`. That is no rival.
 */
export function hasBetterClaim(
  request: ListenRequest,
  holder: { readonly request: ListenRequest; readonly listeners: readonly ListenerAddress[] },
): boolean {
  return (
    !matchesAddress(request, holder.request) &&
    holder.listeners.some((listener) => matchesAddress(request, listener)) &&
    !canSharePort(request, holder.request)
  )
}

/** Whether Linux would let the hosts of both requests listen on one port. */
function canSharePort(first: ListenRequest, second: ListenRequest): boolean {
  if (first.host !== undefined && isSameHost(first.host, second.host)) return false
  if (first.options?.ipv6Only || second.options?.ipv6Only) return true
  return [first, second].every(({ host }) => host && !isSameHost(host, '::') && host !== '0.0.0.0')
}

/**
 * Picks the listeners with the requested port or path, or else those of the first unclaimed port.
 * Several listeners may share a port, such as 127.0.0.1 and ::1. An app that listens once gets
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
