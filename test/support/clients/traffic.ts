/** A client that sends HTTP requests sequentially until it is stopped, and records every result. */

import { waitUntil } from '../harness/processes.js'
import { Connection, type HttpResult, sendRequest } from './http.js'
import type { Target } from './tcp.js'

const maxRequests = 200_000

export class Traffic {
  readonly answers: HttpResult[] = []
  readonly #done: Promise<void>
  #isStopped = false

  /** With `keepAlive`, it reuses one connection until the server closes it, as a proxy does. */
  constructor(target: Target, { keepAlive = false } = {}) {
    this.#done = this.#run(target, keepAlive)
  }

  /** The body of each response, or the failure of its request. */
  get texts(): string[] {
    return this.answers.map(({ failed, text }) => failed ?? text)
  }

  /** Waits for `count` more responses, and returns their distinct bodies. */
  async next(count = 12): Promise<string[]> {
    // Skip the request in flight, which was sent before this call.
    const from = this.answers.length + 1
    await waitUntil(() => this.answers.length >= from + count, `${count} more answers`)
    return [...new Set(this.texts.slice(from))].sort()
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#done
  }

  async #run(target: Target, keepAlive: boolean): Promise<void> {
    let connection: Connection | undefined
    while (!this.#isStopped && this.answers.length < maxRequests) {
      if (keepAlive && !connection?.isReusable) connection = new Connection(target)
      this.answers.push(await (connection?.request('/cart') ?? sendRequest(target, '/cart')))
    }
    connection?.disconnect()
  }
}
