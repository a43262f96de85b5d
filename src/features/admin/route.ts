/** The request and response types of admin routes, and functions that all routes share. */

import type { ServerResponse } from 'node:http'
import type { ParentView } from '../../parent/loop/parent-view.js'
import type { ServerView } from '../../parent/server/server-view.js'
import type { AdminClient } from './acceptor.js'

/** A validated request to an admin route. */
export interface AdminRequest {
  readonly client: AdminClient
  readonly path: string
  /** The number in a path such as `/kids/3`; NaN if the path has none. */
  readonly kidNumber: number
  readonly query: URLSearchParams
  /** Whether the client is trusted. If not, the response must be redacted. */
  readonly isTrusted: boolean
  /** The Last-Event-ID header of an event subscriber. */
  readonly lastEventId: string | undefined
  /** Empty except for the routes that take environment variables. */
  readonly body: string
}

/** A route's response. An object body is sent as JSON. */
export interface AdminResponse {
  readonly status?: number
  readonly contentType?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body: object | string
}

/** A streaming response. It may still throw an HttpError before it has sent headers. */
export interface StreamResponse {
  stream(response: ServerResponse): void | Promise<void>
}

/** Route handlers by path. `N` in a path stands for a number. */
export type Routes = Readonly<
  Record<
    string,
    (
      request: AdminRequest,
    ) => AdminResponse | StreamResponse | Promise<AdminResponse | StreamResponse>
  >
>

/** Thrown by a route to send an error response. */
export class HttpError extends Error {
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
export function kidNotFound(number: number): HttpError {
  return new HttpError(404, `there is no kid ${number}: it has exited, or never existed`)
}

/**
 * Returns the parent after checking that it has this kid.
 * @throws HttpError if it does not
 */
export function requireKid({ parent }: ServerView, number: number): ParentView {
  if (parent?.state.kids.has(number) !== true) throw kidNotFound(number)
  return parent
}

/**
 * Parses a body that is a JSON object of environment variables.
 * @throws HttpError
 */
export function parseVariables(body: string): Record<string, string> {
  const isVariable = ([name, value]: [string, unknown]) =>
    /^[^=\0]+$/.test(name) && typeof value === 'string' && !value.includes('\0')
  try {
    const variables = JSON.parse(body)
    if (
      Object.getPrototypeOf(variables) === Object.prototype &&
      Object.entries(variables).every(isVariable)
    )
      return variables
  } catch {
    // The parser's message would quote the body, which holds secrets.
  }
  throw new HttpError(400, 'the body must be a JSON object of environment variables')
}

/** Reads a query parameter that must be one of `allowedChoices`. */
export function parseQueryChoice<Choice extends string>(
  query: URLSearchParams,
  name: string,
  allowedChoices: readonly Choice[],
  defaultValue?: Choice,
): Choice {
  // A plus sign in a query string is decoded as a space.
  const value = query.get(name)?.replace(' ', '+') ?? defaultValue
  const matchedChoice = allowedChoices.find((choice) => choice === value)
  if (matchedChoice !== undefined) return matchedChoice
  const actualText = value === undefined ? '' : `, not ${JSON.stringify(value.slice(0, 40))}`
  throw new HttpError(400, `${name} must be ${allowedChoices.join(' or ')}${actualText}`)
}
