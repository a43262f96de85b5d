/**
 * A connection of a plain TCP handler, which writes to the socket itself. Implements
 * `allowHalfOpen: 'auto'` and `socketTimeout`, and warns if the handler's response is lost.
 */

import type { Readable } from 'node:stream'
import { leakTimeoutMs } from '../../../kid/runtime/abandoned-work.js'
import {
  type ConnectionOutcome,
  reportConnectionOutcome,
} from '../../../kid/runtime/connection-outcomes.js'
import { slotOf } from '../../../kid/runtime/contract.js'
import type { ErrorOrigin } from '../../../kid/runtime/handler/app-errors.js'
import { isDrainAbortError, logDrainAbort } from '../../../kid/runtime/handler/drain-abort.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import type { PeerState } from '../../../system/descriptors.js'
import type { ConnectionSocket, HalfOpen, SocketChange } from '../sockets/connection-socket.js'
import type { LossCause, WarnOfLoss } from '../sockets/lost-response.js'
import { type HandlerConfig, SocketConnection } from '../sockets/socket-connection.js'
import type { IdleTimer } from '../sockets/transfer-progress.js'
import { classifyEnd, classifyThrow } from './classify-connection.js'
import { isHttpHandler } from './detect-http-handler.js'
import { situations } from './half-close-rules.js'
import { HalfCloseWatcher } from './half-close-watcher.js'
import { type FinishClose, type Outcome, withholdFin } from './reset-on-failure.js'
import { startSocketTimeout } from './socket-timeout.js'

/** What all connections of a TCP handler share. */
export interface TcpHandlerConfig extends HandlerConfig {
  readonly halfOpen: HalfOpen
  readonly warnOfLoss: WarnOfLoss
  /** Whether a client that sends nothing is not to be served, as `firstByteTimeout` says. */
  readonly expectsFirstByte?: boolean
  readonly resetsOnFailure?: boolean
  readonly socketTimeoutMs?: number | undefined
}

export class TcpConnection extends SocketConnection<TcpHandlerConfig> {
  #watcher: HalfCloseWatcher | undefined
  /** The number of `close` listeners that Node.js added itself. */
  #builtinCloseListeners = 0
  /** The same for `end`. Every net.Socket has one. */
  #builtinEndListeners = 1
  #lossCause: LossCause | undefined
  /** Set from when `auto` has ended the socket under a writer until its outcome is known. */
  #cutWriter: { finishClose: FinishClose; timer: NodeJS.Timeout } | undefined
  #hasReportedOutcome = false
  #socketTimer: IdleTimer | undefined

  constructor(fd: number, kid: Kid, config: TcpHandlerConfig) {
    super(fd, kid, config)
    this.socket.halfOpen = config.halfOpen
    this.socket.allowHalfOpen = config.halfOpen !== 'off'
    this.#restartSocketTimer()
  }

  override destroy(): void {
    super.destroy()
    this.#finishCloseOnce('failed')
  }

  override onSocketChange(change: SocketChange): void {
    const { socket } = this
    if (change === 'clientEnded') this.#onClientEnded()
    else if (change === 'ended') {
      if (socket.halfOpen === 'auto' && socket.readableEnded && !socket.allowHalfOpen)
        this.#watchForLateWrites('auto')
      this.#releaseCutWriter('complete')
      // HTTP decides that itself, because it has to go on enforcing `sendTimeout`.
      // A stalled client without a slot would escape `connectionTimeout`, and stay forever.
      if (!socket.catchesErrors && !this.config.hasConnectionTimeout) this.offloadResponse()
    }
    super.onSocketChange(change)
    if (change !== 'closed') return
    this.#watcher?.onClosed()
    this.#socketTimer?.stop()
  }

  override continuesIn(socket: ConnectionSocket): void {
    super.continuesIn(socket)
    this.#builtinCloseListeners = socket.listenerCount('close')
    this.#builtinEndListeners = socket.listenerCount('end')
    this.#restartSocketTimer()
  }

