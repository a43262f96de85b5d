/**
 * Reads a registry's counts synchronously. No promise settles after `process.exit()`, and every
 * public way to read a prom-client metric returns one, so this reads its private fields.
 */

type Labels = Readonly<Record<string, string | number>>

/** One metric from `getMetricsAsJSON`. */
export interface RegistryMetric {
  readonly name: string
  readonly help: string
  readonly type: string
  readonly aggregator?: string
  readonly values?: readonly RegistryValue[]
}

export interface RegistryValue {
  readonly value: number
  readonly labels?: Labels
  /** The metric's name with its suffix: `_bucket`, `_sum` or `_count`. */
  readonly metricName?: string
}

interface PromClientRegistry {
  getMetricsAsJSON(): unknown
  getMetricsAsArray?(): readonly PromClientMetric[]
  readonly _defaultLabels?: Labels
}

interface PromClientMetric extends RegistryMetric {
  /** The series, in prom-client. */
  readonly hashMap?: Readonly<Record<string, PromClientSeries>>
  /** The series, in its successor @prometheus-io/client. */
  readonly store?: { values(): Iterable<PromClientSeries> }
  readonly upperBounds?: readonly number[]
}

interface PromClientSeries {
  readonly labels?: Labels
  /** A counter's value. A summary of @prometheus-io/client has its count and sum here. */
  readonly value?: number | Pick<PromClientSeries, 'count' | 'sum'>
  readonly count?: number
  readonly sum?: number
  /** The observations by upper bound, not cumulative. */
  readonly bucketValues?: Readonly<Record<number, number>>
}

/**
 * A registry's metrics as `getMetricsAsJSON` returns them, but without running the `collect`
 * functions of prom-client. A metric that cannot be read has no values.
 */
export function snapshotRegistry(registry: PromClientRegistry): readonly RegistryMetric[] {
  if (registry.getMetricsAsArray === undefined) {
    const metrics = registry.getMetricsAsJSON()
    if (Array.isArray(metrics)) return metrics
    Promise.resolve(metrics).catch(() => {})
    return []
  }
  return registry.getMetricsAsArray().map((metric) => {
    const { name, help, type, aggregator, hashMap = {}, store } = metric
    const values = [...(store?.values() ?? Object.values(hashMap))].flatMap((series) =>
      readSeries(metric, series, addDefaultLabels(series.labels, registry._defaultLabels)),
    )
    const isReadable = values.every(({ value }) => Number.isFinite(value))
    return { name, help, type, ...(aggregator && { aggregator }), values: isReadable ? values : [] }
  })
}

function addDefaultLabels(labels: Labels = {}, defaults: Labels = {}): Labels {
  const merged = { ...labels }
  for (const [name, value] of Object.entries(defaults)) merged[name] ??= value
  return merged
}

function readSeries(
  { name, type, upperBounds = [] }: PromClientMetric,
  series: PromClientSeries,
  labels: Labels,
): RegistryValue[] {
  if (type === 'counter' || type === 'gauge') return [{ labels, value: Number(series.value) }]
  const { count, sum } = typeof series.value === 'object' ? series.value : series
  let cumulative = 0
  const buckets = upperBounds.map((le) => {
    cumulative += Number(series.bucketValues?.[le])
    return { metricName: `${name}_bucket`, labels: { ...labels, le }, value: cumulative }
  })
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels, value: Number(sum) },
    { metricName: `${name}_count`, labels, value: Number(count) },
  ]
}
