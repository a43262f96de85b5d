/**
 * Reports the prom-client metrics of a handler or app to the parent. Set up once, at startup.
 */

import { formatLabels } from '../../../common/prometheus-format.js'
import { addExitHook } from '../../../kid/runtime/handler/exit-hooks.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { appKidKey } from '../../../kid/runtime/handler/shared-symbols.js'
import {
  type Aggregator,
  encodeNumber,
  metricsMessageType,
  type ReportedMetric,
} from './protocol.js'

/** A prom-client registry, or any object that returns metrics in the same format. */
export interface MetricsRegistry {
  /** Returns the metrics, or a promise of them. */
  getMetricsAsJSON(): unknown
}

/** One metric from `getMetricsAsJSON`. */
interface RegistryMetric {
  readonly name: string
  readonly help: string
  readonly type: string
  readonly aggregator?: string
  readonly values?: readonly RegistryValue[]
}

interface RegistryValue {
  readonly value: number
  readonly labels?: Readonly<Record<string, string | number>>
  /** The metric's name with its suffix: `_bucket`, `_sum` or `_count`. */
  readonly metricName?: string
}

/**
 * Publishes a registry's metrics on the parent's `/metrics` page, aggregated with those of all
 * other kids. Call and await this in `setup`. Rejects with Error if the server runs without the
 * `messages` option, and with ChannelError if the parent does not accept the metrics. A kid has one
 * registry: combine several with prom-client's `Registry.merge`.
 *
 * An app that listens by itself passes only the registry. Outside preforkd, that call does
 * nothing.
 */
export function shareMetrics(kid: Kid, registry: MetricsRegistry): Promise<void>
export function shareMetrics(registry: MetricsRegistry): Promise<void>
export async function shareMetrics(
  first: Kid | MetricsRegistry,
  registry?: MetricsRegistry,
): Promise<void> {
  if (registry !== undefined) return startReporting(first as Kid, registry)
  const kid = (process as { [appKidKey]?: Promise<Kid> })[appKidKey]
  if (kid !== undefined) await startReporting(await kid, first as MetricsRegistry)
}

async function startReporting(kid: Kid, registry: MetricsRegistry): Promise<void> {
  let lastReport: Promise<unknown> = Promise.resolve()
  let isQueued = false
  // Send reports one at a time: a count that arrives after a later one would look like a counter
  // reset.
  const report = () => {
    const reportPromise = lastReport.then(async () => {
      isQueued = false
      const metrics = (await registry.getMetricsAsJSON()) as readonly RegistryMetric[]
      await kid.ask(metricsMessageType, toReportedMetrics(metrics))
    })
    lastReport = reportPromise.catch(() => {})
    return reportPromise
  }
  kid.on(metricsMessageType, () => {
    // A report that is still queued will contain the newest values anyway.
    if (isQueued) return
    isQueued = true
    report().catch((err: unknown) =>
      kid.log.warn(
        { event: 'preforkd.metrics.report_failed', err },
        'the parent does not know the metrics: this kid could not send them',
      ),
    )
  })
  addExitHook(kid, report)
  await report()
}

/**
 * Converts a registry's metrics to the report format. Omits those that cannot be aggregated across
 * kids.
 */
export function toReportedMetrics(metrics: readonly RegistryMetric[]): ReportedMetric[] {
  const reportedMetrics: ReportedMetric[] = []
  for (const metric of metrics) {
    const { name, help, type, aggregator, values = [] } = metric
    const head = { name, help, ...(aggregator && { aggregator: aggregator as Aggregator }) }
    // A histogram without values does not reveal its buckets.
    if (aggregator === 'omit' || values.length === 0) continue
    if (type === 'histogram') {
      const upperBounds = values.flatMap(({ labels }) =>
        typeof labels?.le === 'number' ? labels.le : [],
      )
      const bounds = [...new Set(upperBounds)]
      reportedMetrics.push({ ...head, type, bounds, series: groupSeries(metric, bounds) })
    } else if (type === 'summary')
      reportedMetrics.push({ ...head, type, series: groupSeries(metric, []) })
    else if (type === 'counter' || type === 'gauge') {
      const series = Object.fromEntries(
        values.map((each) => [formatLabels(each.labels ?? {}), [encodeNumber(each.value)]]),
      )
      reportedMetrics.push({ ...head, type, series })
    }
  }
  return reportedMetrics
}

/** Groups the values of a histogram or summary, which prom-client lists one by one, into series. */
function groupSeries(
  { name, values = [] }: RegistryMetric,
  bounds: readonly number[],
): ReportedMetric['series'] {
  const series: Record<string, number[]> = {}
  const indexByBound = new Map<unknown, number>(
    bounds.map((bound, position) => [bound, position + 2]),
  )
  for (const { metricName, value, labels = {} } of values) {
    const { le, quantile, ...others } = labels
    // Quantiles cannot be aggregated across kids.
    if (quantile !== undefined) continue
    const isBucket = metricName === `${name}_bucket`
    const index = isBucket ? indexByBound.get(le) : Number(metricName === `${name}_sum`)
    // Skip the +Inf bucket, which equals the count.
    if (index === undefined) continue
    const text = formatLabels(others)
    series[text] ??= new Array<number>(2 + bounds.length).fill(0)
    ;(series[text] as number[])[index] = value
  }
  return series
}
