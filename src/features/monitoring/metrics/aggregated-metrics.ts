/**
 * Aggregates the application metrics that kids report, and formats them for Prometheus. One per
 * server.
 */

import { performance } from 'node:perf_hooks'
import { isDeepStrictEqual } from 'node:util'
import { formatMetric } from '../../../common/prometheus-format.js'
import {
  type Aggregator,
  areValidLabels,
  coversOnlyLiveKids,
  explainInvalidMetric,
  type MetricDefinition,
  maxTextLength,
  parseSeriesValues,
  type ReportedMetric,
  valuesPerSeries,
} from './protocol.js'

/** The most values that all metrics together may have. Each is one line of /metrics. */
const maxTotalValues = 20_000

const refusalReasons = {
  full: `all metrics together may have at most ${maxTotalValues} values`,
  redefined: 'a newer kid reports it with another type, aggregator or buckets',
  values: 'a series has a negative count, or a value that is missing or not finite',
  labels: `a series has an invalid or reserved label, or labels of more than ${maxTextLength} characters`,
}

/** Called for each metric or series that is rejected. `name` is whatever the kid has sent. */
export type RefusalListener = (kid: number, name: unknown, reason: string) => void

/** A metric's values by label string. */
type ValuesByLabels = ReadonlyMap<string, readonly number[]>

interface AggregatedMetric {
  readonly definition: MetricDefinition
  /**
   * The totals over all kids, including exited ones. They stay 0 for metrics that cover only live
   * kids.
   */
  readonly totalsByLabels: Map<string, number[]>
}

const aggregateFunctions: Readonly<Record<Aggregator, (values: readonly number[]) => number>> = {
  sum: (values) => values.reduce((sum, value) => sum + value, 0),
  first: (values) => values[0] as number,
  min: (values) => Math.min(...values),
  max: (values) => Math.max(...values),
  average: (values) => aggregateFunctions.sum(values) / values.length,
}

/*
 * Each kid reports its cumulative counts, and the increase since its last report is added to the
 * totals. So the totals never decrease, whichever kids start, exit or fail to respond.
 */
export class AggregatedMetrics {
  /** The number of metrics and series that were rejected as malformed or over the limit. */
  rejectedCount = 0
  readonly #metrics = new Map<string, AggregatedMetric>()
  /** The last report of each live kid, by metric name. */
  readonly #lastReports = new Map<number, Map<string, ValuesByLabels>>()
  #valueCount = 0
  /** Whether anything was rejected because of `maxTotalValues`. */
  #isFull = false
  #nextSweepAt = 0
  readonly #onRefused: RefusalListener | undefined

  constructor(onRefused?: RefusalListener) {
    this.#onRefused = onRefused
  }

