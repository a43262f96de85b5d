/**
 * Reports the start and end of each request of a server to observers, such as the scoreboard and
 * the access log.
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Kid } from '../../kid/kernel/handler/handler.js'

/** The status that nginx logs when a client disconnects before its response. */
export const clientHasGone = 499

/** One request. Times are on the `performance.now()` clock. */
export interface Note {
  readonly begun: number
  /**
   * As sent by the client. Apps modify the request object: routers strip their mount path from
   * `url`.
   */
  readonly method: string
  readonly url: string
  /** The end time and status of the response. Set before the observers are called. */
  ended: number
  status: number
  /** The value that each observer returned from `onRequest`. */
  readonly kept: unknown[]
}

/** Receives the start and end of each request. */
export interface Reader<Kept = unknown> {
  /** Called for a new request. The return value is passed to `onResponseEnd`. */
  begins(request: IncomingMessage, begun: number, kid: Kid): Kept
  /** Called when the response has been sent or the client has disconnected. */
  ends?(kept: Kept, note: Note, response: ServerResponse): void
}

export class Notes {
  readonly #readers: Reader[] = []

  add<Kept>(reader: Reader<Kept>): void {
    this.#readers.push(reader as Reader)
  }

  /** Reports a new request. Returns its record, or undefined if there are no observers. */
  begin(request: IncomingMessage, begun: number, kid: Kid): Note | undefined {
    if (this.#readers.length === 0) return undefined
    const { method = '', url = '' } = request
    const kept: unknown[] = []
    for (const reader of this.#readers) kept.push(reader.begins(request, begun, kid))
    return { begun, method, url, ended: 0, status: 0, kept }
  }

  /** Reports the end of a response. `fallbackStatus` is used if no headers were sent. */
  end(note: Note, response: ServerResponse, otherwise: number, now: number): void {
    note.ended = now
    note.status = response.headersSent ? response.statusCode : otherwise
    for (let i = 0; i < note.kept.length; i++) {
      this.#readers[i]?.ends?.(note.kept[i], note, response)
    }
  }
}

/**
 * Callbacks for each server in this process, HTTP or not, whose requests can be observed. Features
 * register here before the first server exists.
 */
export const whoSeeServers: ((server: Server, isHttp: boolean) => void)[] = []

const all = new WeakMap<Server, Notes>()

/** Returns the observers of a server, created on first use. */
export function notesOf(server: Server): Notes {
  const notes = all.get(server) ?? new Notes()
  all.set(server, notes)
  return notes
}
