/**
 * Finds and signals the descendants of a process, also after it has exited. Without /proc, only its
 * process group is reached.
 */

import { listThreadChildren, listThreads } from '../../system/processes/proc.js'
import { daemonVariable, readInitialVariable } from '../../system/processes/process-info.js'
import { readProcessStat } from '../../system/processes/stat.js'

/** Limits a scan, so that a kid with very many processes or threads does not block the parent. */
const maxFilesPerScan = 1_000

export class ProcessTree {
  readonly #rootPid: number
  /** The start time of each process that was seen, by pid. It reveals a reused pid. */
  readonly #startTimes = new Map<number, number>()
  /** False once the root's group was seen empty, after which its id may be reused. */
  #hasProcessGroup = true

  /** `rootPid` must be alive, or at least not reaped. */
  constructor(rootPid: number) {
    this.#rootPid = rootPid
    this.#addProcess(rootPid)
  }

  /** Forgets the processes that have exited, and adds the children of the others. */
  scanDescendants(): void {
    let filesLeft = maxFilesPerScan
    // The iteration includes the entries that it adds.
    for (const [pid, startedAt] of this.#startTimes) {
      const stat = readProcessStat(pid)
      if (stat?.startedAt !== startedAt || stat.state === 'Z' || this.#isDaemon(pid, stat.group)) {
        this.#startTimes.delete(pid)
        continue
      }
      // Linux lists children under the thread that has started them.
      for (const thread of filesLeft > 0 ? listThreads(pid) : []) {
        if (filesLeft-- <= 0) break
        for (const child of listThreadChildren(pid, thread))
          if (filesLeft-- > 0) this.#addProcess(child)
      }
    }
  }

  /**
   * Signals the root's process group and every known descendant, each once. Signal 0 only probes.
   * Returns whether any process was signaled.
   */
  signal(signal: NodeJS.Signals | 0): boolean {
    this.scanDescendants()
    const others = [...this.#startTimes.keys()].filter(
      (pid) => readProcessStat(pid)?.group !== this.#rootPid,
    )
    this.#hasProcessGroup &&= trySignal(-this.#rootPid, signal)
    return others.filter((pid) => trySignal(pid, signal)).length > 0 || this.#hasProcessGroup
  }

  /** A server that the root has started with `--daemon`, as a deploy hook does, must outlive it. */
  #isDaemon(pid: number, group: number): boolean {
    if (pid === this.#rootPid || group !== pid) return false
    return readInitialVariable(pid, daemonVariable) !== undefined
  }

  #addProcess(pid: number): void {
    const stat = this.#startTimes.has(pid) ? undefined : readProcessStat(pid)
    if (stat !== undefined) this.#startTimes.set(pid, stat.startedAt)
  }
}

/** Returns false if the target has exited (ESRCH) or belongs to another user (EPERM). */
function trySignal(target: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(target, signal)
  } catch {
    return false
  }
}
