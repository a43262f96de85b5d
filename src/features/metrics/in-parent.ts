/** Application metrics from handlers, which the parent aggregates over all kids. */

import pTimeout from 'p-timeout'
import { attachToServers } from '../../parent/server/preforker.js'
import { ServerMessages } from '../messages/in-parent.js'
import { AddedMetrics } from './added-metrics.js'
import { metricsType } from './lines.js'
import { writeMetric } from './text.js'

/** How long to wait for kids to report their metrics. */
const patience = 100

export class MetricsOfKids {
  readonly #messages: ServerMessages
  readonly #added = new AddedMetrics()
  /** The kids from which a fresh report is pending, each with its resolve function. */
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
   * The metrics of all kids in the Prometheus text format; empty if no kid has reported any.
   * Requests fresh values from the kids and resolves within 100 ms. Calls within that time share
   * one result.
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
    // biome-ignore format: one per line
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
  // It implements no hooks. It is attached only so that others can find it with `server.part`.
  return messages && (new MetricsOfKids(messages) as object)
})
