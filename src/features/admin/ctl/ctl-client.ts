/**
 * The HTTP client for a running server's control socket, used by `preforkd ctl`, `top` and `list`.
 */

import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { PreforkdError, reasonOf, UsageError } from '../../../errors.js'
import type { EventReport } from './ctl-reports.js'

/** Exit codes of `preforkd ctl`. LSB init scripts also use 3 for a service that is not running. */
export const ctlCodes = { done: 0, refused: 1, usage: 2, noServer: 3 } as const

/** No server is running at the socket, or it does not respond. */
export class NoServerError extends PreforkdError {
  readonly exitCode = ctlCodes.noServer
}

/** The server is running but does not respond: its machine is busy, or the parent is blocked. */
export class SlowServerError extends NoServerError {}

/** The server rejected the request. The message comes from the server. */
export class RefusedError extends PreforkdError {
  readonly exitCode = ctlCodes.refused
}

/**
 * How long a server may take to respond. On a busy machine, or after a pause, it needs a few
 * seconds.
 */
const usualPatience = 10_000

/** A client for one server's control socket. */
export class Control {
  readonly path: string
  /** If set, the client is read-only: every POST throws this error instead. */
  refusal: PreforkdError | undefined
  readonly #patience: number

  /** `timeoutMs` is how long the server may take to respond. */
  constructor(path: string, patience = usualPatience) {
    this.path = path
    this.#patience = patience
  }

  /** Sends a GET and parses the JSON response. @throws NoServerError, RefusedError */
  async get<Answer>(resource: string): Promise<Answer> {
    return (await this.#ask('GET', resource, AbortSignal.timeout(this.#patience))) as Answer
  }

  /** Sends a POST. With `isLongRunning` there is no timeout. @throws NoServerError, RefusedError */
  async post<Answer extends object>(resource: string, takesTime = false): Promise<Answer> {
    // Detect an unresponsive server before waiting without a timeout.
    if (takesTime) await this.get('/status')
    const signal = takesTime ? undefined : AbortSignal.timeout(this.#patience)
    return (await this.#ask('POST', resource, signal)) as Answer
  }

  /** Sends a POST without a timeout. `signal` aborts the wait, not the operation. */
  postAndWait(resource: string, signal?: AbortSignal): Promise<object> {
    return this.#ask('POST', resource, signal)
  }

  /**
   * Has the server open an endpoint, and calls `use` with its address. The server closes the
   * endpoint when this client disconnects. @throws NoServerError, RefusedError
   */
  async borrow(resource: string, act: (address: string) => Promise<void>): Promise<void> {
    const response = await this.#open('POST', resource)
    response.on('error', () => {})
    try {
      const [line] = (await once(response.setEncoding('utf8'), 'data')) as [string]
      await act((JSON.parse(line) as { address: string }).address)
    } finally {
      response.destroy()
    }
  }

  /**
   * Calls `onEvent` for each server-sent event. Resolves when the server exits or `signal` aborts.
   */
  async events(query: string, hear: (event: EventReport) => void, signal?: AbortSignal) {
    const response = await this.#open('GET', `/events${query}`, signal)
    let rest = ''
    try {
      for await (const part of response.setEncoding('utf8')) {
        const messages = (rest + part).split('\n\n')
        rest = messages.pop() ?? ''
        for (const message of messages) {
          const data = /^data: (.*)$/m.exec(message)?.[1]
          if (data !== undefined) hear(JSON.parse(data))
        }
      }
    } catch (error) {
      // A killed server resets the connection.
      const { code, name } = error as NodeJS.ErrnoException
      if (code !== 'ECONNRESET' && name !== 'AbortError') throw error
    }
  }

  async #ask(method: string, resource: string, signal?: AbortSignal): Promise<object> {
    const answer = await text(await this.#open(method, resource, signal))
    try {
      return JSON.parse(answer)
    } catch {
      throw new NoServerError(`${this.path} is not a preforkd control socket`)
    }
  }

  /** Sends a request and resolves when the response headers arrive. */
  async #open(method: string, path: string, signal?: AbortSignal): Promise<IncomingMessage> {
    if (method === 'POST' && this.refusal !== undefined) throw this.refusal
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request({
        socketPath: this.path,
        ...{ method, path, agent: false },
        ...(signal && { signal }),
      })
        .once('response', resolve)
        .once('error', (error) => reject(this.#whyNot(error)))
        .end()
    })
    if (response.statusCode === 200) return response
    const refused = refusal(await text(response))
    // Routes are only ever added, so an unknown route means an older server and no version number
    // is needed.
    if (refused.message !== `there is no ${path.split('?', 1)}`) throw refused
    throw new RefusedError(
      `the server at ${this.path} runs a different preforkd version, which does not support this command`,
    )
  }

  #whyNot(error: NodeJS.ErrnoException): Error {
    const { path } = this
    const seconds = this.#patience / 1_000
    if (error.name === 'AbortError') {
      return new SlowServerError(`the server at ${path} did not respond within ${seconds} s`)
    }
    const why = failures[error.code ?? '']?.(path)
    return why ?? new NoServerError(`the server at ${path} did not respond: ${reasonOf(error)}`)
  }
}

const ofAnotherUser = (path: string) => new UsageError(`${path} belongs to another user`)

/** The error to throw for each connect errno. */
const failures: Readonly<Record<string, (path: string) => PreforkdError>> = {
  ENOENT: (path) => new NoServerError(`no server is listening on the control socket ${path}`),
  ECONNREFUSED: (path) => new NoServerError(`the server that created ${path} is no longer running`),
  EACCES: ofAnotherUser,
  EPERM: ofAnotherUser,
  ENOTSOCK: (path) => new UsageError(`${path} is not a socket`),
  EAGAIN: (path) => new SlowServerError(`too many clients are waiting at ${path}`),
}

function refusal(answer: string): RefusedError {
  try {
    const { error } = JSON.parse(answer) as { error?: string }
    return new RefusedError(error ?? answer)
  } catch {
    return new RefusedError(`the server rejected the request: ${answer.slice(0, 200)}`)
  }
}
