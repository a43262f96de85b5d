/**
 * Counts the responses of the old and the new release during a canary, so that the core can reach a
 * verdict.
 */

import type { ReportedEffect } from '../../../../core/events.js'
import type { KidNumber } from '../../../../core/id-types.js'
import { hasBeenUp } from '../../../../core/kids/ending.js'
import { isSideBySideCheck } from '../../../../core/rollout/rollout-record.js'
import {
  minStalledMs,
  overdueAfterMs,
  type ResponseCounts,
} from '../../../../core/rollout/verdict.js'
import { escapeInvisibleCharacters } from '../../../../parent/kids/kid-output.js'
import type { ParentFeature } from '../../../../parent/loop/features.js'
import type { ParentView } from '../../../../parent/loop/parent-view.js'
import { withErrorLogging } from '../../../../parent/reporting/error-logging.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import { type ScoreboardEntry, steadyNow } from '../entry.js'
import {
  countWaitsLongerThan,
  maxHistoryAgeMs,
  type OutcomeRecord,
  responseHistoryLength,
} from '../outcomes.js'
import { addHistograms, countResponses, percentile, RequestTotals } from './request-totals.js'

/**
 * At 200 requests per second, a broken release gets at most 5 more requests before the next sample.
 */
const checkIntervalMs = 25
const canaryIntervalMs = 100

type KidReading = ScoreboardEntry & { readonly outcomes: OutcomeRecord }

/** A kid may write anything, but the sums must only grow. */
function counterIncrease(now: number, then = 0): number {
  return Math.max(0, now - then)
}

function counterIncreases(now: readonly number[], then: readonly number[] = []): number[] {
  return now.map((count, index) => counterIncrease(count, then[index]))
}