  onPipeChange(event: 'pipe' | 'unpipe', source: Readable): void {
    const { socket } = this
    // An echo ends together with its input.
    if (source === socket) return
    if (event === 'unpipe') this.#watcher?.sources.delete(source)
    else if (!socket.writable) this.onLateWrite()
    else if (socket.halfOpen === 'auto') {
      this.#watcher ??= new HalfCloseWatcher(this)
      this.#watcher.sources.add(source)
      this.#watcher.restartTimes()
      // In an `end` listener, after which Node.js would end the socket.
      if (socket.readableEnded && !socket.allowHalfOpen) this.#endAfterPipes()
    }
  }

  onIteratorClose(): void {
    const { destroyed, writableLength } = this.socket
    if (!destroyed && writableLength > 0) this.config.warnOfLoss(this.kid, 'iterator')
    else this.#watchForLateWrites('iterator')
  }

  onLateWrite(): void {
    if (this.#lossCause !== undefined) this.config.warnOfLoss(this.kid, this.#lossCause)
    this.#releaseCutWriter('failed')
  }

  /** Ends our side, because the handler is not expected to. */
  endForHandler(): void {
    const { socket } = this
    const hasWriter = this.#hasWriter
    const finishClose = hasWriter && this.config.resetsOnFailure ? withholdFin(socket) : noop
    this.#watchForLateWrites('auto')
    socket.allowHalfOpen = false
    socket.end()
    if (!hasWriter) return
    // A handler that has returned gets as long to write as after a pipe.
    const giveUp = () => this.#finishCloseOnce(this.hasHandlerSettled ? 'complete' : 'failed')
    this.#cutWriter = { finishClose, timer: setTimeout(giveUp, leakTimeoutMs).unref() }
  }

  /** `pipeline()` from a generator or a web stream is no pipe, but it has these two listeners. */
  get #hasWriter(): boolean {
    return this.socket.listenerCount('drain') > 0 && this.socket.listenerCount('finish') > 0
  }

  protected override onPeerState(peer: PeerState): void {
    super.onPeerState(peer)
    const { socket } = this
    const isHalfClosed = peer === 'ended' || (peer === 'open' && socket.clientHasEnded)
    if (!isHalfClosed || socket.writableEnded || socket.halfOpen === 'on') return
    this.#watcher ??= new HalfCloseWatcher(this)
    this.#watcher.check()
  }

  protected override onIdleTimeout(): void {
    const { writableEnded, writableLength } = this.socket
    if (writableEnded && writableLength > 0) this.config.warnOfLoss(this.kid, 'stalled')
    super.onIdleTimeout()
  }

  protected override onHandlerSettled(): void {
    const { socket } = this
    this.hasHandlerSettled = true
    if (socket.halfOpen === 'auto' && !socket.closed) {
      socket.allowHalfOpen = false
      if (socket.readableEnded && !socket.writableEnded) this.#endAfterPipes()
    }
    super.onHandlerSettled()
  }

  protected override onHandlerError(error: unknown, origin: ErrorOrigin): void {
    // Newer versions of `pipeline()` refuse a closed socket, and so never write to it.
    if ((error as NodeJS.ErrnoException | undefined)?.code === 'ERR_STREAM_UNABLE_TO_PIPE')
      this.onLateWrite()
    this.#finishCloseOnce('failed')
    // `auto` would end the socket like a success while the app's error handler runs.
    if (this.socket.halfOpen === 'auto') this.socket.halfOpen = 'on'
    if (isDrainAbortError(error, this.kid)) {
      logDrainAbort(this.kid)
      // As a good one, it would hide an outage of the old release from the reload check.
      this.#reportOutcomeOnce(() => 'abandoned')
      if (!this.hasResponded) this.socket.destroy()
    } else super.onHandlerError(error, origin)
  }

  protected override onHandlerFailed(): void {
    this.#reportOutcomeOnce(classifyThrow)
  }

  protected override onFinished(): void {
    this.#reportOutcomeOnce(classifyEnd)
  }

  protected override logFailure(err: unknown): void {
    if (!isHttpHandler(this.config.handler)) super.logFailure(err)
    else
      this.kid.log.error(
        { event: 'preforkd.handler.failed', err },
        'the handler failed: it expects HTTP requests, which needs --protocol http',
      )
  }

