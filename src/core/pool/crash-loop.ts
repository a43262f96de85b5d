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
    /** When the pause after the last crash ends. No kid is spawned before then. */
    restartAt: Number.NEGATIVE_INFINITY,
    /** When the loop is over, unless another kid crashes. */
    endsAt: Number.NEGATIVE_INFINITY,
  }
}

/** One crash, and the pause that it calls for. */
interface Crash {
  readonly kidStartedAt: number
  readonly minPauseMs: number
  /** Whether the pauses double in a crash loop. */
  readonly backsOff: boolean
}

/** Records a crash. Kids that ran together and lost the same database count as one. */
export function recordCrash(loop: CrashLoop, crash: Crash, now: number): void {
  const runMs = now - loop.restartAt
  if (runMs > maxEarlyRunMs) Object.assign(loop, newCrashLoop())
  let pauseMs = crash.minPauseMs
  if (crash.kidStartedAt >= loop.countedAt) {
    loop.count++
    loop.countedAt = now
    if (crash.backsOff && loop.count >= minCrashesInLoop)
      pauseMs = Math.max(pauseMs, spawnBackoffAfter(loop.count - minCrashesInLoop + 1))
  }
  loop.restartAt = Math.max(loop.restartAt, now + pauseMs)
  if (loop.count < minCrashesInLoop) return
  loop.endsAt = Math.max(loop.endsAt, loop.restartAt + Math.max(minStableRunMs, 2 * runMs))
}

/** Whether kids keep crashing. */
export function isInCrashLoop({ endsAt }: Readonly<CrashLoop>, now: number): boolean {
  return now < endsAt
}
