/**
 * A TCP client for the kid under test. It connects, sends nothing until a case asks it to, and
 * records what happens to the connection.
 */

import { connect, type Socket } from 'node:net'
import type { SocketAddress } from '../../options/listen-address.js'

export class Client {
  readonly #socket: Socket
  /** The handshake is complete, so the connection is in the backlog. */
  isConnected = false
  /** Only the number of bytes is recorded, because their content does not matter. */
  bytesReceived = 0
  /** The connection has closed, for any reason. */
  isClosed = false
  /** The error code if the connection failed, such as ECONNREFUSED or ECONNRESET. */
  errorCode: string | undefined
  /** Resolves once the client has connected or has failed to connect. */
  readonly connectAttempt: Promise<void>

  /** `onChange` is called whenever one of the public fields changes. */
  constructor(address: SocketAddress, onChange: () => void) {
    const socket = connect(
      address.kind === 'unix' ? { path: address.path } : { host: address.host, port: address.port },
    )
    this.#socket = socket
    this.connectAttempt = new Promise((resolve) => {
      socket.once('connect', () => resolve()).once('close', () => resolve())
    })
    socket.on('connect', () => {
      this.isConnected = true
      onChange()
    })
    socket.on('data', (bytes: Buffer) => {
      this.bytesReceived += bytes.length
      onChange()
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      this.errorCode = error.code ?? error.message
    })
    socket.on('close', () => {
      this.isClosed = true
      onChange()
    })
  }

  /** Sends the whole request and half-closes the connection. */
  sendAndEnd(text: string): void {
    // A kid may respond without reading, so it may have closed the connection already.
    if (this.#socket.writable) this.#socket.end(text)
  }

  /** Closes the connection without sending anything. */
  destroy(): void {
    this.#socket.destroy()
  }

  /** Closes the connection with a TCP RST, like a crashing client. The kid gets ECONNRESET. */
  reset(): void {
    this.#socket.resetAndDestroy()
  }
}
