/** A connection as a blocking handler gets it: each call waits for the client, and nothing else runs meanwhile. */

import { performance } from 'node:perf_hooks'
import { knowInEveryCopy } from '../../every-copy.js'
import { read, resetOnClose, shutdownWrite, waitUntil, write } from '../../system/descriptors.js'
import { errnoName } from '../../system/errno.js'
import { type ConnectionEnds, connectionEnds } from '../../system/sockets/connection-ends.js'
import { ConnectionError, ConnectionTimeout } from './errors.js'

/** How long a call may wait for its client, in milliseconds, unless the handler sets another time. */
const usualTimeout = 30_000
/** The longest line that `readLine` takes, in bytes, unless the handler says otherwise. */
const usualLine = 8_192
/** How many bytes one system call reads. */
const pieceSize = 65_536

const newline = 0x0a
const nothing = Buffer.alloc(0)

/** One buffer for all connections: what is kept is copied out of it before the next read. */
const piece = Buffer.allocUnsafe(pieceSize)

/**
 * One connection, to read from and write to without callbacks. The client's errors are thrown as `ConnectionError`; the kid
 * catches those that the handler does not. When the handler has returned, or its promise has settled, the connection ends.
 */
export class BlockingConnection {
  /**
   * How long each call may take as a whole, in milliseconds. Default 30,000. `Infinity`: no limit, except the server's
   * `connectionTimeout`.
   */
  timeout: number = usualTimeout
  readonly #fd: number
  /** What was read from the kernel and not by the handler. */
  #rest: Buffer = nothing
  #ends: ConnectionEnds | 'gone' | undefined
  #state: 'open' | 'ended' | 'reset' | 'closed' = 'open'
  #clientHasEnded = false

  constructor(fd: number) {
    this.#fd = fd
  }

