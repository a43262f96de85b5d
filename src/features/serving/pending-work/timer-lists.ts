/** Reads the pending timers of this process. Node.js itself only reports how many exist. */

import { kidTimerMark } from '../../../kid/runtime/loop/kid-io.js'
import { readClosureVariable } from '../../../system/processes/closure-variable.js'

/** Node.js keeps all timers with the same delay in one circular list. */
interface TimerListNode {
  readonly _idlePrev: TimerListNode | null
}

export type TimerLists = Readonly<Record<number, TimerListNode>>

/** The fields of a Timeout object. Times are milliseconds on the clock of the event loop. */
export interface Timer extends TimerListNode {
  hasRef(): boolean
  /** Set for an interval. */
  readonly _repeat: number | null
  /** When it was set or refreshed, or when an interval last fired. */
  readonly _idleStart: number
  /** The delay, or -1 if it was cleared before it fired. */
  readonly _idleTimeout: number
  _onTimeout: ((...args: unknown[]) => void) | null | undefined
  readonly _timerArgs: readonly unknown[] | undefined
  unref(): void
}

/** Taken before the app can replace them. */
const { setTimeout, clearTimeout } = globalThis

/**
 * Takes `timerListMap` from the closure of Node.js's Timeout class. That costs a few milliseconds
 * once, where a wrapper around setTimeout() would cost every call. Undefined without an inspector.
 */
export function findTimerLists(): TimerLists | undefined {
  return readClosureVariable(probeTimer().constructor, 'timerListMap') as TimerLists | undefined
}

/** All intervals of one list, whether ref'd or not. */
export function listIntervals(list: TimerListNode): Timer[] {
  const intervals: Timer[] = []
  for (let link = list._idlePrev; link !== null && link !== list; link = link._idlePrev)
    if ((link as Timer)._repeat !== null) intervals.push(link as Timer)
  return intervals
}

/** The app's ref'd timers and intervals of one list, in the order of their expiry. */
export function* timersInList(list: TimerListNode): Generator<Timer> {
  for (let link = list._idlePrev; link !== null && link !== list; link = link._idlePrev) {
    const timer = link as Timer
    if (timer._onTimeout && timer.hasRef() && timer._timerArgs?.[0] !== kidTimerMark) yield timer
  }
}

/** Add this to a time of `performance.now()` to compare it with the fields of a timer. */
export function timerClockOffsetMs(): number {
  // In this order, a pause between the two readings makes timers look older, so they are awaited.
  const now = performance.now()
  return probeTimer()._idleStart - now
}

/** The function in which a library such as zone.js wraps every timer's callback, if any. */
export function findTimerWrapper(): unknown {
  const callback = () => {}
  const probe = globalThis.setTimeout(callback, 1)
  const { _onTimeout: actual } = Object(probe) as Partial<Timer>
  globalThis.clearTimeout(probe)
  return actual === callback ? undefined : actual
}

function probeTimer(): Timer {
  const probe = setTimeout(() => {}, 1)
  clearTimeout(probe)
  return probe as unknown as Timer
}
