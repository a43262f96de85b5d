/** A test client for a server's admin interface. */

import { type Answer, ask as askOnce, Connection, type Request } from '../../clients/http.js'
import type { Where } from '../../clients/tcp.js'
import { until } from '../../harness/processes.js'
import type { Served } from '../../harness/served.js'

/** A complete response, with its parsed JSON. */
export interface Answered extends Answer {
  // biome-ignore lint/suspicious/noExplicitAny: each test asserts the shape that it expects
  readonly json: any
}

export type Question = Omit<Request, 'path'>

/** Reads the port of the `status` or `agent` address from the log. */
export async function adminAt(served: Served, what: 'status' | 'agent'): Promise<number> {
  const { msg } = await served.logged(new RegExp(`^${what} at `))
  return Number(/:(\d+)$/.exec(msg)?.[1])
}

/**
 * Sends a request and waits for the complete response. Rejects if the connection closes without
 * one.
 */
export async function ask(where: Where, path: string, question: Question = {}): Promise<Answered> {
  const answer = await askOnce(where, { path, mostText: 2 ** 28, ...question })
  const { failed, headers, text } = answer
  if (failed !== undefined) throw new Error(`no answer to ${path}: ${failed}`)
  const isJson = headers['content-type'] === 'application/json' && text !== ''
  return { ...answer, json: isJson ? JSON.parse(text) : undefined }
}

/** Repeats a request until its JSON satisfies `isExpected`. */
export async function askUntil(
  where: Where,
  path: string,
  isGood: (json: Answered['json']) => boolean,
): Promise<Answered['json']> {
  let json: unknown
  await until(async () => {
    json = (await ask(where, path)).json
    return isGood(json)
  }, `a good answer to ${path}`)
  return json
}

/** An event as a subscriber receives it. */
export interface Heard {
  readonly id: number
  readonly kind: string
  readonly [name: string]: unknown
}

/** A subscription to the /events stream. */
export class Subscription {
  readonly heard: Heard[] = []
  /** Resolves when the stream has ended. */
  readonly ended: Promise<void>
  /** The Content-Type, once the headers have arrived. */
  type: string | undefined
  readonly #connection: Connection
  #text = ''

  constructor(where: Where, path = '/events', question: Question = {}) {
    this.#connection = new Connection(where)
    const answer = this.#connection.ask({
      ...{ path, timeout: Number.POSITIVE_INFINITY, ...question },
      begun: (headers) => {
        this.type = headers['content-type']
      },
      taking: (part) => void this.#hear(String(part)),
    })
    this.ended = answer.then(() => this.close())
  }

  /** Resolves with the first event of this kind, which may already have arrived. */
  async event(kind: string): Promise<Heard> {
    const find = () => this.heard.find((event) => event.kind === kind)
    await until(() => find() !== undefined, `an event ${kind}`)
    return find() as Heard
  }

  close(): Promise<void> {
    return this.#connection.leave()
  }

  #hear(part: string): void {
    const messages = (this.#text + part).split('\n\n')
    this.#text = messages.pop() ?? ''
    for (const message of messages) {
      const data = /^data: (.*)$/m.exec(message)?.[1]
      if (data !== undefined) this.heard.push(JSON.parse(data))
    }
  }
}
