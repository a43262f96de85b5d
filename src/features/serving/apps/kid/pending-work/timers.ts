/** Finds the pending one-shot timers of an app. Node.js itself only reports how many exist. */

import { syncBuiltinESMExports } from 'node:module'
import timers from 'node:timers'
import timerPromises from 'node:timers/promises'
import type { PendingWorkScope } from '../../../../../kid/lifecycle/feature.js'
import {
  describePendingCount,
  type PendingItem,
} from '../../../../../kid/lifecycle/unfinished-work.js'
import {
  type AnyFunction,
  findTimerOrigin,
  heartbeatOrigin,
  originWithoutCaller,
} from './timer-origin.js'

/*
 * Node.js keeps all timers with the same delay in one circular list, and a new timer links to the
 * head of its list. So it is enough to remember these heads: no timer and no closure is retained,
 * and clearTimeout() and unref() need no wrapper.
 */
interface TimerListNode {
  readonly _idleNext: TimerListNode | null
  readonly _idlePrev: TimerListNode | null
}

/** The fields of a Timeout object. Times are milliseconds on the clock of the event loop. */
interface Timer extends TimerListNode {
  hasRef(): boolean
  /** Set for an interval. */
  readonly _repeat: number | null
  readonly _idleStart: number
  readonly _idleTimeout: number
  readonly _destroyed: boolean
  /** Unset once it is cleared. If it had fired before, `refresh()` still schedules it. */
  readonly _onTimeout: (() => void) | null | undefined
}

const nativeSetTimeout = timers.setTimeout
const noop = () => {}

/** Node.js replaces a longer delay with 1 ms. */
const maxDelayMs = 2 ** 31 - 1
/** Empty lists are pruned when the set reaches twice its last pruned size plus this. */
const pruneMargin = 256

/** Counting stops here, so that a million cache timers do not stall the event loop. */
const maxCountedTimers = 1_000
/**
 * A stack trace costs 20 us, so only this many are taken in a second, for one delay and in total.
 * A timer without an origin counts as work. A loop has its origin again once the kid drains.
 */
const maxStackTracesPerDelay = 32
const maxStackTraces = 256

export class PendingTimers {
  readonly #timerLists = new Set<TimerListNode>()
  #pruneThreshold = pruneMargin
  readonly #originByTimer = new WeakMap<Timer, string>()
  /** A loop may pass one callback from two places. The first one is its origin. */
  readonly #originByCallback = new WeakMap<object, string>()
  /** How many timers of each origin belong to the app's background loops. */
  #backgroundCountByOrigin = new Map<string, number>()
  /** The stack traces that were taken in the current second. */
  #stackTraceCounts = { second: 0, total: 0, byDelay: new Map<number, number>() }

  /** Wraps every form of setTimeout, and `refresh()`. Call it before the app runs. */
  constructor() {
    const isSame = globalThis.setTimeout === timers.setTimeout
    const onTimer: AfterCallHook = (wrapper, timer) =>
      this.#trackTimer(timer as Timer, wrapper, 'callback')
    wrapMethod(timers, 'setTimeout', onTimer)
    if (isSame) Reflect.set(globalThis, 'setTimeout', timers.setTimeout)
    else wrapMethod(globalThis, 'setTimeout', onTimer)
    // A promise hides its timer, but the next timer with the same delay is linked to it.
    const onPromise: AfterCallHook = (wrapper, _, [delay]) => {
      const probe = nativeSetTimeout(noop, typeof delay === 'number' ? clampDelay(delay) : 1)
      const { _idleNext: timer, _idlePrev: list } = probe as unknown as Timer
      clearTimeout(probe)
      if (timer !== list) this.#trackTimer(timer as Timer, wrapper, 'promise')
    }
    wrapMethod(timerPromises, 'setTimeout', onPromise)
    wrapMethod(Object.getPrototypeOf(timerPromises.scheduler), 'wait', onPromise)
    this.#wrapRefresh()
    syncBuiltinESMExports()
  }

  /**
   * The timers that are pending now belong to no request. Cron libraries and polling loops keep
   * renewing theirs, so the same number of timers with the same origin is ignored from now on.
   */
  markAsBackgroundWork(): void {
    const counts = new Map<string, number>()
    for (const timer of this.#pendingTimers()) {
      const origin = this.#originByTimer.get(timer)
      if (origin === undefined || !timer._onTimeout) continue
      this.#originByCallback.set(timer._onTimeout, origin)
      for (const key of new Set([origin, originWithoutCaller(origin)]))
        counts.set(key, (counts.get(key) ?? 0) + 1)
    }
    this.#backgroundCountByOrigin = counts
  }

