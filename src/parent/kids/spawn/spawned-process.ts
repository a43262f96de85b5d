/** Wraps a kid's ChildProcess, and detects its real exit even if the kid hides it with ptrace. */

import type { ChildProcess } from 'node:child_process'
import { handlesSignal } from '../../../system/processes/inspector-signal.js'
import { tracerOf } from '../../../system/processes/process.js'
import { ProcessHandle } from '../../../system/processes/process-handle.js'
import { onSpawnError, signalProcess } from '../../../system/processes/start-process.js'

/** How a process exited. */
export interface ProcessExit {
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** Why the process could not be spawned; undefined if it was. */
  readonly spawnError?: Error
  /** Set if the process could not be reaped. `code` and `signal` are then null. */
  readonly unreaped?: UnreapedProcess
}

/** A process that could not be reaped. */
export interface UnreapedProcess {
  /** The pid of the tracer that keeps the process from being reaped; undefined if there is none. */
  readonly tracerPid: number | undefined
  /**
   * Set if the process survived SIGKILL: returns whether it is still alive. Undefined for a zombie.
   */
  readonly isAlive?: () => boolean
}

/** Callbacks for the exit of a kid's process. */
export interface ProcessEvents {
  /**
   * Called once, asynchronously, when the process was reaped or could not be spawned. After SIGKILL
   * it is called within a few seconds, even if the process cannot be reaped.
   */
  onExit(end: ProcessExit): void
  /** The kid tried to hide whether it is alive, and must be killed. */
  onViolation(detail: string): void
}

/** How long to wait for a process to die after SIGKILL before giving up on it. */
const killTimeoutMs = 5_000

/*
 * Node.js reports a child's exit when waitpid() returns it. A kid can abuse that with ptrace in two
 * ways:
 *
 * - It makes the parent its tracer. waitpid() then also returns when the kid stops, which Node.js
 *   takes for exit code 0. Node.js never waits for that process again, and cannot signal it.
 * - It lets another process trace it. waitpid() then does not report the kid's death until the
 *   tracer detaches.
 *
 * The process handle gives the real state in both cases. But a tracer can also stop a process
 * during its exit, where no further SIGKILL reaches it (PTRACE_O_TRACEEXIT), and a process can be
 * stuck in the kernel. To avoid waiting forever, the parent gives up on such a process after a
 * timeout.
 */
export class SpawnedProcess {
  readonly #child: ChildProcess
  readonly #callbacks: ProcessEvents
  readonly #handle: ProcessHandle | undefined
  /**
   * Node.js no longer waits for this process although it was not reaped, so this class must reap
   * it.
   */
  #mustReap = false
  #hasEnded = false
  #killTimer: NodeJS.Timeout | undefined

  constructor(child: ChildProcess, on: ProcessEvents) {
    this.#child = child
    this.#callbacks = on
    onSpawnError(child, (spawnError) => this.#reportExit({ code: null, signal: null, spawnError }))
    child.once('exit', (code, signal) => this.#onExit({ code, signal }))
    if (child.pid === undefined) return
    this.#handle = ProcessHandle.open(child.pid, () => this.#onDeath())
  }

  /** Undefined if the process could not be spawned; see `spawnError`. */
  get pid(): number | undefined {
    return this.#child.pid
  }

  /** Sends a signal, unless the process has ended. Returns whether it was sent. */
  signal(name: NodeJS.Signals): boolean {
    if (this.#hasEnded) return false
    const sent = this.#mustReap
      ? this.#handle?.signal(name) === true
      : signalProcess(this.#child, name)
    // Start the timeout even if kill() failed, in which case only the kid itself can exit.
    if (name === 'SIGKILL' && this.pid !== undefined) {
      // Defer past the poll phase: after a pause of the parent, the timer fires before the exit
      // event.
      this.#killTimer ??= setTimeout(() => setImmediate(() => this.#giveUpReaping()), killTimeoutMs)
    }
    return sent
  }

  /** Sends a signal only if the process has a handler for it. Returns whether it was sent. */
  signalIfHandled(signal: number): boolean {
    const pid = this.pid
    if (this.#hasEnded || pid === undefined || !handlesSignal(pid, signal)) return false
    return this.#handle?.signal(signal) === true
  }

  /** Handles the `exit` event of the ChildProcess, which ptrace can fake. */
  #onExit(end: ProcessExit): void {
    if (this.#hasEnded) return
    const condition = this.#handle?.childState ?? 'reaped'
    if (condition === 'reaped') {
      this.#reportExit(end)
      return
    }
    this.#mustReap = true
    if (condition === 'dead') this.#onDeath()
    else this.#callbacks.onViolation('stopped after making the parent its tracer (ptrace)')
  }

  /** The process is dead. If Node.js is still waiting for it, the `exit` event follows shortly. */
  #onDeath(): void {
    if (this.#hasEnded) return
    if (this.#mustReap) {
      this.#reportExit(this.#handle?.reap() ?? { code: null, signal: null })
    } else if (this.#handle?.childState === 'alive') {
      const tracerPid = tracerOf(this.#child.pid as number)
      this.#reportExit({ code: null, signal: null, unreaped: { tracerPid } })
    }
  }

  #giveUpReaping(): void {
    const tracerPid = tracerOf(this.#child.pid as number)
    this.#reportExit({
      code: null,
      signal: null,
      unreaped: { tracerPid, isAlive: () => this.#isAlive },
    })
  }

  /** Whether the process is still running after the parent has given up on it. */
  get #isAlive(): boolean {
    return this.#mustReap || (this.#child.exitCode === null && this.#child.signalCode === null)
  }

  #reportExit(end: ProcessExit): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    clearTimeout(this.#killTimer)
    this.#handle?.close()
    // An unreaped kid must not keep the parent from exiting.
    if (end.unreaped !== undefined) this.#child.unref()
    this.#callbacks.onExit(end)
  }
}
