/** Computes how many kids a load can use, from how the kids have spent their time. Pure. */

import type { KidNumber } from '../id-types.js'

/** A kid's running totals, in milliseconds. */
export interface KidTimes {
  /** The CPU time of all its threads, plus the time that its main thread has waited for a CPU. */
  readonly computingMs: number
  /** The duration of the finished event loop iterations, without their waits for events. */
  readonly busyMs: number
  /** How long the current iteration has lasted. 0 if the loop is idle, and in some I/O callbacks. */
  readonly iterationMs: number
  /** Whether the main thread is running or waiting for a CPU. */
  readonly isRunnable: boolean
}

/** The answer to `measureLoad`. It omits the kids whose times cannot be read. */
export interface LoadReading {
  readonly cores: number
  /** How many files a kid may open. */
  readonly descriptorLimit: number
  readonly timesByKid: ReadonlyMap<KidNumber, KidTimes>
}

/** What a kid did between two samples. */
export interface KidInterval {
  readonly before: KidTimes
  readonly after: KidTimes
  /** How long the kid has been silent although it owes the parent an answer. */
  readonly unresponsiveMs: number
  readonly isShortOfDescriptors: boolean
}

/** Sums over all kids. A kid that computes for half of the time adds 0.5 to `computing`. */
export interface PoolLoad {
  readonly computing: number
  /** Busy without needing a CPU, as in `execSync` or synchronous I/O. */
  readonly blocking: number
  /** Kids that are in one long event loop iteration. */
  readonly stuck: number
  readonly shortOfDescriptors: number
}

/**
 * An iteration of a saturated kid serves all its clients once, which can take several hundred
 * milliseconds. Another kid would only take the CPU away from it.
 */
const stuckAfterMs = 1_000
/** Once every kid has been stuck for this long, nobody is served unless the pool grows. */
const stalledAfterMs = 3_000

/** Kids are kept half busy, so that a saturated pool may double with each sample. */
const headroomFactor = 2

/** Sums up the load of an interval of `elapsedMs`. */
export function sumLoad(kids: readonly KidInterval[], elapsedMs: number): PoolLoad {
  const load = { computing: 0, blocking: 0, stuck: 0, shortOfDescriptors: 0 }
  for (const kid of kids) {
    const { before, after, isShortOfDescriptors } = kid
    const finishedMs = after.busyMs - before.busyMs
    const iterationMs = currentIterationMs(kid)
    const busyMs = Math.min(elapsedMs, finishedMs + iterationMs - before.iterationMs)
    // Linux counts a wait for a CPU only when it is over. Until then, it would look like blocking.
    const computingMs = Math.max(
      0,
      after.computingMs - before.computingMs,
      after.isRunnable ? busyMs : 0,
    )
    load.computing += computingMs / elapsedMs
    load.blocking += Math.max(0, busyMs - computingMs) / elapsedMs
    if (iterationMs >= stuckAfterMs) load.stuck++
    if (isShortOfDescriptors) load.shortOfDescriptors++
  }
  return load
}

function currentIterationMs({ before, after, unresponsiveMs }: KidInterval): number {
  return Math.max(after.iterationMs, after.busyMs === before.busyMs ? unresponsiveMs : 0)
}

/** Whether no kid has finished an event loop iteration for seconds. */
export function isPoolStalled(kids: readonly KidInterval[]): boolean {
  return kids.every((kid) => currentIterationMs(kid) >= stalledAfterMs)
}

/**
 * The pool size beyond which another kid would not help. Requests that wait for I/O do not count: a
 * kid can hold any number of them, and each further kid opens more connections to the backend.
 *
 * A stuck kid gets a stand-in if connections wait in a backlog, because it keeps those that it has.
 * That is capped unless the pool is stalled, because with enough clients each new kid gets stuck as
 * well.
 */
export function countUsefulKids(
  load: PoolLoad,
  cores: number,
  hasBacklog: boolean,
  isStalled = false,
): number {
  const forComputing = Math.min(cores, Math.ceil(headroomFactor * load.computing))
  const forBlocking = Math.floor(headroomFactor * load.blocking)
  const standIns = isStalled ? load.stuck : Math.min(cores, load.stuck)
  return Math.max(
    forComputing + forBlocking + (hasBacklog ? standIns : 0),
    load.shortOfDescriptors + 1,
  )
}
