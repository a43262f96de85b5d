/**
 * Counts the responses of the old and the new release during a canary, so that the core can reach a
 * verdict.
 */

import type { ReportedEffect } from '../../../core/events.js'
import type { KidNumber } from '../../../core/numbers.js'
import { isSideBySide } from '../../../core/rollout/rollout-record.js'
import { minStalledMs, overdueAfterMs, type ResponseCounts } from '../../../core/rollout/verdict.js'
import { escapeInvisible } from '../../../parent/kids/kid-output.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import { guard } from '../../../parent/reporting/guard.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import type { Entry } from '../entry.js'
import { countWaits, historyLength, type Outcomes } from '../outcomes.js'
import { countResponses, percentile, RequestSums } from './request-sums.js'

/**
 * At 200 requests per second, a broken release gets at most 5 more requests before the next sample.
 */
const checkIntervalMs = 25
const canaryIntervalMs = 100
/**
 * The history of a kid that has been idle for longer no longer reflects the health of its release.
 */
const maxHistoryAgeMs = 10_000

type Reading = Entry & { readonly outcomes: Outcomes }

/** A kid may write anything, but the sums must only grow. */
function growth(now: number, then = 0): number {
  return Math.max(0, now - then)
}

function growths(now: readonly number[], then: readonly number[] = []): number[] {
  return now.map((count, index) => growth(count, then[index]))
}

function addHistograms(one: readonly number[], other: readonly number[]): number[] {
  return other.map((count, index) => count + (one[index] ?? 0))
}

/** The requests of one release since the canary began. */
export class ReleaseSums extends RequestSums {
  readonly #counts = { received: 0, good: 0, failed: 0, neutral: 0 }
  #answeredWaits: number[] = []
  #abandonedWaits: number[] = []

