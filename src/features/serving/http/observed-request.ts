/** Reports HTTP/1 and HTTP/2 requests to the kid's observers. */

import type { IncomingHttpHeaders, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import {
  type ObservedRequest,
  reportRequest,
  reportResponseEnd,
  requestObservers,
} from '../../../kid/runtime/requests.js'
import {
  isResponseComplete,
  wasAbortedByDrain,
  wasClosedOnPurpose,
  wasDestroyedByApp,
} from './destroyed-by-app.js'
import { isBodyShort } from './short-body.js'

/** Reports a new request. Returns undefined if there are no observers. */
export function observeRequest(
  response: ServerResponse,
  begun: number,
  kid: Kid,
): ObservedHttpRequest | undefined {
  return requestObservers.length === 0 ? undefined : new ObservedHttpRequest(response, begun, kid)
}

export class ObservedHttpRequest implements ObservedRequest {
  readonly startedAt: number
  readonly kid: Kid
  /** Saved, because with HTTP/2 it is no longer available when the response ends. */
  readonly socket: Socket
  /** Saved, because apps modify the request: routers strip their mount path from `url`. */
  readonly method: string
  readonly url: string
  endedAt = 0
  status = 0
  readonly #response: ServerResponse
  readonly #startOffset: number
  readonly #observerData: unknown[]

  constructor(response: ServerResponse, startedAt: number, kid: Kid) {
    const { method = '', url = '', socket, httpVersionMajor } = response.req
    this.startedAt = startedAt
    this.kid = kid
    this.socket = socket
    this.method = method
    this.url = url
    this.#response = response
    // An HTTP/2 socket is a slow proxy, and counts the bytes of all streams.
    this.#startOffset = httpVersionMajor < 2 ? socket.bytesWritten : 0
    this.#observerData = reportRequest(this)
  }

  /** Reports the end of the response. `fallbackStatus` is used if no headers were sent. */
  end(fallbackStatus: number, now = performance.now()): void {
    this.endedAt = now
    this.status = this.sentStatus ?? fallbackStatus
    reportResponseEnd(this, this.#observerData)
  }

  get protocol(): string {
    return `HTTP/${this.#response.req.httpVersion}`
  }

  get headers(): IncomingHttpHeaders {
    return this.#response.req.headers
  }

  get id(): string | undefined {
    // Use `rawHeaders`, because Node.js builds `headers` lazily on first access.
    const { rawHeaders } = this.#response.req
    let id: string | undefined
    for (let i = 0; i < rawHeaders.length; i += 2) {
      const name = rawHeaders[i] as string
      if (name.length === 12 && name.toLowerCase() === 'x-request-id') id = rawHeaders[i + 1]
    }
    return id
  }

  get queuedMs(): number | undefined {
    return this.kid.waited
  }

  get sentStatus(): number | undefined {
    const response = this.#response
    return response.headersSent ? response.statusCode : undefined
  }

  get isComplete(): boolean {
    return isResponseComplete(this.#response)
  }

  get isBodyShort(): boolean {
    return isBodyShort(this.#response, this.socket, this.#startOffset)
  }

  get wasDestroyedByApp(): boolean {
    return (
      wasDestroyedByApp(this.#response, this.socket) && !wasAbortedByDrain(this.#response, this.kid)
    )
  }

  get wasClosedOnPurpose(): boolean {
    return wasClosedOnPurpose(this.#response, this.socket)
  }
}
