/** Gives this process more heap, once, at the moment when V8 would abort it. */

import { binding } from '../binding.js'

/**
 * Adds V8's near-heap-limit callback, which changes nothing before `reserveHeap`. Returns whether
 * this V8 has one.
 */
export function watchHeapLimit(): boolean {
  return binding.watchHeapLimit() === 0
}

/**
 * From now on, V8 raises its limit once instead of aborting: by a quarter, but at least by
 * `minBytes`. Then the event loop calls `onUse` with the old limit. If this fails, V8 aborts as usual.
 */
export function reserveHeap(minBytes: number, onUse: (reachedLimit: number) => void): void {
  binding.reserveHeap(minBytes, onUse)
}

/** Limits the size of the reserve, even below its `minBytes`. */
export function capHeapReserve(maxBytes: number): void {
  binding.capHeapReserve(maxBytes)
}

/** Returns to the old limit, and keeps the reserve for the next time. */
export function restoreHeapLimit(): void {
  binding.restoreHeapLimit()
}
