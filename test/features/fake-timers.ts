/**
 * Timers that only the test moves. Unlike those of `FakeClock`, they support `refresh()`, and can
 * leave `performance.now()` alone for code that keeps a time in a global.
 */

import type { Test } from 'tap'
import { pollUntil, replaceProperties } from './fake-clock.js'

export interface FakeTimers {
  /** Runs the timers that become due, in order. */
  advance(ms: number): void
  /** Moves the time without running timers, as a blocked event loop does. */
  block(ms: number): void
  /** How many timers are pending. */
  readonly timerCount: number
  readonly now: number
}

/** Replaces the global timers until the test ends. Immediates and I/O stay real. */
export function useFakeTimers(t: Test): FakeTimers {
  let now = 0
  const pending = new Map<unknown, { dueAt: number; fire(): void }>()
  const createTimer = (repeats: boolean) => (callback: () => void, delayMs: number) => {
    const fire = () => {
      if (repeats) timer.refresh()
      else pending.delete(timer)
      callback()
    }
    // Node.js also turns an invalid delay into 1 ms.
    const validDelayMs = delayMs >= 1 && delayMs < 2 ** 31 ? delayMs : 1
    const timer = {
      unref: () => timer,
      refresh: () => void pending.set(timer, { dueAt: now + validDelayMs, fire }),
    }
    timer.refresh()
    return timer
  }
  const clearRealTimer = clearTimeout
  const clearTimer = (timer?: NodeJS.Timeout) =>
    void (pending.delete(timer) || clearRealTimer(timer))
  replaceProperties(t, globalThis, {
    setTimeout: createTimer(false),
    setInterval: createTimer(true),
    clearTimeout: clearTimer,
    clearInterval: clearTimer,
  })
  return {
    advance(ms) {
      const end = now + ms
      for (;;) {
        const [next] = [...pending.values()].sort((a, b) => a.dueAt - b.dueAt)
        if (next === undefined || next.dueAt > end) break
        now = Math.max(now, next.dueAt)
        next.fire()
      }
      now = end
    },
    block(ms) {
      now += ms
    },
    get timerCount() {
      return pending.size
    },
    get now() {
      return now
    },
  }
}

/** Like `useFakeTimers`, and `performance.now()` follows the clock, starting at 0. */
export function useFakeClock(t: Test): FakeTimers {
  const clock = useFakeTimers(t)
  replaceProperties(t, performance, { now: () => clock.now })
  return clock
}

/** Waits for a condition, which also describes itself if it never holds. */
export function eventually(isDone: () => unknown): Promise<void> {
  return pollUntil(() => Boolean(isDone()), String(isDone))
}

/** Lets the event loop handle the local I/O that is ready, and the callbacks that follow from it. */
export async function runTurns(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate)
}
