/** What a resource of the admin interface is, and what it answers. All resources are written against this. */

import type { ServerResponse } from 'node:http'
import type { Parent } from '../../parent/loop/parent.js'
import type { Preforker } from '../../parent/server/preforker.js'
import type { Client } from './door.js'

/** A request that may be answered. */
export interface Asked {
  readonly client: Client
  readonly path: string
  /** The number in a path such as `/kids/3`; NaN if the path has none. */
  readonly number: number
  readonly query: URLSearchParams
  /** Whether the client may know everything. If not, the answer has nothing that a stranger should not read. */
  readonly full: boolean
  /** The id of the last event that a subscriber has seen. */
  readonly lastEventId: string | undefined
}

/** An answer. An object becomes JSON. */
export interface Answer {
  readonly status?: number
  readonly type?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body: object | string
}

/** Answers by itself, over a longer time. May still refuse before it has begun. */
export interface Stream {
  stream(response: ServerResponse): void | Promise<void>
}

/** Resources by their paths, in which `N` stands for a number. */
export type Resources = Readonly<
  Record<string, (asked: Asked) => Answer | Stream | Promise<Answer | Stream>>
>

/** Thrown instead of an answer: the client has asked for something that does not exist or is not possible now. */
export class Refusal extends Error {
  readonly status: number

  /** `status` is one of HTTP: 400 for a wrong request, 404 for what does not exist, 409 for what is not possible now. */
  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** A kid that is not there. */
export function gone(number: number): Refusal {
  return new Refusal(404, `there is no kid ${number}: it has exited, or never existed`)
}

/** The parent of a kid. @throws Refusal if the kid is not there */
export function parentOf({ parent }: Preforker, number: number): Parent {
  if (parent?.state.kids.has(number) !== true) throw gone(number)
  return parent
}

/** The value of a parameter, which must be one of these words. */
export function oneOf<Word extends string>(
  query: URLSearchParams,
  name: string,
  words: readonly Word[],
  standard?: Word,
): Word {
  // A plus sign in a query means a blank.
  const given = query.get(name)?.replace(' ', '+') ?? standard
  const found = words.find((word) => word === given)
  if (found !== undefined) return found
  const not = given === undefined ? '' : `, not ${JSON.stringify(given.slice(0, 40))}`
  throw new Refusal(400, `${name} must be ${words.join(' or ')}${not}`)
}
