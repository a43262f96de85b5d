/**
 * Tracks a program's outbound sockets where TCP_INFO does not help: Unix sockets and unref'd
 * sockets.
 */

import { Socket } from 'node:net'
import { isUnreferenced, watchRefs } from './refs.js'

interface OutboundSocketState {
  /** Set for a Unix socket. */
  readonly path: string | undefined
  /** `bytesRead` at the last write to a Unix socket. */
  readAtWrite?: number
}

export class OutboundSockets {
  readonly #sockets = new Map<Socket, OutboundSocketState>()
  readonly #subscriptionSockets = new WeakSet<Socket>()

  /** Wraps `connect()`. Call it before the program runs: database pools connect at startup. */
  constructor() {
    watchRefs(Socket.prototype)
    const { connect } = Socket.prototype
    const trackSocket = (socket: Socket, args: unknown[]) => this.#track(socket, socketPathOf(args))
    Socket.prototype.connect = function (this: Socket, ...args: unknown[]) {
      const result = Reflect.apply(connect, this, args)
      trackSocket(this, args)
      return result
    }
  }

  /**
   * Unix sockets that are already waiting before the first client are subscriptions, so draining
   * ignores them.
   */
  markBackground(): void {
    for (const [socket, outbound] of this.#sockets) {
      if (isAwaitingResponse(socket, outbound)) this.#subscriptionSockets.add(socket)
    }
  }

  /** The paths of the Unix sockets that have received nothing since the program's last write. */
  get awaitedPaths(): string[] {
    return [...this.#sockets]
      .filter(
        ([socket, outbound]) =>
          isAwaitingResponse(socket, outbound) && !this.#subscriptionSockets.has(socket),
      )
      .map(([, { path }]) => `${path}`)
  }

  /** The sockets that would not keep plain `node` alive. */
  get unreferenced(): Socket[] {
    return [...this.#sockets.keys()].filter(isUnreferenced)
  }

  #track(socket: Socket, path: string | undefined): void {
    if (this.#sockets.has(socket)) return
    const outboundState: OutboundSocketState = { path }
    this.#sockets.set(socket, outboundState)
    socket.once('close', () => this.#sockets.delete(socket))
    if (path === undefined) return
    for (const name of ['_write', '_writev'] as const) {
      const write = Reflect.get(Object.getPrototypeOf(socket), name)
      const value = (...args: unknown[]) => {
        outboundState.readAtWrite = socket.bytesRead
        return Reflect.apply(write, socket, args)
      }
      Object.defineProperty(socket, name, { value, writable: true, configurable: true })
    }
  }
}

/** A socket without a reader, such as one to a log collector, expects no response. */
function isAwaitingResponse(socket: Socket, { readAtWrite }: OutboundSocketState): boolean {
  if (readAtWrite === undefined || socket.destroyed || isUnreferenced(socket)) return false
  if (socket.writableLength > 0) return true
  return socket.readable && socket.readableFlowing !== null && socket.bytesRead === readAtWrite
}

/** The path in the arguments of `connect()`. `net.connect()` passes them as one array. */
function socketPathOf(args: unknown[]): string | undefined {
  const [first] = args.flat()
  if (typeof first === 'string') return Number(first) >= 0 ? undefined : first
  return (first as { path?: string | null } | null | undefined)?.path || undefined
}