  /** Adds the requests between two readings of a kid. */
  addChange(entry: Reading, previous: Reading | undefined): void {
    this.add({
      answers: growths(entry.answers, previous?.answers),
      durations: growths(entry.durations, previous?.durations),
      sum: growth(entry.sum, previous?.sum),
    })
    const [now, then] = [entry.outcomes, previous?.outcomes]
    for (const name of ['received', 'good', 'failed', 'neutral'] as const)
      this.#counts[name] += growth(now[name], then?.[name])
    this.#answeredWaits = addHistograms(this.#answeredWaits, growths(now.answered, then?.answered))
    this.#abandonedWaits = addHistograms(
      this.#abandonedWaits,
      growths(now.abandoned, then?.abandoned),
    )
  }

  /** Adds a kid's last responses from before the canary began. */
  addHistory({ good, failed, neutral, recentlyFailed }: Outcomes): void {
    const count = Math.min(historyLength, good + failed + neutral)
    const failedCount = Math.min(count, recentlyFailed)
    this.#counts.received += count
    this.#counts.failed += failedCount
    // The history records only whether each request failed.
    this.#counts.good += count - failedCount
  }

  /** `kids` are the current readings, which have the requests that are still waiting. */
  responses(kids: readonly Reading[], overdueMs: number): ResponseCounts {
    const { received, good, failed, neutral } = this.#counts
    const waiting = kids.map(({ outcomes }) => outcomes.waiting).reduce(addHistograms, [])
    const timedOut = countWaits(this.#abandonedWaits, overdueMs)
    const overdue = countWaits(waiting, overdueMs)
    return {
      // Some of them may have arrived before the canary began.
      requests: Math.max(received, good + failed + neutral + timedOut + overdue),
      good,
      failed,
      neutral,
      late: countWaits(this.#answeredWaits, overdueMs),
      timedOut,
      overdue,
      stalled: countWaits(waiting, Math.max(overdueMs, minStalledMs)),
    }
  }
}

export class CanarySampler implements ParentFeature {
  /** Undefined unless a canary is running. */
  sums: { readonly fresh: ReleaseSums; readonly old: ReleaseSums } | undefined
  readonly #server: ServerView
  readonly #readEntry: (kid: KidNumber) => Reading | undefined
  /** The last reading of each kid's entry. */
  readonly #entries = new Map<KidNumber, Reading>()
  #isCounting = false
  /** Requests of the new release that went wrong. */
  #examples = { failed: '', waiting: '' }
  /** The old kids' median response time before the canary, for use until they respond again. */
  #earlierMedianMs = 0
  #earlierFailureRate = 0
  #timer: NodeJS.Timeout | undefined

  constructor(server: ServerView, read: (kid: KidNumber) => Reading | undefined) {
    this.#server = server
    this.#readEntry = read
  }

  /** Reports recent traffic, which determines whether the reload gets a check. */
  prepare(operation: 'reload' | 'upgrade'): undefined {
    const { parent } = this.#server
    if (operation === 'reload' && parent !== undefined) reportTraffic(parent, this.#readAll(parent))
  }

  onEvent(event: ReportedEffect): void {
    if (event.type === 'canaryBegan') this.#startSampling()
    else if (event.type === 'up') this.#sample()
    else if (event.type === 'gone') this.#entries.delete(event.kid)
  }

  /** Takes a last sample while the dead kid's entry still exists. */
  ended(): void {
    this.#sample()
  }

  close(): void {
    clearInterval(this.#timer)
    this.sums = undefined
    this.#entries.clear()
  }

  #startSampling(): void {
    this.close()
    const { parent } = this.#server
    const canary = parent?.state.rollout?.canary
    if (parent === undefined || canary === undefined) return
    this.sums = { fresh: new ReleaseSums(), old: new ReleaseSums() }
    this.#isCounting = false
    this.#examples = { failed: '', waiting: '' }
    this.#earlierFailureRate = 0
    const earlier = new RequestSums()
    for (const [kid, entry] of this.#readAll(parent)) {
      this.#entries.set(kid, entry)
      earlier.add(entry)
      const isRecent =
        performance.timeOrigin + performance.now() - entry.lastEndedAt < maxHistoryAgeMs
      if (!isRecent) continue
      const failureRate = entry.outcomes.recentlyFailed / historyLength
      this.#earlierFailureRate = Math.max(this.#earlierFailureRate, failureRate)
      // If the old kids drain first, they may send no more responses to compare with.
      if (!isSideBySide(parent.state)) this.sums.old.addHistory(entry.outcomes)
    }
    this.#earlierMedianMs = percentile(0.5, earlier) ?? 0
    const intervalMs = canary.durationMs === 0 ? checkIntervalMs : canaryIntervalMs
    const sample = guard(this.#server.log, 'sampling the canary', () => this.#sample())
    this.#timer = setInterval(sample, intervalMs).unref()
  }

  #sample(): void {
    const { parent } = this.#server
    const { sums } = this
    if (sums === undefined) return
    const { canary, generation } = parent?.state.rollout ?? {}
    if (parent === undefined || canary === undefined || generation === undefined) {
      this.close()
      return
    }
    const entries = this.#readAll(parent, generation)
    const readings = { fresh: [] as Reading[], old: [] as Reading[] }
    let busiest = { kid: undefined as KidNumber | undefined, count: 0 }
    for (const [kid, entry] of entries) {
      const previous = this.#entries.get(kid)
      this.#entries.set(kid, entry)
      const release = parent.state.kids.get(kid)?.generation === generation ? 'fresh' : 'old'
      const count = countResponses(entry) - (previous === undefined ? 0 : countResponses(previous))
      sums[release].addChange(entry, previous)
      readings[release].push(entry)
      if (release === 'fresh') this.#recordNewRelease(entry)
      else if (count > busiest.count) busiest = { kid, count }
    }
    reportTraffic(parent, entries)
    if (!this.#isCounting) return
    const overdueMs = overdueAfterMs(
      percentile(0.5, sums.old) ?? this.#earlierMedianMs,
      parent.state.settings.timeScale,
    )
    const fresh = sums.fresh.responses(readings.fresh, overdueMs)
    const isMostlyWaiting = fresh.timedOut + fresh.overdue > fresh.failed
    parent.dispatch({
      type: 'responses',
      generation,
      fresh,
      old: sums.old.responses(readings.old, overdueMs),
      earlierFailureRate: this.#earlierFailureRate,
      failingPath: escapeInvisible(this.#examples[isMostlyWaiting ? 'waiting' : 'failed']),
      busiestOld: busiest.kid,
    })
  }

  #recordNewRelease({ outcomes }: Reading): void {
    this.#isCounting = true
    this.#examples.failed = outcomes.lastFailed || this.#examples.failed
    this.#examples.waiting = outcomes.lastWaiting || this.#examples.waiting
  }

  /** Skips kids that are still warming up, and draining kids of an earlier canary. */
  #readAll({ state }: ParentView, checkedGeneration?: number): Map<KidNumber, Reading> {
    const entries = new Map<KidNumber, Reading>()
    for (const { number, slots, isCanary, generation } of state.kids.values()) {
      if (slots === 0 || (isCanary && generation !== checkedGeneration)) continue
      const entry = this.#readEntry(number)
      if (entry !== undefined) entries.set(number, entry)
    }
    return entries
  }
}

function reportTraffic(parent: ParentView, entries: ReadonlyMap<KidNumber, Reading>): void {
  let lastEndedAt = 0
  let responses = 0
  for (const entry of entries.values()) {
    lastEndedAt = Math.max(lastEndedAt, entry.lastEndedAt)
    responses += countResponses(entry)
  }
  const lastAt = Math.min(performance.now(), lastEndedAt - performance.timeOrigin)
  if (responses > 0) parent.dispatch({ type: 'traffic', lastAt, responses })
}
