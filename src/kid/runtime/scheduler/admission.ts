/** Decides from a kid's load in which order it serves, and how much it accepts and starts. Pure. */

import type { OverloadLevel } from '../../../protocol/statuses.js'

/** What the load meter reports. Rates and shares are averages over about a second. */
export interface LoadSample {
  readonly now: number
  readonly hasSlotLimit: boolean
  /** The share of the time in which the event loop was busy, and that a second earlier. */
  readonly utilization: number
  readonly earlierUtilization: number
  /** The share of the time in which the kid waited for a CPU. */
  readonly cpuWaitShare: number
  /** The event loop's busy time per request. */
  readonly busyMsPerRequest: number
  /** How long the latest event loop turn was busy, and the longest of the recent ones. */
  readonly turnMs: number
  readonly peakTurnMs: number
  readonly sinceLongTurnMs: number
  /** Whether a long turn has only just ended, and how many connections were accepted since. */
  readonly isCatchingUp: boolean
  readonly acceptedSinceLongTurn: number
  /** How many more requests are running than usual. */
  readonly runningAboveAverage: number
  /** The number of consecutive long turns in newest-first mode. */
  readonly consecutiveLongTurns: number
  /** The wait of the oldest request in the kid's queue, and the number of writes there. */
  readonly queueWaitMs: number
  readonly queuedWrites: number
  /** How long requests have waited without a break, and the hang-ups in that time. */
  readonly queueNonEmptyMs: number
  readonly hangUpCount: number
  /** How many consecutive accepted connections had been abandoned in the backlog. */
  readonly consecutiveDeadClients: number
  /** The shares of the requests that were abandoned, and that were writes. */
  readonly hangUpShare: number
  readonly writeShare: number
}

interface Admission {
  /** What to report to the parent. */
  readonly level: OverloadLevel
  /** When the signs of an overload were last seen. */
  readonly overloadedAt: number
  readonly isNewestFirst: boolean
  /**
   * The time between two starts in newest-first mode: 0 to hold nothing back, Infinity to pause.
   */
  readonly startIntervalMs: number
  /** How many more connections to accept into slots. */
  readonly acceptCount: number
}

/** An event loop turn that is busy for this long delays the requests behind it. */
export const longTurnMs = 50
/** An event loop that is busy for less than this share of the time has room. */
export const minBusyUtilization = 0.5
/**
 * If this many turns in a row are long despite the pause, other work keeps the loop busy, such as a
 * batch job. Holding requests back would only starve them.
 */
const maxLongTurns = 25

/** A queue that has not lasted this long is a burst, which is best served in order. */
const standingQueueMs = 200
/** Without a slot limit, a kid also needs a while to catch up after a single stall. */
const standingQueueWithoutLimitMs = 700
/** An overload ends this long after its last sign. */
const overloadEndsAfterMs = 1_000
/** Fewer hang-ups, or a smaller share of the requests, could come from a single client. */
const minHangUps = 5
const minHangUpShare = 0.25
/** Writes cannot be reordered. If there are more than this, the backlog is the best queue. */
const maxWriteShare = 0.5
const maxQueuedWrites = 64
/** More kids help only if this one waits for a CPU for less than this share of the time. */
const maxCpuWaitShare = 0.1
/** Start slightly more than fits, so that the rate grows if the cost is overestimated. */
const startRateGain = 1.1
/**
 * That gain soon causes a long turn. If it does not, although the loop is never idle, then work
 * that yields, such as an export, inflates the cost. The loop has room, so the rate grows quickly.
 */
const yieldingWorkTuning = { minUtilization: 0.9, afterMs: 500, gain: 3 }
/**
 * After a long turn, start fewer, and after a much longer one or many, none. A pause after every
 * long turn would make requests that first wait for I/O run in bursts, with an idle loop in
 * between.
 */
const catchUpTuning = { gain: 0.7, maxTurnMs: 150, maxTurns: 8 }
/**
 * A request that has started cannot be skipped or reordered. If a kid that is behind accepted the
 * whole backlog, it would hold seconds of work by the time the first client gives up. So the
 * longer its turns, the fewer extra requests it runs: 100 at 100 ms, and 10 at a second.
 */
