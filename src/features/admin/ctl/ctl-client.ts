/** Talks to the control socket of a running server, for `preforkd ctl`, `top` and `list`. */

import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { text } from 'node:stream/consumers'
import { PreforkdError, reasonOf, UsageError } from '../../../errors.js'
import type { EventReport } from './ctl-reports.js'

/** Exit codes of `preforkd ctl`. 3 is what init scripts say of a service that does not run. */
export const ctlCodes = { done: 0, refused: 1, usage: 2, noServer: 3 } as const

/** No server runs there, or it does not answer. */
export class NoServerError extends PreforkdError {
  readonly exitCode = ctlCodes.noServer
}

/** A server runs there, but it does not answer: its machine is busy, or it hangs. */
export class SlowServerError extends NoServerError {}

/** The server did not do what it was asked. The sentence is its own. */
export class RefusedError extends PreforkdError {
  readonly exitCode = ctlCodes.refused
}

/** How long, in milliseconds, a server may take to answer. On a busy machine, or after a pause, it needs some seconds. */
const usualPatience = 10_000

/** The control socket of one server. */
export class Control {
  readonly path: string
  /** If set, nothing is changed at this server: every POST throws it instead. */
  refusal: PreforkdError | undefined
  readonly #patience: number

  /** `patience` in milliseconds is how long the server may take to answer a question. */
  constructor(path: string, patience = usualPatience) {
    this.path = path
    this.#patience = patience
  }

  /** Asks for a resource. @throws NoServerError, RefusedError */
  async get<Answer>(resource: string): Promise<Answer> {
    return (await this.#ask('GET', resource, AbortSignal.timeout(this.#patience))) as Answer
  }

  /** Has something done. If that `takesTime`, the server may take as long as it needs. @throws NoServerError, RefusedError */
  async post<Answer extends object>(resource: string, takesTime = false): Promise<Answer> {
    // A server that hangs is found out before the wait begins.
    if (takesTime) await this.get('/status')
    const signal = takesTime ? undefined : AbortSignal.timeout(this.#patience)
    return (await this.#ask('POST', resource, signal)) as Answer
  }

  /** Has something done that takes as long as it needs. `signal` ends only the wait. */
  postAndWait(resource: string, signal?: AbortSignal): Promise<object> {
    return this.#ask('POST', resource, signal)
  }

  /** Has something opened, and lets `act` use it at its address. The server closes it when this client goes. @throws NoServerError, RefusedError */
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

  /** Calls `hear` for each event. Settles when the server has ended. `signal` ends it earlier. */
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
      // A server that was killed says no goodbye.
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

  /** Asks, and settles when the answer begins. */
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
    // Answers of servers only ever get more, so no number is needed for this.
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

/** Why nobody can be asked at a path, by the name of the errno. */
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
