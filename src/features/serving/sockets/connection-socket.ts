/**
 * The `net.Socket` subclass that handlers get. It reports its end to its owner even if all
 * listeners are removed.
 */

import { Buffer } from 'node:buffer'
import { Socket } from 'node:net'
import type { Readable } from 'node:stream'
import { readSendQueue } from '../../../system/sockets/send-queue.js'

/**
 * The stages of a closing socket:
 * - `ended`: `end()` was called. May be reported more than once.
 * - `clientEnded`: the client's FIN arrived and all data was read. Precedes the `end` listeners.
 * - `finished`: all data and our FIN were handed to the kernel.
 * - `closed`: the socket has closed. Follows the `close` listeners.
 */
export type SocketChange = 'ended' | 'clientEnded' | 'finished' | 'closed'

/**
 * What happens when the client half-closes:
 * - `on`: nothing; the handler must call `end()`.
 * - `off`: as in plain Node.js, our side ends once all data has been read.
 * - `auto`: like `on` while the handler's promise is pending or a stream is piped to the socket, so
 *   that it can still respond. Otherwise like `off`, and also if the handler is waiting for
 *   `close`, which would never come.
 */
export type HalfOpen = 'auto' | 'on' | 'off'

/**
 * The owner of a socket. It is called directly, because apps may remove event listeners
 * (smtp-server does at STARTTLS).
 */
export interface SocketOwner {
  onSocketChange(change: SocketChange): void
  /** Called for an `error` event that has no listener. */
  failed(error: Error): void
  /** The TLS handshake is done, and the owner now owns `socket`, which decrypts. */
  continuesIn?(socket: ConnectionSocket): void
  /** Called with the first bytes after an idle period. Returns whether to keep reading. */
  onDataAfterIdle?(bytes: unknown): boolean
  /** Called for the events `pipe` and `unpipe`. */
  onPipeChange?(event: 'pipe' | 'unpipe', source: Readable): void
  /** An async iterator has finished, and destroys the socket. */
  onIteratorClose?(): void
  /** `end()` was called with data that can no longer be sent. */
  onLateWrite?(): void
  /** A handler's response is complete. Returns whether the send buffer was enlarged for it. */
  offloadResponse?(): boolean
  /** Whether the kernel holds output that the client has not acknowledged. */
  readonly isOutputHeld?: boolean
  /** Whether a lingering socket's output is still on its way to the client. */
  isDelivering?(): boolean
  /** Whether a drain has no more time for the lingering socket. */
  readonly isLingerOverdue?: boolean
  /** The lingering socket is about to be closed, although its client has not closed. */
  onLingerEnd?(): void
  /** Whether an unmodified app decides how the socket closes. */
  readonly belongsToApp?: boolean
}

/** Socket options taken from the app's server. `pauseOnCreate` is undocumented in Node.js. */
export interface SocketSettings {
  readonly highWaterMark?: number
  readonly pauseOnCreate?: boolean
}

interface BufferedWrite {
  readonly chunk: unknown
  readonly encoding: BufferEncoding
}

/**
 * A `net.Socket` that owns an accepted descriptor. Differences from a plain socket:
 * - An ECONNRESET error has a one-line stack. The other frames are Node.js internals and take about
 *   9 us to format, and health checks of load balancers often end with a reset.
 * - An error without a listener goes to `owner` instead of becoming an uncaught exception.
 * - `destroySoon` half-closes and discards further input, because closing with unread bytes sends
 *   an RST that can destroy the response. `owner` limits how long that lasts; without one, the
 *   method works as in Node.js.
 *
 * Like `net.Socket`, throws ERR_INVALID_FD_TYPE if the descriptor is neither a socket nor a pipe.
 */
