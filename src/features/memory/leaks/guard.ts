/**
 * `leakGuard`: replaces a growing kid before it runs out of heap or meets the OOM killer, and names
 * what it has leaked.
 *
 * A kid is sampled from its first high reading that is a rise. If a later rise is near the limit,
 * the kid is asked for a profile, which forces a major collection. So garbage and finished requests
 * are gone, and only growth that is still there gets the kid replaced.
 */

import { setTimeout as delay } from 'node:timers/promises'
import { formatBytes } from '../../../common/format.js'
import type { LogEvent } from '../../../common/log-events.js'
import type { ReportedEffect } from '../../../core/events.js'
import type { KidNumber } from '../../../core/id-types.js'
import { isExiting } from '../../../core/kids/kid-states.js'
import { isFrozen } from '../../../core/pool/freeze.js'
import { replacesInPlace } from '../../../core/rollout/strategies.js'
import { isClusterWorker } from '../../../core/units/members.js'
import { usesBuiltinKid } from '../../../options/serve-target.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import type { KidLeaks, LeakReport } from '../../../parent/reporting/feature-stats.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { lowestMemoryLimit, type MemoryLimit } from '../../../system/processes/memory-limit.js'
import { anonymousBytes } from '../../../system/processes/process-memory.js'
import { ReplacementBackoff } from '../backoff.js'
import type { HeapProfile, HeapReading } from '../protocol.js'
import { describeMemoryGrowth, listMemoryGrowth } from './describe-growth.js'
import {
  estimateSuccessorBytes,
  highMemoryShare,
  isConfirmedGrowth,
  isFillingAvailableMemory,
  isHeapNearLimit,
  isMemoryNearLimit,
  type LeakContext,
  totalGrowthBytes,
} from './rules.js'
import { WatchedKid } from './watched-kid.js'

/**
 * While memory is plentiful, it is read only as often as growth at this rate could make it high.
 */
const maxGrowthBytesPerMs = 500_000
const maxCheckIntervalMs = 30_000
/** How long a draining kid's memory is expected to come back, before the next kid is judged. */
const drainWaitMs = 3_000
/** How long a kid may take to answer `ctl leaks`. */
const profileTimeoutMs = 15_000
/** How long the status shows a leak, unless a reload comes first. */
const reportLifetimeMs = 24 * 3_600_000

export class LeakGuard {
  readonly #server: ServerView
  readonly #kids = new Map<KidNumber, WatchedKid>()
  #nextMemoryCheckAt = 0
  /** What is known about the current generation. There is no backoff once it has cost a crash. */
  #generationState = newGenerationState(1)

  constructor(server: ServerView) {
    this.#server = server
  }

  /** The last leak of the current generation. */
  get report(): LeakReport | undefined {
    const { report } = this.#generationState
    return report && Date.now() - report.at < reportLifetimeMs ? report : undefined
  }

  onEvent(parent: ParentView, event: ReportedEffect): void {
    if (event.type === 'up') {
      this.#watchKid(parent, event.kid)
      this.#replaceNextLeakingKid(parent)
    } else if (event.type === 'heap') {
      const kid = this.#kids.get(event.kid)
      const reading = kid?.receiveHeapStatus(event.text)
      if (kid !== undefined && reading !== undefined) this.#checkHeap(parent, kid, reading)
    } else if (event.type === 'gone') {
      this.#kids.get(event.kid)?.resolveProfileRequests(undefined)
      this.#kids.delete(event.kid)
    }
  }

