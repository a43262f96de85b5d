/** Decides which timers of an app a draining kid waits for. Nothing here runs while it serves. */

import { formatDuration } from '../../../common/format.js'
import { backgroundGraceMs } from '../../../kid/lifecycle/drain-rules/deadlines.js'
import type { PendingWorkScope } from '../../../kid/lifecycle/drain-rules/facts.js'
import {
  describePendingCount,
  type PendingItem,
} from '../../../kid/lifecycle/drain-rules/pending-items.js'
import { countTimers } from '../../../kid/lifecycle/shutdown-signal.js'
import {
  findTimerLists,
  findTimerWrapper,
  listIntervals,
  type Timer,
  type TimerLists,
  timerClockOffsetMs,
  timersInList,
} from './timer-lists.js'

/** Counting stops here, so that a million cache timers do not stall the event loop. */
const maxCountedTimers = 1_000

/** The clock of timers is truncated to milliseconds, and so is its offset. */
const clockErrorMs = 2

/** A startup timer with a longer delay may be a scheduler's, which the next kid has too. */
const maxDebounceMs = 10_000

/** croner wakes this often. A kid that waits for that runs the jobs that are due meanwhile. */
const schedulerWakeupMs = 30_000

/** How many of those the log names. */
const maxNamedTimers = 5

/**
 * Timers that only look after an idle connection. They start after the first client, so only their
 * code tells them from a delayed mail. The table is closed: other libraries cost time, not data.
 * `npm run suite -- programs` checks each row against its library.
 */
export const connectionTimers = [
  { library: 'engine.io', code: 'this.sendPacket("ping"); this.resetPingTimeout(' },
  { library: 'engine.io', code: 'this.onClose("ping timeout")' },
  { library: 'engine.io', code: 'clearTimeout(closeTimeoutTimer); fn(); this.onClose()' },
  { library: 'socket.io', code: 'this.nsps.size === 0' },
  { library: 'pg-pool', code: 'this.log("remove idle client"); this._remove(' },
  { library: 'mongodb', code: '() => this.measureRoundTripTime()' },
  { library: 'bullmq', code: 'timedOut = true; // Resolve the wait as a timeout' },
] as const

/** Removes the differences that a bundler makes in spaces, separators and quotes. */
export function normalizeCode(code: string): string {
  return code.replace(/[\s;,]/g, '').replaceAll("'", '"')
}

/** How each kind of timer is reported. Only those that are due in time are waited for. */
const timerKinds = {
  due: { one: 'a timer', many: 'timers' },
  late: { one: 'a timer', many: 'timers', isDueAfterDeadline: true },
  loopOrWork: { one: 'a timer', many: 'timers', isUncertain: true },
  dueLoop: { one: 'a timer from the startup', many: 'timers from the startup', isBackground: true },
  dueInterval: { one: 'an interval', many: 'intervals', isBackground: true },
  loop: {
    one: 'a timer from the startup',
    many: 'timers from the startup',
    isBackground: true,
    isDueAfterDeadline: true,
  },
  interval: { one: 'an interval', many: 'intervals', isBackground: true, isDueAfterDeadline: true },
} as const

type TimerKind = keyof typeof timerKinds

/** What the polls of a drain have seen. Each time is -Infinity if there is none. */
export interface WorkHistory {
  /** The first poll after any work has ended, which may have left data for an interval to flush. */
  lastWorkAt: number
  /** The same for work that has gone on without a break since the last client. */
  lastRequestWorkAt: number
  /** The first poll of a kid that has had a client. Work may have ended unseen until then. */
  firstPollAt: number
}

export class PendingTimers {
  readonly #findLists: () => TimerLists | undefined
  #lists: TimerLists | 'unavailable' | undefined
  /** The longest delay of the startup timers with each signature. */
  #startupDelays = new Map<string, number>()
  /** Cached, because each client of Socket.IO has a timer, and each poll visits them all. */
  readonly #isConnectionTimerBySignature = new Map<string, boolean>()
  #timersBeforeSignal = new WeakSet<Timer>()
  /** Set by the app's SIGTERM listeners, often to force an exit. They belong to no request. */
  readonly #listenerTimers = new WeakSet<Timer>()
  /** Includes intervals. Used only if the timers cannot be listed. */
  #startupTimerCount = 0
  #markedAt = 0

  constructor(findLists = findTimerLists) {
    this.#findLists = findLists
  }

