/** Adds up the metrics that kids tell of their handlers, and writes them for Prometheus. One for each server. */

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

/** How many numbers all metrics may have together. The page has a line for each. */
const mostNumbers = 20_000

/** The numbers of a metric by their labels. */
type Series = ReadonlyMap<string, readonly number[]>

interface Metric {
  readonly head: MetricHead
  /** The youngest kid that has told of the metric. */
  kid: number
  /** What was counted in all kids, those that have gone included. Those of a metric that is made of living kids stay 0. */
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
 * A kid tells how far it has counted since its start. What it has counted since it was last heard is added to the totals. So
 * they never fall, whichever kids come, go, or do not answer.
 */
export class AddedMetrics {
  /** Metrics and series that were not taken, because they are malformed or too many. */
  refused = 0
  readonly #metrics = new Map<string, Metric>()
  /** What each kid that lives has told last, by the names of the metrics. */
  readonly #told = new Map<number, Map<string, Series>>()
  #numbers = 0
  /** Whether something was refused for want of room. */
  #isFull = false
  #nextRemoval = 0

  /** The kids that have told their metrics, and live. */
  get kids(): number[] {
    return [...this.#told.keys()]
  }

  /** Takes what a kid tells. @throws TypeError if it is no list */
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

  /** The kid has gone. What it has counted stays. */
  forget(kid: number): void {
    this.#told.delete(kid)
  }

  /** All metrics in the text form of Prometheus. */
  text(): string {
    let text = ''
    for (const { head, totals } of this.#metrics.values()) {
      const series = isOfLiving(head) ? this.#joined(head) : totals
      if (series.size > 0) text += writeMetric(head, series)
    }
    return text
  }

  /** The metric that a kid speaks of. If a younger kid describes it in another way, it begins anew; an older one is refused. */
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
    // Only what is named here: a kid may have said more.
    const head = { name, help, type, aggregator, bounds }
    const metric: Metric = { head, kid, totals: new Map() }
    this.#metrics.set(name, metric)
    return metric
  }

  /** Adds what was counted since `before`. Returns the series that were taken. */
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

  /** The total of new labels; undefined if they are malformed, or too many. */
  #begin({ head, totals }: Metric, labels: string): number[] | undefined {
    const size = numbersOf(head)
    if (!areLabels(labels) || !this.#takeRoom(size)) return undefined
    const total = new Array<number>(size).fill(0)
    totals.set(labels, total)
    return total
  }

  /** Returns false if there is no room for so many numbers. */
  #takeRoom(numbers: number): boolean {
    const isTooMuch = this.#numbers + numbers > mostNumbers
    if (isTooMuch) this.#isFull = true
    else this.#numbers += numbers
    return !isTooMuch
  }

  /** Removes what no kid has any more. Takes some milliseconds, so it is done once a second at most. */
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

  /** What the kids that live make of a metric. */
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

/** Adds what a kid has counted since it was last heard. If its count has fallen, it has begun again. */
function grow(total: number[], now: readonly number[], before: readonly number[] = []): void {
  const last = (now[0] as number) >= (before[0] ?? 0) ? before : []
  now.forEach((number, at) => {
    total[at] = (total[at] as number) + number - (last[at] ?? 0)
  })
}
