/**
 * Aggregates the application metrics that kids report, and formats them for Prometheus. One per
 * server.
 */

import { performance } from 'node:perf_hooks'
import { isDeepStrictEqual } from 'node:util'
import {
  type Aggregator,
  areLabels,
  isMetric,
  isOfLiving,
  type MetricHead,
  numbersOf,
  readNumbers,
  type ToldMetric,
} from './lines.js'
import { writeMetric } from './text.js'

/** The most values that all metrics together may have. Each is one line of /metrics. */
const mostNumbers = 20_000

/** A metric's values by label string. */
type Series = ReadonlyMap<string, readonly number[]>

interface Metric {
  readonly head: MetricHead
  /** The newest kid that has reported this metric. */
  kid: number
  /**
   * The totals over all kids, including exited ones. They stay 0 for metrics that cover only live
   * kids.
   */
  readonly totals: Map<string, number[]>
}

const joined: Readonly<Record<Aggregator, (values: readonly number[]) => number>> = {
  sum: (values) => values.reduce((sum, value) => sum + value, 0),
  first: (values) => values[0] as number,
  min: (values) => Math.min(...values),
  max: (values) => Math.max(...values),
  average: (values) => joined.sum(values) / values.length,
}

/*
 * Each kid reports its cumulative counts, and the increase since its last report is added to the
 * totals. So the totals never decrease, whichever kids start, exit or fail to respond.
 */
export class AddedMetrics {
  /** The number of metrics and series that were rejected as malformed or over the limit. */
  refused = 0
  readonly #metrics = new Map<string, Metric>()
  /** The last report of each live kid, by metric name. */
  readonly #told = new Map<number, Map<string, Series>>()
  #numbers = 0
  /** Whether anything was rejected because of `maxValues`. */
  #isFull = false
  #nextRemoval = 0

  /** The live kids that have reported metrics. */
  get kids(): number[] {
    return [...this.#told.keys()]
  }

  /** Merges a kid's report. @throws TypeError if it is not an array */
  take(kid: number, told: unknown): void {
    if (!Array.isArray(told)) throw new TypeError('metrics must be sent as an array')
    if (this.#isFull) this.#removeOld()
    const before = this.#told.get(kid)
    const now = new Map<string, Series>()
    for (const each of told as unknown[]) {
      const metric = isMetric(each) ? this.#metricOf(kid, each) : undefined
      if (metric === undefined) this.refused++
      else {
        const { name, series } = each as ToldMetric
        now.set(name, this.#add(metric, series, before?.get(name)))
      }
    }
    this.#told.set(kid, now)
  }

  /** Forgets an exited kid. Its counts stay in the totals. */
  forget(kid: number): void {
    this.#told.delete(kid)
  }

  /** All metrics in the Prometheus text format. */
  text(): string {
    let text = ''
    for (const { head, totals } of this.#metrics.values()) {
      const series = isOfLiving(head) ? this.#joined(head) : totals
      if (series.size > 0) text += writeMetric(head, series)
    }
    return text
  }

  /**
   * Finds or creates a reported metric. If its definition differs, a newer kid resets the metric
   * and an older kid is rejected.
   */
  #metricOf(kid: number, told: ToldMetric): Metric | undefined {
    const { name, help, type, aggregator = 'sum', bounds = [] } = told
    const known = this.#metrics.get(name)
    if (known !== undefined) {
      if (type === known.head.type && isDeepStrictEqual(bounds, known.head.bounds)) {
        known.kid = Math.max(known.kid, kid)
        return known
      }
      if (kid < known.kid) return undefined
      this.#remove(known)
    }
    if (!this.#takeRoom(1 + bounds.length)) return undefined
    // Copy only the known fields, because a kid may have sent more.
    const head = { name, help, type, aggregator, bounds }
    const metric: Metric = { head, kid, totals: new Map() }
    this.#metrics.set(name, metric)
    return metric
  }

  /** Adds the increase since `previous`. Returns the series that were accepted. */
  #add(metric: Metric, told: ToldMetric['series'], before: Series | undefined): Series {
    const { head, totals } = metric
    const taken = new Map<string, readonly number[]>()
    for (const [labels, each] of Object.entries(told)) {
      const numbers = readNumbers(each, head)
      const total = numbers && (totals.get(labels) ?? this.#begin(metric, labels))
      if (numbers === undefined || total === undefined) {
        this.refused++
        continue
      }
      taken.set(labels, numbers)
      if (!isOfLiving(head)) grow(total, numbers, before?.get(labels))
    }
    return taken
  }

  /**
   * Creates the total for a new label string; undefined if the labels are malformed or there is no
   * room.
   */
  #begin({ head, totals }: Metric, labels: string): number[] | undefined {
    const size = numbersOf(head)
    if (!areLabels(labels) || !this.#takeRoom(size)) return undefined
    const total = new Array<number>(size).fill(0)
    totals.set(labels, total)
    return total
  }

  /** Reserves room for `numbers` values. Returns false if that exceeds the limit. */
  #takeRoom(numbers: number): boolean {
    const isTooMuch = this.#numbers + numbers > mostNumbers
    if (isTooMuch) this.#isFull = true
    else this.#numbers += numbers
    return !isTooMuch
  }

  /**
   * Removes metrics and series that no live kid reports. This takes milliseconds, so it runs at
   * most once per second.
   */
  #removeOld(): void {
    const now = performance.now()
    if (now < this.#nextRemoval) return
    this.#nextRemoval = now + 1_000
    this.#isFull = false
    const kids = [...this.#told.values()]
    for (const metric of this.#metrics.values()) {
      const { head, totals } = metric
      const having = kids.flatMap((told) => told.get(head.name) ?? [])
      if (having.length === 0) this.#remove(metric)
      for (const [labels, total] of totals) {
        if (having.some((series) => series.has(labels))) continue
        totals.delete(labels)
        this.#numbers -= total.length
      }
    }
  }

  #remove({ head, totals }: Metric): void {
    this.#numbers -= 1 + (head.bounds?.length ?? 0) + totals.size * numbersOf(head)
    totals.clear()
    this.#metrics.delete(head.name)
    for (const told of this.#told.values()) told.delete(head.name)
  }

  /** Aggregates a metric over the live kids. */
  #joined({ name, aggregator = 'sum' }: MetricHead): Series {
    const told = new Map<string, (readonly number[])[]>()
    for (const series of this.#told.values()) {
      for (const [labels, numbers] of series.get(name) ?? []) {
        const all = told.get(labels) ?? []
        all.push(numbers)
        told.set(labels, all)
      }
    }
    const join = (all: (readonly number[])[]) =>
      (all[0] as readonly number[]).map((_, at) =>
        joined[aggregator](all.map((numbers) => numbers[at] as number)),
      )
    return new Map([...told].map(([labels, all]) => [labels, join(all)]))
  }
}

/** Adds a kid's increase since its last report. A count that has decreased was reset. */
function grow(total: number[], now: readonly number[], before: readonly number[] = []): void {
  const last = (now[0] as number) >= (before[0] ?? 0) ? before : []
  now.forEach((number, at) => {
    total[at] = (total[at] as number) + number - (last[at] ?? 0)
  })
}
