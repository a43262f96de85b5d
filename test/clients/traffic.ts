/** A client that sends one HTTP request after another until it is stopped, and records every answer. */

import { until } from '../harness/processes.js'
import { type Answer, ask, Connection } from './http.js'
import type { Where } from './tcp.js'

const maxRequests = 200_000

export class Traffic {
  readonly answers: Answer[] = []
  readonly #done: Promise<void>
  #isStopped = false

  /** With `keepAlive` it uses one connection until a response ends that, as a proxy does. */
  constructor(where: Where, { keepAlive = false } = {}) {
    this.#done = this.#run(where, keepAlive)
  }

  /** The body of each answer, or how its request was lost. */
  get texts(): string[] {
    return this.answers.map(({ failed, text }) => failed ?? text)
  }

  /** Waits for more answers, and returns what they were, each text once. */
  async next(count = 12): Promise<string[]> {
    // The request that is under way was sent before.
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