export class ConnectionSocket extends Socket {
  /**
   * Valid only until the socket is destroyed. Not named `fd`, or `spawn()` would take the socket for
   * a file, and leave it reading the child's input.
   */
  readonly descriptor: number
  owner: SocketOwner | undefined
  /** Whether the client's FIN has arrived. Earlier bytes may still be unread. */
  clientHasEnded = false
  /** Whether preforkd has destroyed the socket, for a limit or in a drain. */
  wasDropped = false
  /** Set if it never reaches the handler, because of its PROXY header or its TLS handshake. */
  declare wasRefused?: boolean
  /** Whether the socket has emitted `timeout`. */
  hasTimedOut = false
  /** Set by a protocol that answers the app's errors itself, so that no handler throws. */
  catchesErrors = false
  /** How to react to the client's FIN. Protocols may override it. */
  halfOpen: HalfOpen = 'on'
  /** How many more incoming bytes may be discarded; undefined unless input is being discarded. */
  mayDrop: number | undefined
  /** The client will send nothing more, so `destroySoon` need not wait for its FIN. */
  expectsNothing = false
  /** `destroySoon` was called, and does not wait for the client's FIN. */
  isDestroyedSoon = false
  /** `destroySoon` was called, and lingers where Node.js would close the socket. */
  isClosePostponed = false
  /** The connection is idle. Its next bytes go to `owner` instead of the socket's readers. */
  isSilent = false
  /**
   * Deadline of the lingering close, on the `performance.now()` clock. It does not start as an
   * integer, because the first fraction would make V8 discard all code that handles sockets.
   */
  lingersUntil = Number.POSITIVE_INFINITY
  /**
   * Called on the client's FIN or RST, before Node.js handles it. Returning true hides the event
   * from Node.js until `resume` is called.
   */
  holdsEnd: ((resume: () => void) => boolean) | undefined
  /** Returns true for a call of `setTimeout` that should turn the timer off instead. */
  ignoresTimeout: ((timeoutMs: number) => boolean) | undefined
  /** Set while a response is in progress. It is called while the descriptor is still open. */
  framing: { onDestroy(): void } | undefined

  constructor(fd: number, settings?: SocketSettings) {
    /*
     * Node.js copies these options and adds the last four if they are missing. Each copy then gets
     * its own hidden class, and V8 looks up all twenty options on a slow path: 33 us more per
     * connection (Node.js 20). If a later Node.js honors `emitClose`, remove it; a test that waits
     * for 'close' would fail.
     */
    const options = {
      fd,
      readable: true,
      writable: true,
      allowHalfOpen: false,
      emitClose: false,
      autoDestroy: true,
      decodeStrings: false,
    }
    super(settings === undefined ? options : { ...options, ...settings })
    this.descriptor = fd
    // Node.js would add this property later. Sockets of one shape let V8 keep its optimized code.
    ;(this as { timeout?: unknown }).timeout = undefined
  }

  /** Whether the socket has a reader: a listener, a pipe, an iterator or a parser. */
  get isRead(): boolean {
    return this.listenerCount('data') > 0 || this.listenerCount('readable') > 0
  }

  /** Detaches all readers and discards incoming data. Stops reading after `maxBytes`. */
  dropRest(maxBytes: number): void {
    this.mayDrop = maxBytes
    // The HTTP parser reads from the handle directly, and releases it when a `data` listener is
    // added.
    if (this.isRead) {
      this.on('data', noop)
      this.removeAllListeners('data')
      this.removeAllListeners('readable')
    }
    this.resume()
    // If the request body was never read, the parser has stopped the handle. The stream does not
    // know that, and its pending read would never finish.
    if (!this.clientHasEnded) this._read(0)
  }

  // Node.js streams pass an undocumented callback as the second argument.
  override destroy(...args: Parameters<Socket['destroy']>): this {
    const [error] = args
    if (isResetWhileReading(error) && this.holdsEnd?.(() => this.destroy(...args))) return this
    if (isResetWhileReading(error)) error.stack = String(error)
    // A failed system call means that the client has disconnected.
    if ((error as NodeJS.ErrnoException | undefined)?.syscall !== undefined)
      this.clientHasEnded = true
    // The AbortError of a signal has a cause.
    if (error?.name === 'AbortError' && error.cause === undefined) this.owner?.onIteratorClose?.()
    if (!this.destroyed) this.framing?.onDestroy()
    return super.destroy(...args)
  }

  // biome-ignore lint/suspicious/noExplicitAny: every overload is forwarded unchanged
  override end(...args: any[]): this {
    const hasEnded = this.destroyed || this.writableEnded
    super.end(...args)
    // Node.js would discard this data silently.
    if (hasEnded && typeof args[0] !== 'function' && args[0] != null) {
      this.owner?.failed(new Error('a response was lost: the connection was already closed'))
      this.owner?.onLateWrite?.()
    }
    this.owner?.onSocketChange('ended')
    return this
  }

