/** Asks the admin interface of a server, as `curl` does. */

import { type IncomingMessage, request } from 'node:http'
import type { SocketAddress } from 'preforkd'
import { within } from '../../harness/processes.js'

/** A whole answer. */
export interface Answered {
  readonly status: number
  readonly headers: IncomingMessage['headers']
  readonly text: string
  // biome-ignore lint/suspicious/noExplicitAny: a test says what it expects of the answer
  readonly json: any
}

export interface Question {
  readonly method?: 'GET' | 'POST' | 'HEAD' | 'PUT'
  readonly headers?: Record<string, string>
  readonly body?: string
}

/** Where to ask: the path of a socket, or an address. */
export type Place = string | SocketAddress

function begin(place: Place, path: string, { method, headers, body }: Question) {
  const where =
    typeof place === 'string'
      ? { socketPath: place }
      : place.kind === 'unix'
        ? { socketPath: place.path }
        : { host: place.host, port: place.port }
  const asking = request({ ...where, path, method: method ?? 'GET', headers, agent: false })
  asking.end(body)
  return asking
}

/** Asks, and waits for the whole answer. Rejects if the connection ends without one. */
export function ask(place: Place, path: string, question: Question = {}): Promise<Answered> {
  const answered = new Promise<Answered>((resolve, reject) => {
    const asking = begin(place, path, question)
    asking.once('error', reject)
    asking.once('response', (response) => {
      let text = ''
      response.setEncoding('utf8').on('data', (part: string) => {
        text += part
      })
      response.once('error', reject)
      response.once('end', () => {
        const isJson = response.headers['content-type'] === 'application/json'
        const { statusCode: status = 0, headers } = response
        resolve({
          status,
          headers,
          text,
          json: isJson && text !== '' ? JSON.parse(text) : undefined,
        })
      })
    })
  })
  return within(answered, `an answer to ${path}`)
}

/** Asks again and again until the answer is good. */
export function askUntil(
  place: Place,
  path: string,
  // biome-ignore lint/suspicious/noExplicitAny: as above
  isGood: (json: any) => boolean,
): Promise<Answered['json']> {
  let given = false
  const again = async (): Promise<Answered['json']> => {
    for (;;) {
      const { json } = await ask(place, path)
      if (isGood(json) || given) return json
      await new Promise((resolve) => setTimeout(resolve, 20))
    }
  }
  return within(again(), `a good answer to ${path}`).finally(() => {
    given = true
  })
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
  readonly #asking: ReturnType<typeof begin>
  #text = ''
  #check: () => void = () => {}

  constructor(place: Place, path = '/events', question: Question = {}) {
    this.#asking = begin(place, path, question)
    this.#asking.on('error', () => {})
    this.ended = new Promise((resolve) => this.#asking.once('close', () => resolve()))
    this.#asking.once('response', (response) => {
      this.type = response.headers['content-type']
      response.setEncoding('utf8').on('data', (part: string) => this.#hear(part))
      response.on('error', () => {})
    })
  }

  /** Settles when such an event has come; those that came before count. */
  event(kind: string, matches: (event: Heard) => boolean = () => true): Promise<Heard> {
    const find = () => this.heard.find((event) => event.kind === kind && matches(event))
    const come = new Promise<Heard>((resolve) => {
      const check = () => {
        const found = find()
        if (found !== undefined) resolve(found)
      }
      const before = this.#check
      this.#check = () => {
        before()
        check()
      }
      check()
    })
    return within(come, `an event ${kind}`)
  }

  close(): Promise<void> {
    this.#asking.destroy()
    return this.ended
  }

  #hear(part: string): void {
    this.#text += part
    const messages = this.#text.split('\n\n')
    this.#text = messages.pop() ?? ''
    for (const message of messages) {
      const data = /^data: (.*)$/m.exec(message)?.[1]
      if (data !== undefined) this.heard.push(JSON.parse(data))
    }
    this.#check()
  }
}
