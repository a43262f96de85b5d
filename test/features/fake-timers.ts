/**
 * A clock that only the test moves. Unlike node:test's mock timers, it supports `refresh()` on every
 * Node.js version and also moves `performance.now()`.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { defaultTimeoutMs } from '../harness/processes.js'

export interface FakeClock {
  /** Runs the timers that become due, in order. */
  advance(ms: number): void
  /** Moves the time without running timers, as a blocked event loop does. */
  block(ms: number): void
  /** How many timers are pending. */
  readonly timerCount: number
  readonly now: number
}

/** Replaces a property until the test ends. */
export function replaceProperty(t: Test, owner: object, name: string, value: unknown): void {
  const original = Object.getOwnPropertyDescriptor(owner, name)
  Object.defineProperty(owner, name, { value, configurable: true, writable: true })
  t.teardown(() => {
    if (original === undefined) Reflect.deleteProperty(owner, name)
    else Object.defineProperty(owner, name, original)
  })
}

/** Replaces the global timers until the test ends. Immediates and I/O stay real. */
export function useFakeTimers(t: Test): FakeClock {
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
  replaceProperty(t, globalThis, 'setTimeout', createTimer(false))
  replaceProperty(t, globalThis, 'setInterval', createTimer(true))
  replaceProperty(t, globalThis, 'clearTimeout', clearTimer)
  replaceProperty(t, globalThis, 'clearInterval', clearTimer)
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
export function useFakeClock(t: Test): FakeClock {
  const clock = useFakeTimers(t)
  replaceProperty(t, performance, 'now', () => clock.now)
  return clock
}

/** Like `waitUntil`, but works while the clock is fake. */
export async function eventually(isDone: () => unknown): Promise<void> {
  for (let waitedMs = 0; !isDone(); waitedMs++) {
    if (waitedMs > defaultTimeoutMs) throw new Error(`waited in vain for ${isDone}`)
    await sleep(1)
  }
}

/** Lets the event loop handle the local I/O that is ready, and the callbacks that follow from it. */
export async function runTurns(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate)
}
