/** Computes a kid's event loop utilization and delay from one sample per second. Pure. */

import type { EventLoopReport } from '../../../../parent/reporting/feature-stats.js'
import type { EventLoopRecord } from '../../../../system/event-loop.js'

/** The approximate window of both figures. */
const averagingWindowMs = 5_000
/**
 * A kid whose current turn has lasted this long counts as fully utilized, whatever it did before.
 */
const blockedAfterMs = 1_000

/** All times are monotonic milliseconds. */
interface EventLoopSample {
  readonly now: number
  readonly record: EventLoopRecord
  /** The CPU time of the main thread, if it was read just now. */
  readonly cpuTimeMs: number | undefined
  /** How long a ping has gone unanswered; 0 if none is overdue. */
  readonly unresponsiveForMs: number
}

export interface EventLoopHistory {
  readonly report: EventLoopReport
  /** The samples in the window, oldest first. */
  readonly samples: readonly { readonly now: number; readonly busyMs: number }[]
  /** The current turn, identified by the total duration of all earlier turns. */
  readonly currentTurn: {
    readonly earlierBusyMs: number
    readonly firstCpuTimeMs: number | undefined
  }
}

export function addEventLoopSample(
  history: EventLoopHistory | undefined,
  { now, record, cpuTimeMs, unresponsiveForMs }: EventLoopSample,
): EventLoopHistory {
  const isSameTurn = history?.currentTurn.earlierBusyMs === record.busyMs
  const firstCpuTimeMs = (isSameTurn ? history.currentTurn.firstCpuTimeMs : undefined) ?? cpuTimeMs
  // The record cannot distinguish an idle loop from one that is stuck in an I/O callback, because
  // libuv does both in its poll phase. Each of these three values is a lower bound for the current
  // turn.
  const currentTurn = Math.max(
    record.busySince === 0 ? 0 : now - record.busySince,
    cpuTimeMs === undefined || firstCpuTimeMs === undefined ? 0 : cpuTimeMs - firstCpuTimeMs,
    unresponsiveForMs,
  )
  const busyMs = Math.max(history?.report.busy ?? 0, record.busyMs + currentTurn)

  const earlierSamples = history?.samples ?? []
  const recentSamples = earlierSamples.filter(
    (sample) => now - sample.now < averagingWindowMs + 500,
  )
  // A parent that was paused has no recent sample.
  const [first] = recentSamples.length > 0 ? recentSamples : earlierSamples.slice(-1)
  const utilization =
    first === undefined ? 0 : (busyMs - first.busyMs) / Math.max(1, now - first.now)
  const turns = record.longestTurns.filter(
    ({ second }) => 1_000 * (second + 1) > now - averagingWindowMs,
  )
  const delayMs = Math.max(currentTurn, ...turns.map(({ turnMs }) => turnMs))
  return {
    report: {
      utilization:
        currentTurn >= blockedAfterMs ? 1 : roundToFraction(Math.min(1, utilization), 1_000),
      delay: roundToFraction(delayMs, 10),
      busy: busyMs,
    },
    samples: [...recentSamples, { now, busyMs }],
    currentTurn: { earlierBusyMs: record.busyMs, firstCpuTimeMs },
  }
}

function roundToFraction(value: number, steps: number): number {
  return Math.round(steps * value) / steps
}