  /** The timers that are pending now belong to no request. */
  markAsBackgroundWork(): void {
    this.#markedAt = performance.now()
    this.#startupTimerCount = countTimers()
    this.#startupDelays = new Map()
    if (this.#startupTimerCount === 0) return
    const wrapperCode = codeOf(findTimerWrapper())
    let count = 0
    for (const timer of this.#allTimers()) {
      if (timer._repeat !== null) continue
      const signature = signatureOf(timer, wrapperCode)
      const delayMs = Math.max(timer._idleTimeout, this.#startupDelays.get(signature) ?? 0)
      this.#startupDelays.set(signature, delayMs)
      if (++count === maxCountedTimers) return
    }
  }

  beforeListeners(): void {
    this.#timersBeforeSignal = new WeakSet(this.#allTimers())
  }

  afterListeners(): void {
    for (const timer of this.#allTimers())
      if (!this.#timersBeforeSignal.has(timer)) this.#listenerTimers.add(timer)
  }

  /** The timers are kept, so that they keep their schedule and context, and the app can clear them. */
  suspendIntervals(mayRun: () => boolean): void {
    for (const interval of Object.values(this.#timerLists ?? {}).flatMap(listIntervals)) {
      const callback = interval._onTimeout
      interval._onTimeout = (...args) => {
        if (mayRun()) callback?.apply(interval, args)
      }
      interval.unref()
    }
  }

  listPending(scope: PendingWorkScope, history: WorkHistory): PendingItem[] {
    const timerCount = countTimers()
    if (timerCount === 0) return []
    const lists = this.#timerLists
    return lists
      ? this.#describeLists(lists, scope, history)
      : describeCounts(this.#countWithoutLists(timerCount, scope))
  }

  #describeLists(lists: TimerLists, scope: PendingWorkScope, history: WorkHistory): PendingItem[] {
    const wrapperCode = codeOf(findTimerWrapper())
    const offsetMs = timerClockOffsetMs()
    const { timersDeadline, lastClientAt, flushGraceMs, includesBackground } = scope
    const kindOf = (timer: Timer): TimerKind | 'dropped' | undefined => {
      const startedAt = timer._idleStart - offsetMs
      const dueAt = startedAt + timer._idleTimeout
      if (timer._repeat !== null) {
        const hasFired = startedAt > Math.max(lastClientAt, history.lastWorkAt) + clockErrorMs
        const isAwaited = !hasFired && !includesBackground && dueAt <= lastClientAt + flushGraceMs
        return isAwaited ? 'dueInterval' : 'interval'
      }
      const signature = signatureOf(timer, wrapperCode)
      if (this.#isConnectionTimer(signature)) return undefined
      if (!includesBackground && this.#listenerTimers.has(timer)) return undefined
      const startupDelayMs = this.#startupDelays.get(signature)
      // Such a timer has given its signature to later ones, but has not repeated itself yet.
      const isFirstOfItsKind =
        startedAt > (scope.startupEndedAt ?? Infinity) && startedAt <= this.#markedAt
      if (includesBackground || startupDelayMs === undefined || isFirstOfItsKind)
        return dueAt <= timersDeadline ? 'due' : 'late'
      const setAt = startedAt - clockErrorMs
      const kind = classifyStartupTimer(setAt, dueAt, scope, history)
      // Both must be long, because a quick loop and a request's long wait may share one `sleep()`.
      const delayMs = Math.min(startupDelayMs, timer._idleTimeout)
      if (mayBeSaveTimer(timer._idleTimeout) || mayBeSaveTimer(delayMs))
        return kind === 'loop' && followsRequest(setAt, scope, history) ? 'late' : kind
      return kind !== 'loop' && isScheduledJob(delayMs, dueAt, scope, history) ? 'dropped' : kind
    }
    const counts = new Map<TimerKind, number>()
    const dropped: PendingItem[] = []
    for (const list of Object.values(lists)) {
      for (const timer of timersInList(list)) {
        const kind = kindOf(timer)
        if (kind === 'dropped' && dropped.length < maxNamedTimers)
          dropped.push(describeDropped(timer))
        if (kind === undefined || kind === 'dropped') continue
        const count = counts.get(kind) ?? 0
        if (count < maxCountedTimers) counts.set(kind, count + 1)
        // The rest of the list is due even later.
        else if (kind === 'due' || kind === 'late' || kind === 'loopOrWork') break
      }
    }
    return [...describeCounts(counts), ...dropped]
  }

  #isConnectionTimer(signature: string): boolean {
    const isListed =
      this.#isConnectionTimerBySignature.get(signature) ??
      connectionTimers.some(({ code }) => normalizeCode(signature).includes(normalizeCode(code)))
    this.#isConnectionTimerBySignature.set(signature, isListed)
    return isListed
  }

  *#allTimers(): Generator<Timer> {
    if (countTimers() === 0) return
    for (const list of Object.values(this.#timerLists ?? {})) yield* timersInList(list)
  }

  /** Any timer may be due at any moment, so each is waited for until its deadline. */
  #countWithoutLists(timerCount: number, scope: PendingWorkScope): Map<TimerKind, number> {
    const now = performance.now()
    const loopCount = Math.min(timerCount, this.#startupTimerCount)
    return new Map([
      [now < scope.timersDeadline ? 'due' : 'late', timerCount - loopCount],
      [now < scope.lastClientAt + scope.flushGraceMs ? 'dueLoop' : 'loop', loopCount],
    ])
  }

  /** Looked up only once the app has a timer. */
  get #timerLists(): TimerLists | undefined {
    this.#lists ??= this.#findLists() ?? 'unavailable'
    return this.#lists === 'unavailable' ? undefined : this.#lists
  }
}

/**
 * A timer with the signature of one from the startup may be a heartbeat or a cron job, but also a
 * debounced save. It is a loop only if it was set too late for a request to have caused it.
 */
function classifyStartupTimer(
  startedAt: number,
  dueAt: number,
  scope: PendingWorkScope,
  history: WorkHistory,
): TimerKind {
  const { timersDeadline, flushGraceMs } = scope
  if (followsRequest(startedAt, scope, history) && dueAt <= timersDeadline) return 'loopOrWork'
  const workEndedBy = Math.max(history.firstPollAt, history.lastRequestWorkAt)
  const isDue = dueAt <= Math.max(timersDeadline, workEndedBy + flushGraceMs)
  return flushGraceMs > 0 && startedAt <= workEndedBy && isDue ? 'dueLoop' : 'loop'
}

/** Whether a request may have set a timer at this time. */
function followsRequest(
  startedAt: number,
  { lastClientAt }: PendingWorkScope,
  { lastRequestWorkAt }: WorkHistory,
): boolean {
  return startedAt <= Math.max(lastClientAt + backgroundGraceMs, lastRequestWorkAt)
}

/**
 * People write whole seconds, while a scheduler computes its delay from the clock. Shorter timers
 * are never dropped, and get no warning because the heartbeats of libraries are among them.
 */
function mayBeSaveTimer(delayMs: number): boolean {
  return delayMs > maxDebounceMs && delayMs < schedulerWakeupMs && delayMs % 1_000 === 0
}

/** Whether waiting for a startup timer would probably run a job in two kids. */
function isScheduledJob(
  delayMs: number,
  dueAt: number,
  { awaitsLongTimers, flushGraceMs }: PendingWorkScope,
  { lastRequestWorkAt, firstPollAt }: WorkHistory,
): boolean {
  if (awaitsLongTimers || delayMs <= maxDebounceMs) return false
  return dueAt > Math.max(firstPollAt, lastRequestWorkAt) + flushGraceMs
}

function describeCounts(counts: ReadonlyMap<TimerKind, number>): PendingItem[] {
  return [...counts].flatMap(([kind, count]) => {
    const { one, many, ...flags } = timerKinds[kind]
    const plural = count === maxCountedTimers ? `or more ${many}` : many
    return describePendingCount(count, one, plural).map((item) => ({ ...item, ...flags }))
  })
}

function describeDropped({ _onTimeout: callback, _idleTimeout: delayMs }: Timer): PendingItem {
  const description = `a timer of ${formatDuration(delayMs)} for ${callback?.name || 'an anonymous function'}`
  return { description, count: 1, isBackground: true, isDueAfterDeadline: true, isDropped: true }
}

/** The code of the callback. The delay stands in for a promise's `resolve`, and for a wrapper. */
function signatureOf(timer: Timer, wrapperCode: string): string {
  const code = codeOf(timer._onTimeout)
  const isOpaque = code === wrapperCode || code.endsWith('{ [native code] }')
  return isOpaque ? String(timer._idleTimeout) : code
}

function codeOf(callback: unknown): string {
  return typeof callback === 'function' ? Function.prototype.toString.call(callback) : ''
}
