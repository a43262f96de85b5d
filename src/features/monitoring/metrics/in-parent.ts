/** Application metrics from handlers, which the parent aggregates over all kids. */

import pTimeout from 'p-timeout'
import { formatMetric } from '../../../common/prometheus-format.js'
import { readTimeScale } from '../../../system/time-scale.js'
import type { ServerMessages } from '../../serving/messages/in-parent.js'
import { AggregatedMetrics } from './aggregated-metrics.js'
import { metricsMessageType } from './protocol.js'
import { createRefusalLog } from './refusal-log.js'

/** How long to wait for kids to report their metrics. */
const reportTimeoutMs = 100

export class KidMetrics {
  readonly #messages: ServerMessages
  readonly #aggregatedMetrics: AggregatedMetrics
  /** The kids from which a fresh report is pending, each with its resolve function. */
  readonly #pendingReports = new Map<number, () => void>()
  #cachedText: Promise<string> | undefined
  #cachedAt = 0

  constructor(messages: ServerMessages) {
    this.#messages = messages
    this.#aggregatedMetrics = new AggregatedMetrics(createRefusalLog(messages))
    messages.answer(metricsMessageType, ({ kid, data }) => {
      this.#aggregatedMetrics.mergeReport(kid, data)
      this.#resolvePendingReport(kid)
    })
    messages.onChannelOpened.push((kid, channel) => {
      const removeKid = () => {
        this.#aggregatedMetrics.removeKid(kid)
        this.#resolvePendingReport(kid)
      }
      channel.closed.then(removeKid, removeKid)
    })
  }

  /**
   * The metrics of all kids in the Prometheus text format; empty if no kid has reported any.
   * Requests fresh values from the kids and resolves within 100 ms. Calls within that time share
   * one result.
   */
  toPrometheusText(): Promise<string> {
    const now = performance.now()
    if (this.#cachedText === undefined || now - this.#cachedAt >= reportTimeoutMs) {
      this.#cachedText = this.#collectReports()
      this.#cachedAt = now
    }
    return this.#cachedText
  }

  async #collectReports(): Promise<string> {
    const reports = this.#aggregatedMetrics.reportingKids.map((kid) => {
      this.#messages.channels.get(kid)?.send(metricsMessageType)
      return new Promise<void>((resolve) => this.#pendingReports.set(kid, resolve))
    })
    const milliseconds = reportTimeoutMs * readTimeScale()
    await pTimeout(Promise.all(reports), { milliseconds, fallback: () => {} })
    const text = this.#aggregatedMetrics.toPrometheusText()
    if (text === '' && this.#aggregatedMetrics.rejectedCount === 0) return ''
    const formatInternalMetric = (
      type: 'gauge' | 'counter',
      name: string,
      help: string,
      number: number,
    ) => formatMetric({ type, name: `preforkd_metrics_${name}`, help }, [['', [number]]])
    // biome-ignore format: one per line
    return [
      formatInternalMetric('gauge', 'late_kids', 'Kids that did not report their metrics in time; their previous values are used.', this.#pendingReports.size),
      formatInternalMetric('counter', 'refused_total', 'Handler metrics and series that were rejected as malformed or too numerous.', this.#aggregatedMetrics.rejectedCount),
      text,
    ].join('')
  }

  #resolvePendingReport(kid: number): void {
    this.#pendingReports.get(kid)?.()
    this.#pendingReports.delete(kid)
  }
}
