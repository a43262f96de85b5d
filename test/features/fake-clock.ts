/** A clock that moves only when a test advances it. */

import { performance } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { defaultTimeoutMs } from '../harness/processes.js'

/** What `Date.now` returns when `performance.now` returns 0. */
export const epoch = 1_800_000_000_000

interface FakeTimer {
  dueAt: number
  readonly run: () => void
  readonly intervalMs: number | undefined
  unref(): FakeTimer
}

/** Replaces `performance.now`, `Date.now` and the global timers until the test ends. */
export class FakeClock {
  /** The value of `performance.now`. A `Scenario` starts at the same time. */
  now = 1_000
  readonly #timers = new Set<FakeTimer>()

  constructor(t: Test) {
    const clearRealTimer = clearTimeout
    const clearTimer = (timer: FakeTimer & NodeJS.Timeout) => {
      if (!this.#timers.delete(timer)) clearRealTimer(timer)
    }
    replaceProperties(t, performance, { now: () => this.now })
    replaceProperties(t, Date, { now: () => epoch + this.now })
    replaceProperties(t, globalThis, {
      setTimeout: (run: (arg: unknown) => void, ms: number, arg: unknown) =>
        this.#addTimer(() => run(arg), ms, undefined),
      setInterval: (run: () => void, ms: number) => this.#addTimer(run, ms, ms),
      clearTimeout: clearTimer,
      clearInterval: clearTimer,
    })
  }

  /** The number of timers that have neither fired nor been cleared. */
  get timerCount(): number {
    return this.#timers.size
  }

  /** Moves the time forward, and runs the timers that become due, in order. */
  advance(ms: number): void {
    const end = this.now + ms
    for (;;) {
      const [timer] = [...this.#timers].sort((one, other) => one.dueAt - other.dueAt)
      if (timer === undefined || timer.dueAt > end) break
      this.now = Math.max(this.now, timer.dueAt)
      if (timer.intervalMs === undefined) this.#timers.delete(timer)
      else timer.dueAt += timer.intervalMs
      timer.run()
    }
    this.now = end
  }

  #addTimer(run: () => void, ms: number, intervalMs: number | undefined): FakeTimer {
    const timer: FakeTimer = {
      dueAt: this.now + Math.max(1, ms),
      run,
      intervalMs,
      unref: () => timer,
    }
    this.#timers.add(timer)
    return timer
  }
}

/** Like `waitUntil`, but polls in real time while a `FakeClock` stands still. */
export async function pollUntil(isDone: () => boolean, description: string): Promise<void> {
  for (let polls = 0; !isDone(); polls++) {
    if (polls > defaultTimeoutMs / 2) throw new Error(`waited in vain for ${description}`)
    await sleep(2)
  }
}

/** Sets properties of an object until the test ends. The value undefined deletes a property. */
export function replaceProperties(t: Test, target: object, values: object): void {
  for (const [name, value] of Object.entries(values)) {
    const original = Object.getOwnPropertyDescriptor(target, name)
    const descriptor = { value, configurable: true, writable: true, enumerable: true }
    if (value === undefined) Reflect.deleteProperty(target, name)
    else Object.defineProperty(target, name, descriptor)
    t.teardown(() => {
      if (original === undefined) Reflect.deleteProperty(target, name)
      else Object.defineProperty(target, name, original)
    })
  }
}
