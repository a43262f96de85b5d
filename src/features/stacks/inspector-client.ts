/** Talks with the inspector of a kid, by the Chrome DevTools Protocol. Used by the parent for stacks, by `preforkd ctl` for profiles. */

import { Agent } from 'node:http'
import type { WebSocket } from 'ws'
import { SystemError } from '../../errors.js'

/** What the inspector answers. */
interface Answer {
  readonly id?: number
  readonly result?: unknown
  readonly error?: { readonly message?: string }
}

/** Called with the whole message of an event: most of them are not worth parsing. */
type Hear = (message: Buffer) => void

interface Question {
  resolve(result: unknown): void
  reject(error: Error): void
}

export class InspectorClient {
  readonly #socket: WebSocket
  readonly #questions = new Map<number, Question>()
  readonly #events = new Map<string, Hear>()
  readonly address: string
  /** Settles when the connection has ended, for whatever reason. Never rejects. */
  readonly closed: Promise<void>
  #lastId = 0

  private constructor(socket: WebSocket) {
    this.#socket = socket
    this.address = socket.url
    socket.on('message', (data) => this.#onMessage(data as Buffer))
    this.closed = new Promise((resolve) => {
      socket.once('close', () => {
        for (const { reject } of this.#questions.values()) reject(gone())
        this.#questions.clear()
        resolve()
      })
    })
  }

  /** Connects. A message of more than `mostBytes` ends the connection. @throws SystemError */
  static async open(address: string, mostBytes: number, signal: AbortSignal) {
    // Loaded only when somebody needs it.
    const { WebSocket } = await import('ws')
    // An agent of its own goes through no proxy.
    const socket = new WebSocket(address, {
      agent: new Agent(),
      perMessageDeflate: false,
      maxPayload: mostBytes,
    })
    const stop = () => socket.terminate()
    const client = new InspectorClient(socket)
    if (signal.aborted) stop()
    signal.addEventListener('abort', stop)
    return new Promise<InspectorClient>((resolve, reject) => {
      // After that, an error only ends the connection.
      socket.on('error', (error: NodeJS.ErrnoException) =>
        reject(
          new SystemError('connecting to the inspector of a kid', error.code ?? error.message),
        ),
      )
      socket.once('open', () => resolve(client))
    })
  }

  /** Calls a method, and settles with its result. Rejects if it fails, or if the connection ends. */
  ask(method: string, params: object = {}): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const id = ++this.#lastId
      this.#questions.set(id, { resolve, reject })
      this.#socket.send(JSON.stringify({ id, method, params }), (error) => error && reject(gone()))
    })
  }

  /** Calls `hear` for each event of this name. */
  on(event: string, hear: Hear): void {
    this.#events.set(event, hear)
  }

  /** Ends the connection at once. */
  close(): void {
    this.#socket.terminate()
  }

  #onMessage(data: Buffer): void {
    const event = /^\{"method":"([\w.]+)"/.exec(data.toString('latin1', 0, 80))?.[1]
    if (event !== undefined) {
      this.#events.get(event)?.(data)
      return
    }
    const answer = parsed(data)
    const question = this.#questions.get(answer?.id ?? 0)
    if (answer?.id === undefined || question === undefined) return
    this.#questions.delete(answer.id)
    if (answer.error === undefined) question.resolve(answer.result)
    else
      question.reject(new SystemError('querying the inspector', answer.error.message ?? 'failed'))
  }
}

/** A message as an object; undefined if it is no JSON: whoever answers may be anybody. */
export function parsed(data: Buffer): Answer | undefined {
  try {
    const value: unknown = JSON.parse(data.toString())
    return typeof value === 'object' && value !== null ? value : undefined
  } catch {
    return undefined
  }
}

function gone(): SystemError {
  return new SystemError('querying the inspector', 'ECONNRESET')
}
