/** A client that sends HTTP requests sequentially until it is stopped, and records every result. */

import { until } from '../harness/processes.js'
import { type Answer, ask, Connection } from './http.js'
import type { Where } from './tcp.js'

const maxRequests = 200_000

export class Traffic {
  readonly answers: Answer[] = []
  readonly #done: Promise<void>
  #isStopped = false

  /** With `keepAlive`, it reuses one connection until the server closes it, as a proxy does. */
  constructor(where: Where, { keepAlive = false } = {}) {
    this.#done = this.#run(where, keepAlive)
  }

  /** The body of each response, or the failure of its request. */
  get texts(): string[] {
    return this.answers.map(({ failed, text }) => failed ?? text)
  }

  /** Waits for `count` more responses, and returns their distinct bodies. */
  async next(count = 12): Promise<string[]> {
    // Skip the request in flight, which was sent before this call.
    const from = this.answers.length + 1
    await until(() => this.answers.length >= from + count, `${count} more answers`)
    return [...new Set(this.texts.slice(from))].sort()
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#done
  }

  async #run(where: Where, keepAlive: boolean): Promise<void> {
    let connection: Connection | undefined
    while (!this.#isStopped && this.answers.length < maxRequests) {
      if (keepAlive && !connection?.isKept) connection = new Connection(where)
      this.answers.push(await (connection?.ask('/cart') ?? ask(where, '/cart')))
    }
    connection?.leave()
  }
}
