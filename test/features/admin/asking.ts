/** Asks the admin interface of a server, as `curl` does. */

import { type Answer, ask as askOnce, Connection, type Request } from '../../clients/http.js'
import type { Where } from '../../clients/tcp.js'
import { until } from '../../harness/processes.js'
import type { Served } from '../../harness/served.js'

/** A whole answer. */
export interface Answered extends Answer {
  // biome-ignore lint/suspicious/noExplicitAny: a test says what it expects of the answer
  readonly json: any
}

export type Question = Omit<Request, 'path'>

/** The port of one of the addresses for others, as the log says. */
export async function adminAt(served: Served, what: 'status' | 'agent'): Promise<number> {
  const { msg } = await served.logged(new RegExp(`^${what} at `))
  return Number(/:(\d+)$/.exec(msg)?.[1])
}

/** Asks, and waits for the whole answer. Rejects if the connection ends without one. */
export async function ask(where: Where, path: string, question: Question = {}): Promise<Answered> {
  const answer = await askOnce(where, { path, mostText: 2 ** 28, ...question })
  const { failed, headers, text } = answer
  if (failed !== undefined) throw new Error(`no answer to ${path}: ${failed}`)
  const isJson = headers['content-type'] === 'application/json' && text !== ''
  return { ...answer, json: isJson ? JSON.parse(text) : undefined }
}

/** Asks again and again until the answer is good. */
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

/** An event as a subscriber gets it. */
export interface Heard {
  readonly id: number
  readonly kind: string
  readonly [name: string]: unknown
}

/** A subscription to events. */
export class Subscription {
  readonly heard: Heard[] = []
  /** Settles when the stream has ended. */
  readonly ended: Promise<void>
  /** Its content type, once it has begun. */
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

  /** Settles when such an event has come; those that came before count. */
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
