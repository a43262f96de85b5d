/** Decides which timers of an app a draining kid waits for. Nothing here runs while it serves. */

import { backgroundGraceMs } from '../../../../../kid/lifecycle/drain-deadlines.js'
import type { PendingWorkScope } from '../../../../../kid/lifecycle/feature.js'
import { countTimers } from '../../../../../kid/lifecycle/shutdown-signal.js'
import {
  describePendingCount,
  type PendingItem,
} from '../../../../../kid/lifecycle/unfinished-work.js'
import {
  findTimerLists,
  type Timer,
  type TimerLists,
  timerClockOffsetMs,
  timersInList,
} from './timer-lists.js'

/** Counting stops here, so that a million cache timers do not stall the event loop. */
const maxCountedTimers = 1_000

/** The clock of timers is truncated to milliseconds, and so is its offset. */
const clockErrorMs = 2

/**
 * Timers that only look after an idle connection: Socket.IO's pings and timeouts, the idle timeout
 * of pg's pool, and the MongoDB driver's ping. They start after the first client, so only their code
 * tells them from a delayed mail.
 */
const connectionTimerPattern =
  /\.sendPacket\(["']ping["']\)|\.onClose\(["']ping timeout["']\)|clearTimeout\(closeTimeoutTimer\)|no namespace joined yet|remove idle client|this\.measureRoundTripTime\(\)/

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
  #startupSignatures = new Set<string>()
  #timersBeforeSignal = new WeakSet<Timer>()
  /** Set by the app's SIGTERM listeners, often to force an exit. They belong to no request. */
  readonly #listenerTimers = new WeakSet<Timer>()
  /** Includes intervals. Used only if the timers cannot be listed. */
  #startupTimerCount = 0

  constructor(findLists = findTimerLists) {
    this.#findLists = findLists
  }

  /** The timers that are pending now belong to no request. */
  markAsBackgroundWork(): void {
    this.#startupTimerCount = countTimers()
    this.#startupSignatures = new Set()
    let count = 0
    for (const timer of this.#allTimers()) {
      if (timer._repeat !== null) continue
      this.#startupSignatures.add(signatureOf(timer))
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

  listPending(scope: PendingWorkScope, history: WorkHistory): PendingItem[] {
    const timerCount = countTimers()
    if (timerCount === 0) return []
    const lists = this.#timerLists
    const counts = lists
      ? this.#countByKind(lists, scope, history)
      : this.#countWithoutLists(timerCount, scope)
    return [...counts].flatMap(([kind, count]) => {
      const { one, many, ...flags } = timerKinds[kind]
      const plural = count === maxCountedTimers ? `or more ${many}` : many
      return describePendingCount(count, one, plural).map((item) => ({ ...item, ...flags }))
    })
  }

  #countByKind(
    lists: TimerLists,
    scope: PendingWorkScope,
    history: WorkHistory,
  ): Map<TimerKind, number> {
    const offsetMs = timerClockOffsetMs()
    const { timersDeadline, lastClientAt, flushGraceMs, includesBackground } = scope
    const kindOf = (timer: Timer): TimerKind | undefined => {
      const startedAt = timer._idleStart - offsetMs
      const dueAt = startedAt + timer._idleTimeout
      if (timer._repeat !== null) {
        const hasFired = startedAt > Math.max(lastClientAt, history.lastWorkAt) + clockErrorMs
        const isAwaited = !hasFired && !includesBackground && dueAt <= lastClientAt + flushGraceMs
        return isAwaited ? 'dueInterval' : 'interval'
      }
      const signature = signatureOf(timer)
      if (connectionTimerPattern.test(signature)) return undefined
      if (!includesBackground && this.#listenerTimers.has(timer)) return undefined
      if (!includesBackground && this.#startupSignatures.has(signature))
        return classifyStartupTimer(startedAt - clockErrorMs, dueAt, scope, history)
      return dueAt <= timersDeadline ? 'due' : 'late'
    }
    const counts = new Map<TimerKind, number>()
    for (const list of Object.values(lists)) {
      for (const timer of timersInList(list)) {
        const kind = kindOf(timer)
        if (kind === undefined) continue
        const count = counts.get(kind) ?? 0
        if (count < maxCountedTimers) counts.set(kind, count + 1)
        // The rest of the list is due even later.
        else if (kind === 'due' || kind === 'late' || kind === 'loopOrWork') break
      }
    }
    return counts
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
  { lastClientAt, timersDeadline, flushGraceMs }: PendingWorkScope,
  { lastRequestWorkAt, firstPollAt }: WorkHistory,
): TimerKind {
  const followsRequest = startedAt <= Math.max(lastClientAt + backgroundGraceMs, lastRequestWorkAt)
  if (followsRequest && dueAt <= timersDeadline) return 'loopOrWork'
  const workEndedBy = Math.max(firstPollAt, lastRequestWorkAt)
  const isDue = dueAt <= Math.max(timersDeadline, workEndedBy + flushGraceMs)
  return flushGraceMs > 0 && startedAt <= workEndedBy && isDue ? 'dueLoop' : 'loop'
}

/** The code of the callback. The `resolve` of a promise has none, so its delay stands in. */
function signatureOf({ _onTimeout: callback, _idleTimeout: delayMs }: Timer): string {
  const code = typeof callback === 'function' ? Function.prototype.toString.call(callback) : ''
  return code.endsWith('{ [native code] }') ? String(delayMs) : code
}
