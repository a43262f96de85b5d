/**
 * The lifecycle of a connection that a socket handler serves, from the handler call until the
 * socket has closed.
 */

import type { Server } from 'node:net'
import type { Readable } from 'node:stream'
import { setInterval } from 'node:timers'
import { firstLineOfError } from '../../../common/errors.js'
import type { LogEvent } from '../../../common/log-events.js'
import { legacyNameOfOnSocketChange } from '../../../compat/socket-owner.js'
import { AbandonedWork, leakTimeoutMs } from '../../../kid/runtime/abandoned-work.js'
import {
  type ConnectionEvents,
  type ServedConnection,
  slotOf,
} from '../../../kid/runtime/contract.js'
import { type ErrorOrigin, forwardAppError } from '../../../kid/runtime/handler/app-errors.js'
import type { Handler, Kid } from '../../../kid/runtime/handler/handler.js'
import { isPromise } from '../../../kid/runtime/handler/promise.js'
import { MAX_LINGER_BYTES } from '../../../protocol/linger-limit.js'
import { pollPeerState } from '../../../system/descriptors.js'
import { formatHostPort } from '../../../system/sockets/client-name.js'
import { isClientAbortError } from './client-abort.js'
import { ConnectionSocket, type SocketChange, type SocketOwner } from './connection-socket.js'
import { isHttpHandler } from './detect-http-handler.js'
import { lingeringSockets } from './lingering-close.js'
import type { LossCause, WarnOfLoss } from './lost-response.js'
import { PipedSources } from './piped-sources.js'
import { socketSettingsOf, tcpKeepAliveDelayMs } from './server-settings.js'

/**
 * What happens when the client half-closes:
 * - `on`: nothing; the handler must call `end()`.
 * - `off`: as in plain Node.js, our side ends once all data has been read.
 * - `auto`: like `on` while the handler's promise is pending or a stream is piped to the socket, so
 *   that it can still respond. Otherwise like `off`, and also if the handler is waiting for
 *   `close`, which would never come.
 */
export type HalfOpen = 'auto' | 'on' | 'off'

/** Idle timeout of a socket that still has a reader after our side has ended. */
export const HALF_CLOSED_IDLE_MS = 30_000
/** The leak timeout if the client never sent anything, like a health check that only connects. */
export const silentLeakTimeoutMs = 1_000

/** Log messages for connections that preforkd closes because nothing else would. */
const leakMessages = {
  gone: 'the client has gone',
  paused: 'the client has gone, and the handler does not read on: its socket stays paused',
  returned: 'the client had ended its side, and the handler did not end its own',
  silent: 'the client has said nothing and has ended its side: it sent FIN without any data',
  quietPipe: 'the client has sent FIN without any data, and the stream piped to it is quiet',
  failedPipe: 'the client had ended its side, and the stream piped to it has failed',
  endedPipe: 'the client had ended its side, and no stream is piped to it any more',
} as const

type LeakReason = keyof typeof leakMessages

const leakReasonByPipeState = {
  open: 'quietPipe',
  failed: 'failedPipe',
  ended: 'endedPipe',
} as const

const unsettledHandlerMessage =
  'the connection has closed, and what the handler returned has not settled: its slot was released'

/** How often a connection without a slot is checked. The kid polls only those that have one. */
const leakPollIntervalMs = 1_000
/** How often a connection is checked while only a pipe keeps `auto` from ending it. */
const pipePollIntervalMs = 100
/**
 * A socket is quiet after this long without a write. That leaves time for a last line after a pipe,
 * such as the exit code of a child process.
 */
const quietAfterMs = 200
/** Any client can cause that warning, so a kid logs it once. */
let hasWarnedOfMissingEnd = false

/** Logs a message about a connection at debug level. */
type LogDebug = (kid: Kid, event: LogEvent, message: string) => void

