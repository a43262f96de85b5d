/** A request of HTTP/1 that waits in its kid. Keeps Node.js from ending it, as nothing would in the kernel. */

import type { Socket } from 'node:net'
import type { ConnectionSocket } from '../handlers/sockets/connection-socket.js'
import { afterReading } from './after-reading.js'

/** What the wait must know of its request. */
export interface WaitingRequest {
  /** Whether all of the request has come. */
  isComplete(): boolean
  /** Whether its response has begun. */
  hasResponse(): boolean
  /** The client has closed its side. Returns whether the request will run all the same. */
  runsWithoutClient(): boolean
}

export class RequestWait {
  readonly #socket: Socket & Partial<Pick<ConnectionSocket, 'holdsEnd'>>
  readonly #request: WaitingRequest
  readonly #since = performance.now()
  /** Undefined while the request still waits. */
  #waitedMs: number | undefined
  /** Tells Node.js that the client has closed. It would abort the request and drop its body. */
  #resumeEnd: (() => void) | undefined
  /** Reports the timeout that Node.js has found; returns whether the app has handled it. */
  #reportTimeout: (() => boolean) | undefined

  constructor(socket: Socket, request: WaitingRequest) {
    this.#socket = socket
    this.#request = request
    this.#socket.holdsEnd = (resume) => {
      if (!request.runsWithoutClient()) return false
      this.#resumeEnd ??= resume
      return true
    }
  }

  /** The request starts, or is refused. */
  end(): void {
    if (this.#waitedMs !== undefined) return
    const socket = this.#socket
    this.#waitedMs = performance.now() - this.#since
    socket.holdsEnd = undefined
    // `server.timeout` counts from now.
    if (socket.timeout) socket.setTimeout(socket.timeout)
    // Under Node.js too, the app has the request before the next read finds the end.
    if (this.#resumeEnd !== undefined) afterReading(this.#resumeEnd)
    if (this.#reportTimeout !== undefined) this.#timeOutLater()
  }

  /**
   * Node.js finds that the request has not come within `requestTimeout`. The client gets as much
   * more time as it has waited. Returns false if it has had that already.
   */
  postponeTimeout(report: () => boolean): boolean {
    if (this.#reportTimeout !== undefined) return false
    // Then it is about the head of the next request.
    if (this.#waitedMs !== undefined && this.#request.isComplete()) return false
    this.#reportTimeout = report
    if (this.#waitedMs !== undefined) this.#timeOutLater()
    return true
  }

  #timeOutLater(): void {
    const socket = this.#socket
    setTimeout(() => {
      if (socket.destroyed || this.#request.isComplete() || this.#reportTimeout?.()) return
      // What Node.js does without a listener for `clientError`.
      if (socket.writable && !this.#request.hasResponse()) socket.write(timedOut)
      socket.destroy()
    }, this.#waitedMs).unref()
  }
}

const timedOut = 'HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n'
