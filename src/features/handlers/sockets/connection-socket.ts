/** The socket of an accepted connection, as handlers get it. It reports its end even if its listeners are removed. */

import { Socket } from 'node:net'

/**
 * What happens to a socket on its way to its end:
 * - `ended`: we have ended our side, so nothing more will be written. May come more than once.
 * - `clientEnded`: the client has ended its side, and everything was read. Comes before the listeners for `end`.
 * - `finished`: the kernel has everything that was written, and our end too.
 * - `closed`: the socket has closed. Comes after the listeners for `close`.
 */
export type SocketChange = 'ended' | 'clientEnded' | 'finished' | 'closed'

/** Whom a socket belongs to. It hears of changes by no event listeners, because programs remove those (smtp-server does, at STARTTLS). */
export interface SocketOwner {
  hear(change: SocketChange): void
  /** The socket failed, and it has no listener for `error`. */
  failed(error: Error): void
  /** The client speaks TLS, and the handler gets `socket`, which decrypts. From now on, that one has this owner. */
  continuesIn?(socket: ConnectionSocket): void
  /** A client that was silent has sent these bytes. Returns whether more may come. */
  speaks?(bytes: unknown): boolean
}

/** What a server of the program may want of its sockets. Node.js does not document the second name. */
export interface SocketSettings {
  readonly highWaterMark?: number
  readonly pauseOnCreate?: boolean
}

/**
 * A `net.Socket` on an accepted descriptor. The socket owns the descriptor from now on. It differs from any other
 * `net.Socket`:
 * - If the client has reset the connection, the error has a stack of one line. The other lines would only name functions of
 *   Node.js, and writing them takes a kid about 9 us. Health checks of load balancers often end connections this way.
 * - An error without a listener goes to `owner`. It is not an uncaught exception.
 * - `destroySoon` ends our side and drops what the client still sends. Unread bytes would reset the connection, and the
 *   client could lose the answer. `owner` limits how long this lasts; without `owner` it works as in Node.js.
 *
 * Throws what `net.Socket` throws: ERR_INVALID_FD_TYPE if the descriptor is neither a socket nor a pipe.
 */
export class ConnectionSocket extends Socket {
  /** The socket's descriptor. After the socket is destroyed, the number may belong to another file. */
  readonly fd: number
  owner: SocketOwner | undefined
  /** The client has ended its side. Bytes that it sent before may still be unread. */
  clientHasEnded = false
  /** What the end of the client's side means. A protocol that needs another meaning sets it here. */
  halfOpen: 'auto' | 'on' | 'off' = 'off'
  /** How many more bytes may come and be dropped; undefined while nothing is dropped. */
  mayDrop: number | undefined
  /** The client will send nothing after our end, so `destroySoon` need not wait for it. */
  expectsNothing = false
  /** The client is silent. Its next bytes go to `owner`, and not to who reads the socket. */
  isSilent = false
  /** Until when the socket may linger, by `performance.now`. */
  lingersUntil = 0
  /**
   * Called when the client closes or resets the connection, before Node.js reacts. If it returns
   * true, Node.js learns of the end only when `resume` is called.
   */
  holdsEnd: ((resume: () => void) => boolean) | undefined

  constructor(fd: number, settings?: SocketSettings) {
    /*
     * Node.js copies these options and adds the last four if they are missing. Each copy then gets a hidden class of its
     * own, and V8 looks up each of the twenty options on a slow path: 33 us more for each connection (Node.js 20). If a
     * later Node.js obeys `emitClose`, remove it; a test in test/handlers waits for 'close' and would fail.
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
    this.fd = fd
  }

  /** Whether something reads from the socket: a listener, a pipe, an iterator or a parser. */
  get isRead(): boolean {
    return this.listenerCount('data') > 0 || this.listenerCount('readable') > 0
  }

  /** Stops every reader and drops what comes. After `most` bytes the socket reads no more. */
  dropRest(most: number): void {
    this.mayDrop = most
    // An HTTP parser reads from the handle, not from the stream. It gives the handle back when a `data` listener is added.
    this.on('data', nothing)
    this.removeAllListeners('data')
    this.removeAllListeners('readable')
    this.resume()
    // A parser whose request body nobody reads has stopped the handle. The stream does not know
    // that, and would wait for its pending read for ever.
    if (!this.clientHasEnded) this._read(0)
  }

  // Streams of Node.js pass a second argument, a callback that is not documented.
  override destroy(...given: Parameters<Socket['destroy']>): this {
    const [error] = given
    if (isReset(error) && this.holdsEnd?.(() => this.destroy(...given))) return this
    if (isReset(error)) error.stack = String(error)
    // An error of a system call means that the client is no longer there.
    if ((error as NodeJS.ErrnoException | undefined)?.syscall !== undefined)
      this.clientHasEnded = true
    return super.destroy(...given)
  }

  // biome-ignore lint/suspicious/noExplicitAny: of all its forms, each goes on as it came
  override end(...given: any[]): this {
    const isLate = this.destroyed || this.writableEnded
    super.end(...given)
    // Node.js drops these bytes without an error.
    if (isLate && typeof given[0] !== 'function' && given[0] != null) {
      this.owner?.failed(new Error('a response was lost: the connection was already closed'))
    }
    this.owner?.hear('ended')
    return this
  }

  override destroySoon(): void {
    if (this.owner === undefined || this.expectsNothing) super.destroySoon()
    else {
      if (this.mayDrop === undefined) this.dropRest(Number.POSITIVE_INFINITY)
      this.end()
    }
  }

  /** Node.js calls `destroySoon` for this. */
  override resetAndDestroy(): this {
    this.expectsNothing = true
    return super.resetAndDestroy()
  }

  override push(chunk: unknown, encoding?: BufferEncoding): boolean {
    if (chunk === null) {
      this.clientHasEnded = true
      if (this.holdsEnd?.(() => this.push(null))) return false
    } else if (this.isSilent) return this.owner?.speaks?.(chunk) === true
    else if (this.mayDrop !== undefined) {
      this.mayDrop -= (chunk as Uint8Array).length
      if (this.mayDrop < 0) this.pause()
    }
    return super.push(chunk, encoding)
  }

  // biome-ignore lint/suspicious/noExplicitAny: events of all sorts pass here
  override emit(event: string | symbol, ...given: any[]): boolean {
    if (event === 'error' && this.owner !== undefined && this.listenerCount('error') === 0) {
      this.owner.failed(given[0])
      return false
    }
    if (event === 'end') this.owner?.hear('clientEnded')
    const heard = super.emit(event as 'close', ...(given as [boolean]))
    if (event === 'close') this.owner?.hear('closed')
    else if (event === 'finish') this.owner?.hear('finished')
    return heard
  }
}

function nothing(): void {}

/**
 * Whether an error is a reset found on reading, as Node.js made it: nothing was added to it, and its stack names no caller.
 */
function isReset(error: NodeJS.ErrnoException | null | undefined): error is NodeJS.ErrnoException {
  return error?.code === 'ECONNRESET' && error.syscall === 'read' && Object.keys(error).length === 3
}