  /**
   * Returns what has come, at most `most` bytes. Waits only if nothing has. An empty Buffer means that the client has ended
   * its side.
   */
  read(most: number = pieceSize): Buffer {
    if (this.#rest.length === 0) this.#rest = this.#receive(this.#deadline)
    return this.#take(Math.max(1, most))
  }

  /** Reads exactly `count` bytes. Throws ConnectionError `ENDED` if the client ends its side before. */
  readExactly(count: number): Buffer {
    const until = this.#deadline
    const whole = Buffer.allocUnsafe(count)
    let have = this.#rest.copy(whole)
    this.#rest = this.#rest.subarray(have)
    while (have < count) {
      const more = this.#receive(until)
      if (more.length === 0) {
        throw new ConnectionError(
          'ENDED',
          `the client closed its side after ${have} of ${count} bytes`,
        )
      }
      const copied = more.copy(whole, have)
      have += copied
      this.#rest = more.subarray(copied)
    }
    return whole
  }

  /**
   * Reads a line, as UTF-8 and without its end (LF or CR LF). Returns undefined if the client has ended its side and nothing
   * is left; a last line without an end counts as a line. Throws ConnectionError `TOO_LONG` if there is no end within `most`
   * bytes (default 8,192).
   */
  readLine({ most = usualLine }: { most?: number } = {}): string | undefined {
    const until = this.#deadline
    for (let seen = 0; ; ) {
      const end = this.#rest.indexOf(newline, seen)
      if (end > most || (end === -1 && this.#rest.length > most)) {
        throw new ConnectionError('TOO_LONG', `the client sent a line longer than ${most} bytes`)
      }
      if (end !== -1) {
        const line = this.#take(end + 1)
        return line.toString('utf8', 0, line[end - 1] === 0x0d ? end - 1 : end)
      }
      seen = this.#rest.length
      const more = this.#receive(until)
      if (more.length === 0) return seen === 0 ? undefined : this.#take(seen).toString()
      this.#rest = seen === 0 ? more : Buffer.concat([this.#rest, more])
    }
  }

  /** Writes all of it: bytes, or text as UTF-8. Returns when the kernel has it. */
  write(data: Uint8Array | string): void {
    this.#check()
    if (this.#state !== 'open')
      throw new Error('write: this side of the connection is already closed')
    const until = this.#deadline
    let bytes = typeof data === 'string' ? Buffer.from(data) : data
    while (bytes.length > 0) {
      const written = write(this.#fd, bytes)
      if (written >= 0) bytes = bytes.subarray(written)
      else this.#waitAfter(written, 'writable', until)
    }
  }

  /** Ends our side: the client reads the end of the file. Reading still works. */
  end(): void {
    this.#check()
    if (this.#state !== 'open') return
    this.#state = 'ended'
    // ENOTCONN: the client has gone, and needs no end.
    shutdownWrite(this.#fd)
  }

  /** Resets the connection: the client gets an error, and loses what it has not read yet. */
  reset(): void {
    this.#check()
    this.#state = 'reset'
    // If this fails, the client has gone.
    resetOnClose(this.#fd)
    this.#rest = nothing
  }

  /** The client's address; undefined for a Unix socket, and if the client has gone. */
  get remoteAddress(): string | undefined {
    return this.#addresses?.remote.host || undefined
  }

  /** The client's port; undefined for a Unix socket, and if the client has gone. */
  get remotePort(): number | undefined {
    return this.#addresses?.remote.port || undefined
  }

  /** The address that the client has connected to; undefined for a Unix socket, and if the client has gone. */
  get localAddress(): string | undefined {
    return this.#addresses?.local.host || undefined
  }

  /** The port that the client has connected to. */
  get localPort(): number | undefined {
    return this.#addresses?.local.port || undefined
  }

  /**
   * The descriptor, for libraries in other languages. It is non-blocking, and belongs to the connection: do not close it.
   */
  get fd(): number {
    this.#check()
    return this.#fd
  }

  /** Ends our side, so that `using` works. */
  [Symbol.dispose](): void {
    if (this.#state !== 'closed') this.end()
  }

  /** Called by the kid behind a proxy: puts back what was read and is the client's. */
  unshift(bytes: Buffer): void {
    this.#rest = bytes
  }

  /**
   * Called by the kid when the handler is done. Nothing works after that. Returns whether the client may still be sending,
   * so that the rest must be read before the connection closes.
   */
  complete(): boolean {
    const { length } = this.#rest
    const mayCome = this.#state !== 'reset' && !this.#clientHasEnded
    this.#state = 'closed'
    // The usual client has sent all that it had to say. Unread bytes would reset the connection when it closes.
    return mayCome && (length > 0 || read(this.#fd, piece) > 0)
  }

  get #addresses(): ConnectionEnds | undefined {
    this.#check()
    this.#ends ??= connectionEnds(this.#fd)
    return this.#ends === 'gone' ? undefined : this.#ends
  }

  get #deadline(): number {
    return performance.now() + this.timeout
  }

  #take(most: number): Buffer {
    const taken = this.#rest.subarray(0, most)
    this.#rest = this.#rest.subarray(most)
    return taken
  }

  /** Reads from the kernel; an empty Buffer at the end of the file. */
  #receive(until: number): Buffer {
    this.#check()
    if (this.#state === 'reset') throw new Error('read: this connection was reset')
    for (;;) {
      const count = read(this.#fd, piece)
      if (count > 0) return Buffer.from(piece.subarray(0, count))
      if (count === 0) {
        this.#clientHasEnded = true
        return nothing
      }
      this.#waitAfter(count, 'readable', until)
    }
  }

  /** A call has failed. Waits until it can be tried again, or throws. */
  #waitAfter(result: number, what: 'readable' | 'writable', until: number): void {
    const code = errnoName(result)
    if (code === 'EINTR') return
    if (code !== 'EAGAIN' && code !== 'EWOULDBLOCK') {
      const verb = what === 'readable' ? 'reading from' : 'writing to'
      throw new ConnectionError(code, `${verb} the client failed: ${code}`)
    }
    const left = until - performance.now()
    // The kernel's clock may be a little early: one more try ends the wait.
    const wait = Math.min(Math.ceil(Math.max(0, left)), 2 ** 31 - 1)
    if (left <= 0 || waitUntil(this.#fd, what, wait) === 'late') {
      const did = what === 'readable' ? 'sent' : 'read'
      throw new ConnectionTimeout(`the client ${did} nothing for ${this.timeout} ms`)
    }
  }

  #check(): void {
    if (this.#state === 'closed') {
      throw new Error(
        'this connection is closed: its handler has returned, or its promise has settled',
      )
    }
  }
}

knowInEveryCopy({ BlockingConnection })
