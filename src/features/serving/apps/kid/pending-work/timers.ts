/** Decides which timers of an app a draining kid waits for. Nothing here runs while it serves. */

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
 * Socket.IO keeps a timer for each client: to send a ping, or to drop a client that does not
 * respond. They would hold a drain open for those clients, so they are known by their code.
 */
const socketIoTimerPattern =
  /\.sendPacket\(["']ping["']\)|\.onClose\(["']ping timeout["']\)|clearTimeout\(closeTimeoutTimer\)|no namespace joined yet/

/** How each kind of timer is reported. Only those that are due in time are waited for. */
const timerKinds = {
  due: { one: 'a timer', many: 'timers' },
  late: { one: 'a timer', many: 'timers', isDueAfterDeadline: true },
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

interface StartupTimer {
  readonly timer: Timer
  readonly startedAt: number
  readonly signature: string
}

export class PendingTimers {
  readonly #findLists: () => TimerLists | undefined
  #lists: TimerLists | 'unavailable' | undefined
  #startupTimers: StartupTimer[] = []
  /** The signatures that more timers have had than at startup. Any of them may be work. */
  readonly #sharedSignatures = new Set<string>()
  /** Includes intervals. Used only if the timers cannot be listed. */
  #startupTimerCount = 0

  constructor(findLists = findTimerLists) {
    this.#findLists = findLists
  }

  /** The timers that are pending now belong to no request. */
  markAsBackgroundWork(): void {
    this.#startupTimerCount = countTimers()
    this.#startupTimers = []
    if (this.#startupTimerCount === 0) return
    for (const list of Object.values(this.#timerLists ?? {})) {
      for (const timer of timersInList(list)) {
        if (this.#startupTimers.length === maxCountedTimers) return
        if (timer._repeat !== null) continue
        this.#startupTimers.push({
          timer,
          startedAt: timer._idleStart,
          signature: signatureOf(timer),
        })
      }
    }
  }

  /** An interval is waited for until it has fired after `lastWorkAt`. */
  listPending(scope: PendingWorkScope, lastWorkAt: number): PendingItem[] {
    const timerCount = countTimers()
    if (timerCount === 0) return []
    const lists = this.#timerLists
    const counts = lists
      ? this.#countByKind(lists, scope, lastWorkAt)
      : this.#countWithoutLists(timerCount, scope)
    return [...counts].flatMap(([kind, count]) => {
      const { one, many, ...flags } = timerKinds[kind]
      const plural = count === maxCountedTimers ? `or more ${many}` : many
      return describePendingCount(count, one, plural).map((item) => ({ ...item, ...flags }))
    })
  }

  #countByKind(
    lists: TimerLists,
    { timersDeadline, backgroundDeadline, includesBackground }: PendingWorkScope,
    lastWorkAt: number,
  ): Map<TimerKind, number> {
    const offsetMs = timerClockOffsetMs()
    const loopCounts = includesBackground ? new Map<string, number>() : this.#countLoops()
    const kindOf = (timer: Timer): TimerKind | undefined => {
      const startedAt = timer._idleStart - offsetMs
      const dueAt = startedAt + timer._idleTimeout
      if (timer._repeat !== null) {
        const hasFired = startedAt > lastWorkAt + clockErrorMs
        const isAwaited = !hasFired && !includesBackground && dueAt <= backgroundDeadline
        return isAwaited ? 'dueInterval' : 'interval'
      }
      const signature = signatureOf(timer)
      if (socketIoTimerPattern.test(signature)) return undefined
      const loopCount = loopCounts.get(signature) ?? 0
      if (loopCount === 0 && loopCounts.has(signature)) this.#sharedSignatures.add(signature)
      if (loopCount === 0) return dueAt <= timersDeadline ? 'due' : 'late'
      loopCounts.set(signature, loopCount - 1)
      return dueAt <= backgroundDeadline ? 'dueLoop' : 'loop'
    }
    const counts = new Map<TimerKind, number>()
    for (const list of Object.values(lists)) {
      for (const timer of timersInList(list)) {
        const kind = kindOf(timer)
        if (kind === undefined) continue
        const count = counts.get(kind) ?? 0
        if (count < maxCountedTimers) counts.set(kind, count + 1)
        // The rest of the list is due even later.
        else if (kind === 'due' || kind === 'late') break
      }
    }
    return counts
  }

  /**
   * Cron libraries and polling loops keep renewing the timer that they had at startup. A timer
   * that the app has cleared or refreshed is no such loop: that is how a debounce works.
   */
  #countLoops(): Map<string, number> {
    const counts = new Map<string, number>()
    for (const { timer, startedAt, signature } of this.#startupTimers) {
      const isUntouched = timer._idleTimeout !== -1 && timer._idleStart === startedAt
      if (isUntouched && !this.#sharedSignatures.has(signature))
        counts.set(signature, (counts.get(signature) ?? 0) + 1)
    }
    return counts
  }

  /** Any timer may be due at any moment, so each is waited for until its deadline. */
  #countWithoutLists(timerCount: number, scope: PendingWorkScope): Map<TimerKind, number> {
    const now = performance.now()
    const loopCount = Math.min(timerCount, this.#startupTimerCount)
    return new Map([
      [now < scope.timersDeadline ? 'due' : 'late', timerCount - loopCount],
      [now < scope.backgroundDeadline ? 'dueLoop' : 'loop', loopCount],
    ])
  }

  /** Looked up only once the app has a timer. */
  get #timerLists(): TimerLists | undefined {
    this.#lists ??= this.#findLists() ?? 'unavailable'
    return this.#lists === 'unavailable' ? undefined : this.#lists
  }
}

/** The code of the callback. The `resolve` of a promise has none, so its delay stands in. */
function signatureOf({ _onTimeout: callback, _idleTimeout: delayMs }: Timer): string {
  const code = typeof callback === 'function' ? Function.prototype.toString.call(callback) : ''
  return code.endsWith('{ [native code] }') ? String(delayMs) : code
}
