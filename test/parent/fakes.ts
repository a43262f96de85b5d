/** Replaces the clock and other globals for one test, and keeps track of the pipes that it opens. */

import { readlinkSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import timerPromises from 'node:timers/promises'
import type { Test } from 'tap'
import { openPipe, type Pipe } from '../../src/system/descriptors.js'
import { defaultTimeoutMs, listOpenFds } from '../harness/processes.js'

/** Replaces a property until the test ends. Named imports of built-in modules follow. */
export function replace<Target extends object>(
  t: Test,
  target: Target,
  key: keyof Target,
  value: unknown,
): void {
  const original = Object.getOwnPropertyDescriptor(target, key)
  Object.defineProperty(target, key, { value, configurable: true, writable: true })
  syncBuiltinESMExports()
  t.teardown(() => {
    if (original === undefined) Reflect.deleteProperty(target, key)
    else Object.defineProperty(target, key, original)
    syncBuiltinESMExports()
  })
}

/** Waits for one turn of the event loop, which also runs all pending microtasks. */
export const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

/** Runs the event loop until `isDone` returns true. Unlike `waitUntil`, it needs no timers. */
export async function turnUntil(isDone: () => boolean): Promise<void> {
  const deadline = Date.now() + defaultTimeoutMs
  while (!isDone()) {
    if (Date.now() > deadline) throw new Error(`timed out waiting for ${isDone}`)
    await nextTurn()
  }
}

/** Whether a promise has settled after one turn of the event loop. */
export function hasSettled(promise: Promise<unknown>): Promise<boolean> {
  const yes = () => true
  return Promise.race([promise.then(yes, yes), nextTurn().then(() => false)])
}

class FakeTimer {
  constructor(
    public dueAt: number,
    readonly callback: () => void,
    readonly intervalMs?: number,
  ) {}

  unref(): this {
    return this
  }
}

/**
 * Stops `performance.now()` and new timers until the test ends; only `advance` moves them. I/O and
 * `setImmediate` stay real. The mock timers of node:test do not cover `performance.now()`.
 */
export class FakeClock {
  /** A whole number, so that differences are exact. */
  now = Math.ceil(performance.now())
  readonly #timers = new Set<FakeTimer>()

  constructor(t: Test) {
    const add = (callback: () => void, delayMs = 0, intervalMs?: number) => {
      const timer = new FakeTimer(this.now + Math.max(1, delayMs), callback, intervalMs)
      this.#timers.add(timer)
      return timer
    }
    const realClear = clearTimeout
    const clear = (timer: FakeTimer | NodeJS.Timeout | undefined) =>
      timer instanceof FakeTimer ? this.#timers.delete(timer) : realClear(timer)
    const sleep = (delayMs: number) => new Promise<void>((resolve) => add(resolve, delayMs))
    replace(t, performance, 'now', () => this.now)
    replace(t, globalThis, 'setTimeout', (callback: () => void, ms: number) => add(callback, ms))
    replace(t, globalThis, 'setInterval', (run: () => void, ms: number) => add(run, ms, ms))
    replace(t, globalThis, 'clearTimeout', clear)
    replace(t, globalThis, 'clearInterval', clear)
    replace(t, timerPromises, 'setTimeout', sleep)
  }

  /** How many timers are pending. */
  get timerCount(): number {
    return this.#timers.size
  }

  /** Runs the timers that are due within this time, each followed by a turn of the event loop. */
  async advance(durationMs: number): Promise<void> {
    const endAt = this.now + durationMs
    for (;;) {
      await nextTurn()
      const [timer] = [...this.#timers].sort((a, b) => a.dueAt - b.dueAt)
      if (timer === undefined || timer.dueAt > endAt) break
      this.now = Math.max(this.now, timer.dueAt)
      if (timer.intervalMs === undefined) this.#timers.delete(timer)
      else timer.dueAt += timer.intervalMs
      timer.callback()
    }
    this.now = Math.max(this.now, endAt)
  }
}

/** Returns a function that counts the fds for the pipe or socket behind `fd`, even after reuse. */
export function trackFile(fd: number): () => number {
  const suffix = ` -> ${readlinkSync(`/proc/self/fd/${fd}`)}`
  return () => listOpenFds().filter((entry) => entry.endsWith(suffix)).length
}

/** An `OpenPipe` that fails with EMFILE after `maxPipes`, and the number of ends still open. */
export function trackPipes(maxPipes = Number.POSITIVE_INFINITY) {
  const counters: (() => number)[] = []
  return {
    open(): Pipe {
      if (counters.length >= maxPipes) throw new Error('EMFILE')
      const pipe = openPipe()
      counters.push(trackFile(pipe.readFd))
      return pipe
    },
    countOpenEnds: () => counters.reduce((sum, count) => sum + count(), 0),
  }
}
