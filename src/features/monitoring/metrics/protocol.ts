/**
 * The format in which a kid reports its handler's metrics over `preforkd/ipc`.
 * docs/reference/admin.md specifies it for other implementations.
 */

/**
 * The type of the report, and of the parent's message that requests one. A kid also reports when it
 * starts and exits.
 */
export const metricsMessageType = 'preforkd.metrics'

/** The ways to combine the gauges of several kids. */
const aggregators = ['sum', 'first', 'min', 'max', 'average'] as const
export type Aggregator = (typeof aggregators)[number]

const metricTypes = ['counter', 'gauge', 'histogram', 'summary'] as const

/** A metric's definition, without its values. */
export interface MetricDefinition {
  readonly name: string
  readonly help: string
  readonly type: (typeof metricTypes)[number]
  /** Defaults to `sum`, which includes exited kids except for gauges. */
  readonly aggregator?: Aggregator
  /** The upper bounds of a histogram's buckets, without +Inf. */
  readonly bounds?: readonly number[]
}

/** One metric as a kid reports it. */
export interface ReportedMetric extends MetricDefinition {
  /**
   * The values by label string, such as `method="GET",path="/"`, with labels sorted by name. A
   * counter or gauge has one value. A summary has its count and sum, and a histogram also its
   * cumulative bucket counts.
   */
  readonly series: Readonly<Record<string, readonly ReportedNumber[]>>
}

/** A number, or Prometheus's spelling of a value that JSON cannot represent. */
type ReportedNumber = number | keyof typeof nonFiniteValues

const nonFiniteValues = { NaN: Number.NaN, '+Inf': Infinity, '-Inf': -Infinity }

/** Encodes a gauge's value. */
export function encodeNumber(number: number): ReportedNumber {
  if (Number.isFinite(number)) return number
  if (Number.isNaN(number)) return 'NaN'
  return number > 0 ? '+Inf' : '-Inf'
}

/** How many values each series of this metric has. */
export function valuesPerSeries({ type, bounds = [] }: MetricDefinition): number {
  return type === 'counter' || type === 'gauge' ? 1 : 2 + bounds.length
}

/** The longest help text, and the longest label string of a series. */
export const maxTextLength = 2_000
export const maxNameLength = 200

/** The label that a type adds to its own samples. Other types may use it freely. */
export const reservedLabels: Readonly<Record<string, string>> = {
  histogram: 'le',
  summary: 'quantile',
}

/**
 * Validates a reported metric, except for its series. Returns why it is invalid, as words that
 * follow a colon; undefined for a `ReportedMetric`.
 */
export function explainInvalidMetric(reported: unknown): string | undefined {
  const { name, help, type, aggregator, bounds, series } = (reported ??
    {}) as Partial<ReportedMetric>
  if (typeof name !== 'string' || name.length > maxNameLength || !/^[a-zA-Z_:][\w:]*$/.test(name))
    return `its name must be a Prometheus name of at most ${maxNameLength} characters`
  if (name.startsWith('preforkd_')) return 'the prefix preforkd_ is reserved'
  if (typeof help !== 'string' || help.length > maxTextLength)
    return `its help must be a text of at most ${maxTextLength} characters`
  if (!metricTypes.includes(type as MetricDefinition['type']))
    return `its type must be one of ${metricTypes.join(', ')}`
  if (aggregator !== undefined && !aggregators.includes(aggregator))
    return `its aggregator must be one of ${aggregators.join(', ')}`
  if (type === 'histogram' && !areValidBounds(bounds))
    return 'its buckets must be numbers in increasing order'
  if (type !== 'histogram' && bounds !== undefined) return 'only a histogram has buckets'
  if (typeof series !== 'object' || series === null) return 'its series must be an object'
  return undefined
}

function areValidBounds(bounds: unknown): boolean {
  if (!Array.isArray(bounds)) return false
  return bounds.every(
    (bound, index) => Number.isFinite(bound) && (index === 0 || bound > bounds[index - 1]),
  )
}

/**
 * Parses the values of a series. Returns undefined if there are too many, too few, or invalid ones.
 */
export function parseSeriesValues(
  reported: unknown,
  head: MetricDefinition,
): readonly number[] | undefined {
  if (!Array.isArray(reported) || reported.length !== valuesPerSeries(head)) return undefined
  const [first] = reported
  const isCumulative = head.type !== 'gauge'
  if (!isCumulative && typeof first === 'string' && Object.hasOwn(nonFiniteValues, first)) {
    return [nonFiniteValues[first as keyof typeof nonFiniteValues]]
  }
  // Apart from gauges, only the sum of a summary or histogram may be negative.
  const areValid = reported.every(
    (number, index) => Number.isFinite(number) && (number >= 0 || !isCumulative || index === 1),
  )
  return areValid ? reported : undefined
}

/** Whether a metric covers only the live kids, rather than everything ever counted. */
export function coversOnlyLiveKids({ type, aggregator = 'sum' }: MetricDefinition): boolean {
  return type === 'gauge' || aggregator !== 'sum'
}

/**
 * Whether `text` could be the output of `formatLabels`. One invalid label would make Prometheus
 * reject the whole page.
 */
export function areValidLabels(text: string, type: MetricDefinition['type']): boolean {
  if (text === '') return true
  if (text.length > maxTextLength) return false
  let last = ''
  // The sticky flag makes each match start where the previous one ended.
  const label = /([a-zA-Z_]\w*)="(?:[^"\\\n]|\\[\\"n])*"(,(?=.)|$)/y
  while (label.lastIndex < text.length) {
    const name = label.exec(text)?.[1]
    if (name === undefined || name <= last || name === reservedLabels[type]) return false
    last = name
  }
  return true
}
