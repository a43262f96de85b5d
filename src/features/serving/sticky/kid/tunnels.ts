/** The relaying kid's end of tunnels: opens them, and keeps them for a client's next requests. */

import { Socket } from 'node:net'
import type { RequestSource } from '../../http/request-router.js'
import type { ConnectFailure } from '../system/relay-sockets.js'
import { encodeClientInfo } from './client-info.js'

/*
 * A tunnel serves only one client connection, because apps read the client's address from the
 * socket, even after their response. It is closed with that connection, so the owner notices when
 * the client hangs up.
 *
 * The owner may close an idle tunnel, or exit, just as a request is sent. So it acknowledges each
 * request before its app gets it, and the body is consumed only after that. A request that was not
 * acknowledged can always be sent again or served locally.
 */

/** The acknowledgement in HTTP/1: the ASCII character ACK, outside any message. */
export const ackByte = 0x06
/** Precedes a head whose body comes in chunks that are only for the tunnel: the character STX. */
export const framedBodyByte = 0x02
/** The acknowledgement in HTTP/2: an interim response with this unassigned status. */
export const ackStatus = 199

/** How long an unused tunnel stays open. */
export const tunnelIdleTimeoutMs = 10_000
/** Per client connection. A proxy's connection may carry the sessions of every kid in turn. */
const maxIdleTunnels = 4

/** How often to try an owner whose socket file is missing. */
export const missingSocketRetryMs = 50

/** The failure of a relay whose owner has taken the request. */
export const noResponseReason =
  'the owner of the session has exited, or its app has closed the connection without a response'

/** Connects to a kid, and returns the descriptor. */
type ConnectToKid = (kid: number) => number | ConnectFailure

/** Where to relay a request. */
export interface RelayTarget {
  readonly source: RequestSource
  /** The kids to try, in order. */
  readonly ownerKids: readonly number[]
  readonly connect: ConnectToKid
  /** Whether the request may be served locally after an owner has taken it and not responded. */
  readonly isSafeToRetry: boolean
  /** Called if the response turns out to be an event stream. */
  onEventStream(): void
  /** Logs why the client does not get the app's response. `reason` must not quote the request. */
  onFailure(level: 'info' | 'warn', reason: string): void
  /** Called if no owner takes the request. */
  serveLocally(): void
}

/**
 * Opens a tunnel. It is corked, so that the client's address leaves with the first request. Relays
 * must start on an empty stack, because a proxy's tunnel carries the requests of many users.
 */
export function openTunnel(target: RelayTarget, kid: number): Socket | ConnectFailure {
  const fd = target.connect(kid)
  if (fd === 'busy')
    target.onFailure('warn', `the backlog of kid ${kid} is full, or this kid is out of descriptors`)
  if (typeof fd === 'string') return fd
  // The client's socket keeps the process alive, as it would without a relay.
  const socket = new Socket({ fd, readable: true, writable: true }).unref()
  // Every error is followed by `close`.
  socket.on('error', () => {})
  socket.cork()
  socket.write(encodeClientInfo(target.source))
  return socket
}

/** Receives the events of a tunnel during one request. */
export interface TunnelListener {
  /** Whether the owner has acknowledged the request. */
  readonly isAcknowledged: boolean
  onData(chunk: Buffer): void
  onClose(): void
}

/** A tunnel for HTTP/1, which carries one request at a time. */
export interface Tunnel {
  readonly socket: Socket
  readonly ownerKid: number
  listener: TunnelListener | undefined
  isReused: boolean
}

const tunnelPoolKey = Symbol('preforkd.tunnels')

/** The HTTP/1 tunnels of one client connection. */
export class TunnelPool {
  /** Least recently used first. */
  readonly #tunnels = new Set<Tunnel>()
  #idleTimer: NodeJS.Timeout | undefined

  /** The pool of a client's socket, created on first use. */
  static forClient(client: Socket & { [tunnelPoolKey]?: TunnelPool }): TunnelPool {
    client[tunnelPoolKey] ??= new TunnelPool(client)
    return client[tunnelPoolKey]
  }

  /** Whether a client's socket has ever had a request relayed. */
  static existsForClient(client: Socket): boolean {
    return tunnelPoolKey in client
  }

  private constructor(client: Socket) {
    client.once('close', () => {
      clearTimeout(this.#idleTimer)
      for (const tunnel of this.#tunnels) {
        // A client may close right after its request, like a beacon. The owner must still be able
        // to acknowledge it. Any data from the owner then destroys the tunnel.
        if (tunnel.listener?.isAcknowledged === false) tunnel.socket.end()
        else tunnel.socket.resume().destroySoon()
        tunnel.listener = undefined
      }
    })
  }

  /** Writes the head of a request to an idle tunnel or a new one, which is left corked. */
  send(
    target: RelayTarget,
    owner: number,
    head: string,
    user: TunnelListener,
  ): Tunnel | ConnectFailure {
    const tunnel =
      this.#idleTunnels.find((each) => each.ownerKid === owner) ?? this.#openTunnel(target, owner)
    if (typeof tunnel === 'string') return tunnel
    tunnel.listener = user
    if (tunnel.isReused) tunnel.socket.cork()
    tunnel.socket.write(head, 'latin1')
    return tunnel
  }

  /** Takes back a tunnel whose request and response are complete. */
  release(tunnel: Tunnel): void {
    tunnel.listener = undefined
    tunnel.isReused = true
    tunnel.socket.resume()
    if (this.#tunnels.delete(tunnel)) this.#tunnels.add(tunnel)
    if (this.#tunnels.size > maxIdleTunnels) this.#closeIdleTunnels(maxIdleTunnels)
    this.#idleTimer ??= setTimeout(() => this.#closeIdleTunnels(0), tunnelIdleTimeoutMs).unref()
    this.#idleTimer.refresh()
  }

  get #idleTunnels(): Tunnel[] {
    return [...this.#tunnels].filter(
      ({ listener, socket }) => listener === undefined && socket.writable,
    )
  }

  #closeIdleTunnels(keptCount: number): void {
    // After an early response, the owner may still be reading the request's body.
    for (const { socket } of this.#idleTunnels.reverse().slice(keptCount)) socket.destroySoon()
  }

  #openTunnel(target: RelayTarget, ownerKid: number): Tunnel | ConnectFailure {
    const socket = openTunnel(target, ownerKid)
    if (typeof socket === 'string') return socket
    const tunnel: Tunnel = { socket, ownerKid, listener: undefined, isReused: false }
    this.#tunnels.add(tunnel)
    socket.on('data', (chunk: Buffer) => {
      if (tunnel.listener === undefined) socket.destroy()
      else tunnel.listener.onData(chunk)
    })
    socket.on('close', () => {
      this.#tunnels.delete(tunnel)
      tunnel.listener?.onClose()
    })
    return tunnel
  }
}