  /** The live kids that have reported metrics. */
  get reportingKids(): number[] {
    return [...this.#lastReports.keys()]
  }

  /**
   * Merges a kid's report.
   * @throws TypeError if it is not an array
   */
  mergeReport(kid: number, reportedMetrics: unknown): void {
    if (!Array.isArray(reportedMetrics)) throw new TypeError('metrics must be sent as an array')
    if (this.#isFull) this.#removeUnreportedMetrics()
    const previousReport = this.#lastReports.get(kid)
    const currentReport = new Map<string, ValuesByLabels>()
    for (const reportedMetric of reportedMetrics as ReportedMetric[]) {
      const metric =
        explainInvalidMetric(reportedMetric) ?? this.#resolveMetric(kid, reportedMetric)
      if (typeof metric === 'string') this.#refuse(kid, reportedMetric?.name, metric)
      else {
        const { name, series } = reportedMetric
        currentReport.set(name, this.#addSeries(kid, metric, series, previousReport?.get(name)))
      }
    }
    this.#lastReports.set(kid, currentReport)
  }

  /** Forgets an exited kid. Its counts stay in the totals. */
  removeKid(kid: number): void {
    this.#lastReports.delete(kid)
  }

  /** All metrics in the Prometheus text format. */
  toPrometheusText(): string {
    let text = ''
    for (const { definition, totalsByLabels } of this.#metrics.values()) {
      const series = coversOnlyLiveKids(definition)
        ? this.#aggregateLiveKids(definition)
        : totalsByLabels
      if (series.size > 0) text += formatMetric(definition, series)
    }
    return text
  }

  #refuse(kid: number, name: unknown, reason: string): void {
    this.rejectedCount++
    this.#onRefused?.(kid, name, reason)
  }

  /**
   * Finds or creates a reported metric. A different definition resets the metric, but is rejected
   * while a newer kid reports the known one. After a failed reload, no such kid is left. Returns
   * the reason for a rejection.
   */
  #resolveMetric(kid: number, reportedMetric: ReportedMetric): AggregatedMetric | string {
    const { name, help, type, aggregator = 'sum', bounds = [] } = reportedMetric
    const knownMetric = this.#metrics.get(name)
    if (knownMetric !== undefined) {
      const known = knownMetric.definition
      const isSameKind = type === known.type && aggregator === known.aggregator
      if (isSameKind && isDeepStrictEqual(bounds, known.bounds)) return knownMetric
      for (const [otherKid, report] of this.#lastReports)
        if (otherKid > kid && report.has(name)) return refusalReasons.redefined
      this.#removeMetric(knownMetric)
    }
    if (!this.#reserveValues(1 + bounds.length)) return refusalReasons.full
    // Copy only the known fields, because a kid may have sent more.
    const definition = { name, help, type, aggregator, bounds }
    const metric: AggregatedMetric = { definition, totalsByLabels: new Map() }
    this.#metrics.set(name, metric)
    return metric
  }

  /** Adds the increase since `previous`. Returns the series that were accepted. */
  #addSeries(
    kid: number,
    metric: AggregatedMetric,
    reportedSeries: ReportedMetric['series'],
    previous: ValuesByLabels | undefined,
  ): ValuesByLabels {
    const { definition, totalsByLabels } = metric
    const acceptedSeries = new Map<string, readonly number[]>()
    for (const [labels, each] of Object.entries(reportedSeries)) {
      const numbers = parseSeriesValues(each, definition)
      if (numbers === undefined) {
        this.#refuse(kid, definition.name, refusalReasons.values)
        continue
      }
      const total = totalsByLabels.get(labels) ?? this.#createTotal(metric, labels)
      if (typeof total === 'string') {
        this.#refuse(kid, definition.name, total)
        continue
      }
      acceptedSeries.set(labels, numbers)
      if (!coversOnlyLiveKids(definition)) addCounterIncrease(total, numbers, previous?.get(labels))
    }
    return acceptedSeries
  }

  /** Creates the total for a new label string, or returns the reason for a rejection. */
  #createTotal(
    { definition, totalsByLabels }: AggregatedMetric,
    labels: string,
  ): number[] | string {
    const size = valuesPerSeries(definition)
    if (!areValidLabels(labels, definition.type)) return refusalReasons.labels
    if (!this.#reserveValues(size)) return refusalReasons.full
    const total = new Array<number>(size).fill(0)
    totalsByLabels.set(labels, total)
    return total
  }

  /** Reserves room for `numbers` values. Returns false if that exceeds the limit. */
  #reserveValues(numbers: number): boolean {
    const isOverLimit = this.#valueCount + numbers > maxTotalValues
    if (isOverLimit) this.#isFull = true
    else this.#valueCount += numbers
    return !isOverLimit
  }

  /**
   * Removes metrics and series that no live kid reports. This takes milliseconds, so it runs at
   * most once per second.
   */
  #removeUnreportedMetrics(): void {
    const now = performance.now()
    if (now < this.#nextSweepAt) return
    this.#nextSweepAt = now + 1_000
    this.#isFull = false
    const kids = [...this.#lastReports.values()]
    for (const metric of this.#metrics.values()) {
      const { definition, totalsByLabels } = metric
      const liveSeries = kids.flatMap((reported) => reported.get(definition.name) ?? [])
      if (liveSeries.length === 0) this.#removeMetric(metric)
      for (const [labels, total] of totalsByLabels) {
        if (liveSeries.some((series) => series.has(labels))) continue
        totalsByLabels.delete(labels)
        this.#valueCount -= total.length
      }
    }
  }

  #removeMetric({ definition, totalsByLabels }: AggregatedMetric): void {
    this.#valueCount -=
      1 + (definition.bounds?.length ?? 0) + totalsByLabels.size * valuesPerSeries(definition)
    totalsByLabels.clear()
    this.#metrics.delete(definition.name)
    for (const kidReport of this.#lastReports.values()) kidReport.delete(definition.name)
  }

  /** Aggregates a metric over the live kids. */
  #aggregateLiveKids({ name, aggregator = 'sum' }: MetricDefinition): ValuesByLabels {
    const valuesByLabels = new Map<string, (readonly number[])[]>()
    for (const series of this.#lastReports.values()) {
      for (const [labels, numbers] of series.get(name) ?? []) {
        const kidValues = valuesByLabels.get(labels) ?? []
        kidValues.push(numbers)
        valuesByLabels.set(labels, kidValues)
      }
    }
    const aggregate = (all: (readonly number[])[]) =>
      (all[0] as readonly number[]).map((_, index) =>
        aggregateFunctions[aggregator](all.map((numbers) => numbers[index] as number)),
      )
    return new Map([...valuesByLabels].map(([labels, all]) => [labels, aggregate(all)]))
  }
}

/** Adds a kid's increase since its last report. A count that has decreased was reset. */
function addCounterIncrease(
  total: number[],
  current: readonly number[],
  previous: readonly number[] = [],
): void {
  const baselineValues = (current[0] as number) >= (previous[0] ?? 0) ? previous : []
  current.forEach((number, index) => {
    // Subtract first. Otherwise rounding can lower the total, which Prometheus takes for a reset.
    total[index] = (total[index] as number) + (number - (baselineValues[index] ?? 0))
  })
}
