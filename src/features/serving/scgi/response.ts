/**
 * The stream to which an SCGI handler writes its response. It forwards to the socket, and ending it
 * half-closes the socket.
 */

import type { Socket } from 'node:net'
import { type Readable, Writable } from 'node:stream'
import { firstLineOfError } from '../../../common/errors.js'
import { isDrainAbortError } from '../../../kid/runtime/handler/drain-abort.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { resolveSlot } from '../../../kid/runtime/unlimited-slot.js'
import { cancelResetOnClose, pollPeerState, resetOnClose } from '../../../system/descriptors.js'
import { PipedSources } from '../sockets/piped-sources.js'
import {
  type IdleTimer,
  startIdleTimer,
  trackSocketProgress,
} from '../sockets/transfer-progress.js'
import { ScgiClientError } from './client-error.js'
import { descriptorOf } from './descriptor.js'
import { formatErrorResponse, logMissingResponse } from './error-response.js'

type WriteCallback = (error?: Error | null) => void

/** How much of a response is searched for its status. */
const maxHeaderScanBytes = 4_096

/** Together 1 s. Polls are counted, so that a blocked event loop does not use up the time. */
const pipePollIntervalMs = 20
const maxPipePolls = 50

/** Together 30 s: how long a handler that must end its response may be silent without a client. */
const endPollIntervalMs = 1_000
const maxSilentPolls = 30

/**
 * Applies the socket's backpressure. Fails with an ScgiClientError if the client disconnects or
 * reads nothing for `timeoutMs`.
 *
 * In SCGI a normal close means that the response is complete. So until the kernel has all of it,
 * SO_LINGER makes every close a reset, also that of a kid which is killed.
 */
export class Response extends Writable {
  readonly #socket: Socket
  readonly #timeoutMs: number
  readonly #kid: Kid
  readonly #onLateWrite: (kid: Kid) => void
  #sendTimer: IdleTimer | undefined
  #pipes: PipedSources | undefined
  #wasPipedWithoutEnd = false
  /** The size of the write that has not called back yet. */
  #pendingBytes = 0
  #wasEndedByReturn = false
  /** Whether any part of the response has been passed to the socket. */
  hasSent = false
  /** Whether the whole response has been passed to the kernel. */
  isComplete = false
  /** Whether the client is the reason why the stream was destroyed. */
  hasClientFailed = false
  /**
   * The first bytes written, from which the status is parsed; undefined if requests are not
   * observed.
   */
  firstBytes: string | undefined

