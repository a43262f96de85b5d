/**
 * Synchronous socket I/O for blocking handlers. Each call blocks the process until the client is
 * ready.
 */

import { performance } from 'node:perf_hooks'
import { type Bytes, toBytes } from '../../../common/bytes.js'
import { enableCrossCopyInstanceof } from '../../../common/cross-copy-instanceof.js'
import type { ConnectionOutcome } from '../../../kid/runtime/connection-outcomes.js'
import {
  cancelResetOnClose,
  read,
  resetOnClose,
  shouldRetryRead,
  shutdownWrite,
  waitForDescriptor,
  write,
} from '../../../system/descriptors.js'
import { errnoName } from '../../../system/errno.js'
import {
  type ConnectionEndpoints,
  readConnectionEndpoints,
} from '../../../system/sockets/connection-ends.js'
import { hasUnsentOutput } from '../../../system/tcp-info.js'
import { hasClosedWithoutInput } from '../sockets/empty-close.js'
import { TransferProgress } from '../sockets/transfer-progress.js'
import { ConnectionError, ConnectionTimeout } from './errors.js'

/** Default of `BlockingConnection.timeout`. */
export const defaultTimeoutMs = 30_000
/** Default limit of `readLine`. */
const defaultMaxLineBytes = 8_192
/** Bytes per read(2). */
const readChunkBytes = 65_536

/** The longest wait between two calls of `onBlocking`. */
const maxWaitMs = 100

type Direction = 'readable' | 'writable'

const newline = 0x0a
const emptyBuffer = Buffer.alloc(0)

/** Shared by all connections: data is copied out before the next read. */
const readBuffer = Buffer.allocUnsafe(readChunkBytes)

/**
 * A connection with synchronous reads and writes. Failures caused by the client are thrown as
 * `ConnectionError`, and the kid catches any that the handler does not. The connection ends when
 * the handler returns or its promise settles.
 */
export class BlockingConnection {
  readonly #fd: number
  /** Bytes read from the socket that the handler has not consumed yet. */
  #unreadBytes: Buffer = emptyBuffer
  #cachedEndpoints: ConnectionEndpoints | 'gone' | undefined
  #state: 'open' | 'ended' | 'reset' | 'closed' = 'open'
  #clientHasEnded = false
  #hasRead = false
  /** Whether a call has timed out, or has found the connection reset. */
  #hasClientFailed = false
  #outcomeOfThrow: ConnectionOutcome | undefined
  /** The `timeout` that the handler has set. */
  #explicitTimeoutMs: number | undefined
  /** Whether the handler has asked for `fd`, and so a child process may share the socket. */
  #mayBeShared = false
  /** Set by a protocol that knows that the client has more to send. @internal */
  expectsInput = false
  /** Cleared by a protocol whose `sendTimeout` ends with the write. @internal */
  offloadOutput: (() => boolean) | undefined
  /** Whether any output has been passed to the kernel. @internal */
  hasWritten = false
  /** Whether the kernel resets the connection if it closes before `end()`. */
  readonly #resetsOnFailure: boolean
  readonly #onBlocking: (() => void) | undefined
  /** Set for the option `socketTimeout`. @internal */
  socketTimeout: { readonly timeoutMs: number; readonly onExpired: () => void } | undefined
  /** Set from the first wait in vain until the next read or write succeeds. */
  #stall: { readonly since: number; readonly progress: TransferProgress } | undefined
  /** Set once `socketTimeout` has expired. Every further read or write throws it. */
  #timeoutError: ConnectionError | undefined

  /** `onBlocking` is called before each read, and regularly while a call waits for the client. */
  constructor(fd: number, resetsOnFailure = false, onBlocking?: () => void) {
    this.#onBlocking = onBlocking
    this.#fd = fd
    this.#resetsOnFailure = resetsOnFailure
    // This fails only if the client has already disconnected.
    if (resetsOnFailure) resetOnClose(fd)
  }

  /**
   * Timeout for each call as a whole, in milliseconds. Default 30,000. Until you set it, a write
   * fails only if the client reads nothing for that long. With `Infinity`, only the server's
   * `connectionTimeout` and `socketTimeout` apply. That is the default if `socketTimeout` is set.
   */
  get timeout(): number {
    return this.#explicitTimeoutMs ?? (this.socketTimeout ? Infinity : defaultTimeoutMs)
  }