  /** A kid that was left near its limit has died, so replacements do help this app. */
  onKidEnded(parent: ParentView, number: KidNumber): void {
    const kid = parent.state.kids.get(number)
    const isCurrent = kid?.generation === this.#generationState.number && kid.replaceReason === ''
    if (isCurrent && this.#kids.get(number)?.wasExemptByBackoff)
      this.#generationState.backoff = undefined
  }

  onTick(parent: ParentView): void {
    const { current } = parent.state.generations
    if (current !== this.#generationState.number)
      this.#generationState = newGenerationState(current)
    const now = performance.now()
    for (const kid of this.#kids.values()) kid.stopSamplingIfDue(now)
    if (this.#kids.size > 0 && now >= this.#nextMemoryCheckAt) this.#checkMemory(parent, now)
    this.#replaceNextLeakingKid(parent)
  }

  /** Samples a kid that grows toward `maxRss`. */
  recordRss(number: KidNumber, used: number, limit: number): void {
    if (used < highMemoryShare * limit) return
    this.#kids
      .get(number)
      ?.recordHighReading('maxRss', { used, limit, initial: used }, performance.now())
  }

  /** Names the leak of a kid that is being replaced for `maxRss`, if it was sampled. */
  explainRssGrowth(number: KidNumber): void {
    this.#kids.get(number)?.requestProfile((profile) => {
      if (profile !== undefined && listMemoryGrowth(profile).length > 0)
        this.#logLeak('info', 'memory.max_rss_reached', number, 'has reached maxRss', profile)
    })
  }

  /** Samples one kid or all of them, for `ctl leaks`. Kids that cannot be sampled are left out. */
  async sampleLeaks(only: KidNumber | undefined, durationMs: number): Promise<KidLeaks[]> {
    const kids = [...this.#kids.values()].filter(({ number }) => (only ?? number) === number)
    if (kids.length === 0) return []
    for (const kid of kids) kid.keepSamplingUntil(performance.now() + durationMs + profileTimeoutMs)
    await delay(durationMs, undefined, { ref: false })
    const results: KidLeaks[] = []
    // One at a time, because each profile pauses its kid.
    for (const [index, kid] of kids.entries()) {
      for (const later of kids.slice(index))
        later.keepSamplingUntil(performance.now() + 2 * profileTimeoutMs)
      const profile = await new Promise<HeapProfile | undefined>((resolve) => {
        setTimeout(resolve, profileTimeoutMs, undefined).unref()
        if (this.#kids.has(kid.number)) kid.requestProfile(resolve)
        else resolve(undefined)
      })
      results.push({
        kid: kid.number,
        sample: profile && {
          seconds: Math.round(profile.durationMs / 1_000),
          heapUsed: profile.reading.used,
          heapLimit: profile.reading.limit,
          growth: listMemoryGrowth(profile),
        },
      })
    }
    return results
  }

  #watchKid(parent: ParentView, number: KidNumber): void {
    const { generation, upAt = 0 } = parent.state.kids.get(number) ?? {}
    const { pid, spawnedAt = upAt } = parent.processOf(number) ?? {}
    if (generation === undefined || pid === undefined) return
    const { leakGuard, serves } = parent.optionsOfGeneration(generation)
    if (leakGuard === 'off' || !usesBuiltinKid(serves)) return
    const start = { number, upAt, startupMs: upAt - spawnedAt, initialBytes: anonymousBytes(pid) }
    this.#kids.set(number, new WatchedKid(start, (command) => parent.sendCommand(command, number)))
  }

  #checkHeap(parent: ParentView, kid: WatchedKid, reading: HeapReading): void {
    if (!isReplaceable(parent, kid) || !kid.recordHighReading('heap', reading, performance.now()))
      return
    if (!isHeapNearLimit(reading, leakContextOf(parent, kid)) || this.#isExemptByBackoff(kid))
      return
    kid.requestProfile((profile) => {
      if (profile === undefined || !isConfirmedGrowth(profile.heap, reading.limit)) return
      if (!isHeapNearLimit(profile.reading, leakContextOf(parent, kid))) return
      this.#markForReplacement(parent, kid, 'heap', profile.reading, profile)
    })
  }

  #checkMemory(parent: ParentView, now: number): void {
    const memory = lowestMemoryLimit()
    const untilHighMs = memory
      ? (highMemoryShare * memory.limit - memory.used) / maxGrowthBytesPerMs
      : maxCheckIntervalMs
    this.#nextMemoryCheckAt = now + Math.min(untilHighMs, maxCheckIntervalMs)
    if (memory === undefined || untilHighMs > 0 || this.#isWaitingForFreedMemory(parent, now))
      return
    // The workers of a unit count too, because each of them grows.
    const share = memory.limit / this.#kids.size
    const growing = [...this.#kids.values()].flatMap((kid) => {
      const { initialBytes } = kid
      const pid = isReplaceable(parent, kid) ? parent.pidOf(kid.number) : undefined
      const currentBytes = pid === undefined ? undefined : anonymousBytes(pid)
      if (currentBytes === undefined || initialBytes === undefined) return []
      if (!isFillingAvailableMemory(memory, { currentBytes, initialBytes }, this.#kids.size))
        return []
      const hasRisen = kid.recordHighReading(
        'memory',
        { used: currentBytes, limit: share, initial: initialBytes },
        now,
      )
      return hasRisen ? [{ kid, currentBytes, initialBytes }] : []
    })
    const [largest] = growing.sort((a, b) => b.currentBytes - a.currentBytes)
    if (largest === undefined) return
    const { kid } = largest
    if (
      !isMemoryNearLimit(memory, largest, leakContextOf(parent, kid)) ||
      this.#isExemptByBackoff(kid)
    )
      return
    kid.requestProfile((profile) => {
      if (profile !== undefined && isConfirmedGrowth(totalGrowthBytes(profile), 2 * share))
        this.#markForReplacement(parent, kid, 'memory', memory, profile)
    })
  }

  /** Whether a replaced kid is about to free its memory. */
  #isWaitingForFreedMemory({ state }: ParentView, now: number): boolean {
    return [...this.#kids.values()].some(({ number, confirmedLeak }) => {
      const kid = confirmedLeak && state.kids.get(number)
      return kid !== undefined && (!isExiting(kid) || now - kid.since < drainWaitMs)
    })
  }

  /** Whether the backoff exempts a kid that is near a limit. */
  #isExemptByBackoff(kid: WatchedKid): boolean {
    kid.wasExemptByBackoff =
      this.#generationState.backoff?.doesLimitApply(kid.upAt, performance.now()) === false
    return kid.wasExemptByBackoff
  }

  #markForReplacement(
    parent: ParentView,
    kid: WatchedKid,
    resource: 'heap' | 'memory',
    { used, limit }: MemoryLimit,
    profile: HeapProfile,
  ): void {
    if (!isReplaceable(parent, kid)) return
    const usage = `${formatBytes(used)} of ${formatBytes(limit)}`
    kid.confirmedLeak = { resource, reason: `leakGuard: ${resource} at ${usage}` }
    this.#logLeak(
      'warn',
      'memory.running_out',
      kid.number,
      `is running out of ${resource} (${usage} in use)`,
      profile,
    )
    const graceMs =
      this.#generationState.backoff?.recordReplacement(kid.upAt, performance.now()) ?? 0
    if (graceMs > 0) {
      const limitName = resource === 'heap' ? '--max-old-space-size' : 'the memory limit'
      this.#server.log.warn(
        { event: 'memory.leak_guard_backoff', kid: kid.number, graceMs },
        `kids keep running out of ${resource} right after their start: new kids are left alone for their first ${graceMs / 1_000} s, but consider raising ${limitName}`,
      )
    }
    this.#replaceNextLeakingKid(parent)
  }

  #logLeak(
    level: 'info' | 'warn',
    event: LogEvent,
    kid: KidNumber,
    what: string,
    profile: HeapProfile,
  ): void {
    const growth = describeMemoryGrowth(profile)
    this.#generationState.report = { at: Date.now(), kid, growth }
    this.#server.log[level]({ event, kid }, `kid ${kid} ${what}; ${growth}`)
  }

  /** Replaces one condemned kid, unless another still waits for its successor. */
  #replaceNextLeakingKid(parent: ParentView): void {
    const { kids, settings } = parent.state
    const waiting = [...this.#kids.values()].filter(({ number, confirmedLeak }) => {
      const kid = confirmedLeak && kids.get(number)
      return kid !== undefined && !isExiting(kid)
    })
    const [next] = waiting
    if (next?.confirmedLeak === undefined) return
    if (waiting.some(({ number }) => kids.get(number)?.replaceReason !== '')) return
    const { resource, reason } = next.confirmedLeak
    const needsRoom = resource === 'memory' && !replacesInPlace(settings)
    const memory = needsRoom ? lowestMemoryLimit() : undefined
    const isFull =
      memory && memory.limit - memory.used < estimateSuccessorBytes(next.initialBytes ?? 0)
    // The core may refuse. Then this is repeated every second.
    parent.dispatch({
      type: 'recycle',
      kid: next.number,
      reason,
      urgency: isFull ? 'drain first' : 'now',
    })
    const isPoolFrozen = isFrozen(parent.state)
    if (++next.recycleAttempts !== 3 || !(isFull || isPoolFrozen)) return
    const why = isPoolFrozen
      ? 'the pool is frozen'
      : 'its replacement does not fit into memory, and no other kid could serve meanwhile'
    this.#server.log.warn(
      { event: 'memory.replacement_blocked', kid: next.number },
      `kid ${next.number} is not replaced: ${why}`,
    )
  }
}

function newGenerationState(number: number) {
  return {
    number,
    backoff: new ReplacementBackoff() as ReplacementBackoff | undefined,
    report: undefined as LeakReport | undefined,
  }
}

/** Whether the kid could be replaced. With `autoRestart: 'off'`, that would run a job twice. */
function isReplaceable({ state }: ParentView, { number, confirmedLeak }: WatchedKid): boolean {
  const kid = state.kids.get(number)
  const isStaying = kid?.stage === 'up' && kid.replaceReason === '' && confirmedLeak === undefined
  return isStaying && state.settings.autoRestart !== 'off'
}

function countServingKids({ state }: ParentView): number {
  return [...state.kids.values()].filter((kid) => kid.stage === 'up' && !isClusterWorker(kid))
    .length
}

function leakContextOf(parent: ParentView, { startupMs, upAt }: WatchedKid): LeakContext {
  return { kidCount: countServingKids(parent), startupMs, ageMs: performance.now() - upAt }
}
