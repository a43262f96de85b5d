/** Writes and reads the event loop statistics that native/event-loop.c keeps in shared memory. */

import { binding } from './binding.js'

/** Offsets in the Float64Array. */
const statisticOffsets = { busy: 0, busySince: 1, longest: 2 } as const
const recordedSeconds = 8

export const eventLoopRecordBytes = 8 * (statisticOffsets.longest + 2 * recordedSeconds)

/**
 * A turn is the work between two waits for events. Times are in milliseconds on the monotonic
 * clock, which all processes share.
 */
export interface EventLoopRecord {
  /** The total duration of all finished turns. */
  readonly busyMs: number
  /**
   * When the current turn started. 0 in the poll phase, while the loop waits or runs I/O callbacks.
   */
  readonly busySince: number
  /** The longest turn that ended in each of the last few seconds. */
  readonly longestTurns: readonly { readonly second: number; readonly turnMs: number }[]
}

/** Add this to `performance.now()` to get the monotonic clock. */
export const monotonicOffsetMs = Number(process.hrtime.bigint()) / 1e6 - performance.now()

/** Writes this process's record. There can be only one instance. */
export class EventLoopRecorder {
  readonly #sharedStatistics: Float64Array
  #hasStarted = false

  /** `memory` is a mapped file that is never unmapped. */
  constructor(memory: ArrayBuffer, byteOffset: number) {
    this.#sharedStatistics = new Float64Array(memory, byteOffset, eventLoopRecordBytes / 8)
  }

  start(): void {
    this.#hasStarted = binding.recordEventLoop(this.#sharedStatistics) === 0
  }

  /** Call this at the start of a callback that may block, with `performance.now()`. */
  markBusy(now: number): void {
    if (this.#hasStarted && this.#sharedStatistics[statisticOffsets.busySince] === 0) {
      this.#sharedStatistics[statisticOffsets.busySince] = monotonicOffsetMs + now
    }
  }
}

/** Reads a field of a Float64Array that a kid has written; 0 if it has written nonsense. */
export function readUntrustedNumber(bytes: Buffer, index: number): number {
  const value = bytes.readDoubleLE(8 * index)
  return value >= 0 && value <= Number.MAX_SAFE_INTEGER ? value : 0
}

/**
 * Parses a record, whose content is untrusted. Returns undefined if the process is not recording
 * yet.
 */
export function readEventLoopRecord(bytes: Buffer): EventLoopRecord | undefined {
  const readNumber = (at: number) => readUntrustedNumber(bytes, at)
  const busyMs = readNumber(statisticOffsets.busy)
  const busySince = readNumber(statisticOffsets.busySince)
  if (busyMs === 0 && busySince === 0) return undefined
  const longestTurns = Array.from({ length: recordedSeconds }, (_, at) => ({
    second: readNumber(statisticOffsets.longest + 2 * at),
    turnMs: readNumber(statisticOffsets.longest + 2 * at + 1),
  }))
  return { busyMs, busySince, longestTurns }
}

/** Counts every libuv request except writes to streams. */
export const countLoopRequests = binding.countLoopRequests