  set timeout(timeoutMs: number) {
    this.#explicitTimeoutMs = timeoutMs
  }

  /**
   * Returns up to `most` bytes, and blocks only if none are available. An empty Buffer means EOF.
   */
  read(most: number = readChunkBytes): Buffer {
    if (this.#unreadBytes.length === 0)
      this.#unreadBytes = this.#receiveChunk(this.#nextCallDeadline)
    return this.#takeBytes(Math.max(1, most))
  }

  /** Reads exactly `count` bytes. Throws ConnectionError `ENDED` on an early EOF. */
  readExactly(count: number): Buffer {
    const deadline = this.#nextCallDeadline
    const result = Buffer.allocUnsafe(count)
    let filledBytes = this.#unreadBytes.copy(result)
    this.#unreadBytes = this.#unreadBytes.subarray(filledBytes)
    while (filledBytes < count) {
      const chunk = this.#receiveChunk(deadline)
      if (chunk.length === 0) {
        throw new ConnectionError(
          'ENDED',
          `the client closed its side after ${filledBytes} of ${count} bytes`,
        )
      }
      const copiedBytes = chunk.copy(result, filledBytes)
      filledBytes += copiedBytes
      this.#unreadBytes = chunk.subarray(copiedBytes)
    }
    return result
  }

  /**
   * Reads a line as UTF-8 and strips its LF or CRLF. A last line without a terminator is returned
   * too; after that the result is undefined. Throws ConnectionError `TOO_LONG` if the line exceeds
   * `most` bytes (default 8,192).
   */
  readLine({ most = defaultMaxLineBytes }: { most?: number } = {}): string | undefined {
    const deadline = this.#nextCallDeadline
    for (let searchedBytes = 0; ; ) {
      const end = this.#unreadBytes.indexOf(newline, searchedBytes)
      if (end > most || (end === -1 && this.#unreadBytes.length > most)) {
        throw new ConnectionError('TOO_LONG', `the client sent a line longer than ${most} bytes`)
      }
      if (end !== -1) {
        const line = this.#takeBytes(end + 1)
        return line.toString('utf8', 0, line[end - 1] === 0x0d ? end - 1 : end)
      }
      searchedBytes = this.#unreadBytes.length
      const chunk = this.#receiveChunk(deadline)
      if (chunk.length === 0)
        return searchedBytes === 0 ? undefined : this.#takeBytes(searchedBytes).toString()
      this.#unreadBytes = searchedBytes === 0 ? chunk : Buffer.concat([this.#unreadBytes, chunk])
    }
  }

  /** Writes all bytes, or a string as UTF-8. Returns once the kernel has accepted everything. */
  write(data: Bytes | string): void {
    if (this.#explicitTimeoutMs === undefined && this.socketTimeout === undefined) {
      this.writeWhileMoving(data, defaultTimeoutMs)
      return
    }
    const deadline = this.#nextCallDeadline
    this.#writeAll(data, () => this.#waitOrThrow('writable', deadline))
  }

  /** Like `write`, but fails only if the client reads nothing for `idleTimeoutMs`. @internal */
  writeWhileMoving(data: Bytes | string, idleTimeoutMs: number): void {
    this.#writeAll(data, () => {
      // The socket becomes writable only when much of its buffer is free, which can take long.
      const progress = this.#trackOutput()
      let now = performance.now()
      // The first sample is only the baseline: this wait gets the whole timeout.
      progress.idleMs(now)
      for (let idleMs = 0; idleMs < idleTimeoutMs; idleMs = progress.idleMs(now)) {
        if (this.#waitUntilReady('writable', now + idleTimeoutMs - idleMs)) return
        now = performance.now()
      }
      throw new ConnectionTimeout(`the client read nothing for ${idleTimeoutMs} ms`)
    })
  }

  /**
   * Writes `data`, if any, and shuts down the write side, so that the client reads EOF. Reading
   * still works.
   */
  end(data?: Bytes | string): void {
    this.#assertNotClosed()
    // A handler that was written for a `net.Socket` may pass null, '' or a callback.
    if (data != null && data !== '' && typeof data !== 'function') this.write(data)
    if (this.#state !== 'open') return
    this.#state = 'ended'
    // Errors such as ENOTCONN are ignored: the client has already disconnected.
    if (this.#resetsOnFailure) cancelResetOnClose(this.#fd)
    shutdownWrite(this.#fd)
  }

  /** Resets the connection (RST). The client gets an error and loses any unread data. */
  reset(): void {
    this.#assertNotClosed()
    this.#state = 'reset'
    // This fails only if the client has already disconnected.
    resetOnClose(this.#fd)
    this.#unreadBytes = emptyBuffer
  }

  /** The client's IP address; undefined for a Unix socket or after a disconnect. */
  get remoteAddress(): string | undefined {
    return this.#endpoints?.remote.host || undefined
  }

  /** The client's port; undefined for a Unix socket or after a disconnect. */
  get remotePort(): number | undefined {
    return this.#endpoints?.remote.port || undefined
  }

  /**
   * The IP address that the client connected to; undefined for a Unix socket or after a disconnect.
   */
  get localAddress(): string | undefined {
    return this.#endpoints?.local.host || undefined
  }

  /** The port that the client connected to. */
  get localPort(): number | undefined {
    return this.#endpoints?.local.port || undefined
  }

  /**
   * The file descriptor, for native libraries. It is non-blocking and owned by the connection: do
   * not close it.
   */
  get fd(): number {
    this.#assertNotClosed()
    this.#mayBeShared = true
    return this.#fd
  }

  /** The same for the kid's own code. @internal */
  get descriptor(): number {
    return this.#fd
  }

  /** Calls `end()`, for `using` declarations. */
  [Symbol.dispose](): void {
    if (this.#state !== 'closed') this.end()
  }

  /** Makes `bytes` the input that the next read returns first. */
  unshift(bytes: Buffer): void {
    this.#unreadBytes = bytes
  }

  /**
   * Called by the kid when the handler is done; any later call throws. Returns true if the client
   * may still be sending, in which case the socket must be drained before it is closed.
   */
  complete(): boolean {
    const state = this.#resetsOnFailure && this.#state === 'open' ? 'reset' : this.#state
    this.#state = 'closed'
    if (state === 'reset' || !this.#mustLinger(state === 'ended')) return false
    // The lingering close runs in the event loop, which the next connection may block.
    if (state === 'open') shutdownWrite(this.#fd)
    return true
  }

  /** Records an error of the handler. It is a failure unless the client has left. @internal */
  recordHandlerError(): void {
    if (this.#state === 'closed') return
    const hasClientLeft =
      this.#hasClientFailed || (!this.#hasRead && hasClosedWithoutInput(this.#fd))
    this.#outcomeOfThrow ??= hasClientLeft ? 'abandoned' : 'failed'
  }

  /** Valid once the handler is done. @internal */
  get outcome(): ConnectionOutcome {
    const hasClientLeft = this.#hasClientFailed || (!this.#hasRead && this.#clientHasEnded)
    return this.#outcomeOfThrow ?? (hasClientLeft && !this.hasWritten ? 'abandoned' : 'good')
  }

  /** Input that reaches a closed socket resets it, and the kernel then drops the unsent output. */
  #mustLinger(hasEnded: boolean): boolean {
    if (this.#clientHasEnded) return false
    if (this.expectsInput || this.#unreadBytes.length > 0) return true
    const readResult = read(this.#fd, readBuffer)
    if (!shouldRetryRead(readResult)) return readResult > 0
    // Lingering would take the socket away from a child process that still uses it.
    if (this.#mayBeShared && !hasEnded) return false
    if (!hasUnsentOutput(this.#fd)) return false
    // Nagle's algorithm holds a second short write back until an ACK, or until the FIN.
    shutdownWrite(this.#fd)
    return hasUnsentOutput(this.#fd)
  }

  get #endpoints(): ConnectionEndpoints | undefined {
    this.#assertNotClosed()
    this.#cachedEndpoints ??= readConnectionEndpoints(this.#fd)
    return this.#cachedEndpoints === 'gone' ? undefined : this.#cachedEndpoints
  }

  get #nextCallDeadline(): number {
    return performance.now() + this.timeout
  }

  #takeBytes(maxBytes: number): Buffer {
    const takenBytes = this.#unreadBytes.subarray(0, maxBytes)
    this.#unreadBytes = this.#unreadBytes.subarray(maxBytes)
    return takenBytes
  }

  /** Blocks until the socket has data. Returns an empty Buffer at EOF. */
  #receiveChunk(deadline: number): Buffer {
    this.#assertNotClosed()
    if (this.#timeoutError) throw this.#timeoutError
    for (;;) {
      this.#onBlocking?.()
      if (this.#state === 'reset') throw new Error('read: this connection was reset')
      const count = read(this.#fd, readBuffer)
      if (count > 0) {
        this.#hasRead = true
        this.#stall = undefined
        return Buffer.from(readBuffer.subarray(0, count))
      }
      if (count === 0) {
        this.#clientHasEnded = true
        return emptyBuffer
      }
      this.#throwUnlessRetriable(count, 'reading from')
      this.#waitOrThrow('readable', deadline)
    }
  }

  #writeAll(data: Bytes | string, waitUntilWritable: () => void): void {
    this.#assertNotClosed()
    if (this.#timeoutError) throw this.#timeoutError
    if (this.#state !== 'open')
      throw new Error('write: this side of the connection is already closed')
    let bytes = toBytes(data)
    this.hasWritten ||= bytes.length > 0
    while (bytes.length > 0) {
      const writtenBytes = write(this.#fd, bytes)
      if (writtenBytes > 0) this.#stall = undefined
      if (writtenBytes === bytes.length) return
      if (writtenBytes >= 0) bytes = bytes.subarray(writtenBytes)
      else {
        this.#throwUnlessRetriable(writtenBytes, 'writing to')
        // The lingering close would give up on a stalled client before a longer timeout.
        const timeoutMs = this.#explicitTimeoutMs ?? this.socketTimeout?.timeoutMs ?? 0
        if (timeoutMs > defaultTimeoutMs || !this.offloadOutput?.()) waitUntilWritable()
      }
    }
  }

  #throwUnlessRetriable(result: number, action: 'reading from' | 'writing to'): void {
    if (shouldRetryRead(result)) return
    this.#hasClientFailed = true
    const code = errnoName(result)
    throw new ConnectionError(code, `${action} the client failed: ${code}`)
  }

  #waitOrThrow(direction: Direction, deadline: number): void {
    if (this.#waitUntilReady(direction, deadline)) return
    this.#hasClientFailed = true
    const verb = direction === 'readable' ? 'sent' : 'read'
    throw new ConnectionTimeout(`the client ${verb} nothing for ${this.timeout} ms`)
  }

  /** Returns false at the deadline. */
  #waitUntilReady(direction: Direction, deadline: number): boolean {
    for (let now = performance.now(); now < deadline; now = performance.now()) {
      // poll(2) may time out slightly early, so round up.
      const waitMs = Math.min(Math.ceil(deadline - now), maxWaitMs)
      const result = waitForDescriptor(this.#fd, direction, waitMs)
      this.#onBlocking?.()
      if (result === 'ready') return true
      // A listener of `kid.signal` has done that.
      if (this.#state === 'reset') throw new ConnectionError('ECONNABORTED', 'the handler reset it')
      this.#enforceSocketTimeout(now)
    }
    return false
  }

  /** Called after each wait in vain. The handler's own `timeout` may end many calls in one stall. */
  #enforceSocketTimeout(waitStartedAt: number): void {
    if (this.socketTimeout === undefined) return
    const { timeoutMs, onExpired } = this.socketTimeout
    this.#stall ??= { since: waitStartedAt, progress: this.#trackOutput() }
    const now = performance.now()
    if (Math.min(this.#stall.progress.idleMs(now), now - this.#stall.since) < timeoutMs) return
    this.#hasClientFailed = true
    onExpired()
    // Not a ConnectionTimeout, after which a handler may try again.
    this.#timeoutError = new ConnectionError('ETIMEDOUT', `no data has moved for ${timeoutMs} ms`)
    throw this.#timeoutError
  }

  #trackOutput(): TransferProgress {
    return new TransferProgress(this.#fd, () => ({ flushed: 0, consumed: 0 }))
  }

  #assertNotClosed(): void {
    if (this.#state === 'closed') {
      throw new Error(
        'this connection is closed: its handler has returned, or its promise has settled',
      )
    }
  }
}

enableCrossCopyInstanceof({ BlockingConnection })
