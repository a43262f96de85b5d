/** The request and response types of admin routes, and the checks that all routes share. */

import type { ServerResponse } from 'node:http'
import type { Parent } from '../../parent/loop/parent.js'
import type { Preforker } from '../../parent/server/preforker.js'
import type { Client } from './door.js'

/** A validated request to an admin route. */
export interface Asked {
  readonly client: Client
  readonly path: string
  /** The number in a path such as `/kids/3`; NaN if the path has none. */
  readonly number: number
  readonly query: URLSearchParams
  /** Whether the client is trusted. If not, the response must be redacted. */
  readonly full: boolean
  /** The Last-Event-ID header of an event subscriber. */
  readonly lastEventId: string | undefined
}

/** A route's response. An object body is sent as JSON. */
export interface Answer {
  readonly status?: number
  readonly type?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body: object | string
}

/** A streaming response. It may still throw an HttpError before it has sent headers. */
export interface Stream {
  stream(response: ServerResponse): void | Promise<void>
}

/** Route handlers by path. `N` in a path stands for a number. */
export type Resources = Readonly<
  Record<string, (asked: Asked) => Answer | Stream | Promise<Answer | Stream>>
>

/** Thrown by a route to send an error response. */
export class Refusal extends Error {
  readonly status: number

  /**
   * `status` is 400 for an invalid request, 404 for something that does not exist, 409 for
   * something impossible right now.
   */
  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** The 404 for a kid that does not exist. */
export function gone(number: number): Refusal {
  return new Refusal(404, `there is no kid ${number}: it has exited, or never existed`)
}

/** Returns the parent after checking that it has this kid. @throws HttpError if it does not */
export function parentOf({ parent }: Preforker, number: number): Parent {
  if (parent?.state.kids.has(number) !== true) throw gone(number)
  return parent
}

/** Reads a query parameter that must be one of `allowed`. */
export function oneOf<Word extends string>(
  query: URLSearchParams,
  name: string,
  words: readonly Word[],
  standard?: Word,
): Word {
  // A plus sign in a query string is decoded as a space.
  const given = query.get(name)?.replace(' ', '+') ?? standard
  const found = words.find((word) => word === given)
  if (found !== undefined) return found
  const not = given === undefined ? '' : `, not ${JSON.stringify(given.slice(0, 40))}`
  throw new Refusal(400, `${name} must be ${words.join(' or ')}${not}`)
}
