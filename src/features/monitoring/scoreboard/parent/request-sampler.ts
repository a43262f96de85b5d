/** A server's request rate and latency over the last seconds, from one sample per second. */

import type { KidStats, RequestsReport } from '../../../../parent/reporting/feature-stats.js'
import { countResponses, percentile, RequestTotals } from './request-totals.js'
import type { Scoreboard } from './scoreboard.js'

/** The default and the longest window for rates and latencies. */
const defaultWindowSeconds = 10
const maxWindowSeconds = 60

export class RequestSampler {
  /** The first sample is a zero baseline from before the first request. */
  readonly #samples = [{ at: Date.now(), sums: new RequestTotals() }]
  /** A kid's 5xx responses come from the same sample as its total, so that they can be compared. */
  #statsByKid = new Map<number, Pick<KidStats, 'requests' | 'failed'>>()

  /** Takes a sample. */
  takeSample(scoreboard: Scoreboard): void {
    const currentSums = scoreboard.readTotals()
    // No kid records requests.
    if (currentSums === undefined) return
    const { sums, entryByKid } = currentSums
    const timestamp = Date.now()
    const elapsedSeconds = (timestamp - (this.#samples.at(-1)?.at ?? timestamp)) / 1_000
    this.#addSample(timestamp, sums)
    const previousByKid = this.#statsByKid
    this.#statsByKid = new Map()
    for (const [kid, entry] of entryByKid) {
      const total = countResponses(entry)
      const count = total - (previousByKid.get(kid)?.requests?.total ?? 0)
      const perSecond = elapsedSeconds > 0 ? roundToTenths(count / elapsedSeconds) : 0
      this.#statsByKid.set(kid, { requests: { total, perSecond }, failed: entry.failures })
    }
  }

  /** Takes the sample for a second in which there was no request, without reading the kids. */
  repeatLastSample(): void {
    if (this.latestTotals !== undefined) this.#addSample(Date.now(), this.latestTotals)
  }

  #addSample(at: number, sums: RequestTotals): void {
    this.#samples.push({ at, sums })
    if (this.#samples.length > maxWindowSeconds + 1) this.#samples.shift()
  }

  /** A kid's request counts; undefined if it does not record requests. */
  statsOfKid(kid: number) {
    return this.#statsByKid.get(kid)
  }

  /** The latest totals; undefined if no kid records requests. */
  get latestTotals(): RequestTotals | undefined {
    return this.#samples.length > 1 ? this.#samples.at(-1)?.sums : undefined
  }

  /**
   * Figures for the last `seconds`, or since startup if that is shorter; undefined if no kid
   * records requests.
   */
  report(seconds = defaultWindowSeconds): RequestsReport | undefined {
    const lastSample = this.#samples.at(-1)
    const firstSample = this.#samples.at(-1 - seconds) ?? this.#samples[0]
    if (lastSample === undefined || firstSample === undefined || lastSample === firstSample)
      return undefined
    const { sums } = lastSample
    const total = countResponses(sums)
    const count = total - countResponses(firstSample.sums)
    const errors =
      (sums.countsByStatusClass[4] ?? 0) - (firstSample.sums.countsByStatusClass[4] ?? 0)
    const elapsedSeconds = (lastSample.at - firstSample.at) / 1_000
    const latencyAt = (fraction: number) => {
      if (count === 0) return null
      const percentileValue = percentile(fraction, sums, firstSample.sums)
      return percentileValue === undefined ? null : roundToTenths(percentileValue)
    }
    return {
      total,
      perSecond: elapsedSeconds > 0 ? roundToTenths(count / elapsedSeconds) : 0,
      p50: latencyAt(0.5),
      p99: latencyAt(0.99),
      errors5xx: sums.countsByStatusClass[4] ?? 0,
      shareOf5xx: count > 0 ? Math.round((1_000 * errors) / count) / 1_000 : 0,
    }
  }
}

function roundToTenths(value: number): number {
  return Math.round(10 * value) / 10
}
