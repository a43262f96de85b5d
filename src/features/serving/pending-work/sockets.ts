/**
 * Tracks an app's outbound sockets where TCP_INFO does not help: Unix sockets, unref'd sockets,
 * and requests that follow a response at once. Only a wrapper can know whether the app wrote or
 * read last, so this is the one part of pending work that runs for each outbound write.
 */

import { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { TLSSocket } from 'node:tls'
import type { Handles } from './handles.js'
import { LiveMap } from './live-map.js'
import { parseBlockingKeys, pingCommand } from './redis-commands.js'
import { StartupOperations, type Traffic } from './startup-operations.js'

/**
 * TCP_INFO cannot order a read and a write within one tick of the kernel's clock. Such a write may
 * be the next query, but also the reply to a heartbeat, which gets no response. So it counts for
 * only this long, and so does a new connection that has received nothing.
 */
const recentWriteMs = 3_000

/** How BullMQ and Bull wait for the next job. Not BLPOP, which may await a request's result. */
const blockingPopPattern = /^\*\d+\r\n\$\d+\r\n(?:bzpopmin|brpoplpush)\r\n/i
/** How a BullMQ worker names the connection for those pops. `QueueEvents` has another suffix. */
const workerNamePattern = /\r\nsetname\r\n\$\d+\r\nbull:[^:\r]+(?::w:.*)?\r\n/i
/** Only the writes before a socket has read this much are searched for that name. */
const maxHandshakeBytes = 1_024
/** Longer writes are no such command, and are not kept. */
const maxCommandLength = 512
/** How long a consumer that is still connecting when the kid comes up may take to start. */
const consumerStartMs = 3_000

interface OutboundSocketState {
  /** Set for a Unix socket. */
  readonly path: string | undefined
  /** `bytesRead` at the last write, and the time of that write. */
  bytesReadAtLastWrite: number | undefined
  lastWriteAt: number
  /** The text of that write, if it is short. */
  lastCommand: string
  hasWorkerName: boolean
  connectedAt: number
  /** Until then, its next blocking read belongs to the startup although the kid is up. */
  consumerDeadline: number
  /** The Redis keys of the startup's blocking read. A request's result has another key. */
  queueKeys: readonly string[]
}

export class OutboundSockets {
  readonly #sockets = new LiveMap<Socket, OutboundSocketState>((socket) => socket.destroyed)
  readonly startupOperations = new StartupOperations<Socket>()

  /** Wraps `connect()`. Call it before the app runs: database pools connect at startup. */
  constructor() {
    const { connect } = Socket.prototype
    const trackSocket = (socket: Socket, args: unknown[]) =>
      this.#trackSocket(socket, socketPathOf(args))
    Socket.prototype.connect = function (this: Socket, ...args: unknown[]) {
      const result = Reflect.apply(connect, this, args)
      trackSocket(this, args)
      return result
    }
  }

  /** The operations that are pending when the kid comes up may never end, so a drain ignores them. */
  markAsBackgroundWork(): void {
    for (const [socket, outbound] of this.#sockets.list()) {
      this.startupOperations.add(socket, () => readTraffic(socket, outbound))
      // A blocking read that was answered may have taken a lock, for which requests wait too.
      if (!isConnecting(socket) && !isAwaitingResponse(socket, outbound)) continue
      outbound.queueKeys = parseBlockingKeys(outbound.lastCommand)
      if (!this.#isConsuming(socket))
        outbound.consumerDeadline = performance.now() + consumerStartMs
    }
  }

  get allSockets(): Socket[] {
    return this.#sockets.list().map(([socket]) => socket)
  }

  /** A worker sends its first blocking pop only after the startup, and then one after another. */
  get socketsAwaitingJobs(): Socket[] {
    return this.allSockets.filter((socket) => this.#isConsuming(socket))
  }

  /**
   * Whether a worker is not waiting for its next job, and so is running one. A job that began during
   * the startup, because the queue was not empty, would otherwise pass for background work.
   */
  get hasBusyQueueWorker(): boolean {
    return this.#sockets
      .list()
      .some(([socket, outbound]) =>
        this.#isAwaitingJob(socket)
          ? !isAwaitingResponse(socket, outbound)
          : outbound.hasWorkerName,
      )
  }

  /** The sockets that have received nothing since the app's last write, if that still counts. */
  socketsAwaitingResponse(includesBackground: boolean, referenced: Handles): Socket[] {
    const since = performance.now() - recentWriteMs
    return this.#sockets
      .list()
      .filter(([socket]) => referenced.has(socket))
      .filter(([socket]) => includesBackground || !this.startupOperations.has(socket))
      .filter(([socket]) => includesBackground || !this.#isConsuming(socket))
      .filter(([socket, outbound]) =>
        isAwaitingResponse(socket, outbound)
          ? outbound.path !== undefined || outbound.lastWriteAt > since
          : outbound.connectedAt > since && isAwaitingGreeting(socket),
      )
      .map(([socket]) => socket)
  }

  /** The path of a Unix socket. */
  pathOf(socket: Socket): string | undefined {
    return this.#sockets.get(socket)?.path
  }

  #isAwaitingJob(socket: Socket): boolean {
    return blockingPopPattern.test(this.#sockets.get(socket)?.lastCommand ?? '')
  }

  /** Whether the last command waits for a job, in a worker of Bull or in the app's own loop. */
  #isConsuming(socket: Socket): boolean {
    const { lastCommand = '', queueKeys = [] } = this.#sockets.get(socket) ?? {}
    const keys = parseBlockingKeys(lastCommand)
    return this.#isAwaitingJob(socket) || keys.some((key) => queueKeys.includes(key))
  }

  #trackSocket(socket: Socket, path: string | undefined): void {
    if (this.#sockets.get(socket) !== undefined) return
    const connectedAt = Number.NEGATIVE_INFINITY
    const outbound = {
      path,
      bytesReadAtLastWrite: undefined,
      lastWriteAt: 0,
      lastCommand: '',
      hasWorkerName: false,
      connectedAt,
      consumerDeadline: 0,
      queueKeys: [],
    }
    this.#sockets.set(socket, outbound)
    socket.once('connect', () => {
      outbound.connectedAt = performance.now()
    })
    socket.once('close', () => this.#sockets.delete(socket))
    for (const name of ['_write', '_writev'] as const) {
      const write = socket[name]
      // A socket that connects again is already wrapped. A library's own method is left alone.
      if (typeof write !== 'function' || Object.hasOwn(socket, name)) continue
      const value = (...args: unknown[]) => {
        const [data] = args
        this.#recordWrite(socket, Array.isArray(data) ? data.at(-1)?.chunk : data)
        return Reflect.apply(write, socket, args)
      }
      Object.defineProperty(socket, name, { value, writable: true, configurable: true })
    }
  }

  #recordWrite(socket: Socket, chunk: unknown): void {
    const outbound = this.#sockets.get(socket)
    if (outbound === undefined) return
    outbound.bytesReadAtLastWrite = socket.bytesRead
    outbound.lastWriteAt = performance.now()
    // Redis answers a PING only after the blocking read before it.
    if (chunk === pingCommand) return
    outbound.lastCommand =
      typeof chunk === 'string' && chunk.length <= maxCommandLength ? chunk : ''
    if (outbound.bytesReadAtLastWrite < maxHandshakeBytes)
      outbound.hasWorkerName ||= workerNamePattern.test(outbound.lastCommand)
    if (outbound.lastWriteAt >= outbound.consumerDeadline) return
    outbound.queueKeys = parseBlockingKeys(outbound.lastCommand)
    if (outbound.queueKeys.length > 0) outbound.consumerDeadline = 0
  }
}

function readTraffic(socket: Socket, outbound: OutboundSocketState): Traffic | undefined {
  if (socket.destroyed) return undefined
  const isWaiting = isAwaitingResponse(socket, outbound)
  return { isWaiting, sent: socket.bytesWritten, received: socket.bytesRead }
}

/** Whether the app only sends on this socket. One that it has ended may await the peer's close. */
export function isWriteOnly(socket: Socket): boolean {
  const { writable, readableFlowing, bytesRead } = socket
  return writable && readableFlowing === null && bytesRead === 0 && !isConnecting(socket)
}

/** Includes the TLS handshake. */
function isConnecting(socket: Socket): boolean {
  if (socket.connecting) return true
  return 'getPeerFinished' in socket && !(socket as TLSSocket).getPeerFinished()
}

/** A socket without a reader, such as one to a log collector, expects no response. */
function isAwaitingResponse(
  socket: Socket,
  { bytesReadAtLastWrite }: OutboundSocketState,
): boolean {
  if (bytesReadAtLastWrite === undefined || socket.destroyed) return false
  if (socket.writableLength > 0) return true
  return (
    socket.readable && socket.readableFlowing !== null && socket.bytesRead === bytesReadAtLastWrite
  )
}

/** In SMTP, FTP and MySQL the server sends first. An unused connection looks the same. */
function isAwaitingGreeting(socket: Socket): boolean {
  return socket.readable && socket.readableFlowing !== null && socket.bytesRead === 0
}

/** The path in the arguments of `connect()`. `net.connect()` passes them as one array. */
function socketPathOf(args: unknown[]): string | undefined {
  const [first] = args.flat()
  if (typeof first === 'string') return Number(first) >= 0 ? undefined : first
  return (first as { path?: string | null } | null | undefined)?.path || undefined
}
