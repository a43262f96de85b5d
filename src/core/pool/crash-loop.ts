/** Counts consecutive early crashes, and decides when they are a crash loop and when it is over. */

import { spawnBackoffAfter } from '../kids/restart-budget.js'

/** This many consecutive early crashes are a crash loop. */
const minCrashesInLoop = 3
/** A crash this soon after a restart is early. MongoDB's driver takes 30 s to give up. */
const maxEarlyRunMs = 60_000
/** A loop is over when kids have run twice as long as before the last crash, and this long. */
const minStableRunMs = 10_000

/** The current series of crashes. */
export interface CrashLoop extends ReturnType<typeof newCrashLoop> {}

/** Creates the record of a pool that has had no crash. */
export function newCrashLoop() {
  return {
    /** The length of the series, and when it last grew. */
    count: 0,
    countedAt: Number.NEGATIVE_INFINITY,
    /** By pool index, the crashes since the last one without `backsOff`. They set the pause. */
    backoffCounts: {} as Readonly<Record<number, number>>,
    /** When the last of the pauses ends. */
    restartAt: Number.NEGATIVE_INFINITY,
    /** When the loop is over, unless another kid crashes. */
    endsAt: Number.NEGATIVE_INFINITY,
  }
}

/** One crash, and the pause that it calls for. */
interface Crash {
  readonly index: number
  readonly kidStartedAt: number
  readonly minPauseMs: number
  /** Whether the pauses double in a crash loop. */
  readonly backsOff: boolean
}

/**
 * Records a crash, and returns the pause before that kid's restart. Kids that ran together and lost
 * the same database count as one.
 */
export function recordCrash(loop: CrashLoop, crash: Crash, now: number): number {
  const runMs = now - loop.restartAt
  if (runMs > maxEarlyRunMs) Object.assign(loop, newCrashLoop())
  if (crash.kidStartedAt >= loop.countedAt) {
    loop.count++
    loop.countedAt = now
  }
  const backoffCount = crash.backsOff ? (loop.backoffCounts[crash.index] ?? 0) + 1 : 1
  loop.backoffCounts = { ...loop.backoffCounts, [crash.index]: backoffCount }
  const failures = backoffCount - minCrashesInLoop + 1
  const pauseMs = Math.max(crash.minPauseMs, failures > 0 ? spawnBackoffAfter(failures) : 0)
  loop.restartAt = Math.max(loop.restartAt, now + pauseMs)
  if (loop.count >= minCrashesInLoop)
    loop.endsAt = Math.max(loop.endsAt, loop.restartAt + Math.max(minStableRunMs, 2 * runMs))
  return pauseMs
}

/** Whether kids keep crashing. */
export function isInCrashLoop({ endsAt }: Readonly<CrashLoop>, now: number): boolean {
  return now < endsAt
}
