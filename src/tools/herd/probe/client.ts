/**
 * The client of `herd test`. Unlike the lab's client, it can pause within a request while /proc is
 * read, and it closes with a FIN, so that a real server logs no resets.
 */

import { connect, type Socket } from 'node:net'
import pTimeout from 'p-timeout'
import type { Endpoint } from './target.js'

/** How long a server may take to finish its reply, or to close after our FIN. */
const closeTimeoutMs = 200

/** Opens connections to one server, and remembers which ones were ours. */
export class ProbeClient {
  readonly #endpoint: Endpoint
  readonly usedPorts = new Set<number | undefined>()

  constructor(endpoint: Endpoint) {
    this.#endpoint = endpoint
  }

  /** Connects and sends the bytes. The caller must close the connection. */
  open(bytes: Buffer): ProbeConnection {
    // A server that waits for our FIN keeps its descriptor, which shows who had the connection.
    const socket = connect({ ...this.#endpoint, noDelay: true, allowHalfOpen: true })
    socket.once('connect', () => {
      if (socket.localPort !== undefined) this.usedPorts.add(socket.localPort)
    })
    const connection = new ProbeConnection(socket)
    connection.send(bytes)
    return connection
  }
}

/** One connection. No method throws, and every wait has a timeout. */
export class ProbeConnection {
  readonly #socket: Socket
  readonly #closed: Promise<void>
  readonly #repliedOrClosed: Promise<void>
  isConnected = false
  /** From connect() to the first byte of the reply. */
  latencyUs: number | undefined
  httpStatus: number | undefined
  errorCode: string | undefined

  constructor(socket: Socket) {
    const startedAt = performance.now()
    this.#socket = socket
    this.#closed = new Promise((resolve) =>
      socket.once('end', resolve).once('close', () => resolve()),
    )
    this.#repliedOrClosed = new Promise((resolve) => {
      this.#closed.then(resolve)
      socket.once('data', (data: Buffer) => {
        this.latencyUs = (performance.now() - startedAt) * 1000
        const status = /^HTTP\/1\.\d (\d{3})/.exec(data.toString('latin1', 0, 12))?.[1]
        if (status !== undefined) this.httpStatus = Number(status)
        resolve()
      })
    })
    socket.once('connect', () => {
      this.isConnected = true
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      this.errorCode = error.code
    })
  }

  get isConnecting(): boolean {
    return this.#socket.connecting
  }

  /** Whether the server has closed its side, or the connection has failed. */
  get isClosed(): boolean {
    return this.#socket.readableEnded || this.#socket.destroyed
  }

  send(bytes: Buffer): void {
    if (bytes.length > 0 && this.#socket.writable) this.#socket.write(bytes)
  }

  waitForReply(timeoutMs: number): Promise<void> {
    return pTimeout(this.#repliedOrClosed, { milliseconds: timeoutMs, message: false })
  }

  waitForClose(): Promise<void> {
    return pTimeout(this.#closed, { milliseconds: closeTimeoutMs, message: false })
  }

  async close(): Promise<void> {
    this.#socket.end()
    await this.waitForClose()
    this.#socket.destroy()
  }
}
