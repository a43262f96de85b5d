/**
 * The process of a worker. It is a child of its primary, so the parent can watch it but not reap
 * it.
 */

import type { KidExit, LaunchEvents, RunningProcess } from '../../../../parent/kids/kid-process.js'
import {
  expectsInspectorSignal,
  inspectorSignal,
} from '../../../../system/processes/inspector-signal.js'
import { ProcessHandle } from '../../../../system/processes/process-handle.js'
import { readProcessStat } from '../../../../system/processes/stat.js'

/** How long a process may take to die of SIGKILL and be reported, before it is given up. */
const killTimeoutMs = 5_000

/** Only the process that reaps an orphan learns its exit code. */
const orphanEnd: KidExit = { code: null, signal: null, wasRequested: true }

export class WorkerProcess implements RunningProcess {
  pid: number | undefined
  /** The parent has killed it. */
  wasKilled = false
  readonly #on: LaunchEvents
  /** undefined on systems without pidfds. */
  #handle: ProcessHandle | undefined
  #isDead = false
  #isOrphan = false
  #hasEnded = false
  #killTimer: NodeJS.Timeout | undefined

  constructor(on: LaunchEvents) {
    this.#on = on
  }

  /** The primary has spawned it. Returns false if `pid` is no child of the primary. */
  attach(pid: number, primaryPid: number): boolean {
    if (this.pid !== undefined) return false
    // The handle comes first, so that the pid cannot be reused after the check.
    const handle = ProcessHandle.open(pid, () => this.#onDeath())
    if (readProcessStat(pid)?.parent !== primaryPid) {
      handle?.close()
      return false
    }
    this.pid = pid
    this.#handle = handle
    this.#on.spawned(pid)
    return true
  }

  /** The primary is dead, so no exit will be reported any more. */
  orphan(): void {
    this.#isOrphan = true
    if (this.#isDead || this.#handle === undefined) this.end(orphanEnd)
  }

  signal(name: NodeJS.Signals | number): boolean {
    if (this.#hasEnded) return false
    if (name === 'SIGKILL') {
      this.wasKilled ||= !this.#isDead
      this.#killTimer ??= setTimeout(() => this.end({ code: null, signal: name }), killTimeoutMs)
    }
    if (this.#handle !== undefined) return this.#handle.signal(name)
    return this.pid !== undefined && signalByPid(this.pid, name)
  }

  openInspector(): boolean {
    return (
      this.pid !== undefined && expectsInspectorSignal(this.pid) && this.signal(inspectorSignal)
    )
  }

  end(end: KidExit): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    clearTimeout(this.#killTimer)
    this.#handle?.close()
    this.#on.ended(end)
  }

  #onDeath(): void {
    this.#isDead = true
    if (this.#isOrphan) this.end(orphanEnd)
  }
}

/** Kills what is left in the process group of a primary that has been reaped. */
export function killProcessGroup(primaryPid: number): void {
  // The kernel reuses the number only once the group is empty.
  if (readProcessStat(primaryPid) === undefined) signalByPid(-primaryPid, 'SIGKILL')
}

function signalByPid(pid: number, signal: NodeJS.Signals | number): boolean {
  try {
    return process.kill(pid, signal)
  } catch {
    // ESRCH or EPERM: it has gone, or belongs to another user by now.
    return false
  }
}
