/**
 * Reports the prom-client metrics of a handler or app to the parent. Set up once, at startup.
 */

import { isDeepStrictEqual } from 'node:util'
import { formatLabels } from '../../../common/prometheus-format.js'
import { addExitHook } from '../../../kid/runtime/handler/exit-hooks.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import {
  appKidKey,
  exitHooksKey,
  metricsPublisherKey,
} from '../../../kid/runtime/handler/shared-symbols.js'
import type { MetricsPublisher } from './in-kids.js'
import {
  type Aggregator,
  coversOnlyLiveKids,
  encodeNumber,
  maxTextLength,
  metricsMessageType,
  type ReportedMetric,
  reservedLabels,
} from './protocol.js'
import { type RegistryMetric, snapshotRegistry } from './registry-snapshot.js'

/** A prom-client registry, or any object that returns metrics in the same format. */
export interface MetricsRegistry {
  /** Returns the metrics, or a promise of them. */
  getMetricsAsJSON(): unknown
}

/**
 * Publishes a registry's metrics on the parent's `/metrics` page, aggregated with those of all
 * other kids. Await it in `setup`, or omit `kid` to call it at any time. Rejects with Error if the
 * server runs without the `messages` option, and with ChannelError if the parent does not accept
 * the metrics; in a handler, a call without `kid` logs a warning instead.
 *
 * Further calls add their registries. If several have a metric of the same name, the newest registry
 * wins. Outside preforkd, a call without `kid` does nothing.
 */
export function shareMetrics(kid: Kid, registry: MetricsRegistry): Promise<void>
export function shareMetrics(registry: MetricsRegistry): Promise<void>
export async function shareMetrics(
  first: Kid | MetricsRegistry,
  registry?: MetricsRegistry,
): Promise<void> {
  if (registry !== undefined) return reporterOf(first as Kid)(registry)
  const publish = (kid: Kid) => reporterOf(kid)(first as MetricsRegistry)
  const { [appKidKey]: appKid, [metricsPublisherKey]: publisher } = process as KidGlobals
  await (appKid === undefined ? publisher?.(publish) : publish(await appKid))
}

/** What a kid sets on `process`, if it runs an app or a handler. */
interface KidGlobals {
  readonly [appKidKey]?: Promise<Kid>
  readonly [metricsPublisherKey]?: MetricsPublisher
}

/** Adds a registry to the kid's reports, and sends one. */
type Reporter = (registry: MetricsRegistry) => Promise<void>

/** Global, because a bundler may give each part of an app its own copy of this module. */
const reporterKey = Symbol.for('preforkd.metricsReporter')

/**
 * A process must have only one reporter. The parent compares each report with the previous one, so
 * it would count a metric again whenever a report in between lacked it.
 */
function reporterOf(kid: Kid): Reporter {
  // Each connection has its own `kid` object, but they share the exit hooks.
  const owner: object & { [reporterKey]?: Reporter } =
    (kid as { [exitHooksKey]?: object })[exitHooksKey] ?? kid
  owner[reporterKey] ??= createReporter(kid)
  return owner[reporterKey]
}

function createReporter(kid: Kid): Reporter {
  const registries = new Set<MetricsRegistry>()
  let lastReport: Promise<unknown> = Promise.resolve()
  let acceptedMetrics: readonly ReportedMetric[] = []
  let isQueued = false
  let hasExited = false
  // Send reports one at a time: a count that arrives after a later one would look like a counter
  // reset.
  const report = () => {
    const reportPromise = lastReport.then(async () => {
      isQueued = false
      const lists = await Promise.all(
        [...registries].map(async (each) =>
          nameAsInText(each, (await each.getMetricsAsJSON()) as RegistryMetric[]),
        ),
      )
      if (hasExited) return
      const metrics = toReportedMetrics(uniqueByName(lists.flat()))
      await kid.ask(metricsMessageType, metrics)
      acceptedMetrics = metrics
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
        'could not send the metrics to the parent',
      ),
    )
  })
  addExitHook(kid, report)
  // The exit hooks do not run after `process.exit()`, a crash or the end of a script.
  process.once('exit', () => {
    hasExited = true
    try {
      const lists = [...registries].map((each) => nameAsInText(each, snapshotRegistry(each)))
      const metrics = toReportedMetrics(uniqueByName(lists.flat()))
      const changed = selectChangedCounts(metrics, acceptedMetrics)
      if (changed.length > 0) kid.ask(metricsMessageType, changed).catch(() => {})
    } catch {
      // An unreadable registry must not change the exit code, or skip the app's listeners.
    }
  })
  return (registry) => {
    registries.add(registry)
    return report()
  }
}