const maxExtraRunningTimesTurnMs = 10_000
/** In a standing queue, the extra requests may also cost no more than this in all. */
const maxExtraWorkMs = 750

const unlimited = Number.POSITIVE_INFINITY

/** The admission of a kid without load. */
export const unrestrictedAdmission: Admission = {
  level: 'off',
  overloadedAt: Number.NEGATIVE_INFINITY,
  isNewestFirst: false,
  startIntervalMs: 0,
  acceptCount: unlimited,
}

/** `isLifoRequested`: the parent has reported that a kid, perhaps another one, is overloaded. */
export function decideAdmission(
  load: LoadSample,
  previous: Admission,
  isLifoRequested: boolean,
): Admission {
  const hasSigns =
    areClientsGivingUp(load) || (previous.isNewestFirst && load.queueWaitMs >= standingQueueMs)
  const overloadedAt = hasSigns ? load.now : previous.overloadedAt
  const level = load.now - overloadedAt < overloadEndsAfterMs ? classifyOverload(load) : 'off'
  return {
    level,
    overloadedAt,
    isNewestFirst: isLifoRequested || level === 'on' || level === 'grow',
    startIntervalMs: computeStartIntervalMs(load),
    acceptCount: computeAcceptCount(load),
  }
}

/** Like plain Node.js, a kid accepts at least one connection per turn. */
function computeAcceptCount(load: LoadSample): number {
  const { isCatchingUp, queueNonEmptyMs, utilization, runningAboveAverage, acceptedSinceLongTurn } =
    load
  const isStanding = queueNonEmptyMs >= standingQueueMs && utilization >= minBusyUtilization
  const maxExtraRunning = Math.min(
    isCatchingUp ? maxExtraRunningTimesTurnMs / load.peakTurnMs : unlimited,
    isStanding ? maxExtraWorkMs / load.busyMsPerRequest : unlimited,
  )
  const minCount = isCatchingUp && acceptedSinceLongTurn > 0 ? 0 : 1
  return Math.max(minCount, Math.floor(maxExtraRunning - runningAboveAverage))
}

function areClientsGivingUp(load: LoadSample): boolean {
  const { queueNonEmptyMs, hangUpCount, hangUpShare, consecutiveDeadClients } = load
  if (queueNonEmptyMs < (load.hasSlotLimit ? standingQueueMs : standingQueueWithoutLimitMs))
    return false
  // A proxy's keep-alive connections bypass the backlog and may take nearly all of a kid's time.
  // Then few clients hang up overall, but all those in the backlog do.
  return (
    (hangUpCount >= minHangUps && hangUpShare >= minHangUpShare) ||
    consecutiveDeadClients >= minHangUps
  )
}

function classifyOverload({ writeShare, queuedWrites, cpuWaitShare }: LoadSample): OverloadLevel {
  if (writeShare > maxWriteShare || queuedWrites > maxQueuedWrites) return 'writes'
  return cpuWaitShare < maxCpuWaitShare ? 'grow' : 'on'
}

/**
 * Requests start as fast as the event loop can finish them, however long they wait for I/O. After a
 * long turn, the loop first catches up with the requests that are running.
 */
function computeStartIntervalMs(load: LoadSample): number {
  const { utilization, consecutiveLongTurns, turnMs, sinceLongTurnMs, busyMsPerRequest } = load
  // After a pause, the loop is idle until the new requests have got their data. That is no room.
  const hasRoom = Math.max(utilization, load.earlierUtilization) < minBusyUtilization
  if (hasRoom || consecutiveLongTurns >= maxLongTurns) return 0
  if (turnMs >= longTurnMs) {
    const shouldPause =
      turnMs >= catchUpTuning.maxTurnMs || consecutiveLongTurns >= catchUpTuning.maxTurns
    return shouldPause ? unlimited : busyMsPerRequest / catchUpTuning.gain
  }
  const isYielding =
    utilization >= yieldingWorkTuning.minUtilization &&
    sinceLongTurnMs >= yieldingWorkTuning.afterMs
  return busyMsPerRequest / (isYielding ? yieldingWorkTuning.gain : startRateGain)
}
