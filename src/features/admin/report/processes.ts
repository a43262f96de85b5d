/**
 * Samples the memory and CPU time of the parent and kids from /proc, a batch of kids per second.
 * Linux only.
 */

import { performance } from 'node:perf_hooks'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import { cpuTimesOf } from '../../../system/processes/cpu-wait.js'
import { readOwnUsage, readProcessStat } from '../../../system/processes/stat.js'

/** Limits the work per event loop turn. Reading one kid takes about 50 us. */
const maxKidsPerSample = 32

/** A process's resource usage. */
export interface ProcessUsage {
  /** Resident memory in bytes. */
  readonly rssBytes: number
  /** CPU time since the process started, in milliseconds. */
  readonly cpuMs: number
  /** CPUs used since the previous sample: 0.5 is half a CPU, 2 is two. */
  readonly cpuLoad: number
  /** CPU time of the main thread in milliseconds; undefined if unavailable. */
  readonly mainThreadCpuMs: number | undefined
  /** Total milliseconds that the main thread has waited on the run queue; 0 if unavailable. */
  readonly runQueueWaitMs: number
  /** The fraction of time since the previous sample that it spent on the run queue. */
  readonly runQueueShare: number
  readonly sampledAt: number
}

export class ProcessSampler {
  /** The parent's own usage; undefined if unavailable. */
  parentUsage: ProcessUsage | undefined
  /** The latest usage of each kid, least recently sampled first. */
  readonly #usageByKid = new Map<number, ProcessUsage | undefined>()

  /** A kid's latest usage; undefined if it has not been sampled. */
  usageOfKid(kid: number): ProcessUsage | undefined {
    return this.#usageByKid.get(kid)
  }

  /** The sums over all kids. */
  totalKidUsage() {
    const sum = (name: 'rssBytes' | 'cpuLoad' | 'runQueueShare') =>
      [...this.#usageByKid.values()].reduce((all, usage) => all + (usage?.[name] ?? 0), 0)
    return { rss: sum('rssBytes'), load: sum('cpuLoad'), wait: sum('runQueueShare') }
  }

  /** Samples the parent and the next batch of kids. */
  sampleProcesses(parent: ParentView): void {
    this.parentUsage = readUsage('self', this.parentUsage)
    const { kids } = parent.state
    for (const kid of this.#usageByKid.keys()) if (!kids.has(kid)) this.#usageByKid.delete(kid)
    for (const kid of kids.keys())
      if (!this.#usageByKid.has(kid)) this.#usageByKid.set(kid, undefined)
    for (const [kid, previous] of [...this.#usageByKid].slice(0, maxKidsPerSample)) {
      const pid = parent.pidOf(kid)
      this.#usageByKid.delete(kid)
      this.#usageByKid.set(
        kid,
        (pid === undefined ? undefined : readUsage(pid, previous)) ?? previous,
      )
    }
  }
}

/**
 * Reads one process. `previous` is its last sample. Returns undefined if it has exited, or if this
 * is not Linux.
 */
function readUsage(pid: number | 'self', previous?: ProcessUsage): ProcessUsage | undefined {
  const stat = pid === 'self' ? readOwnUsage() : readProcessStat(pid)
  if (stat === undefined) return undefined
  const { rss: rssBytes, cpu: cpuMs } = stat
  const sampledAt = performance.now()
  const { runMs: mainThreadCpuMs, waitMs = 0 } = cpuTimesOf(pid) ?? {}
  const computeRate = (now: number, then = now) =>
    Math.max(0, now - then) / Math.max(1, sampledAt - (previous?.sampledAt ?? 0))
  return {
    rssBytes,
    cpuMs,
    mainThreadCpuMs,
    cpuLoad: computeRate(cpuMs, previous?.cpuMs),
    runQueueWaitMs: waitMs,
    runQueueShare: computeRate(waitMs, previous?.runQueueWaitMs),
    sampledAt,
  }
}
