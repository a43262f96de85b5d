/** Reads the scheduling counters of processes and threads around one connection. */

import { setTimeout as pause } from 'node:timers/promises'
import {
  readTotalCost,
  type SchedulingCost,
  schedulingCostBetween,
} from '../../../system/processes/scheduling-counters.js'
import { hasRunnableThread } from '../../../system/processes/stat.js'
import { readTimeScale } from '../../../system/time-scale.js'
import type { Interval, Probe } from './wakeups.js'

/** The same two intervals, for whole processes and for single threads. */
export type Measurement = Readonly<Record<'processes' | 'threads', Probe>>

interface Reading extends Record<keyof Measurement, ReadonlyMap<number, SchedulingCost>> {
  readonly awakePids: readonly number[]
  readonly takenAt: number
}

/** Time for the server to clean up after a connection. */
const cleanUpMs = 3
const sleepTimeoutMs = 250 * readTimeScale()
const maxIdleMs = 500

/**
 * Measures one exchange, and then an idle interval of the same length. The figures are too low for
 * `awakePids`, the processes that did not go to sleep before or after the exchange.
 */
export async function measureExchange<T>(
  pids: readonly number[],
  threads: readonly number[],
  exchange: () => Promise<T>,
): Promise<Measurement & { readonly outcome: T; readonly awakePids: readonly number[] }> {
  const start = await readCounters(pids, threads, [])
  const outcome = await exchange()
  await pause(cleanUpMs)
  const durationMs = performance.now() - start.takenAt
  const middle = await readCounters(pids, threads, start.awakePids)
  await pause(Math.min(durationMs, maxIdleMs))
  const end = await readCounters(pids, threads, middle.awakePids)
  const toProbe = (kind: keyof Measurement) => ({
    loaded: intervalBetween(start, middle, kind),
    idle: intervalBetween(middle, end, kind),
  })
  return {
    outcome,
    awakePids: middle.awakePids,
    processes: toProbe('processes'),
    threads: toProbe('threads'),
  }
}

/**
 * Waits until each process has been seen asleep. The kernel counts a wakeup only then, and a worker
 * that still waits for a CPU would miss the next connection. Returns those that timed out.
 */
export async function waitUntilAsleep(pids: readonly number[]): Promise<readonly number[]> {
  const deadline = performance.now() + sleepTimeoutMs
  let awake = pids
  for (;;) {
    awake = awake.filter(hasRunnableThread)
    if (awake.length === 0 || performance.now() > deadline) return awake
    await pause(1)
  }
}

async function readCounters(
  pids: readonly number[],
  threads: readonly number[],
  timedOutPids: readonly number[],
): Promise<Reading> {
  const awakePids = await waitUntilAsleep(pids.filter((pid) => !timedOutPids.includes(pid)))
  return {
    awakePids: [...timedOutPids, ...awakePids],
    processes: new Map(pids.map((pid) => [pid, readTotalCost([pid], 'all')])),
    // /proc has an unlisted directory for each thread id, with that thread's counters.
    threads: new Map(threads.map((thread) => [thread, readTotalCost([thread], 'main')])),
    takenAt: performance.now(),
  }
}

function intervalBetween(before: Reading, after: Reading, kind: keyof Measurement): Interval {
  const activities = [...after[kind]].map(([id, cost]) => {
    const { voluntarySwitches, cpuNs, runQueueDelayNs } = schedulingCostBetween(
      before[kind].get(id) ?? cost,
      cost,
    )
    // The counters of a thread vanish when it exits, so a difference can be negative.
    return [
      id,
      {
        wakeups: Math.max(0, voluntarySwitches),
        cpuUs: Math.max(0, cpuNs ?? 0) / 1000,
        runDelayUs: Math.max(0, runQueueDelayNs ?? 0) / 1000,
      },
    ] as const
  })
  return { durationMs: after.takenAt - before.takenAt, activityById: new Map(activities) }
}
