/**
 * Samples the memory and CPU time of the parent and kids from /proc, a batch of kids per second.
 * Linux only.
 */

import { performance } from 'node:perf_hooks'
import type { Parent } from '../../../parent/loop/parent.js'
import { coreTimesOf } from '../../../system/processes/core-wait.js'
import { statOf } from '../../../system/processes/stat.js'

/** Limits the work per event loop turn. Reading one kid takes about 50 us. */
const mostRead = 32

/** A process's resource usage. */
export interface Usage {
  /** Resident memory in bytes. */
  readonly rss: number
  /** CPU time since the process started, in milliseconds. */
  readonly cpu: number
  /** CPUs used since the previous sample: 0.5 is half a CPU, 2 is two. */
  readonly load: number
  /** CPU time of the main thread in milliseconds; undefined if unavailable. */
  readonly mainCpu: number | undefined
  /** Total milliseconds that the main thread has waited on the run queue; 0 if unavailable. */
  readonly waited: number
  /** The fraction of time since the previous sample that it spent on the run queue. */
  readonly wait: number
  readonly at: number
}

export class Processes {
  /** The parent's own usage; undefined if unavailable. */
  own: Usage | undefined
  /** The latest usage of each kid, least recently sampled first. */
  readonly #known = new Map<number, Usage | undefined>()

  /** A kid's latest usage; undefined if it has not been sampled. */
  of(kid: number): Usage | undefined {
    return this.#known.get(kid)
  }

  /** The sums over all kids. */
  total() {
    const sum = (name: 'rss' | 'load' | 'wait') =>
      [...this.#known.values()].reduce((all, usage) => all + (usage?.[name] ?? 0), 0)
    return { rss: sum('rss'), load: sum('load'), wait: sum('wait') }
  }

  /** Samples the parent and the next batch of kids. */
  look(parent: Parent): void {
    this.own = usageOf('self', this.own)
    const { kids } = parent.state
    for (const kid of this.#known.keys()) if (!kids.has(kid)) this.#known.delete(kid)
    for (const kid of kids.keys()) if (!this.#known.has(kid)) this.#known.set(kid, undefined)
    for (const [kid, before] of [...this.#known].slice(0, mostRead)) {
      const pid = parent.pidOf(kid)
      this.#known.delete(kid)
      this.#known.set(kid, (pid === undefined ? undefined : usageOf(pid, before)) ?? before)
    }
  }
}

/**
 * Reads one process. `previous` is its last sample. Returns undefined if it has exited, or if this
 * is not Linux.
 */
function usageOf(pid: number | 'self', before?: Usage): Usage | undefined {
  const stat = statOf(pid)
  if (stat === undefined) return undefined
  const { rss, cpu } = stat
  const at = performance.now()
  const { ran: mainCpu, waited = 0 } = coreTimesOf(pid) ?? {}
  const part = (now: number, then = now) =>
    Math.max(0, now - then) / Math.max(1, at - (before?.at ?? 0))
  return {
    rss,
    cpu,
    mainCpu,
    load: part(cpu, before?.cpu),
    waited,
    wait: part(waited, before?.waited),
    at,
  }
}
