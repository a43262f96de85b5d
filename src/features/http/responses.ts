/** The responses of an HTTP/1 connection, and whether the app is still working on them. */

import type { ServerResponse } from 'node:http'
import type { ConnectionActivity, ResponseKind } from '../../kid/runtime/contract.js'
import { AbandonedRequest } from './abandoned.js'
import { classifyResponse, mostDemanding } from './response-kind.js'

/**
 * Undocumented Node.js fields: the timeout in the `Keep-Alive` header, whether `Connection: close`
 * was sent, and the serialized headers.
 */
export type Response = ServerResponse & {
  _keepAliveTimeout?: number
  readonly _last?: boolean
  readonly _header?: string | null
}

export class Responses implements ConnectionActivity {
  readonly isSequential = true
  /** The response to the latest request. */
  latest: Response | undefined
  /** Whether their requests wait for a slot, and so have not reached the app. */
  areQueued = false
  /**
   * Responses that did not end synchronously and are still open, including those whose client has
   * disconnected, but not those that another kid serves.
   */
  #open: Set<Response> | undefined
  /** Set once the client has disconnected. */
  #abandoned: AbandonedRequest[] | undefined

  get oldestOpen(): Response | undefined {
    return this.#open?.values().next().value
  }

  /** Whether the connection has seen this response before. */
  has(response: Response): boolean {
    return response === this.latest || this.#open?.has(response) === true
  }

  addOpen(response: Response): void {
    this.#open ??= new Set()
    this.#open.add(response)
  }

  deleteOpen(response: Response): void {
    this.#open?.delete(response)
  }

  clearOpen(): void {
    this.#open = undefined
  }

  /**
   * The client has disconnected. Call this before the app's listeners run. `isNotified`: the app
   * caused the close, or learns of it through `kid.gone`.
   */
  abandon(isNotified: boolean): void {
    this.#abandoned = this.#unfinished.map(
      (response) => new AbandonedRequest(response, isNotified || response.destroyed),
    )
  }

  isAppWorking(isGraceOver: boolean): boolean {
    if (this.areQueued) return false
    if (this.#abandoned === undefined) return this.#unfinished.length > 0
    return this.#abandoned.some((request) => request.isAppWorking(isGraceOver))
  }

  onLeak(): void {
    for (const request of this.#abandoned ?? []) if (request.isAppWorking(true)) request.onLeak()
  }

  responseKind(): ResponseKind | undefined {
    return mostDemanding([...(this.#open ?? [])].map(kindOf))
  }

  get #unfinished(): Response[] {
    return [...(this.#open ?? [])].filter(({ writableEnded }) => !writableEnded)
  }
}

/** `getHeader()` does not return what was passed to `writeHead()`, so this reads `_header`. */
function kindOf({ _header: header, req, writableEnded }: Response): ResponseKind {
  if (!header || writableEnded) return 'result'
  return classifyResponse(req, /^content-type:.*/im.exec(header)?.[0] ?? '')
}