  /** `onLateWrite` is called if the handler writes after its return has ended the response. */
  constructor(socket: Socket, timeoutMs: number, kid: Kid, onLateWrite: (kid: Kid) => void) {
    super()
    this.#socket = socket
    this.#timeoutMs = timeoutMs
    this.#kid = kid
    this.#onLateWrite = onLateWrite
    // This fails only if the client has already disconnected.
    resetOnClose(descriptorOf(socket))
    // Ignore errors, so that a disconnect cannot crash a handler that has finished writing.
    this.on('error', () => {})
    this.on('pipe', (source: Readable) => {
      this.#pipes ??= new PipedSources()
      this.#pipes.add(source)
      // The event lacks the options. Only the listener that `pipe()` has just added shows them.
      this.#wasPipedWithoutEnd ||= source.listeners('end').at(-1)?.name === 'unpipe'
    })
    this.on('unpipe', (source: Readable) => this.#pipes?.delete(source))
    socket.on('error', (cause) => this.failAsDisconnected(cause))
    socket.on('close', () => this.failAsDisconnected())
    if (socket.destroyed) this.failAsDisconnected()
  }

  /** Whether the handler has written anything, sent or not. */
  get hasStarted(): boolean {
    return this.hasSent || this.writableLength > 0
  }

  /** Whether a stream that is piped to the response may still write. */
  get hasOpenPipe(): boolean {
    return this.#pipes?.state === 'open'
  }

  /** Whether a pipe with `end: false` may still be open, after which the handler can write more. */
  get isEndLeftToHandler(): boolean {
    return this.#wasPipedWithoutEnd && this.hasOpenPipe && this.writable
  }

  /**
   * Waits until the response has closed. Resolves with false if the handler seems to have forgotten
   * `end()`, which would hold the slot forever. A FIN alone proves nothing, because the client may
   * still be reading. A client whose `body` has failed counts as closed.
   */
  waitForEnd(body: Readable): Promise<boolean> {
    const socket = this.#socket
    let { bytesWritten } = socket
    let silentPolls = 0
    return new Promise((resolve) => {
      const timer = setInterval(() => {
        const isSending = socket.writableLength > 0 || socket.bytesWritten > bytesWritten
        bytesWritten = socket.bytesWritten
        const hasClient = !body.errored && pollPeerState(descriptorOf(socket)) === 'open'
        silentPolls = isSending || hasClient ? 0 : silentPolls + 1
        if (silentPolls >= maxSilentPolls) resolve(false)
      }, endPollIntervalMs)
      this.once('close', () => {
        clearInterval(timer)
        resolve(true)
      })
    })
  }

  /**
   * Gives open pipes time to end after the handler has returned: a child's output ends after its
   * `exit` event. Resolves with false if a source has failed or is still open.
   */
  async waitForPipes(): Promise<boolean> {
    let polls = 0
    let resume = (): void => {}
    const onUnpipe = (): void => resume()
    const timer = setInterval(() => {
      // A source cannot end while it waits for the client, which `sendTimeout` limits.
      if (this.#socket.writableLength === 0) polls++
      resume()
    }, pipePollIntervalMs)
    // Node.js unpipes a source that has ended, and all sources once this stream has closed.
    this.on('unpipe', onUnpipe)
    while (this.writableCorked > 0) this.uncork()
    while (this.writable && this.hasOpenPipe && polls < maxPipePolls) {
      await new Promise<void>((resolve) => {
        resume = resolve
      })
    }
    clearInterval(timer)
    this.off('unpipe', onUnpipe)
    return this.#pipes?.state === 'ended'
  }

  /** Ends the response for a handler that has returned without doing so. */
  endAfterReturn(): void {
    this.end()
    this.#wasEndedByReturn = true
  }

  /** Fails the stream with ERR_SCGI_CLIENT_GONE, unless it has finished or been destroyed. */
  failAsDisconnected(cause?: Error): void {
    if (this.writableFinished || this.destroyed) return
    const detail = cause === undefined ? '' : `: ${firstLineOfError(cause)}`
    const message = `the connection closed before the response was complete${detail}`
    this.destroy(new ScgiClientError('ERR_SCGI_CLIENT_GONE', message, { cause }))
  }

  // biome-ignore lint/suspicious/noExplicitAny: every overload is forwarded unchanged
  override write(chunk: unknown, encoding?: any, callback?: WriteCallback): boolean {
    if (this.#wasEndedByReturn) this.#onLateWrite(this.#kid)
    return super.write(chunk, encoding, callback)
  }

  // biome-ignore lint/suspicious/noExplicitAny: every overload is forwarded unchanged
  override end(chunk?: any, encoding?: any, callback?: () => void): this {
    if (this.#wasEndedByReturn && chunk?.length > 0) this.#onLateWrite(this.#kid)
    super.end(chunk, encoding, callback)
    // `_final` runs only in the next tick, and the process may exit before that.
    const isFlushed =
      this.writableLength === this.#pendingBytes && this.#socket.writableLength === 0
    if (isFlushed && this.hasSent && !this.destroyed && this.#socket.writable) this.#markComplete()
    return this
  }

  override _write(chunk: Buffer, _: BufferEncoding, callback: WriteCallback): void {
    this.#sendChunk(chunk, this.#withErrorCheck(callback))
    this.#watchBufferedOutput()
  }

  override _writev(chunks: readonly { chunk: Buffer }[], callback: WriteCallback): void {
    this.#socket.cork()
    chunks.forEach(({ chunk }, i) => {
      this.#sendChunk(chunk, i === chunks.length - 1 ? this.#withErrorCheck(callback) : undefined)
    })
    this.#socket.uncork()
    this.#watchBufferedOutput()
  }

  override _final(callback: WriteCallback): void {
    if (!this.hasSent) {
      if (this.#kid.gone?.aborted) {
        this.failAsDisconnected()
        return
      }
      logMissingResponse(this.#kid)
      this.#sendChunk(Buffer.from(formatErrorResponse(500)), undefined)
    }
    this.#markComplete()
    this.#socket.end(this.#withErrorCheck(callback))
    // TLS has yet to send its close_notify.
    if ('encrypted' in this.#socket) this.#startSendTimer()
  }

  override _destroy(error: Error | null, callback: WriteCallback): void {
    this.#sendTimer?.stop()
    if (!this.writableFinished) this.#closeUnfinished(error)
    callback(error)
  }

  /** Sends an error response if nothing has been sent yet, as when `pipeline()` fails at once. */
  #closeUnfinished(error: Error | null): void {
    const isClientError = error instanceof ScgiClientError
    const isGone = !isClientError && this.#kid.gone?.aborted === true
    const status = isClientError ? error.status : isDrainAbortError(error, this.#kid) ? 503 : 500
    const socket = this.#socket
    this.hasClientFailed = isClientError || isGone
    if (error !== null && status !== undefined && !isGone && !this.hasSent && socket.writable) {
      this.#sendChunk(Buffer.from(formatErrorResponse(status)), undefined)
      this.#markComplete()
    }
    if (this.isComplete && status !== undefined) socket.end()
    else socket.destroy()
  }

  #sendChunk(chunk: Buffer, callback: WriteCallback | undefined): void {
    if (this.firstBytes !== undefined && this.firstBytes.length < maxHeaderScanBytes) {
      this.firstBytes += chunk.toString('latin1', 0, maxHeaderScanBytes - this.firstBytes.length)
    }
    this.hasSent ||= chunk.length > 0
    this.#pendingBytes += chunk.length
    this.#socket.write(chunk, callback)
  }

  #markComplete(): void {
    if (this.isComplete) return
    this.isComplete = true
    cancelResetOnClose(descriptorOf(this.#socket))
  }

  /** Only buffered output is timed, so that a slow handler is not taken for a slow client. */
  #watchBufferedOutput(): void {
    if (this.#socket.writableLength > 0) this.#startSendTimer()
  }

  #startSendTimer(): void {
    if (this.#sendTimer !== undefined || !Number.isFinite(this.#timeoutMs)) return
    const socket = this.#socket
    const progress = trackSocketProgress(descriptorOf(socket), socket)
    // Without a first sample, the request itself would count as a recent movement.
    progress.idleMs(performance.now())
    this.#sendTimer = startIdleTimer(progress, this.#timeoutMs, () => {
      this.#sendTimer = undefined
      if (socket.writableLength === 0 && !socket.writableEnded) return
      resolveSlot(this.#kid).markCut()
      const message = `the client read nothing for ${this.#timeoutMs} ms`
      this.destroy(new ScgiClientError('ERR_SCGI_SEND_TIMEOUT', message))
    })
  }

  /** Wraps a write callback, which may get the error before the socket emits it. */
  #withErrorCheck(callback: WriteCallback): WriteCallback {
    return (error) => {
      this.#pendingBytes = 0
      // A write that `destroy()` has cancelled calls back without an error.
      if (error || (this.#socket.destroyed && !this.isComplete))
        this.failAsDisconnected(error ?? undefined)
      callback(error)
    }
  }
}
