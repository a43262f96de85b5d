/** The history of a server: a sample for each of the last 600 seconds, and for each minute of a day. Rates are made from them. */

import type { State } from '../../../core/scoreboard.js'
import { shownStates } from '../../../parent/server/status.js'
import type { Processes } from './processes.js'
import type { RequestsReport } from './requests.js'

/** How many samples are kept: in 10 minutes, and in a day. The latter take 1.5 MB. */
const mostSeconds = 600
const mostMinutes = 1_440
/** How many seconds are one minute. */
const minute = 60

export type Sample = ReturnType<typeof sampleOf>

export class Samples {
  readonly #seconds: Sample[] = []
  readonly #minutes: Sample[] = []
  #untilMinute = minute
  /** The most connections that waited since the start, and the most kids that were neither idle nor starting, among the samples. */
  readonly peaks = { waiting: 0, active: 0 }

  /** The newest sample. */
  get last(): Sample | undefined {
    return this.#seconds.at(-1)
  }

  /** Adds the sample of a second. `requestsOf` tells the requests of the last so many seconds. */
  add(sample: Sample, requestsOf: (seconds: number) => Sample['requests']): void {
    this.#seconds.push(sample)
    if (this.#seconds.length > mostSeconds) this.#seconds.shift()
    const { peaks } = this
    const { ordered, late, busy, leaving, killed } = sample.states
    peaks.waiting = Math.max(peaks.waiting, sample.waiting)
    peaks.active = Math.max(peaks.active, ordered + late + busy + leaving + killed)
    if (--this.#untilMinute > 0) return
    this.#untilMinute = minute
    this.#minutes.push({ ...minuteOf(this.#seconds.slice(-minute)), requests: requestsOf(minute) })
    if (this.#minutes.length > mostMinutes) this.#minutes.shift()
  }

  /** The samples after a time in milliseconds since 1970, the oldest first. */
  since(at: number, per: string | null): Sample[] {
    const all = per === 'minute' ? this.#minutes : this.#seconds
    return all.filter((sample) => sample.at > at)
  }

  /** The mean of a number over the last so many seconds. */
  mean(seconds: number, of: (sample: Sample) => number): number {
    return mean(this.#seconds.slice(-seconds), of)
  }

  /** Events a second: on average over the last so many seconds, or over the time since the start if that is shorter. */
  rates(seconds: number) {
    const { last } = this
    const first = this.#seconds.at(-1 - seconds) ?? this.#seconds[0]
    const rate = (name: 'accepted' | 'done' | 'shed' | 'lost') =>
      last === undefined || first === undefined || last.at <= first.at
        ? 0
        : Math.round((10_000 * (last[name] - first[name])) / (last.at - first.at)) / 10
    return {
      accepted: rate('accepted'),
      done: rate('done'),
      shed: rate('shed'),
      lost: rate('lost'),
    }
  }
}

/** A server at one moment. The counters are those since the start. */
export function sampleOf(
  { counters, kids }: State,
  waiting: number,
  processes: Processes,
  requests: RequestsReport | undefined,
) {
  const { accepted, done, cut, skipped, shed, lost, gaveUp } = counters
  const { rss = 0, load = 0, wait = 0 } = processes.own ?? {}
  const ofKids = processes.total()
  return {
    /** In milliseconds since 1970. */
    at: Date.now(),
    ...{ accepted, done, shed, lost },
    gaveUp,
    /** Connections that kids have now, parked and detached ones included. */
    held: accepted - done - cut - skipped - lost,
    states: shownStates(kids.values()),
    /** Connections that wait in the backlogs, or in the queues of kids. */
    waiting,
    /** Resident bytes of the parent and of all kids together. */
    rss,
    kidsRss: ofKids.rss,
    /** The part of one processor that the parent, and all kids together, have used in the last second. */
    load,
    kidsLoad: ofKids.load,
    /** How many processors they would have used beside these if they were free. */
    missed: ofKids.wait + wait,
    /** Those of the last second; undefined if no kid notes requests. */
    requests,
  }
}

function mean(samples: readonly Sample[], of: (sample: Sample) => number): number {
  return samples.reduce((sum, sample) => sum + of(sample), 0) / samples.length
}

/** The last one, with the most that waited or were held at once, and the mean use of the processors. */
function minuteOf(samples: readonly Sample[]): Sample {
  const highest = (name: 'waiting' | 'held') => Math.max(...samples.map((sample) => sample[name]))
  return {
    ...(samples.at(-1) as Sample),
    ...{ waiting: highest('waiting'), held: highest('held') },
    load: mean(samples, ({ load }) => load),
    kidsLoad: mean(samples, ({ kidsLoad }) => kidsLoad),
    missed: mean(samples, ({ missed }) => missed),
  }
}
