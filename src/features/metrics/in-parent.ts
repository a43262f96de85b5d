/** Metrics that handlers keep. The parent adds them up. */

import pTimeout from 'p-timeout'
import { attachToServers } from '../../parent/server/preforker.js'
import { ServerMessages } from '../messages/in-parent.js'
import { AddedMetrics } from './added-metrics.js'
import { metricsType } from './lines.js'
import { writeMetric } from './text.js'

/** How long, in milliseconds, to wait until kids have told their metrics. */
const patience = 100

export class MetricsOfKids {
  readonly #messages: ServerMessages
  readonly #added = new AddedMetrics()
  /** The kids that are to tell their metrics anew, and what to call then. */
  readonly #awaited = new Map<number, () => void>()
  #last: Promise<string> | undefined
  #lastAt = 0

  constructor(messages: ServerMessages) {
    this.#messages = messages
    messages.answer(metricsType, ({ kid, data }) => {
      this.#added.take(kid, data)
      this.#settle(kid)
    })
    messages.onConnected.push((kid, channel) => {
      const forget = () => {
        this.#added.forget(kid)
        this.#settle(kid)
      }
      channel.closed.then(forget, forget)
    })
  }

  /**
   * The metrics of all kids together, in the text form of Prometheus; empty if no kid has told of any yet. Asks all kids that
   * have some, and settles after 100 ms at most. Whoever asks within that time gets the same.
   */
  text(): Promise<string> {
    const now = performance.now()
    if (this.#last === undefined || now - this.#lastAt >= patience) {
      this.#last = this.#collect()
      this.#lastAt = now
    }
    return this.#last
  }

  async #collect(): Promise<string> {
    const told = this.#added.kids.map((kid) => {
      this.#messages.channels.get(kid)?.send(metricsType)
      return new Promise<void>((resolve) => this.#awaited.set(kid, resolve))
    })
    await pTimeout(Promise.all(told), { milliseconds: patience, fallback: () => {} })
    const text = this.#added.text()
    if (text === '') return ''
    const own = (type: 'gauge' | 'counter', name: string, help: string, number: number) =>
      writeMetric({ type, name: `preforkd_metrics_${name}`, help }, [['', [number]]])
    // biome-ignore format: one a line
    return [
      own('gauge', 'late_kids', 'Kids that did not report their metrics in time; their previous values are used.', this.#awaited.size),
      own('counter', 'refused_total', 'Handler metrics and series that were rejected as malformed or too numerous.', this.#added.refused),
      text,
    ].join('')
  }

  #settle(kid: number): void {
    this.#awaited.get(kid)?.()
    this.#awaited.delete(kid)
  }
}

attachToServers((server) => {
  const messages = server.part(ServerMessages)
  // The server has nothing to tell it. Others find it as a part of that.
  return messages && (new MetricsOfKids(messages) as object)
})
