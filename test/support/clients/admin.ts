/** A test client for a server's admin interface. */

import { waitUntil } from '../harness/processes.js'
import type { TestServer } from '../harness/test-server.js'
import { sendRequest as askOnce, Connection, type HttpResult, type Request } from './http.js'
import type { Target } from './tcp.js'

/** A complete response, with its parsed JSON. */
export interface JsonResponse extends HttpResult {
  // biome-ignore lint/suspicious/noExplicitAny: each test asserts the shape that it expects
  readonly json: any
}

export type RequestOptions = Omit<Request, 'path'>

/** Reads the port of the `status` or `agent` address from the log. */
export async function adminPort(
  testServer: TestServer,
  option: 'status' | 'agent',
): Promise<number> {
  const { msg } = await testServer.logged(new RegExp(`^${option} at `))
  return Number(/:(\d+)$/.exec(msg)?.[1])
}

/**
 * Sends a request and waits for the complete response. Rejects if the connection closes without
 * one.
 */
export async function ask(
  target: Target,
  path: string,
  options: RequestOptions = {},
): Promise<JsonResponse> {
  const answer = await askOnce(target, { path, maxTextBytes: 2 ** 28, ...options })
  const { failed, headers, text } = answer
  if (failed !== undefined) throw new Error(`no answer to ${path}: ${failed}`)
  const isJson = headers['content-type'] === 'application/json' && text !== ''
  return { ...answer, json: isJson ? JSON.parse(text) : undefined }
}

/** Repeats a request until its JSON satisfies `isExpected`. */
export async function pollUntil(
  target: Target,
  path: string,
  isExpected: (json: JsonResponse['json']) => boolean,
): Promise<JsonResponse['json']> {
  let json: unknown
  await waitUntil(async () => {
    json = (await ask(target, path)).json
    return isExpected(json)
  }, `a good answer to ${path}`)
  return json
}

/** An event as a subscriber receives it. */
export interface ReceivedEvent {
  readonly id: number
  readonly kind: string
  readonly [name: string]: unknown
}

/** A subscription to the /events stream. */
export class Subscription {
  readonly received: ReceivedEvent[] = []
  /** Resolves when the stream has ended. */
  readonly ended: Promise<void>
  /** The Content-Type, once the headers have arrived. */
  type: string | undefined
  readonly #connection: Connection
  #receivedText = ''

  constructor(target: Target, path = '/events', options: RequestOptions = {}) {
    this.#connection = new Connection(target)
    const answer = this.#connection.request({
      path,
      timeout: Number.POSITIVE_INFINITY,
      ...options,
      onHeaders: (headers) => {
        this.type = headers['content-type']
      },
      onBodyPart: (chunk) => void this.#onData(String(chunk)),
    })
    this.ended = answer.then(() => this.close())
  }

  /** Resolves with the first event of this kind, which may already have arrived. */
  async event(kind: string): Promise<ReceivedEvent> {
    const findEvent = () => this.received.find((event) => event.kind === kind)
    await waitUntil(() => findEvent() !== undefined, `an event ${kind}`)
    return findEvent() as ReceivedEvent
  }

  close(): Promise<void> {
    return this.#connection.disconnect()
  }

  #onData(chunk: string): void {
    const messages = (this.#receivedText + chunk).split('\n\n')
    this.#receivedText = messages.pop() ?? ''
    for (const message of messages) {
      const data = /^data: (.*)$/m.exec(message)?.[1]
      if (data !== undefined) this.received.push(JSON.parse(data))
    }
  }
}