  override destroySoon(): void {
    if (this.owner === undefined || this.isDestroyedSoon || mayCloseAtOnce(this)) {
      this.isDestroyedSoon = true
      super.destroySoon()
    } else {
      this.isClosePostponed = true
      if (this.mayDrop === undefined) this.dropRest(Number.POSITIVE_INFINITY)
      this.end()
    }
  }

  /** Node.js implements this with `destroySoon`, which must not linger here. */
  override resetAndDestroy(): this {
    this.isDestroyedSoon = true
    return super.resetAndDestroy()
  }

  override setTimeout(timeoutMs: number, callback?: () => void): this {
    if (callback !== undefined) return super.setTimeout(timeoutMs, callback)
    if (timeoutMs !== 0 && !this.ignoresTimeout?.(timeoutMs)) return super.setTimeout(timeoutMs)
    return this.timeout === 0 ? this : super.setTimeout(0)
  }

  /** A single write takes a third of the instructions of Node's `writev` binding. */
  override _writev(chunks: BufferedWrite[], callback: (error?: Error | null) => void): void {
    const joined = joinResponseWrites(chunks)
    if (joined !== undefined) this._write(joined.chunk, joined.encoding, callback)
    else super._writev?.(chunks, callback)
  }

  override push(chunk: unknown, encoding?: BufferEncoding): boolean {
    if (chunk === null) {
      this.clientHasEnded = true
      if (this.holdsEnd?.(() => this.push(null))) return false
    } else if (this.isSilent) return this.owner?.onDataAfterIdle?.(chunk) === true
    else if (this.mayDrop !== undefined) {
      this.mayDrop -= (chunk as Uint8Array).length
      if (this.mayDrop < 0) this.pause()
    }
    return super.push(chunk, encoding)
  }

  // biome-ignore lint/suspicious/noExplicitAny: forwards events of any type
  override emit(event: string | symbol, ...args: any[]): boolean {
    if (event === 'error' && this.owner !== undefined && this.listenerCount('error') === 0) {
      this.owner.failed(args[0])
      return false
    }
    if (event === 'end') this.owner?.onSocketChange('clientEnded')
    const hadListeners = super.emit(event as 'close', ...(args as [boolean]))
    if (event === 'close') this.owner?.onSocketChange('closed')
    else if (event === 'finish') this.owner?.onSocketChange('finished')
    else if (event === 'pipe' || event === 'unpipe') this.owner?.onPipeChange?.(event, args[0])
    else if (event === 'timeout') this.hasTimedOut = true
    return hadListeners
  }
}

function noop(): void {}

/** A shorter response arrives within a few round trips, which is not worth a system call. */
const minSlowResponseBytes = 65_536

/** A stray byte, or the close_notify of TLS, would reset a response that is still on its way. */
function mayCloseAtOnce(socket: ConnectionSocket): boolean {
  if (!socket.expectsNothing) return false
  if (socket.destroyed || socket.bytesWritten < minSlowResponseBytes) return true
  return socket.writableLength === 0 && !readSendQueue(socket.descriptor).isHeld
}

/** Copying a larger body would cost more than it saves. */
const maxJoinedBodyBytes = 4_096

/**
 * The writes of `response.end(body)` as one, or undefined for any others. They are the head with a
 * text, or the head and then a Buffer, as in Express. An empty string may follow.
 */
function joinResponseWrites(writes: readonly BufferedWrite[]): BufferedWrite | undefined {
  const count = writes.at(-1)?.chunk === '' ? writes.length - 1 : writes.length
  const head = writes[0]
  if (count === 1) return head
  if (count !== 2 || head?.encoding !== 'latin1' || typeof head.chunk !== 'string') return undefined
  const body = writes[1]?.chunk
  if (!Buffer.isBuffer(body) || body.length > maxJoinedBodyBytes) return undefined
  return { chunk: head.chunk + body.toString('latin1'), encoding: 'latin1' }
}

/**
 * Whether the error is Node's own ECONNRESET from a read, with no added properties and so no user
 * frames in its stack.
 */
function isResetWhileReading(
  error: NodeJS.ErrnoException | null | undefined,
): error is NodeJS.ErrnoException {
  return error?.code === 'ECONNRESET' && error.syscall === 'read' && Object.keys(error).length === 3
}
