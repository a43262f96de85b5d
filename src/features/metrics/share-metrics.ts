/**
 * Reports the prom-client metrics of a handler or program to the parent. Set up once, at startup.
 */

import type { Kid } from '../../kid/kernel/handler/handler.js'
import { atTheEndOf } from '../../kid/kernel/handler/last-words.js'
import { kidOfProgram } from '../../kid/kernel/handler/shared-names.js'
import { type Aggregator, metricsType, type ToldMetric, writeNumber } from './lines.js'
import { writeLabels } from './text.js'

/** A prom-client registry, or any object that returns metrics in the same format. */
export interface MetricsRegistry {
  /** Returns the metrics, or a promise of them. */
  getMetricsAsJSON(): unknown
}

/** One metric from `getMetricsAsJSON`. */
interface Given {
  readonly name: string
  readonly help: string
  readonly type: string
  readonly aggregator?: string
  readonly values?: readonly GivenValue[]
}

interface GivenValue {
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
 * A program that listens by itself passes only the registry. Outside preforkd, that call does
 * nothing.
 */
export function shareMetrics(kid: Kid, registry: MetricsRegistry): Promise<void>
export function shareMetrics(registry: MetricsRegistry): Promise<void>
export async function shareMetrics(
  first: Kid | MetricsRegistry,
  registry?: MetricsRegistry,
): Promise<void> {
  if (registry !== undefined) return share(first as Kid, registry)
  const kid = (process as { [kidOfProgram]?: Promise<Kid> })[kidOfProgram]
  if (kid !== undefined) await share(await kid, first as MetricsRegistry)
}

async function share(kid: Kid, registry: MetricsRegistry): Promise<void> {
  let last: Promise<unknown> = Promise.resolve()
  let isDue = false
  // Send reports one at a time: a count that arrives after a later one would look like a counter
  // reset.
  const tell = () => {
    const told = last.then(async () => {
      isDue = false
      const given = (await registry.getMetricsAsJSON()) as readonly Given[]
      await kid.ask(metricsType, metricsToTell(given))
    })
    last = told.catch(() => {})
    return told
  }
  kid.on(metricsType, () => {
    // A report that is still queued will contain the newest values anyway.
    if (isDue) return
    isDue = true
    tell().catch((err: unknown) => kid.log.warn({ err }, 'the parent does not know the metrics'))
  })
  atTheEndOf(kid, tell)
  await tell()
}

/**
 * Converts a registry's metrics to the report format. Omits those that cannot be aggregated across
 * kids.
 */
export function metricsToTell(given: readonly Given[]): ToldMetric[] {
  const told: ToldMetric[] = []
  for (const metric of given) {
    const { name, help, type, aggregator, values = [] } = metric
    const head = { name, help, ...(aggregator && { aggregator: aggregator as Aggregator }) }
    // A histogram without values does not reveal its buckets.
    if (aggregator === 'omit' || values.length === 0) continue
    if (type === 'histogram') {
      const ends = values.flatMap(({ labels }) => (typeof labels?.le === 'number' ? labels.le : []))
      const bounds = [...new Set(ends)]
      told.push({ ...head, type, bounds, series: seriesOf(metric, bounds) })
    } else if (type === 'summary') told.push({ ...head, type, series: seriesOf(metric, []) })
    else if (type === 'counter' || type === 'gauge') {
      const series = Object.fromEntries(
        values.map((each) => [writeLabels(each.labels ?? {}), [writeNumber(each.value)]]),
      )
      told.push({ ...head, type, series })
    }
  }
  return told
}

/** Groups the values of a histogram or summary, which prom-client lists one by one, into series. */
function seriesOf({ name, values = [] }: Given, bounds: readonly number[]): ToldMetric['series'] {
  const series: Record<string, number[]> = {}
  const places = new Map<unknown, number>(bounds.map((bound, at) => [bound, at + 2]))
  for (const { metricName, value, labels = {} } of values) {
    const { le, quantile, ...others } = labels
    // Quantiles cannot be aggregated across kids.
    if (quantile !== undefined) continue
    const isBucket = metricName === `${name}_bucket`
    const place = isBucket ? places.get(le) : Number(metricName === `${name}_sum`)
    // Skip the +Inf bucket, which equals the count.
    if (place === undefined) continue
    const text = writeLabels(others)
    series[text] ??= new Array<number>(2 + bounds.length).fill(0)
    ;(series[text] as number[])[place] = value
  }
  return series
}