/** Any client can cause these messages, so they are logged only at debug and trace level. */
export function createDebugLogger(logLevel: string): LogDebug {
  if (logLevel !== 'debug' && logLevel !== 'trace') return () => {}
  return (kid, event, message) => kid.log.debug({ event }, message)
}

/** Whether `spawn()` has paused the socket and given it to a child process. */
function isChildStdio(socket: ConnectionSocket): boolean {
  return (
    socket.readableFlowing === false &&
    Object.getOwnPropertySymbols(socket).some(({ description }) => description === 'kIsUsedAsStdio')
  )
}

/** The handler and socket options that all connections of a kid share. */
export interface HandlerConfig {
  readonly handler: Handler
  readonly halfOpen: HalfOpen
  readonly logDebug: LogDebug
  /** In milliseconds. If undefined, the setting of the app's server applies. */
  readonly tcpKeepAlive?: number | undefined
  /** Set for plain TCP, where the user's handler writes to the socket itself. */
  readonly warnOfLoss?: WarnOfLoss
  /** Whether a client that sends nothing is not to be served, as `firstByteTimeout` says. */
  readonly expectsFirstByte?: boolean
  readonly hasConnectionTimeout?: boolean
}

/*
 * A connection is complete when both of these hold:
 * 1. The handler's result has settled.
 * 2. The socket has closed; or our side has ended, all data is flushed, and the socket has no
 *    reader.
 *
 * In the latter case the socket lingers (lingering-close.ts), which only the kid's exit waits for.
 * So a client that keeps sending, or never closes, does not hold a slot.
 */
export class SocketConnection implements ServedConnection, SocketOwner {
  socket: ConnectionSocket
  /** Kept here, because a TLS socket may come from another release's `preforkd/http`. */
  protected readonly fd: number
  readonly #config: HandlerConfig
  readonly #kid: Kid
  #events: ConnectionEvents | undefined
  #hasHandlerSettled = false
  #isClosed = false
  /** The handler has called `end()`. */
  #hasResponded = false
  /** The number of `close` listeners that Node.js added itself. */
  #builtinCloseListeners = 0
  /** The same for `end`. Every net.Socket has one. */
  #builtinEndListeners = 1
  #isClosing = false
  #idleTimer: NodeJS.Timeout | undefined
  /** Why the connection looks leaked, and since when. */
  #leak: { reason: LeakReason; since: number; bytesWritten: number } | undefined
  #leakPollTimer: NodeJS.Timeout | undefined
  #hasReleasedSlot = false
  /** Set by the first pipe, with `auto`. */
  #pipes: PipedSources | undefined
  /** `auto` would have ended the socket, but for a pipe. */
  #isEndPostponed = false
  #lossCause: LossCause | undefined
  readonly #belongsToApp: boolean
  #abandonedWork: AbandonedWork | undefined

