/** A clock that moves only when a test advances it, and ways to wait while it stands still. */

import timerPromises, { setImmediate as nextTurn } from 'node:timers/promises'
import { type Clock, createClock } from '@sinonjs/fake-timers'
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
  readonly #clock: Clock = createClock(1_000)

  constructor(t: Test, { timersOnly = false }: FakeClockOptions = {}) {
    const clock = this.#clock
    const createTimer =
      (create: Clock['setTimeout']) =>
      (callback: () => void, delayMs: number, ...args: unknown[]) =>
        // Node.js also turns an invalid delay into 1 ms.
        create(callback, delayMs >= 1 ? delayMs : 1, ...args)
    const clearRealTimer = clearTimeout
    const clearTimer = (timer: NodeJS.Timeout | undefined) => {
      // Fake timers are plain objects.
      if (timer?.constructor === Object) clock.clearTimeout(timer)
      else clearRealTimer(timer)
    }
    replaceProperties(t, globalThis, {
      setTimeout: createTimer(clock.setTimeout),
      setInterval: createTimer(clock.setInterval),
      clearTimeout: clearTimer,
      clearInterval: clearTimer,
    })
    replaceProperties(t, timerPromises, {
      setTimeout: (delayMs: number, value: unknown) =>
        new Promise((resolve) => setTimeout(resolve, delayMs, value)),
    })
    if (timersOnly) return
    replaceProperties(t, performance, { now: () => this.now })
    replaceProperties(t, Date, { now: () => epoch + this.now })
  }

  /**
   * The value of `performance.now`. A `Scenario` starts at the same time. Adding to it runs no
   * timers, as when the event loop is blocked.
   */
  get now(): number {
    return this.#clock.now
  }

  set now(time: number) {
    this.#clock.now = time
  }

  /** The number of timers that have neither fired nor been cleared. */
  get timerCount(): number {
    return this.#clock.countTimers()
  }

  /** Moves the time forward, and runs the timers that become due, in order. */
  advance(durationMs: number): void {
    this.#runOverdueTimers()
    this.#clock.tick(durationMs)
  }

  /** Like `advance`, with a turn of the event loop before the first timer and after each one. */
  async advanceAsync(durationMs: number): Promise<void> {
    this.#runOverdueTimers()
    await this.#clock.tickAsync(durationMs)
  }

  /** `tick` skips the timers that an assignment to `now` has left in the past. */
  #runOverdueTimers(): void {
    this.#clock.jump(0)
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
