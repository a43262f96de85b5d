/** Keeps `process.nextTick` fast, which Node.js calls several times for every request. */

import { AsyncLocalStorage, executionAsyncResource } from 'node:async_hooks'

const retainedTicks: object[] = []

/**
 * Two hidden classes can change under `nextTick`, and each change makes it two to four times slower
 * for good. Call this before anything else schedules ticks.
 */
export function stabilizeTickShapes(): void {
  // In Node.js 24, the first AsyncLocalStorage replaces the prototype of a class that every tick
  // and timer calls. V8 does not inline a call that has seen both versions.
  new AsyncLocalStorage()
  // A queue entry is a literal with computed keys. If a major GC finds none alive, as when an app
  // loads, V8 may collect their class, and then builds every entry in its runtime.
  process.nextTick(() => retainedTicks.push(executionAsyncResource()))
}
