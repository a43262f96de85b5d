/** The record of a process's event loop, which native/event-loop.c keeps in shared memory. */

import { binding } from './binding.js'

/** The indexes of its numbers. */
const index = { busy: 0, busySince: 1, longest: 2 } as const
const recordedSeconds = 8

export const eventLoopRecordBytes = 8 * (index.longest + 2 * recordedSeconds)

/**
 * A turn is the work between two waits for events. Times are milliseconds of the monotonic clock,
 * which is the same in all processes.
 */
export interface EventLoopRecord {
  /** The sum of all turns that have ended. */
  readonly busy: number
  /** When the current turn began. 0 during the poll: the loop waits, or runs callbacks for I/O. */
  readonly busySince: number
  /** For recent seconds of the clock, the longest turn that ended in each. */
  readonly longest: readonly { readonly second: number; readonly turn: number }[]
}

/** What to add to `performance.now()` for the monotonic clock. */
export const monotonicOffset = Number(process.hrtime.bigint()) / 1e6 - performance.now()

/** Writes the record of this process. There is at most one. */
export class EventLoopRecorder {
  readonly #numbers: Float64Array
  #hasStarted = false

  /** `memory` is a mapped file, which stays until the process ends. */
  constructor(memory: ArrayBuffer, byteOffset: number) {
    this.#numbers = new Float64Array(memory, byteOffset, eventLoopRecordBytes / 8)
  }

  start(): void {
    this.#hasStarted = binding.recordEventLoop?.(this.#numbers) === 0
  }

  /** Call this from a callback that may block, with `performance.now()`. */
  noteBusy(now: number): void {
    if (this.#hasStarted && this.#numbers[index.busySince] === 0) {
      this.#numbers[index.busySince] = monotonicOffset + now
    }
  }
}

/** The process may have written anything. Returns undefined if it records nothing yet. */
export function readEventLoopRecord(bytes: Buffer): EventLoopRecord | undefined {
  const number = (at: number) => {
    const value = bytes.readDoubleLE(8 * at)
    return value >= 0 && value <= Number.MAX_SAFE_INTEGER ? value : 0
  }
  const busy = number(index.busy)
  const busySince = number(index.busySince)
  if (busy === 0 && busySince === 0) return undefined
  const longest = Array.from({ length: recordedSeconds }, (_, at) => ({
    second: number(index.longest + 2 * at),
    turn: number(index.longest + 2 * at + 1),
  }))
  return { busy, busySince, longest }
}
