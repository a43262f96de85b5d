/** Event loop utilization and event loop delay of a kid, from a sample each second. Pure. */

import type { EventLoopRecord } from '../../../system/event-loop.js'

/** Both figures cover about this long. */
const windowMs = 5_000
/** A kid whose current turn has lasted this long is fully utilized, whatever it did before. */
const blockedAfterMs = 1_000

export interface EventLoopReport {
  /** The share of the time in which the loop did not wait for events, from 0 to 1. */
  readonly utilization: number
  /** The longest turn, in milliseconds, the current one included: how late a timer could be. */
  readonly delay: number
  /** For how many milliseconds in all the loop has not waited. Never decreases. */
  readonly busy: number
}

/** Times are milliseconds of the monotonic clock. */
export interface EventLoopSample {
  readonly now: number
  readonly record: EventLoopRecord
  /** The CPU time of the main thread, if it was read just now. */
  readonly cpuTime: number | undefined
  /** For how long the kid has not answered a ping; 0 if no answer is overdue. */
  readonly unresponsiveFor: number
}

export interface EventLoopHistory {
  readonly report: EventLoopReport
  /** The samples of the window, the oldest first. */
  readonly samples: readonly { readonly now: number; readonly busy: number }[]
  /** The current turn is known by the sum of those before it. */
  readonly turn: { readonly busyBefore: number; readonly firstCpuTime: number | undefined }
}

export function addEventLoopSample(
  history: EventLoopHistory | undefined,
  { now, record, cpuTime, unresponsiveFor }: EventLoopSample,
): EventLoopHistory {
  const isSameTurn = history?.turn.busyBefore === record.busy
  const firstCpuTime = (isSameTurn ? history.turn.firstCpuTime : undefined) ?? cpuTime
  // The record cannot tell a loop that waits from one that is stuck in a callback for I/O, because
  // libuv does both within its poll. Each of these three is a lower bound of the current turn.
  const currentTurn = Math.max(
    record.busySince === 0 ? 0 : now - record.busySince,
    cpuTime === undefined || firstCpuTime === undefined ? 0 : cpuTime - firstCpuTime,
    unresponsiveFor,
  )
  const busy = Math.max(history?.report.busy ?? 0, record.busy + currentTurn)

  const earlier = history?.samples ?? []
  const recent = earlier.filter((sample) => now - sample.now < windowMs + 500)
  // A parent that was paused has no recent sample.
  const [first] = recent.length > 0 ? recent : earlier.slice(-1)
  const share = first === undefined ? 0 : (busy - first.busy) / Math.max(1, now - first.now)
  const turns = record.longest.filter(({ second }) => 1_000 * (second + 1) > now - windowMs)
  const delay = Math.max(currentTurn, ...turns.map(({ turn }) => turn))
  return {
    report: {
      utilization: currentTurn >= blockedAfterMs ? 1 : round(Math.min(1, share), 1_000),
      delay: round(delay, 10),
      busy,
    },
    samples: [...recent, { now, busy }],
    turn: { busyBefore: record.busy, firstCpuTime },
  }
}

function round(value: number, steps: number): number {
  return Math.round(steps * value) / steps
}
