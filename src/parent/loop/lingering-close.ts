/** Sends `overloadReply` to connections that are shed, and closes them without a reset. */

import { SystemError } from '../../common/errors.js'
import { MAX_LINGER_BYTES } from '../../protocol/linger-limit.js'
import {
  closeAcceptedSocket,
  read,
  shouldRetryRead,
  shutdownWrite,
  write,
} from '../../system/descriptors.js'
import { descriptorLimit } from '../../system/processes/descriptor-limits.js'
import { FdWatcher } from '../../system/watch.js'
import { chooseShedReply, maxFirstBytes } from './shed-reply.js'

/** As long as in kids, but it counts from accept(). */
const lingerTimeoutMs = 2_000
/** Beyond this many connections, the oldest is closed. */
const maxLingeringConnections = 512
/** Leave most of the parent's file descriptors for its kids. */
const maxShareOfDescriptors = 1 / 8

const discardBuffer = Buffer.allocUnsafe(65_536)

interface LingeringConnection {
  readonly fd: number
  readonly overloadReply: string
  readonly deadline: number
  /** The client's first bytes; undefined once the reply has been sent. */
  firstBytes: string | undefined
  bytesRead: number
  watch: FdWatcher | undefined
}

/**
 * Closing a socket with unread data sends a RST, and so does data that arrives later; the client
 * may then lose the reply. So this discards incoming data until the client closes, within limits.
 */
export class LingeringClose {
  /** All have the same timeout, so the first one expires next, and a single timer is enough. */
  readonly #connections = new Set<LingeringConnection>()
  #expiryTimer: NodeJS.Timeout | undefined

  /** Takes over a connection that was just accepted. */
  add(fd: number, overloadReply: string): void {
    const connection: LingeringConnection = {
      fd,
      overloadReply,
      deadline: performance.now() + lingerTimeoutMs,
      firstBytes: '',
      bytesRead: 0,
      watch: undefined,
    }
    if (!readAndReply(connection) || !this.#watchConnection(connection)) {
      this.#closeConnection(connection)
      return
    }
    this.#connections.add(connection)
    this.#expiryTimer ??= setTimeout(() => this.#closeExpiredConnections(), lingerTimeoutMs).unref()
    const limit = Math.min(maxLingeringConnections, maxShareOfDescriptors * descriptorLimit())
    const [oldest] = this.#connections
    if (oldest !== undefined && this.#connections.size > limit) this.#closeEarly(oldest)
  }

  closeAll(): void {
    for (const connection of this.#connections) this.#closeEarly(connection)
    clearTimeout(this.#expiryTimer)
    this.#expiryTimer = undefined
  }

  /** Returns false if the system cannot add another watch. */
  #watchConnection(connection: LingeringConnection): boolean {
    try {
      connection.watch = new FdWatcher(connection.fd, (status) => {
        if (status < 0 || !readAndReply(connection)) this.#closeConnection(connection)
      })
      connection.watch.unref().start()
      return true
    } catch (error) {
      if (error instanceof SystemError) return false
      throw error
    }
  }

  #closeExpiredConnections(): void {
    this.#expiryTimer = undefined
    const now = performance.now()
    for (const connection of this.#connections) {
      if (connection.deadline > now) {
        this.#expiryTimer = setTimeout(
          () => this.#closeExpiredConnections(),
          connection.deadline - now,
        ).unref()
        return
      }
      this.#closeEarly(connection)
    }
  }

  /** Reads once more before closing, because the request may have arrived since the last poll. */
  #closeEarly(connection: LingeringConnection): void {
    readAndReply(connection)
    this.#closeConnection(connection)
  }

  #closeConnection(connection: LingeringConnection): void {
    this.#connections.delete(connection)
    connection.watch?.close()
    closeAcceptedSocket(connection.fd)
  }
}

/** Reads once, and sends the reply if it is due. Returns whether to wait for more. Never blocks. */
function readAndReply(connection: LingeringConnection): boolean {
  const { fd, overloadReply, firstBytes } = connection
  const result = read(fd, discardBuffer)
  const length = Math.max(0, result)
  connection.bytesRead += length
  if (firstBytes !== undefined) {
    const receivedText =
      firstBytes + discardBuffer.toString('latin1', 0, Math.min(length, maxFirstBytes))
    const reply = chooseShedReply(overloadReply, receivedText)
    connection.firstBytes = reply === undefined ? receivedText : undefined
    if (reply !== undefined) {
      // The reply is at most 4 KiB, which fits any empty send buffer. If the client has
      // disconnected, both calls fail, and so does the next read.
      write(fd, Buffer.from(reply))
      shutdownWrite(fd)
    }
  }
  return result > 0 ? connection.bytesRead < MAX_LINGER_BYTES : shouldRetryRead(result)
}
