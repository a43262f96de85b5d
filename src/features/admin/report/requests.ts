/** A server's request rate and latency over the last seconds, from one sample per second. */

import type { Scoreboard } from '../../scoreboard/in-parent.js'
import type { RequestBook, RequestRecords } from '../../scoreboard/parent/request-records.js'
import { answered, percentile, RequestSums } from '../../scoreboard/parent/request-sums.js'

/** The default and the longest window for rates and latencies. */
const lately = 10
const longest = 60

/** Request figures of a server that speaks HTTP or SCGI. */
export type RequestsReport = NonNullable<ReturnType<Requests['report']>>
/** The figures plus the failed and slow requests, whose paths may contain tokens. */
export type RequestsInFull = RequestsReport & RequestRecords

export class Requests {
  /** The first sample is a zero baseline from before the first request. */
  readonly #looks = [{ at: Date.now(), sums: new RequestSums() }]
  /** Each kid's total requests, and its rate in the last second. */
  #ofKids = new Map<number, { total: number; perSecond: number }>()
  #book: RequestBook | undefined

  /** Takes a sample. */
  look(scoreboard: Scoreboard): void {
    const found = scoreboard.sums()
    // No kid records requests.
    if (found === undefined) return
    const { sums } = found
    this.#book = scoreboard.book
    const at = Date.now()
    const time = (at - (this.#looks.at(-1)?.at ?? at)) / 1_000
    this.#looks.push({ at, sums })
    if (this.#looks.length > longest + 1) this.#looks.shift()
    const before = this.#ofKids
    this.#ofKids = new Map()
    for (const [kid, total] of found.ofKids) {
      const count = total - (before.get(kid)?.total ?? 0)
      this.#ofKids.set(kid, { total, perSecond: time > 0 ? rounded(count / time) : 0 })
    }
  }

  /** A kid's request counts; undefined if it does not record requests. */
  of(kid: number) {
    return this.#ofKids.get(kid)
  }

  /** The latest totals; undefined if no kid records requests. */
  get sums(): RequestSums | undefined {
    return this.#looks.length > 1 ? this.#looks.at(-1)?.sums : undefined
  }

  /**
   * Figures for the last `seconds`, or since startup if that is shorter; undefined if no kid
   * records requests.
   */
  report(seconds = lately) {
    const last = this.#looks.at(-1)
    const first = this.#looks.at(-1 - seconds) ?? this.#looks[0]
    if (last === undefined || first === undefined || last === first) return undefined
    const { sums } = last
    const total = answered(sums)
    const count = total - answered(first.sums)
    const errors = (sums.answers[4] ?? 0) - (first.sums.answers[4] ?? 0)
    const time = (last.at - first.at) / 1_000
    const lasted = (part: number) => {
      const found = percentile(part, sums, first.sums)
      return found === undefined ? null : rounded(found)
    }
    return {
      /** Requests answered since startup. */
      total,
      /** The rate and the percentiles cover only the window. */
      perSecond: time > 0 ? rounded(count / time) : 0,
      /** Latency percentiles in milliseconds; null if there were no requests. */
      p50: lasted(0.5),
      p99: lasted(0.99),
      /** Responses with a 5xx status since startup. */
      errors5xx: sums.answers[4] ?? 0,
      /** The fraction of 5xx responses in the window, from 0 to 1. */
      shareOf5xx: count > 0 ? Math.round((1_000 * errors) / count) / 1_000 : 0,
    }
  }

  inFull(): RequestsInFull | undefined {
    const figures = this.report()
    return figures && this.#book && { ...figures, ...this.#book.records }
  }
}

function rounded(value: number): number {
  return Math.round(10 * value) / 10
}
