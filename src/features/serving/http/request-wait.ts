/**
 * Shields an HTTP/1 request from Node's timeouts and EOF handling while it waits in a kid, as if it
 * were still in the backlog.
 */

import type { Socket } from 'node:net'
import { afterNextPollPhase } from '../../../kid/runtime/handler/after-poll.js'
import type { ConnectionSocket } from '../sockets/connection-socket.js'

/** What `RequestWait` needs to know about its request. */
interface WaitingRequest {
  /** Whether the whole request has arrived. */
  isComplete(): boolean
  /** Whether the response has started. */
  hasResponse(): boolean
  /** Called when the client has closed its side. Returns whether the request will run anyway. */
  runsWithoutClient(): boolean
}

export class RequestWait {
  readonly #socket: Socket & Partial<Pick<ConnectionSocket, 'holdsEnd'>>
  readonly #request: WaitingRequest
  readonly #waitStartedAt = performance.now()
  /** Undefined while the request is still waiting. */
  #waitedMs: number | undefined
  /** Delivers the withheld EOF, on which Node.js aborts the request and drops its body. */
  #deliverWithheldEof: (() => void) | undefined
  /** Emits the withheld `clientError` for a timeout. Returns whether the app handled it. */
  #emitWithheldTimeout: (() => boolean) | undefined

  constructor(socket: Socket, request: WaitingRequest) {
    this.#socket = socket
    this.#request = request
    const holdsEnd = (resume: () => void) => {
      if (!request.runsWithoutClient()) return false
      this.#deliverWithheldEof ??= resume
      return true
    }
    this.#socket.holdsEnd = holdsEnd
  }

  /** Ends the wait, because the request starts or is rejected. */
  end(): void {
    if (this.#waitedMs !== undefined) return
    const socket = this.#socket
    this.#waitedMs = performance.now() - this.#waitStartedAt
    socket.holdsEnd = undefined
    // Restart `server.timeout`.
    if (socket.timeout) socket.setTimeout(socket.timeout)
    // As in plain Node.js, the app gets the request before the next read finds the EOF.
    if (this.#deliverWithheldEof !== undefined) afterNextPollPhase(this.#deliverWithheldEof)
    if (this.#emitWithheldTimeout !== undefined) this.#timeOutLater()
  }

  /**
   * Called when Node's `requestTimeout` fires. Extends it once, by the time spent waiting for a
   * slot. Returns false if it cannot be extended.
   */
  postponeTimeout(report: () => boolean): boolean {
    if (this.#emitWithheldTimeout !== undefined) return false
    // This request is complete, so the timeout is for the headers of the next one.
    if (this.#waitedMs !== undefined && this.#request.isComplete()) return false
    this.#emitWithheldTimeout = report
    if (this.#waitedMs !== undefined) this.#timeOutLater()
    return true
  }

  #timeOutLater(): void {
    const socket = this.#socket
    setTimeout(() => {
      if (socket.destroyed || this.#request.isComplete() || this.#emitWithheldTimeout?.()) return
      // Node's default behavior without a `clientError` listener.
      if (socket.writable && !this.#request.hasResponse()) socket.write(requestTimeoutResponse)
      socket.destroy()
    }, this.#waitedMs).unref()
  }
}

const requestTimeoutResponse = 'HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n'
