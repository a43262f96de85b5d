/** Memory and processor time of the parent and the kids, read from /proc: a few kids a second, whether somebody asks or not. Only on Linux. */

import { performance } from 'node:perf_hooks'
import type { Parent } from '../../../parent/loop/parent.js'
import { coreTimesOf } from '../../../system/processes/core-wait.js'
import { statOf } from '../../../system/processes/stat.js'

/** How many kids are read in one turn of the event loop. One takes about 50 us. */
const mostRead = 32

/** What the system says of a process. */
export interface Usage {
  /** Resident memory in bytes. */
  readonly rss: number
  /** Processor time since its start, in milliseconds. */
  readonly cpu: number
  /** The part of one processor that it used since the last look, from 0 on; 2 for two processors. */
  readonly load: number
  /** Processor time of its main thread, in milliseconds; undefined if the system does not tell. */
  readonly mainCpu: number | undefined
  /** For how many milliseconds its main thread has waited for a processor since its start; 0 if the system does not tell. */
  readonly waited: number
  /** The part of the time since the last look for which it waited. */
  readonly wait: number
  readonly at: number
}

export class Processes {
  /** This process; undefined if nothing is known. */
  own: Usage | undefined
  /** What is known of each kid. The one that was read last is the last one. */
  readonly #known = new Map<number, Usage | undefined>()

  /** What is known of a kid; undefined if nothing is. */
  of(kid: number): Usage | undefined {
    return this.#known.get(kid)
  }

  /** The sums over all kids. */
  total() {
    const sum = (name: 'rss' | 'load' | 'wait') =>
      [...this.#known.values()].reduce((all, usage) => all + (usage?.[name] ?? 0), 0)
    return { rss: sum('rss'), load: sum('load'), wait: sum('wait') }
  }

  /** Looks at this process and the next kids. */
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

/** Reads one process. `before` is what was known of it. Returns undefined if it has gone, or if this is not Linux. */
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
