/** The responses of an HTTP/1 connection, and whether the app is still working on them. */

import type { ServerResponse } from 'node:http'
import type { ConnectionActivity, ResponseKind } from '../../../kid/runtime/contract.js'
import { AbandonedRequest } from './abandoned.js'
import type { ClientProgress } from './limits/client-progress.js'
import { classifyResponse, mostDemandingKind } from './response-kind.js'

/** With the undocumented fields of Node.js. An HTTP/2 response has none of them. */
export type Response = ServerResponse & {
  /** The timeout in the `Keep-Alive` header. */
  _keepAliveTimeout?: number
  /** Whether `Connection: close` was sent. */
  _last?: boolean
  /** The serialized headers. `getHeader()` does not return what was passed to `writeHead()`. */
  readonly _header?: string | null
  readonly _headerSent?: boolean
  /** Some releases, such as 22.12, keep a header's value as text. */
  readonly _contentLength?: number | string | null
  /** False for HEAD, 204 and 304. */
  readonly _hasBody?: boolean
}

/**
 * Whether the whole response has been handed to the kernel. `writableFinished` means the same up to
 * Node.js 22, but in later releases it stays false until the next tick.
 */
export function isFlushed(response: ServerResponse): boolean {
  return response.writableEnded && response.writableLength === 0
}

const noRequests: readonly AbandonedRequest[] = []

export class ConnectionResponses implements ConnectionActivity {
  readonly isSequential = true
  /** The response to the latest request; undefined while the connection is idle. */
  latestResponse: Response | undefined
  /** Whether their requests wait for a slot, and so have not reached the app. */
  areQueued = false
  /**
   * The first of the responses that did not end synchronously and are still open. That includes
   * those whose client has disconnected, but not those that another kid serves.
   */
  oldestOpenResponse: Response | undefined
  /** The others. Only a client that pipelines has any. */
  #laterOpenResponses: Set<Response> | undefined
  /** Set once the client has disconnected. */
  #abandonedRequests: readonly AbandonedRequest[] | undefined
  readonly #clientProgress: ClientProgress

  constructor(clientProgress: ClientProgress) {
    this.#clientProgress = clientProgress
  }

  get idleSince(): number | undefined {
    return this.#clientProgress.idleSince
  }

  get isIdleKeepAlive(): boolean {
    return this.#clientProgress.idleSince !== undefined && this.#clientProgress.isStillIdle
  }

  get hasFlushedResponses(): boolean {
    return this.oldestOpenResponse !== undefined && this.#openResponses.every(isFlushed)
  }

  /** Whether the connection has seen this response before. */
  has(response: Response): boolean {
    return (
      response === this.latestResponse ||
      response === this.oldestOpenResponse ||
      this.#laterOpenResponses?.has(response) === true
    )
  }

  addOpenResponse(response: Response): void {
    if (this.oldestOpenResponse === undefined) this.oldestOpenResponse = response
    else {
      this.#laterOpenResponses ??= new Set()
      this.#laterOpenResponses.add(response)
    }
  }

  deleteOpenResponse(response: Response): void {
    if (response !== this.oldestOpenResponse) this.#laterOpenResponses?.delete(response)
    else {
      this.oldestOpenResponse = this.#laterOpenResponses?.values().next().value
      this.#laterOpenResponses?.delete(this.oldestOpenResponse as Response)
    }
  }

  clearOpenResponses(): void {
    this.oldestOpenResponse = undefined
    this.#laterOpenResponses = undefined
  }

  /**
   * The client has disconnected. Call this before the app's listeners run. `isNotified`: the app
   * caused the close, or learns of it through `kid.gone`.
   */
  markAbandoned(isNotified: boolean): void {
    if (this.oldestOpenResponse === undefined) {
      this.#abandonedRequests = noRequests
      return
    }
    this.#abandonedRequests = this.#unfinishedResponses.map(
      (response) =>
        new AbandonedRequest(response, isNotified || response.destroyed || isEndless(response)),
    )
  }

  isAppWorking(isGraceOver: boolean): boolean {
    if (this.areQueued) return false
    if (this.#abandonedRequests === undefined) return this.#unfinishedResponses.length > 0
    return this.#abandonedRequests.some((request) => request.isAppWorking(isGraceOver))
  }

  onLeak(): void {
    for (const request of this.#abandonedRequests ?? [])
      if (request.isAppWorking(true)) request.onLeak()
  }

  responseKind(): ResponseKind | undefined {
    return mostDemandingKind(this.#openResponses.map(responseKindOf))
  }

  get #unfinishedResponses(): Response[] {
    return this.#openResponses.filter(({ writableEnded }) => !writableEnded)
  }

  get #openResponses(): Response[] {
    const oldest = this.oldestOpenResponse
    return oldest === undefined ? [] : [oldest, ...(this.#laterOpenResponses ?? [])]
  }
}

/** An app has no reason to ever end such a response, so that is not worth waiting for. */
function isEndless(response: Response): boolean {
  const kind = responseKindOf(response)
  return kind === 'events' || kind === 'subscription'
}

/** `getHeader()` does not return what was passed to `writeHead()`, so this reads `_header`. */
function responseKindOf({ _header: header, req, writableEnded }: Response): ResponseKind {
  if (!header || writableEnded) return 'result'
  return classifyResponse(req, /^content-type:.*/im.exec(header)?.[0] ?? '')
}