  /** `server` is the app's server, if any, whose options apply to the socket. */
  constructor(fd: number, kid: Kid, config: HandlerConfig, server?: Server) {
    const { halfOpen, tcpKeepAlive } = config
    this.socket = new ConnectionSocket(fd, server && socketSettingsOf(server))
    this.fd = fd
    this.socket.halfOpen = halfOpen
    this.socket.allowHalfOpen = halfOpen !== 'off'
    this.socket.owner = this
    this.#config = config
    this.#kid = kid
    this.#belongsToApp = server !== undefined
    const keepAliveMs = tcpKeepAlive ?? (server && tcpKeepAliveDelayMs(server))
    if (keepAliveMs !== undefined) this.socket.setKeepAlive(true, keepAliveMs)
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    const { handler } = this.#config
    // Hot path: most handlers are synchronous, so avoid creating a promise.
    try {
      const returnValue: unknown = handler(this.socket, this.#kid)
      if (returnValue !== undefined && isPromise(returnValue)) {
        Promise.resolve(returnValue).then(
          () => this.#onHandlerSettled(),
          (error: unknown) => {
            this.#onHandlerError(error, 'unhandledRejection')
            this.#onHandlerSettled()
          },
        )
        return
      }
    } catch (error) {
      this.#onHandlerError(error, 'uncaughtException')
    }
    this.#onHandlerSettled()
  }

  get client(): string {
    const { remoteAddress, remotePort } = this.socket
    return remoteAddress === undefined ? '' : formatHostPort(remoteAddress, remotePort ?? 0)
  }

  destroy(): void {
    this.socket.wasDropped = true
    this.socket.destroy()
  }

  onTick(): void {
    if (this.#isHandlerAbandoned) this.#abandonedWork ??= this.#waitForAbandonedHandler()
    const reason = this.#leakReason()
    if (reason === undefined) {
      this.#leak = undefined
      return
    }
    const now = performance.now()
    // A handler that still writes has not forgotten its socket.
    const { bytesWritten } = this.socket
    if (this.#leak?.reason !== reason || this.#leak.bytesWritten !== bytesWritten)
      this.#leak = { reason, since: now, bytesWritten }
    const quietMs = now - this.#leak.since
    if (quietMs >= this.#closeDelayMs(reason)) this.#closeLeakedSocket(reason)
    else if (quietMs >= quietAfterMs) {
      if (reason === 'quietPipe') this.#releaseSlot()
      else if (reason === 'returned' && !this.socket.isRead) this.#releaseForgottenSlot()
    }
  }

  #closeLeakedSocket(reason: LeakReason): void {
    const { socket } = this
    this.#config.logDebug(this.#kid, 'preforkd.connection.abandoned', leakMessages[reason])
    if (reason === 'failedPipe' || reason === 'quietPipe') {
      this.#config.warnOfLoss?.(this.#kid, reason === 'failedPipe' ? 'source' : 'quietSource')
      // Not `end()`, which `resetOnFailure` takes for a complete response.
      this.destroy()
    } else if (reason === 'gone' || isChildStdio(socket)) {
      // `end()` would also shut down the copy of an unref'd child.
      socket.destroy()
    } else if (reason === 'returned' && this.#hasUnfinishedPipe) {
      this.#endAfterPipes()
    } else {
      if (reason !== 'paused') this.#watchForLateWrites('auto')
      socket.allowHalfOpen = false
      socket.end()
    }
  }

  onSocketChange(change: SocketChange): void {
    const { socket } = this
    switch (change) {
      case 'ended':
        // Node.js also calls `end()` after the client's FIN, which does not count as a response.
        if (!socket.readableEnded || socket.allowHalfOpen) this.#hasResponded = true
        else if (socket.halfOpen === 'auto') this.#watchForLateWrites('auto')
        break
      case 'clientEnded':
        if (this.#config.expectsFirstByte && this.#hasReceivedNothing) this.#endWaitForFirstByte()
        if (socket.halfOpen !== 'auto') return
        // A pipe into the socket also listens for `close`, but it means that a response is on its
        // way.
        if (socket.listenerCount('unpipe') > 0) socket.allowHalfOpen = true
        // A finished async iterator listens for `close` too, but removes its listener in this turn.
        else if (!this.#hasHandlerSettled) setImmediate(() => this.#endIfHandlerAwaitsClose())
        return
      case 'closed':
        this.#isClosed = true
        if (!this.#hasResponded || !socket.writableFinished) this.#events?.clientGone()
        lingeringSockets.remove(socket)
        clearInterval(this.#idleTimer)
        clearInterval(this.#leakPollTimer)
        // No other tick follows, and the handler's promise may never settle.
        if (this.#hasReleasedSlot) this.onTick()
        break
    }
    if (this.#hasHandlerSettled) this.#finishIfDone()
  }

  [legacyNameOfOnSocketChange](change: SocketChange): void {
    this.onSocketChange(change)
  }

  failed(error: Error): void {
    this.#config.logDebug(
      this.#kid,
      'preforkd.connection.failed',
      `the connection failed: ${firstLineOfError(error)}`,
    )
  }

  continuesIn(socket: ConnectionSocket): void {
    this.socket = socket
    this.#builtinCloseListeners = socket.listenerCount('close')
    this.#builtinEndListeners = socket.listenerCount('end')
  }

  onPipeChange(event: 'pipe' | 'unpipe', source: Readable): void {
    const { socket } = this
    // An echo ends together with its input.
    if (source === socket) return
    if (event === 'unpipe') this.#pipes?.delete(source)
    else if (!socket.writable) this.onLateWrite()
    else if (socket.halfOpen === 'auto') {
      this.#pipes ??= new PipedSources()
      this.#pipes.add(source)
      this.#leak = undefined
      // In an `end` listener, after which Node.js would end the socket.
      if (socket.readableEnded && !socket.allowHalfOpen) this.#endAfterPipes()
    }
  }

  onIteratorClose(): void {
    const { destroyed, writableLength } = this.socket
    if (!destroyed && writableLength > 0) this.#config.warnOfLoss?.(this.#kid, 'iterator')
    else this.#watchForLateWrites('iterator')
  }

  onLateWrite(): void {
    if (this.#lossCause !== undefined) this.#config.warnOfLoss?.(this.#kid, this.#lossCause)
  }

  /** A write to a closed socket emits nothing. It is wrapped only now, so others cost no more. */
  #watchForLateWrites(cause: LossCause): void {
    const { socket } = this
    if (this.#config.warnOfLoss === undefined || this.#lossCause !== undefined) return
    if (this.#hasResponded || socket.destroyed) return
    this.#lossCause = cause
    const { write } = socket
    socket.write = (...args: unknown[]) => {
      this.onLateWrite()
      return Reflect.apply(write, socket, args)
    }
  }

  /**
   * After a FIN without data, closes the connection as soon as the handler waits for data. Until
   * then it does other work, which keeps its slot.
   */
  #endWaitForFirstByte(): void {
    const { socket } = this
    // Such a handler notices the FIN itself, and may respond to an empty input.
    if (socket.listenerCount('end') > this.#builtinEndListeners) return
    const closeIfWaiting = () => {
      const isResponding = socket.writableLength > 0 || socket.listenerCount('unpipe') > 0
      if (!socket.isRead || !socket.writable || isResponding) return
      this.#config.logDebug(this.#kid, 'preforkd.connection.abandoned', leakMessages.silent)
      this.#watchForLateWrites('firstByte')
      this.destroy()
      // A promise such as `once(socket, 'data')` never settles.
      this.#onHandlerSettled()
    }
    // Deferred, so that a handler that notices the end can still respond.
    setImmediate(closeIfWaiting)
    socket.on('newListener', () => setImmediate(closeIfWaiting))
  }

  #onHandlerSettled(): void {
    this.#hasHandlerSettled = true
    this.#abandonedWork?.checkIfFinished()
    const { socket } = this
    if (socket.halfOpen === 'auto' && !this.#isClosed) {
      socket.allowHalfOpen = false
      if (socket.readableEnded && !socket.writableEnded) this.#endAfterPipes()
    }
    this.#finishIfDone()
  }

  /** Ends our side if the handler is waiting for `close`, which would otherwise never fire. */
  #endIfHandlerAwaitsClose(): void {
    const { socket } = this
    if (this.#hasHandlerSettled || socket.writableEnded) return
    const pipeCount = socket.listenerCount('unpipe')
    if (socket.listenerCount('close') > pipeCount + this.#builtinCloseListeners)
      this.#endAfterPipes()
  }

  /** Ends our side for `auto`. If a stream is piped to the socket, leaves that to `onTick`. */
  #endAfterPipes(): void {
    const { socket } = this
    this.#isEndPostponed = socket.writable && this.#hasUnfinishedPipe
    socket.allowHalfOpen = this.#isEndPostponed
    if (this.#isEndPostponed) this.#pollForLeaks(pipePollIntervalMs)
    else socket.end()
  }

  get #hasUnfinishedPipe(): boolean {
    return this.#pipes !== undefined && this.#pipes.state !== 'ended'
  }

  #pollForLeaks(intervalMs: number): void {
    clearInterval(this.#leakPollTimer)
    this.#leakPollTimer = setInterval(() => this.onTick(), intervalMs).unref()
  }

  /**
   * Called once the handler has settled. If our side has ended too, discards further input unless
   * the socket has a reader, and completes the connection when all output is flushed.
   */
  #finishIfDone(): void {
    const { socket } = this
    if (this.#isClosed) {
      this.#events?.closed()
      return
    }
    if (!socket.writableEnded || socket.destroyed) return
    // Such a socket closes within this turn, so it needs no timeout. TLS still sends an alert.
    if (socket.isDestroyedSoon && socket.writableLength === 0 && !('encrypted' in socket)) return
    // If the client has already sent its FIN, Node.js closes the socket itself.
    if (!this.#isClosing && !socket.readableEnded) {
      if (socket.isRead) this.#startIdleTimer()
      else {
        if (!isChildStdio(socket)) socket.dropRest(MAX_LINGER_BYTES)
        lingeringSockets.add(socket)
      }
    }
    this.#isClosing = true
    if (!socket.writableFinished || this.#idleTimer !== undefined) return
    lingeringSockets.add(socket)
    this.#events?.complete()
  }

  /** The socket stays open: a FIN may be a half-close, and the rest may still be written. */
  #releaseSlot(): void {
    this.#pollForLeaks(leakPollIntervalMs)
    if (this.#hasReleasedSlot) return
    this.#hasReleasedSlot = true
    // Without a write, only a probe shows whether the client is still there.
    this.socket.setKeepAlive(true, this.#config.tcpKeepAlive ?? leakTimeoutMs)
    slotOf(this.#kid)?.release()
  }

  /** Frees the slot of a handler that has responded without `end()`. */
  #releaseForgottenSlot(): void {
    if (this.#belongsToApp || this.socket.bytesWritten === 0) return
    this.#releaseSlot()
    if (hasWarnedOfMissingEnd) return
    hasWarnedOfMissingEnd = true
    this.#kid.log.warn(
      { event: 'preforkd.handler.missing_end' },
      'the handler has returned without calling socket.end(), and its client has closed: the slot was released',
    )
  }

  #startIdleTimer(): void {
    const { socket } = this
    let lastBytesRead = socket.bytesRead
    this.#idleTimer = setInterval(() => {
      if (socket.bytesRead === lastBytesRead) socket.destroy()
      lastBytesRead = socket.bytesRead
    }, HALF_CLOSED_IDLE_MS)
  }

  /**
   * Why the socket may never close, or undefined:
   * - `gone`: the client disconnected, and the socket has no reader or is fully read.
   * - `paused`: the client disconnected, and the reader is paused.
   * - `returned`: the client half-closed, and the handler returned without reading or calling
   *   `end()`. It may still do so from a timer or callback.
   * - `silent`: the client half-closed without sending anything, and the handler is waiting for
   *   data.
   * - `quietPipe`, `failedPipe`, `endedPipe`: `auto` would have ended the socket, but for a pipe.
   */
  #leakReason(): LeakReason | undefined {
    const { socket } = this
    // Do not poll a destroyed socket: its descriptor may have been reused.
    if (socket.destroyed) return undefined
    const end = pollPeerState(this.fd)
    if (end === 'gone' && !socket.writableEnded) {
      this.#events?.clientGone()
      if (!socket.isRead || socket.readableEnded) return 'gone'
      return socket.isPaused() && this.#hasHandlerSettled ? 'paused' : undefined
    }
    const clientHasEnded = end === 'ended' || socket.clientHasEnded
    if (!clientHasEnded || socket.writableEnded || socket.halfOpen === 'on') return undefined
    if (socket.writableLength > 0) return undefined
    // A child's reads and writes do not show here.
    if (isChildStdio(socket) && process.getActiveResourcesInfo().includes('ProcessWrap'))
      return undefined
    if (this.#isEndPostponed) return leakReasonByPipeState[this.#pipes?.state ?? 'ended']
    if (this.#hasHandlerSettled) {
      // Only a pipe keeps a socket that is read from ending. The user's own limit covers that too.
      const hasUnlimitedPipe = this.#pipes !== undefined && !this.#config.hasConnectionTimeout
      return !socket.isRead || (hasUnlimitedPipe && socket.readableEnded) ? 'returned' : undefined
    }
    return this.#hasReceivedNothing && socket.isRead && socket.bytesWritten === 0
      ? 'silent'
      : undefined
  }

  /** Whether the client or a limit has closed the socket, and the handler's promise is pending. */
  get #isHandlerAbandoned(): boolean {
    // A handler that has responded, or destroyed the socket itself, is still running on purpose.
    if (!this.#isClosed || this.#hasHandlerSettled || this.#hasResponded) return false
    return this.socket.clientHasEnded || this.socket.wasDropped
  }

  #waitForAbandonedHandler(): AbandonedWork {
    const onLeak = () => {
      this.#config.logDebug(this.#kid, 'preforkd.connection.abandoned', unsettledHandlerMessage)
      this.#events?.closed()
    }
    const task = { isAppWorking: () => this.#isHandlerAbandoned, onLeak }
    return new AbandonedWork(task, { timeoutMs: this.#leakTimeoutMs })
  }

  /** How long a connection may look leaked before it is closed. */
  #closeDelayMs(reason: LeakReason): number {
    if (reason === 'gone') return 0
    if (reason === 'failedPipe' || reason === 'endedPipe') return quietAfterMs
    // A source may take any time, but the sockets of port checks must not pile up.
    if (reason === 'quietPipe' && (!this.#hasReceivedNothing || this.socket.isRead))
      return Number.POSITIVE_INFINITY
    return reason === 'returned' && this.socket.isRead ? leakTimeoutMs : this.#leakTimeoutMs
  }

  get #leakTimeoutMs(): number {
    return this.#hasReceivedNothing ? silentLeakTimeoutMs : leakTimeoutMs
  }

  get #hasReceivedNothing(): boolean {
    return this.socket.bytesRead === 0
  }

  #onHandlerError(error: unknown, origin: ErrorOrigin): void {
    const code = (error as NodeJS.ErrnoException | undefined)?.code
    // Newer versions of `pipeline()` refuse a closed socket, and so never write to it.
    if (code === 'ERR_STREAM_UNABLE_TO_PIPE') this.onLateWrite()
    // An async iterator or a pipeline passes the socket's own ECONNRESET on to the handler.
    const { socket } = this
    const { errored, clientHasEnded, wasDropped } = socket
    const isReset = errored !== null && error === errored && clientHasEnded
    // They also throw if a drain or a timeout has closed the socket.
    const isCut = wasDropped && code === 'ERR_STREAM_PREMATURE_CLOSE'
    if (isReset || isCut || isClientAbortError(error, this.#kid)) {
      this.#config.logDebug(
        this.#kid,
        'preforkd.handler.aborted',
        'the handler has stopped: its client has gone',
      )
      socket.destroy()
      return
    }
    // `auto` would end the socket like a success while the app's error handler runs.
    if (socket.halfOpen === 'auto') socket.halfOpen = 'on'
    const hadResponded = this.#hasResponded
    forwardAppError(error, origin, this.#kid, () => {
      // The app's error handler has ended the connection itself.
      if (this.#hasResponded && !hadResponded) return
      const reason = isHttpHandler(this.#config.handler)
        ? 'the handler failed: it expects HTTP requests, which needs --protocol http'
        : 'the handler failed; its connection is closed'
      this.#kid.log.error({ event: 'preforkd.handler.failed', err: error }, reason)
      socket.destroy()
    })
  }
}
