/**
 * A server's time series: one sample for each of the last 600 seconds, and one for each minute of
 * the last day. Rates are derived from them.
 */

import type { StateView } from '../../../core/state-view.js'
import type { RequestsReport } from '../../../parent/reporting/feature-stats.js'
import { countKidStates } from '../../../parent/server/status.js'
import { type ChartValues, findPeaks, readChartValues } from './chart-values.js'
import type { ProcessSampler } from './processes.js'

/** Enough samples for 10 minutes and for a day. A day's samples take 1.5 MB. */
const maxSecondSamples = 600
const maxMinuteSamples = 1_440
const secondsPerMinute = 60

/** A minute's sample has the `peaks` of its seconds, which its averages would hide. */
export type StatusSample = ReturnType<typeof takeSample> & { readonly peaks?: ChartValues }

export class SampleHistory {
  readonly #secondSamples: StatusSample[] = []
  readonly #minuteSamples: StatusSample[] = []
  #secondsUntilMinute = secondsPerMinute
  /**
   * The highest sampled values since startup: waiting connections, and kids that were neither idle
   * nor starting.
   */
  readonly peakValues = { waiting: 0, active: 0 }

  /** The newest sample. */
  get latestSample(): StatusSample | undefined {
    return this.#secondSamples.at(-1)
  }

  /**
   * Adds one second's sample. `requestsOver` returns the request figures for a window of that many
   * seconds.
   */
  add(sample: StatusSample, requestsOver: (seconds: number) => StatusSample['requests']): void {
    this.#secondSamples.push(sample)
    if (this.#secondSamples.length > maxSecondSamples) this.#secondSamples.shift()
    const { peakValues } = this
    const { ordered, late, busy, leaving, killed } = sample.states
    peakValues.waiting = Math.max(peakValues.waiting, sample.waiting)
    peakValues.active = Math.max(peakValues.active, ordered + late + busy + leaving + killed)
    if (--this.#secondsUntilMinute > 0) return
    this.#secondsUntilMinute = secondsPerMinute
    const values = this.#secondSamples.map((each, at, all) => readChartValues(each, all[at - 1]))
    this.#minuteSamples.push({
      ...aggregateMinute(this.#secondSamples.slice(-secondsPerMinute)),
      requests: requestsOver(secondsPerMinute),
      peaks: findPeaks(values.slice(-secondsPerMinute)),
    })
    if (this.#minuteSamples.length > maxMinuteSamples) this.#minuteSamples.shift()
  }

  /** The samples after `at` (epoch milliseconds), oldest first. */
  samplesSince(at: number, per: string | null): StatusSample[] {
    const allSamples = per === 'minute' ? this.#minuteSamples : this.#secondSamples
    return allSamples.filter((sample) => sample.at > at)
  }

  /** The mean of a sampled value over the last `seconds`. */
  mean(seconds: number, select: (sample: StatusSample) => number): number {
    return mean(this.#secondSamples.slice(-seconds), select)
  }

  /** Events per second, averaged over the last `seconds`, or since startup if that is shorter. */
  ratesPerSecond(seconds: number) {
    const { latestSample } = this
    const firstSample = this.#secondSamples.at(-1 - seconds) ?? this.#secondSamples[0]
    const computeRate = (name: 'accepted' | 'done' | 'shed' | 'lost') =>
      latestSample === undefined || firstSample === undefined || latestSample.at <= firstSample.at
        ? 0
        : Math.round(
            (10_000 * (latestSample[name] - firstSample[name])) /
              (latestSample.at - firstSample.at),
          ) / 10
    return {
      accepted: computeRate('accepted'),
      done: computeRate('done'),
      shed: computeRate('shed'),
      lost: computeRate('lost'),
    }
  }
}

/** A snapshot of the server. Counters are totals since startup. */
export function takeSample(
  { counters, kids }: StateView,
  waitingCount: number,
  processes: ProcessSampler,
  requests: RequestsReport | undefined,
) {
  const { accepted, done, cut, skipped, shed, lost, gaveUp } = counters
  const { rssBytes = 0, cpuLoad = 0, runQueueShare = 0 } = processes.parentUsage ?? {}
  const kidTotals = processes.totalKidUsage()
  return {
    /** Epoch milliseconds. */
    at: Date.now(),
    accepted,
    done,
    shed,
    lost,
    gaveUp,
    /** Connections that kids hold now, including parked and detached ones. */
    held: accepted - done - cut - skipped - lost,
    states: countKidStates(kids.values()),
    /** Connections that wait in the backlogs or in the kids' queues. */
    waiting: waitingCount,
    /** RSS in bytes, of the parent and of all kids together. */
    rss: rssBytes,
    kidsRss: kidTotals.rss,
    /** CPUs used in the last second, by the parent and by all kids together. */
    load: cpuLoad,
    kidsLoad: kidTotals.load,
    /** How many more CPUs they would have used if any had been free. */
    missed: kidTotals.wait + runQueueShare,
    /** Request figures for the last second; undefined if no kid records requests. */
    requests,
  }
}

function mean(samples: readonly StatusSample[], select: (sample: StatusSample) => number): number {
  return samples.reduce((sum, sample) => sum + select(sample), 0) / samples.length
}

/**
 * Aggregates a minute: the last sample, with the peaks of `waiting` and `held` and the mean CPU
 * usage.
 */
function aggregateMinute(samples: readonly StatusSample[]): StatusSample {
  const findHighest = (name: 'waiting' | 'held') =>
    Math.max(...samples.map((sample) => sample[name]))
  return {
    ...(samples.at(-1) as StatusSample),
    waiting: findHighest('waiting'),
    held: findHighest('held'),
    load: mean(samples, ({ load }) => load),
    kidsLoad: mean(samples, ({ kidsLoad }) => kidsLoad),
    missed: mean(samples, ({ missed }) => missed),
  }
}
