/**
 * The interfaces between the kid runtime and the protocols that serve connections, such as HTTP,
 * SCGI and programs.
 */

import type { Socket } from 'node:net'
import type { Kid } from './handler/handler.js'
import { acceptedOfSocket, slotOfKid } from './handler/shared-symbols.js'

/*
 * The runtime accepts a descriptor and passes it to `Serve`, which returns a `ServedConnection`.
 * The runtime starts it, and gets progress through `ConnectionEvents`. By default a connection
 * holds one slot for its whole life. A protocol with shorter units of work, such as HTTP, gets the
 * `Slot` with `slotOf(kid)`, and requests and releases it for each unit.
 */

/** Callbacks for the progress of a connection. Each may be called more than once. */
export interface ConnectionEvents {
  /** All work for the connection's client is done. */
  complete(): void
  /**
   * The client can no longer be served: it reset the connection, or the socket closed too early.
   */
  clientGone(): void
  /** All resources of the connection are released. Implies `complete`. */
  closed(): void
}

/** A protocol's side of one connection. */
export interface ServedConnection {
  /** Starts serving. Called after the kid has counted the connection. Never throws. */
  start(events: ConnectionEvents): void
  /** The socket, if the connection is served in this process. */
  readonly socket?: Socket
  /** Whether the connection is idle and has released its slot. */
  readonly isSilent?: boolean
  /** The client's address and port, or an empty string if unknown. Computed on demand. */
  readonly client: string
  /** Closes the connection immediately. */
  destroy(): void
  /**
   * Checks for a disconnect, which a socket without a reader does not report. Called about once a
   * second.
   */
  onTick?(): void
}

/** Wraps an accepted descriptor in a connection, which then owns it. */
export type Serve = (fd: number, kid: Kid) => ServedConnection

/** Whether a listener carries plain HTTP, HTTP over TLS, or neither. */
export type HttpKind = 'plain' | 'tls' | undefined

/**
 * What a response in progress means for a drain, from the most to the least demanding.
 * - `result`: its client waits for it, however long it pauses.
 * - `download`: it has begun, and answers a safe request. It may be endless if it is quiet.
 * - `events`: the same, but of server-sent events, so its client reconnects if it is closed.
 * - `subscription`: it is known to be endless.
 */
export const responseKinds = ['result', 'download', 'events', 'subscription'] as const
export type ResponseKind = (typeof responseKinds)[number]

/**
 * A unit of work that needs a slot, such as a request. The object may be reused after it has ended.
 */
export class Work {
  /** Managed by the slot. */
  state: 'waits' | 'runs' | 'over' = 'over'
  /** Managed by the slot: the timeout for waiting or for running. */
  timer: object | undefined
  /** Managed by the slot: the client hung up before it was served, and that has been counted. */
  declare isAbandoned?: boolean
  /**
   * Whether the request's method is safe, like GET. Other requests are writes, which start in
   * arrival order. Older kids queue a request in an overload only if this is defined.
   */
  declare readonly isSafe?: boolean
  /** For an HTTP/1 request: whether its response has started. Only older kids read this. */
  declare readonly hasResponse?: boolean
  /** Called when the work gets a slot. */
  readonly begin: () => void
  /**
   * Called when the work has waited too long for a slot, or held one too long. Sends the client an
   * error. Returns false if it is too late for that, and then the connection is dropped.
   */
  readonly refuse: (hasSlot: boolean) => boolean

  constructor(begin: () => void, refuse: (hasSlot: boolean) => boolean) {
    this.begin = begin
    this.refuse = refuse
  }
}

/**
 * A protocol's access to the slot scheduler, for one connection. Shared between releases, so
 * members keep their names.
 */
export interface Slot {
  /**
   * Requests a slot. The work starts synchronously if one is free; otherwise in its turn, unless
   * the connection ends first.
   */
  ask(work: Work): void
  /**
   * Releases the slot of finished work, or cancels waiting work. Without an argument, ends the work
   * that every connection starts with.
   */
  end(work?: Work): void
  /** Whether the connection is detached, so that its protocol's timeouts no longer apply. */
  readonly isDetached: boolean
  /**
   * Whether the connection comes from another kid, which has already handled TLS and the PROXY
   * header. Missing in older kids.
   */
  readonly isAdopted?: boolean
  /** Reports that the client disconnected before its request was answered. */
  clientGone(): void
  /**
   * Overload detection for HTTP. Older kids have none of these methods.
   * - `checkClient`: a request has been read, and its client may have given up during the wait.
   * - `countAbandoned`: the client hung up before its response started.
   * - `clientClosed`: the client of a complete, waiting request has closed its side. Returns true
   *   if the request will run anyway; the app must not see the EOF before that.
   */
  checkClient?(work: Work, now: number): void
  countAbandoned?(work: Work): void
  clientClosed?(work: Work): boolean
  /** Set by protocols with sequential requests: whether the app is working for this connection. */
  isAtWork: (() => boolean) | undefined
  /**
   * Set by the protocol: whether the app is still working after the client has disconnected. The
   * connection keeps its slots until it is not. The protocol must bound that time; the kid enforces
   * only `connectionTimeout`. Older copies of preforkd do not set this.
   */
  worksOn?: (() => boolean) | undefined
  /** Set by HTTP: the most demanding kind of response that is in progress, if any. */
  responseKind?: (() => ResponseKind | undefined) | undefined
  /** Set by older copies of preforkd. Not used. */
  rests?: unknown
  /**
   * Whether the app has read the signal `kid.gone`, and so learns of a disconnect. Missing in older
   * kids.
   */
  readonly tellsOfEnd?: boolean
  /** Counts the connection as cut off by a limit. */
  cut(): void
  /** Whether the next response should close the connection, because the kid has too many. */
  readonly shouldEnd: boolean
  /**
   * Whether the next response should close the connection to rebalance clients across kids. Call it
   * once per response, because it counts each true result. Missing in older kids.
   */
  takeRebalance?(): boolean
  /**
   * How many milliseconds the work that starts now waited behind other work while other kids had
   * room; 0 for a short wait. This and the next member are missing in older kids.
   */
  waitedAt?(now: number): number
  /** The maximum number of kids. */
  readonly mostKids?: number
  /**
   * Whether the client is on the local network, like a reverse proxy. Costs a system call. Missing
   * in older kids.
   */
  readonly isNear?: boolean
  /**
   * Whether the connection comes from a load balancer that sends the PROXY protocol. `isNear` is
   * false then, because the client behind it may be far away. Missing in older kids.
   */
  readonly usesProxyProtocol?: boolean
  /**
   * Kid-wide events. `onUnpark`: all parked connections must close now. `onCrowd`: `excess` of them
   * must close. A listener that is added through several connections is called once.
   */
  onUnpark(listener: () => void): void
  onCrowd(listener: (excess: number) => void): void
  /** Subscribes likewise to each poll of the kid's drain. Missing in older kids. */
  onDrainPoll?(listener: () => void): void
  /** A no-op that older copies of preforkd call after each request. */
  heldUp(): void
}

/** The socket that the kid accepted. Only older copies of preforkd/http wrap it in another one. */
export function acceptedSocketOf(socket: Socket): Socket {
  return (socket as { [acceptedOfSocket]?: Socket })[acceptedOfSocket] ?? socket
}

/** The slot of the connection that `kid` belongs to; undefined if it has none in this version. */
export function slotOf(kid: object): Slot | undefined {
  return (kid as { [slotOfKid]?: Slot })[slotOfKid]
}
