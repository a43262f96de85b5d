/**
 * The process of a worker. It is a child of its primary, so the parent can watch it but not reap
 * it.
 */

import type {
  KidExit,
  LaunchEvents,
  RunningProcess,
} from '../../../../../parent/kids/kid-process.js'
import { handlesSignal } from '../../../../../system/processes/inspector-signal.js'
import { sessionOf } from '../../../../../system/processes/process.js'
import { ProcessHandle } from '../../../../../system/processes/process-handle.js'
import { readProcessStat } from '../../../../../system/processes/stat.js'

/** How long to wait for the exit report after SIGKILL, before giving up on the process. */
const killTimeoutMs = 5_000

/** An orphan's exit code is unknown, because only the process that reaps it gets the code. */
const orphanExit: KidExit = { code: null, signal: null, wasRequested: true }

export class WorkerProcess implements RunningProcess {
  pid: number | undefined
  /** The parent has killed it. */
  wasKilled = false
  readonly #launchEvents: LaunchEvents
  /** undefined on systems without pidfds. */
  #handle: ProcessHandle | undefined
  #isDead = false
  #isOrphan = false
  #hasEnded = false
  #killTimer: NodeJS.Timeout | undefined

  constructor(on: LaunchEvents) {
    this.#launchEvents = on
  }

  /** Called after the primary has spawned the worker. Returns false if `pid` is not its child. */
  attachToPid(pid: number, primaryPid: number): boolean {
    if (this.pid !== undefined) return false
    // Open the pidfd first, so that the pid cannot be reused after the check.
    const handle = ProcessHandle.open(pid, () => this.#onDeath())
    if (!isChildOf(pid, primaryPid)) {
      handle?.close()
      return false
    }
    this.pid = pid
    this.#handle = handle
    this.#launchEvents.onSpawned(pid)
    return true
  }

  /** The primary is dead, so no exit will be reported any more. */
  markOrphaned(): void {
    this.#isOrphan = true
    if (this.#isDead || this.#handle === undefined) this.reportExit(orphanExit)
  }

  signal(name: NodeJS.Signals | number): boolean {
    if (this.#hasEnded) return false
    if (name === 'SIGKILL') {
      this.wasKilled ||= !this.#isDead
      this.#killTimer ??= setTimeout(
        () => this.reportExit({ code: null, signal: name }),
        killTimeoutMs,
      )
    }
    if (this.#handle !== undefined) return this.#handle.signal(name)
    return this.pid !== undefined && signalByPid(this.pid, name)
  }

  signalIfHandled(signal: number): boolean {
    return this.pid !== undefined && handlesSignal(this.pid, signal) && this.signal(signal)
  }

  reportExit(end: KidExit): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    clearTimeout(this.#killTimer)
    this.#handle?.close()
    this.#launchEvents.onExit(end)
  }

  #onDeath(): void {
    this.#isDead = true
    if (this.#isOrphan) this.reportExit(orphanExit)
  }
}

/** Kills the remaining processes in the process group of a reaped primary. */
export function killProcessGroup(primaryPid: number): void {
  // The kernel reuses the number only once the group is empty.
  if (sessionOf(primaryPid) === undefined) signalByPid(-primaryPid, 'SIGKILL')
}

function signalByPid(pid: number, signal: NodeJS.Signals | number): boolean {
  try {
    return process.kill(pid, signal)
  } catch {
    // ESRCH or EPERM: the process has exited, or now belongs to another user.
    return false
  }
}

/**
 * If /proc hides the process, its session must do. The primary leads that session, so only its
 * descendants can be in it.
 */
function isChildOf(pid: number, primaryPid: number): boolean {
  return pid !== primaryPid && (readProcessStat(pid)?.parent ?? sessionOf(pid)) === primaryPid
}
