/** A clock that moves only when a test advances it, and ways to wait while it stands still. */

import timerPromises, { setImmediate as nextTurn } from 'node:timers/promises'
import type { Test } from 'tap'
import { adjustedNow } from './adjusted-timeout.js'
import { defaultTimeoutMs } from './processes.js'
import { replaceProperties } from './replace.js'

/** What `Date.now` returns when `performance.now` returns 0. */
export const epoch = 1_800_000_000_000

/** Unlike a named import, this does not follow a replacement. */
const realSleep = timerPromises.setTimeout
/** For how many turns of the event loop `pollUntil` checks in every turn. */
const eagerTurns = 20
const pollIntervalMs = 2

interface FakeTimer {
  dueAt: number
  fire(): void
  refresh(): FakeTimer
  unref(): FakeTimer
}

export interface FakeClockOptions {
  /**
   * Leaves `performance.now` and `Date.now` real. Use it for code that keeps a time in a module
   * global, where a fake time would reach the next test file in this process.
   */
  readonly timersOnly?: boolean
}

/**
 * Replaces `performance.now`, `Date.now`, the global timers and the `setTimeout` of
 * node:timers/promises until the test ends. Immediates and I/O stay real. The mock timers of
 * node:test do not cover `performance.now`.
 */
export class FakeClock {
  /**
   * The value of `performance.now`. A `Scenario` starts at the same time. Adding to it runs no
   * timers, as when the event loop is blocked.
   */
  now = 1_000
  readonly #timers = new Set<FakeTimer>()

  constructor(t: Test, { timersOnly = false }: FakeClockOptions = {}) {
    const createTimer =
      (repeats: boolean) =>
      (callback: (...args: unknown[]) => void, delayMs: number, ...args: unknown[]) =>
        this.#addTimer(() => callback(...args), delayMs, repeats)
    const clearRealTimer = clearTimeout
    const clearTimer = (timer: FakeTimer & NodeJS.Timeout) => {
      if (!this.#timers.delete(timer)) clearRealTimer(timer)
    }
    replaceProperties(t, globalThis, {
      setTimeout: createTimer(false),
      setInterval: createTimer(true),
      clearTimeout: clearTimer,
      clearInterval: clearTimer,
    })
    replaceProperties(t, timerPromises, {
      setTimeout: (delayMs: number, value: unknown) =>
        new Promise((resolve) => this.#addTimer(() => resolve(value), delayMs, false)),
    })
    if (timersOnly) return
    replaceProperties(t, performance, { now: () => this.now })
    replaceProperties(t, Date, { now: () => epoch + this.now })
  }

  /** The number of timers that have neither fired nor been cleared. */
  get timerCount(): number {
    return this.#timers.size
  }

  /** Moves the time forward, and runs the timers that become due, in order. */
  advance(durationMs: number): void {
    const endAt = this.now + durationMs
    while (this.#stepTowards(endAt));
  }

  /** Like `advance`, with a turn of the event loop before the first timer and after each one. */
  async advanceAsync(durationMs: number): Promise<void> {
    const endAt = this.now + durationMs
    do await nextTurn()
    while (this.#stepTowards(endAt))
  }

  /** Runs the next timer that is due by `endAt`. If there is none, moves there and returns false. */
  #stepTowards(endAt: number): boolean {
    const [timer] = [...this.#timers]
      .filter(({ dueAt }) => dueAt <= endAt)
      .sort((a, b) => a.dueAt - b.dueAt)
    this.now = Math.max(this.now, timer?.dueAt ?? endAt)
    timer?.fire()
    return timer !== undefined
  }

  #addTimer(callback: () => void, delayMs: number, repeats: boolean): FakeTimer {
    // Node.js also turns an invalid delay into 1 ms.
    const validDelayMs = delayMs >= 1 && delayMs < 2 ** 31 ? delayMs : 1
    const timer: FakeTimer = {
      dueAt: 0,
      fire: () => {
        if (repeats) timer.refresh()
        else this.#timers.delete(timer)
        callback()
      },
      refresh: () => {
        timer.dueAt = this.now + validDelayMs
        this.#timers.add(timer)
        return timer
      },
      unref: () => timer,
    }
    return timer.refresh()
  }
}

/** Lets the event loop handle the local I/O that is ready, and the callbacks that follow from it. */
export async function runTurns(count = 5): Promise<void> {
  for (let turn = 0; turn < count; turn++) await nextTurn()
}

/**
 * Like `waitUntil`, but also works while a `FakeClock` stands still. It checks in every turn at
 * first, so it returns right after local I/O that was ready, and then sleeps between checks.
 */
export async function pollUntil(
  isDone: () => unknown,
  description = String(isDone),
): Promise<void> {
  const startedAt = adjustedNow()
  for (let turn = 0; !isDone(); turn++) {
    if (adjustedNow() - startedAt > defaultTimeoutMs)
      throw new Error(`waited ${defaultTimeoutMs} ms in vain for ${description}`)
    await (turn < eagerTurns ? nextTurn() : realSleep(pollIntervalMs))
  }
}