/**
 * Gives metrics the names that their samples have in the registry's own text. In OpenMetrics, those
 * of a counter end in `_total`, and prom-client strips that from the counter when it writes the text.
 */
function nameAsInText(
  registry: MetricsRegistry & { readonly contentType?: unknown },
  metrics: readonly RegistryMetric[],
): readonly RegistryMetric[] {
  if (!String(registry.contentType).startsWith('application/openmetrics-text')) return metrics
  return metrics.map((metric) =>
    metric.type === 'counter' && !metric.name.endsWith('_total')
      ? { ...metric, name: `${metric.name}_total` }
      : metric,
  )
}

function uniqueByName(metrics: readonly RegistryMetric[]): RegistryMetric[] {
  return [...new Map(metrics.map((metric) => [metric.name, metric])).values()]
}

/**
 * The series that outlive the kid and differ from `previous`. The report at the exit has only these,
 * because it is lost unless it fits into the pipe.
 */
function selectChangedCounts(
  metrics: readonly ReportedMetric[],
  previous: readonly ReportedMetric[],
): ReportedMetric[] {
  const previousSeries = new Map(previous.map(({ name, series }) => [name, series]))
  return metrics.flatMap((metric) => {
    if (coversOnlyLiveKids(metric)) return []
    const changed = Object.entries(metric.series).filter(
      ([labels, values]) => !isDeepStrictEqual(values, previousSeries.get(metric.name)?.[labels]),
    )
    return changed.length === 0 ? [] : { ...metric, series: Object.fromEntries(changed) }
  })
}

/**
 * Converts a registry's metrics to the report format. Omits only those that are empty or have the
 * aggregator `omit`. The parent judges the others, and logs what it refuses.
 */
export function toReportedMetrics(metrics: readonly RegistryMetric[]): ReportedMetric[] {
  const reportedMetrics: ReportedMetric[] = []
  for (const metric of metrics) {
    const { name, help, type, aggregator, values = [] } = metric
    const head = {
      name,
      help: String(help ?? '').slice(0, maxTextLength),
      ...(aggregator && { aggregator: aggregator as Aggregator }),
    }
    // A histogram without values does not reveal its buckets.
    if (aggregator === 'omit' || values.length === 0) continue
    if (type === 'histogram') {
      // Buckets are strings if they come from a variable. The parent adds the one for Infinity.
      const upperBounds = values.map(({ labels }) => Number(labels?.le)).filter(Number.isFinite)
      const bounds = [...new Set(upperBounds)]
      reportedMetrics.push({ ...head, type, bounds, series: groupSeries(metric, bounds) })
    } else if (type === 'summary')
      reportedMetrics.push({ ...head, type, series: groupSeries(metric, []) })
    else {
      const series = Object.fromEntries(
        values.map((each) => [formatLabels(each.labels ?? {}), [encodeNumber(each.value)]]),
      )
      reportedMetrics.push({ ...head, type: type as ReportedMetric['type'], series })
    }
  }
  return reportedMetrics
}

/** Groups the values of a histogram or summary, which prom-client lists one by one, into series. */
function groupSeries(
  { name, type, values = [] }: RegistryMetric,
  bounds: readonly number[],
): ReportedMetric['series'] {
  const series: Record<string, number[]> = {}
  const indexByBound = new Map(bounds.map((bound, position) => [bound, position + 2]))
  for (const { metricName, value, labels = {} } of values) {
    const { [reservedLabels[type] as string]: reserved, ...others } = labels
    // Quantiles cannot be aggregated across kids.
    if (type === 'summary' && reserved !== undefined) continue
    const isBucket = metricName === `${name}_bucket`
    const index = isBucket
      ? indexByBound.get(Number(reserved))
      : Number(metricName === `${name}_sum`)
    // Skip the +Inf bucket, which equals the count.
    if (index === undefined) continue
    const text = formatLabels(others)
    series[text] ??= new Array<number>(2 + bounds.length).fill(0)
    ;(series[text] as number[])[index] = value
  }
  return series
}
