/**
 * `leakGuard`: reports a kid whose heap keeps rising, replaces one that runs out of heap or memory,
 * and names what it has leaked.
 *
 * Nothing is predicted. A kid runs out if it is past a fixed mark and still rising, or if V8 would
 * have aborted it with a full heap. Its reserve then gives it the time to be sampled and drained.
 */

import { setTimeout as delay } from 'node:timers/promises'
import { formatBytes } from '../../../../common/format.js'
import type { LogEvent } from '../../../../common/log-events.js'
import type { ReportedEffect } from '../../../../core/events.js'
import type { KidNumber } from '../../../../core/id-types.js'
import { isExiting } from '../../../../core/kids/kid-states.js'
import { awaitsSuccessor } from '../../../../core/kids/recycling.js'
import { isFrozen } from '../../../../core/pool/freeze.js'
import { replacesInPlace } from '../../../../core/rollout/strategies.js'
import type { KidView } from '../../../../core/state-view.js'
import { listUpKids } from '../../../../core/units/members.js'
import { usesBuiltinKid } from '../../../../options/serve-target.js'
import type { ParentView } from '../../../../parent/loop/parent-view.js'
import type { KidLeaks, LeakReport } from '../../../../parent/reporting/feature-stats.js'
import type { ServerView } from '../../../../parent/server/server-view.js'
import type { HeapProfile, HeapReading, HeapReport } from '../../../../protocol/heap-reports.js'
import { lowestMemoryLimit, type MemoryLimit } from '../../../../system/processes/memory-limit.js'
import { anonymousBytes } from '../../../../system/processes/process-memory.js'
import { ReplacementBackoff } from '../backoff.js'
import { describeMemoryGrowth, listMemoryGrowth } from './describe-growth.js'
import {
  estimateSuccessorBytes,
  hasRoomOnReserve,
  heapGrowthBytes,
  highMemoryShare,
  isFillingAvailableMemory,
  isGrowth,
  isMemoryPastMark,
  isReserveLow,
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
/** When to take profiles of a kid that runs out of heap. A slow leak needs longer to show. */
const profileDelaysMs = [1_000, 5_000, 30_000]
/** With `reloadStep: 0`, new clients would wait too long for a request that is older than this. */
const maxRequestAgeMs = 1_000
/** How long the status shows a leak, unless a reload comes first. */
const reportLifetimeMs = 24 * 3_600_000

export class LeakGuard {
  readonly #server: ServerView
  readonly #kids = new Map<KidNumber, WatchedKid>()
  /** The last reading of each kid that is not up yet. It may have overtaken the status `idle`. */
  readonly #earlyReadings = new Map<KidNumber, HeapReading>()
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
      const reading = this.#earlyReadings.get(event.kid)
      if (reading !== undefined) this.onHeapReport(parent, event.kid, reading)
      this.#replaceNextLeakingKid(parent)
    } else if (event.type === 'gone') {
      this.#earlyReadings.delete(event.kid)
      const kid = this.#kids.get(event.kid)
      if (kid === undefined) return
      this.#kids.delete(event.kid)
      kid.profiler.close()
      if (!kid.isStayingOnReserve) this.#finishDiagnosis(parent, kid, undefined)
    }
  }

  onHeapReport(parent: ParentView, number: KidNumber, report: HeapReport): void {
    if (parent.state.kids.get(number)?.stage === 'killed') return
    const kid = this.#kids.get(number)
    if (report.type === 'heapProfile') kid?.profiler.resolveRequests(report)
    else if (kid === undefined) this.#earlyReadings.set(number, report)
    else this.#checkHeap(parent, kid, report)
  }

  /** A kid that was left past its mark has died, so replacements do help this app. */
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
    for (const kid of this.#kids.values()) {
      kid.profiler.onTick(now)
      this.#continueDiagnosis(parent, kid, now)
    }
    if (this.#kids.size > 0 && now >= this.#nextMemoryCheckAt) this.#checkMemory(parent, now)
    this.#replaceNextLeakingKid(parent)
  }

  /** Samples a kid that grows toward `maxRss`. */
  recordRss(number: KidNumber, used: number, limit: number): void {
    const kid = used < highMemoryShare * limit ? undefined : this.#kids.get(number)
    if (kid?.recordResidentBytes('maxRss', used, limit)) kid.sampleGrowth(performance.now())
  }

  /** Names the leak of a kid that is being replaced for `maxRss`, if it was sampled. */
  explainRssGrowth(number: KidNumber): void {
    this.#kids.get(number)?.profiler.requestProfile((profile) => {
      if (profile !== undefined && listMemoryGrowth(profile).length > 0)
        this.#logLeak('info', 'memory.max_rss_reached', number, 'has reached maxRss', profile)
    })
  }

  /** Samples one kid or all of them, for `ctl leaks`. Kids that cannot be sampled are left out. */
  async sampleLeaks(only: KidNumber | undefined, durationMs: number): Promise<KidLeaks[]> {
    const kids = [...this.#kids.values()].filter(({ number }) => (only ?? number) === number)
    if (kids.length === 0) return []
    const call = Symbol('ctl leaks')
    for (const { profiler } of kids) profiler.restart(call)
    await delay(durationMs, undefined, { ref: false })
    const results: KidLeaks[] = []
    // One at a time, because each profile pauses its kid.
    for (const { number, profiler } of kids) {
      const profile = await new Promise<HeapProfile | undefined>((resolve) =>
        profiler.requestProfile(resolve),
      )
      profiler.release(call)
      results.push({
        kid: number,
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
    const pid = parent.pidOf(number)
    if (generation === undefined || pid === undefined) return
    const { leakGuard, serves } = parent.optionsOfGeneration(generation)
    if (leakGuard === 'off' || !usesBuiltinKid(serves)) return
    const start = { number, upAt, initialBytes: anonymousBytes(pid) }
    this.#kids.set(number, new WatchedKid(start, (command) => parent.sendCommand(command, number)))
  }

  #checkHeap(parent: ParentView, kid: WatchedKid, reading: HeapReading): void {
    kid.recordReading(reading)
    const now = performance.now()
    if (kid.confirmedLeak !== undefined || kid.diagnosis !== undefined) {
      // The reserve may be low by now.
      this.#continueDiagnosis(parent, kid, now)
      this.#replaceNextLeakingKid(parent)
      return
    }
    const verdict = kid.heapTrend.recordReading(reading, now)
    const isPastMark = verdict === 'pastMark' && !isOnlyKid(parent) && isReplaceable(parent, kid)
    const isPastLimit = reading.isOnReserve && !kid.isStayingOnReserve
    if (isPastLimit || (isPastMark && !this.#isExemptByBackoff(kid))) {
      kid.diagnosis = { reading, profileTimes: profileDelaysMs.map((ms) => now + ms) }
      kid.profiler.acquire('limit')
    } else if (verdict === 'suspect') kid.sampleGrowth(now)
    else if (verdict !== undefined) this.#reportRisingHeap(kid, reading)
  }

  #reportRisingHeap(kid: WatchedKid, reading: HeapReading): void {
    const report = (profile: HeapProfile | undefined) => {
      const cause = profile
        ? describeMemoryGrowth(profile)
        : `it was not sampled: see preforkd ctl leaks ${kid.number}`
      this.#server.log.warn(
        { event: 'memory.heap_rising', kid: kid.number },
        `the heap of kid ${kid.number} keeps rising (${describeUsage(reading)} in use); ${cause}`,
      )
      kid.profiler.release('growth')
    }
    if (kid.isHeapTight && !kid.isStayingOnReserve) report(undefined)
    else kid.profiler.requestProfile(report)
  }

  /** Takes the next profile if it is due, or the last one if the reserve leaves no more time. */
  #continueDiagnosis(parent: ParentView, kid: WatchedKid, now: number): void {
    const { diagnosis, lastReading } = kid
    if (diagnosis?.profileTimes[0] === undefined || lastReading === undefined) return
    const isUrgent = kid.hasHadRoomOnReserve ? !kid.isStayingOnReserve : isReserveLow(lastReading)
    if (!isUrgent && now < diagnosis.profileTimes[0]) return
    diagnosis.profileTimes.splice(0, isUrgent ? diagnosis.profileTimes.length : 1)
    kid.profiler.requestProfile((profile) => {
      const isNamed = profile && isGrowth(heapGrowthBytes(profile), diagnosis.reading.limit)
      const isLast = diagnosis.profileTimes.length === 0
      const hasRoom = profile
        ? hasRoomOnReserve(profile.reading, kid.hasHadRoomOnReserve)
        : kid.isStayingOnReserve
      if (hasRoom && profile) this.#keepOnReserve(kid, profile)
      if (hasRoom && isLast) kid.endDiagnosis()
      if (!hasRoom && (isNamed || isLast)) this.#finishDiagnosis(parent, kid, profile)
    })
  }

  #keepOnReserve(kid: WatchedKid, profile: HeapProfile): void {
    if (kid.hasHadRoomOnReserve) return
    kid.hasHadRoomOnReserve = true
    // If it does leak, its next reading may leave no time to collect samples.
    kid.profiler.acquire('reserve')
    // After a spike, the freed pages look like native memory.
    const growth = describeMemoryGrowth({ ...profile, native: 0 })
    this.#server.log.warn(
      { event: 'memory.reserve_used', kid: kid.number },
      `kid ${kid.number} has needed its heap reserve (${describeUsage(profile.reading)} in use), so raise --max-old-space-size unless it leaks; ${growth}`,
    )
  }

  #finishDiagnosis(parent: ParentView, kid: WatchedKid, profile: HeapProfile | undefined): void {
    if (kid.diagnosis === undefined) return
    const { reading } = kid.hasHadRoomOnReserve && profile ? profile : kid.diagnosis
    kid.endDiagnosis()
    this.#confirmLeak(kid, 'heap', reading, profile)
    // Under node it would have crashed by now, so a new kid is no loss.
    if (!reading.isOnReserve) this.#recordReplacement(kid, 'heap')
    this.#replaceNextLeakingKid(parent)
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
      const isRising =
        isFillingAvailableMemory(memory, currentBytes - initialBytes, this.#kids.size) &&
        kid.recordResidentBytes('memory', currentBytes, share)
      return isRising ? [{ kid, currentBytes }] : []
    })
    const kid = growing.sort((a, b) => b.currentBytes - a.currentBytes)[0]?.kid
    if (kid === undefined) return
    const wasSampling = kid.profiler.isSampling
    for (const each of growing) each.kid.sampleGrowth(now)
    if (!isMemoryPastMark(memory, isOnlyKid(parent)) || this.#isExemptByBackoff(kid)) return
    kid.profiler.acquire('limit', kid.samplingEnd(now))
    if (!wasSampling) return
    // Resident memory includes garbage. Only growth that survives a collection counts.
    kid.profiler.requestProfile((profile) => {
      if (profile === undefined || !isGrowth(totalGrowthBytes(profile), 2 * share)) return
      if (!isReplaceable(parent, kid)) return
      this.#confirmLeak(kid, 'memory', memory, profile)
      this.#recordReplacement(kid, 'memory')
      this.#replaceNextLeakingKid(parent)
    })
  }

  /** Whether a replaced kid is about to free its memory. */
  #isWaitingForFreedMemory({ state }: ParentView, now: number): boolean {
    return [...this.#kids.values()].some(({ number, confirmedLeak }) => {
      const kid = confirmedLeak?.resource === 'memory' ? state.kids.get(number) : undefined
      return kid !== undefined && (!isExiting(kid) || now - kid.since < drainWaitMs)
    })
  }

  /** Whether the backoff exempts a kid that is past a mark. */
  #isExemptByBackoff(kid: WatchedKid): boolean {
    kid.wasExemptByBackoff =
      this.#generationState.backoff?.doesLimitApply(kid.upAt, performance.now()) === false
    return kid.wasExemptByBackoff
  }

  #confirmLeak(
    kid: WatchedKid,
    resource: 'heap' | 'memory',
    figures: MemoryLimit,
    profile: HeapProfile | undefined,
  ): void {
    const usage = describeUsage(figures)
    kid.confirmedLeak = { resource, reason: `leakGuard: ${resource} at ${usage}` }
    const what = `is running out of ${resource} (${usage} in use)`
    this.#logLeak('warn', 'memory.running_out', kid.number, what, profile)
  }

  #recordReplacement(kid: WatchedKid, resource: 'heap' | 'memory'): void {
    const graceMs =
      this.#generationState.backoff?.recordReplacement(kid.upAt, performance.now()) ?? 0
    if (graceMs === 0) return
    const limitName = resource === 'heap' ? '--max-old-space-size' : 'the memory limit'
    this.#server.log.warn(
      { event: 'memory.leak_guard_backoff', kid: kid.number, graceMs },
      `kids keep running out of ${resource} right after their start: new kids are left alone for their first ${graceMs / 1_000} s, but consider raising ${limitName}`,
    )
  }

  #logLeak(
    level: 'info' | 'warn',
    event: LogEvent,
    kid: KidNumber,
    what: string,
    profile: HeapProfile | undefined,
  ): void {
    const growth = profile ? describeMemoryGrowth(profile) : 'it has exited or is blocked'
    this.#generationState.report = { at: Date.now(), kid, growth }
    this.#server.log[level]({ event, kid }, `kid ${kid} ${what}; ${growth}`)
  }

  /** Replaces one leaking kid, unless another still waits for its successor. */
  #replaceNextLeakingKid(parent: ParentView): void {
    const { kids, settings } = parent.state
    if (settings.autoRestart === 'off') return
    const waiting = [...this.#kids.values()].filter(({ number, confirmedLeak }) => {
      const kid = confirmedLeak && kids.get(number)
      return kid !== undefined && !isExiting(kid)
    })
    const isMarked = ({ number }: WatchedKid) => awaitsSuccessor(kids.get(number) as KidView)
    const isBusy = waiting.some(isMarked)
    // A kid on its reserve cannot wait for the others.
    const next = waiting.find((kid) => !isMarked(kid) && (!isBusy || kid.lastReading?.isOnReserve))
    if (next?.confirmedLeak === undefined || wouldKeepClientsWaiting(parent, next)) return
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
  const isStaying = kid?.stage === 'up' && !awaitsSuccessor(kid) && confirmedLeak === undefined
  return isStaying && state.settings.autoRestart !== 'off'
}

/** A unit counts once, because it is replaced as a whole. */
function isOnlyKid({ state }: ParentView): boolean {
  return listUpKids(state).length <= 1
}

/**
 * With `single`, nobody serves while the kid drains. So it serves on from its reserve until it has
 * no long request.
 */
function wouldKeepClientsWaiting(parent: ParentView, { number, lastReading }: WatchedKid): boolean {
  if (!replacesInPlace(parent.state.settings) || !isOnlyKid(parent)) return false
  if (!lastReading?.isOnReserve || isReserveLow(lastReading)) return false
  const oldest = parent.state.kids.get(number)?.activeBatches[0]
  return oldest !== undefined && performance.now() - oldest.startedAt > maxRequestAgeMs
}

function describeUsage({ used, limit }: MemoryLimit): string {
  return `${formatBytes(used)} of ${formatBytes(limit)}`
}