  #restartSocketTimer(): void {
    const timeoutMs = this.config.socketTimeoutMs
    if (timeoutMs === undefined) return
    this.#socketTimer?.stop()
    this.#socketTimer = startSocketTimeout(this.fd, this.socket, timeoutMs, () =>
      this.#onSocketTimeout(),
    )
  }

  #onSocketTimeout(): void {
    const slot = slotOf(this.kid)
    // The handler has declared it long-lived, and it holds no slot.
    if (slot?.isDetached) return
    const reason = 'no data has moved for as long as socketTimeout'
    slot?.markCut()
    this.logAbandoned(reason)
    this.destroy()
    if (this.hasHandlerSettled) return
    // The slot stays taken until the handler has settled. `events.once()` and a loop over `readline`
    // ignore `close`, so they get the error that the socket's own iterator throws.
    try {
      this.socket.emit(
        'error',
        Object.assign(new Error(reason), { code: 'ERR_STREAM_PREMATURE_CLOSE' }),
      )
    } catch {
      // `readline` emits it again on its interface, which may have no listener.
    }
  }

  #reportOutcomeOnce(classify: (socket: ConnectionSocket) => ConnectionOutcome): void {
    if (this.#hasReportedOutcome) return
    this.#hasReportedOutcome = true
    reportConnectionOutcome(classify(this.socket))
  }

  #onClientEnded(): void {
    const { socket } = this
    if (this.config.expectsFirstByte && socket.bytesRead === 0) this.#endWaitForFirstByte()
    if (socket.halfOpen !== 'auto') return
    // A pipe into the socket also listens for `close`, but it means that a response is on its way.
    if (socket.listenerCount('unpipe') > 0) socket.allowHalfOpen = true
    // A finished async iterator listens for `close` too, but removes its listener in this turn.
    else if (!this.hasHandlerSettled) setImmediate(() => this.#endIfHandlerAwaitsClose())
    else if (this.config.resetsOnFailure && this.#hasWriter) {
      // Node.js would send its FIN. The handler's `end` listeners may still end the socket.
      socket.allowHalfOpen = true
      setImmediate(() => this.#endAfterPipes())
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
      this.logAbandoned(situations.silent)
      this.#watchForLateWrites('firstByte')
      this.destroy()
      // A promise such as `once(socket, 'data')` never settles.
      this.onHandlerSettled()
    }
    // Deferred, so that a handler that notices the end can still respond.
    setImmediate(closeIfWaiting)
    socket.on('newListener', () => setImmediate(closeIfWaiting))
  }

  /** Ends our side if the handler is waiting for `close`, which would otherwise never fire. */
  #endIfHandlerAwaitsClose(): void {
    const { socket } = this
    if (this.hasHandlerSettled || socket.writableEnded) return
    const pipeCount = socket.listenerCount('unpipe')
    if (socket.listenerCount('close') > pipeCount + this.#builtinCloseListeners)
      this.#endAfterPipes()
  }

  /** Ends our side for `auto`. If a stream is piped to the socket, leaves that to the watcher. */
  #endAfterPipes(): void {
    const { socket } = this
    if (!socket.writable) return
    if (this.#watcher?.postponeEnd()) socket.allowHalfOpen = true
    else this.endForHandler()
  }

  /** A write to a closed socket emits nothing. It is wrapped only now, so others cost no more. */
  #watchForLateWrites(cause: LossCause): void {
    const { socket } = this
    if (this.#lossCause !== undefined || this.hasResponded || socket.destroyed) return
    this.#lossCause = cause
    const { write } = socket
    const reportWrite = (...args: unknown[]): boolean => {
      this.onLateWrite()
      return Reflect.apply(write, socket, args)
    }
    socket.write = reportWrite
  }

  /** The writer has used the closed socket, and would now wait for `drain` or `finish` forever. */
  #releaseCutWriter(outcome: Outcome): void {
    if (this.#cutWriter === undefined) return
    this.#finishCloseOnce(outcome)
    this.onHandlerSettled()
  }

  #finishCloseOnce(outcome: Outcome): void {
    clearTimeout(this.#cutWriter?.timer)
    this.#cutWriter?.finishClose(outcome)
    this.#cutWriter = undefined
  }
}

function noop(): void {}
