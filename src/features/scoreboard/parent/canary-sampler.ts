/**
 * Counts the responses of the old and the new release during a canary, so that the core can reach a
 * verdict.
 */

import type { ReportedEffect } from '../../../core/events.js'
import type { KidNumber } from '../../../core/numbers.js'
import { isSideBySide } from '../../../core/rollout/rollout-record.js'
import type { ResponseCounts } from '../../../core/rollout/verdict.js'
import { escapeInvisible } from '../../../parent/kids/kid-output.js'
import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import { guard } from '../../../parent/reporting/guard.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { type Entry, historyLength } from '../entry.js'
import { countResponses, RequestSums } from './request-sums.js'

/**
 * At 200 requests per second, a broken release gets at most 5 more requests before the next sample.
 */
const checkIntervalMs = 25
const canaryIntervalMs = 100
/**
 * The history of a kid that has been idle for longer no longer reflects the health of its release.
 */
const maxHistoryAgeMs = 10_000

/** The responses of one release since the canary began. */
export class ReleaseSums extends RequestSums {
  #status500Count = 0
  #status503Count = 0

  /** Adds the responses between two readings of a kid's entry. */
  addChange(entry: Entry, previous: Entry | undefined): void {
    // A kid may write anything, but the sums must only grow.
    const growth = (now: number, then = 0) => Math.max(0, now - then)
    this.add({
      answers: entry.answers.map((count, index) => growth(count, previous?.answers[index])),
      durations: entry.durations.map((count, index) => growth(count, previous?.durations[index])),
      sum: growth(entry.sum, previous?.sum),
    })
    this.#status500Count += growth(entry.status500, previous?.status500)
    this.#status503Count += growth(entry.status503, previous?.status503)
  }

  /** Adds a kid's last responses from before the canary began. */
  addHistory(entry: Entry): void {
    const count = Math.min(historyLength, countResponses(entry))
    const failedCount = Math.min(count, entry.recent500)
    // The history records only whether each status was 500.
    this.add({ answers: [0, count - failedCount, 0, 0, failedCount], durations: [], sum: 0 })
    this.#status500Count += failedCount
  }

  get responses(): ResponseCounts {
    const requests = Math.floor(countResponses(this))
    const errors = Math.floor(Math.max(0, (this.answers[4] ?? 0) - this.#status503Count))
    // The entry may have been read between the kid's updates of two counters.
    return { requests, errors, status500: Math.min(errors, Math.floor(this.#status500Count)) }
  }
}

export class CanarySampler implements ParentFeature {
  /** Undefined unless a canary is running. */
  sums: { readonly fresh: ReleaseSums; readonly old: ReleaseSums } | undefined
  readonly #server: ServerView
  readonly #readEntry: (kid: KidNumber) => Entry | undefined
  /** The last reading of each kid's entry. */
  readonly #entries = new Map<KidNumber, Entry>()
  #isCounting = false
  #failingPath = ''
  #timer: NodeJS.Timeout | undefined

  constructor(server: ServerView, read: (kid: KidNumber) => Entry | undefined) {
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
    this.#failingPath = ''
    for (const [kid, entry] of this.#readAll(parent)) {
      this.#entries.set(kid, entry)
      // If the old kids drain first, they may send no more responses to compare with.
      const isRecent =
        performance.timeOrigin + performance.now() - entry.lastEndedAt < maxHistoryAgeMs
      if (!isSideBySide(parent.state) && isRecent) this.sums.old.addHistory(entry)
    }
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
    let busiest = { kid: undefined as KidNumber | undefined, count: 0 }
    for (const [kid, entry] of entries) {
      const previous = this.#entries.get(kid)
      this.#entries.set(kid, entry)
      const isFresh = parent.state.kids.get(kid)?.generation === generation
      const count = countResponses(entry) - (previous === undefined ? 0 : countResponses(previous))
      sums[isFresh ? 'fresh' : 'old'].addChange(entry, previous)
      if (isFresh) this.#recordNewRelease(entry)
      else if (count > busiest.count) busiest = { kid, count }
    }
    reportTraffic(parent, entries)
    if (!this.#isCounting) return
    parent.dispatch({
      type: 'responses',
      generation,
      fresh: sums.fresh.responses,
      old: sums.old.responses,
      failingPath: this.#failingPath,
      busiestOld: busiest.kid,
    })
  }

  #recordNewRelease({ failed }: Entry): void {
    this.#isCounting = true
    const lastFailure = failed.filter(({ status }) => status !== 503).at(-1)
    if (lastFailure !== undefined) this.#failingPath = escapeInvisible(lastFailure.text)
  }

  /** Skips kids that are still warming up, and draining kids of an earlier canary. */
  #readAll({ state }: ParentView, checkedGeneration?: number): Map<KidNumber, Entry> {
    const entries = new Map<KidNumber, Entry>()
    for (const { number, slots, isCanary, generation } of state.kids.values()) {
      if (slots === 0 || (isCanary && generation !== checkedGeneration)) continue
      const entry = this.#readEntry(number)
      if (entry !== undefined) entries.set(number, entry)
    }
    return entries
  }
}

function reportTraffic(parent: ParentView, entries: ReadonlyMap<KidNumber, Entry>): void {
  let lastEndedAt = 0
  let responses = 0
  for (const entry of entries.values()) {
    lastEndedAt = Math.max(lastEndedAt, entry.lastEndedAt)
    responses += countResponses(entry)
  }
  const lastAt = Math.min(performance.now(), lastEndedAt - performance.timeOrigin)
  if (responses > 0) parent.dispatch({ type: 'traffic', lastAt, responses })
}