  /** The timers that are due in time, and those that are not. Heartbeats never count. */
  listPending({ timersDeadline, includesBackground }: PendingWorkScope): PendingItem[] {
    const dueBy = eventLoopTimeMs() + timersDeadline - performance.now()
    const backgroundCounts = new Map(this.#backgroundCountByOrigin)
    const counts = { due: 0, late: 0 }
    for (const list of this.#timerLists) {
      for (const timer of timersInList(list)) {
        const kind = timer._idleStart + timer._idleTimeout > dueBy ? 'late' : 'due'
        // The rest of the list is due even later.
        if (counts[kind] === maxCountedTimers) break
        const origin = this.#originByTimer.get(timer) ?? ''
        if (origin === heartbeatOrigin) continue
        const ignoredCount = includesBackground ? 0 : (backgroundCounts.get(origin) ?? 0)
        if (ignoredCount > 0) backgroundCounts.set(origin, ignoredCount - 1)
        else counts[kind]++
      }
    }
    const late = describeTimers(counts.late).map((each) => ({ ...each, isDueAfterDeadline: true }))
    return [...describeTimers(counts.due), ...late]
  }

  *#pendingTimers(): Generator<Timer> {
    for (const list of this.#timerLists) yield* timersInList(list)
  }

  /** A debounce restarts its timer with `refresh()`, which may put it into a new list. */
  #wrapRefresh(): void {
    const probe = nativeSetTimeout(noop, 1)
    clearTimeout(probe)
    const prototype = Object.getPrototypeOf(probe)
    const original: () => Timer = prototype.refresh
    const pending = this
    prototype.refresh = function refresh(this: Timer): Timer {
      // Hot path: every read and write of a socket refreshes its unref'd timeout.
      if (!this.hasRef()) return original.call(this)
      // A timer that refreshes itself is a loop, and keeps its origin.
      const isRunning = this._idleNext === null && !this._destroyed
      original.call(this)
      if (isRunning || pending.#originByTimer.get(this) === heartbeatOrigin)
        pending.#rememberTimerList(this)
      else pending.#trackTimer(this, refresh as AnyFunction, 'refresh')
      return this
    }
  }

  #trackTimer(
    timer: Timer | undefined,
    wrapper: AnyFunction,
    how: 'callback' | 'promise' | 'refresh',
  ) {
    // A preloaded module may have replaced setTimeout with something else.
    if (!timer?._idlePrev || !timer._onTimeout) return
    this.#rememberTimerList(timer)
    if (how === 'refresh') this.#originByTimer.delete(timer)
    const known = how === 'callback' ? this.#originByCallback.get(timer._onTimeout) : undefined
    const origin = known ?? this.#captureOrigin(timer, wrapper, how === 'promise')
    if (origin !== undefined) this.#originByTimer.set(timer, origin)
  }

  #captureOrigin(timer: Timer, wrapper: AnyFunction, isPromise: boolean): string | undefined {
    const { _idleStart: now, _idleTimeout: delayMs, _onTimeout: callback } = timer
    const second = Math.floor(now / 1_000)
    if (second !== this.#stackTraceCounts.second)
      this.#stackTraceCounts = { second, total: 0, byDelay: new Map() }
    const traces = this.#stackTraceCounts
    const count = traces.byDelay.get(delayMs) ?? 0
    if (count === maxStackTracesPerDelay || traces.total === maxStackTraces) return undefined
    const origin = findTimerOrigin(wrapper, isPromise)
    // A heartbeat is set once and then refreshed, so it must not miss its trace.
    if (origin === heartbeatOrigin || origin === undefined) return origin
    traces.byDelay.set(delayMs, count + 1)
    traces.total++
    // One helper may set the timers of several callbacks.
    return `${String(callback?.name)} ${origin}`
  }

  #rememberTimerList({ _idlePrev: list }: TimerListNode): void {
    // The newest timer links to the head of its list.
    if (list === null) return
    this.#timerLists.add(list)
    if (this.#timerLists.size < this.#pruneThreshold) return
    for (const timerList of this.#timerLists)
      if (timerList._idleNext === timerList) this.#timerLists.delete(timerList)
    this.#pruneThreshold = 2 * this.#timerLists.size + pruneMargin
  }
}

/**
 * The ref'd one-shot timers of a list, from the oldest to the newest: the order of their expiry.
 */
function* timersInList(list: TimerListNode): Generator<Timer> {
  for (let link = list._idlePrev; link !== null && link !== list; link = link._idlePrev) {
    const timer = link as Timer
    if (timer._repeat === null && timer._onTimeout && timer.hasRef()) yield timer
  }
}

function describeTimers(count: number): PendingItem[] {
  return describePendingCount(
    count,
    'a timer',
    count === maxCountedTimers ? 'or more timers' : 'timers',
  )
}

type AfterCallHook = (wrapper: AnyFunction, result: unknown, args: unknown[]) => void

/** Wraps a method so that it also calls `after`. Keeps its name and `promisify.custom`. */
function wrapMethod(owner: object, name: string, after: AfterCallHook): void {
  const originalFunction = Reflect.get(owner, name) as AnyFunction
  function wrapper(this: unknown, ...args: unknown[]): unknown {
    const result = Reflect.apply(originalFunction, this, args)
    after(wrapper, result, args)
    return result
  }
  Object.defineProperties(wrapper, Object.getOwnPropertyDescriptors(originalFunction))
  Reflect.set(owner, name, wrapper)
}

function clampDelay(delayMs: number): number {
  return delayMs >= 1 && delayMs <= maxDelayMs ? delayMs : 1
}

function eventLoopTimeMs(): number {
  const probe = nativeSetTimeout(noop, 1)
  clearTimeout(probe)
  return (probe as unknown as Timer)._idleStart
}