/** The requests of one release since the canary began. */
export class ReleaseTotals extends RequestTotals {
  readonly #requestCounts = {
    received: 0,
    good: 0,
    failed: 0,
    neutral: 0,
    streams: 0,
    endedStreams: 0,
  }
  #answeredWaits: number[] = []
  #abandonedWaits: number[] = []

  /** Adds the requests between two readings of a kid. */
  addReadingDelta(entry: KidReading, previous: KidReading | undefined): void {
    this.add({
      countsByStatusClass: counterIncreases(
        entry.countsByStatusClass,
        previous?.countsByStatusClass,
      ),
      durationHistogram: counterIncreases(entry.durationHistogram, previous?.durationHistogram),
      totalDurationMs: counterIncrease(entry.totalDurationMs, previous?.totalDurationMs),
    })
    const [now, then] = [entry.outcomes, previous?.outcomes]
    const counts = this.#requestCounts
    for (const name of Object.keys(counts) as (keyof typeof counts)[])
      counts[name] += counterIncrease(now[name], then?.[name])
    this.#answeredWaits = addHistograms(
      this.#answeredWaits,
      counterIncreases(now.answered, then?.answered),
    )
    this.#abandonedWaits = addHistograms(
      this.#abandonedWaits,
      counterIncreases(now.abandoned, then?.abandoned),
    )
  }

  /** Adds a kid's last responses from before the canary began. */
  addEarlierResponses({ good, failed, neutral, recentlyFailed }: OutcomeRecord): void {
    const count = Math.min(responseHistoryLength, good + failed + neutral)
    const failedCount = Math.min(count, recentlyFailed)
    this.#requestCounts.received += count
    this.#requestCounts.failed += failedCount
    // The history records only whether each request failed.
    this.#requestCounts.good += count - failedCount
  }

  /** `kids` are the current readings, which have the requests that are still waiting. */
  toResponseCounts(kids: readonly KidReading[], overdueMs: number): ResponseCounts {
    const { received, good: succeeded, failed, neutral: intentional5xx } = this.#requestCounts
    const unfinished = Math.max(0, this.#requestCounts.streams - this.#requestCounts.endedStreams)
    const waiting = kids.map(({ outcomes }) => outcomes.waiting).reduce(addHistograms, [])
    const timedOut = countWaitsLongerThan(this.#abandonedWaits, overdueMs)
    const overdue = countWaitsLongerThan(waiting, overdueMs)
    return {
      // Some of them may have arrived before the canary began.
      requests: Math.max(
        received,
        succeeded + failed + intentional5xx + unfinished + timedOut + overdue,
      ),
      succeeded,
      failed,
      intentional5xx,
      unfinished,
      answeredLate: countWaitsLongerThan(this.#answeredWaits, overdueMs),
      timedOut,
      overdue,
      stalled: countWaitsLongerThan(waiting, Math.max(overdueMs, minStalledMs)),
    }
  }
}

export class CanarySampler implements ParentFeature {
  /** Undefined unless a canary is running. */
  releaseTotals: { readonly candidate: ReleaseTotals; readonly old: ReleaseTotals } | undefined
  readonly #server: ServerView
  readonly #readEntry: (kid: KidNumber) => KidReading | undefined
  /** The last reading of each kid's entry. */
  readonly #lastReadings = new Map<KidNumber, KidReading>()
  #isCounting = false
  /** Requests of the new release that went wrong. */
  #exampleRequests = { failed: '', waiting: '' }
  /** The old kids' median response time before the canary, for use until they respond again. */
  #baselineMedianMs = 0
  #baselineFailureRate = 0
  #sampleTimer: NodeJS.Timeout | undefined

  constructor(server: ServerView, read: (kid: KidNumber) => KidReading | undefined) {
    this.#server = server
    this.#readEntry = read
  }

  /** Reports recent traffic, which determines whether the reload gets a check. */
  prepareChange(operation: 'reload' | 'upgrade'): undefined {
    const { parent } = this.#server
    if (operation === 'reload' && parent !== undefined)
      reportTraffic(parent, this.#readAllKids(parent))
  }

  onEvent(event: ReportedEffect): void {
    if (event.type === 'canaryBegan') this.#startSampling()
    else if (event.type === 'up') this.#takeSample()
    else if (event.type === 'gone') this.#lastReadings.delete(event.kid)
  }

  /** Takes a last sample while the dead kid's entry still exists. */
  onKidExit(): void {
    this.#takeSample()
  }

  close(): void {
    clearInterval(this.#sampleTimer)
    this.releaseTotals = undefined
    this.#lastReadings.clear()
  }

  #startSampling(): void {
    this.close()
    const { parent } = this.#server
    const canary = parent?.state.rollout?.canary
    if (parent === undefined || canary === undefined) return
    this.releaseTotals = { candidate: new ReleaseTotals(), old: new ReleaseTotals() }
    this.#isCounting = false
    this.#exampleRequests = { failed: '', waiting: '' }
    this.#baselineFailureRate = 0
    const earlier = new RequestTotals()
    for (const [kid, entry] of this.#readAllKids(parent)) {
      this.#lastReadings.set(kid, entry)
      earlier.add(entry)
      const isRecent = steadyNow() - entry.lastEndedAt < maxHistoryAgeMs
      if (!isRecent) continue
      const failureRate = entry.outcomes.recentlyFailed / responseHistoryLength
      this.#baselineFailureRate = Math.max(this.#baselineFailureRate, failureRate)
      // If the old kids drain first, they may send no more responses to compare with.
      if (!isSideBySideCheck(parent.state))
        this.releaseTotals.old.addEarlierResponses(entry.outcomes)
    }
    this.#baselineMedianMs = percentile(0.5, earlier) ?? 0
    const intervalMs = canary.durationMs === 0 ? checkIntervalMs : canaryIntervalMs
    const sample = withErrorLogging(this.#server.log, 'sampling the canary', () =>
      this.#takeSample(),
    )
    this.#sampleTimer = setInterval(sample, intervalMs).unref()
  }

  #takeSample(): void {
    const { parent } = this.#server
    const { releaseTotals } = this
    if (releaseTotals === undefined) return
    const { canary, generation } = parent?.state.rollout ?? {}
    if (parent === undefined || canary === undefined || generation === undefined) {
      this.close()
      return
    }
    const entries = this.#readAllKids(parent, generation)
    const readings = { candidate: [] as KidReading[], old: [] as KidReading[] }
    let busiest = { kid: undefined as KidNumber | undefined, count: 0 }
    for (const [kid, entry] of entries) {
      const previous = this.#lastReadings.get(kid)
      this.#lastReadings.set(kid, entry)
      const release = parent.state.kids.get(kid)?.generation === generation ? 'candidate' : 'old'
      const count = countResponses(entry) - (previous === undefined ? 0 : countResponses(previous))
      releaseTotals[release].addReadingDelta(entry, previous)
      readings[release].push(entry)
      if (release === 'candidate') this.#recordNewRelease(entry)
      else if (count > busiest.count) busiest = { kid, count }
    }
    reportTraffic(parent, entries)
    if (!this.#isCounting) return
    const overdueMs = overdueAfterMs(
      percentile(0.5, releaseTotals.old) ?? this.#baselineMedianMs,
      parent.state.settings.timeScale,
    )
    const candidate = releaseTotals.candidate.toResponseCounts(readings.candidate, overdueMs)
    const isMostlyWaiting = candidate.timedOut + candidate.overdue > candidate.failed
    parent.dispatch({
      type: 'responses',
      generation,
      candidate,
      old: releaseTotals.old.toResponseCounts(readings.old, overdueMs),
      baselineFailureRate: this.#baselineFailureRate,
      failingPath: escapeInvisibleCharacters(
        this.#exampleRequests[isMostlyWaiting ? 'waiting' : 'failed'],
      ),
      busiestOldKid: busiest.kid,
    })
  }

  #recordNewRelease({ outcomes }: KidReading): void {
    this.#isCounting = true
    this.#exampleRequests.failed = outcomes.lastFailed || this.#exampleRequests.failed
    this.#exampleRequests.waiting = outcomes.lastWaiting || this.#exampleRequests.waiting
  }

  /** Skips kids that are still warming up, and draining kids of an earlier canary. */
  #readAllKids({ state }: ParentView, checkedGeneration?: number): Map<KidNumber, KidReading> {
    const entries = new Map<KidNumber, KidReading>()
    for (const [number, kid] of state.kids) {
      if (!hasBeenUp(kid) || (kid.isCanary && kid.generation !== checkedGeneration)) continue
      const entry = this.#readEntry(number)
      if (entry !== undefined) entries.set(number, entry)
    }
    return entries
  }
}

function reportTraffic(parent: ParentView, entries: ReadonlyMap<KidNumber, KidReading>): void {
  let lastEndedAt = 0
  let responses = 0
  for (const entry of entries.values()) {
    lastEndedAt = Math.max(lastEndedAt, entry.lastEndedAt)
    responses += countResponses(entry)
  }
  const lastAt = Math.min(performance.now(), lastEndedAt - performance.timeOrigin)
  if (responses > 0) parent.dispatch({ type: 'traffic', lastAt, responses })
}
