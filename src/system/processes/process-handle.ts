/**
 * A pidfd: a handle to a process that is safe from pid reuse. The parent has one per kid. Linux 5.4
 * and later.
 */

import { constants } from 'node:os'
import { binding } from '../binding.js'
import { close } from '../descriptors.js'
import { hasFacility } from '../facilities.js'
import { FdWatcher } from '../watch.js'
import { decodeExitStatus, type ExitStatus } from './exit-status.js'

/** P_PIDFD, the idtype for waitid. */
const P_PIDFD = 3

/**
 * The state of a child:
 * - `alive`: still running, or its exit is hidden because another process traces it
 * - `dead`: waiting to be reaped
 * - `reaped`: nothing is left to wait for, or the system cannot tell
 */
export type ChildState = 'alive' | 'dead' | 'reaped'

export class ProcessHandle {
  readonly #watch: FdWatcher

  private constructor(fd: number, onDeath: () => void) {
    this.#watch = new FdWatcher(fd, () => {
      // The pidfd of a dead process stays readable.
      this.#watch.stop()
      onDeath()
    })
    this.#watch.start()
  }

  /**
   * Opens a pidfd for a child that cannot have been reaped yet. `onDeath` is called once, when all
   * its threads have exited, even if a tracer keeps it from being reaped. Returns undefined if
   * pidfds are unsupported or no descriptor is left.
   */
  static open(pid: number, onDeath: () => void): ProcessHandle | undefined {
    if (!hasFacility('pidfd')) return undefined
    const fd = binding.pidfdOpen(pid)
    return fd < 0 ? undefined : new ProcessHandle(fd, onDeath)
  }

  /** Polls the state without reaping. */
  get childState(): ChildState {
    const result = binding.waitFor(P_PIDFD, this.#watch.fd, 0)
    if (typeof result === 'number') return result === 0 ? 'alive' : 'reaped'
    return decodeExitStatus(result) === undefined ? 'alive' : 'dead'
  }

  /**
   * Reaps the process if it is dead, and returns its exit status. Only for a child that nothing
   * else waits for.
   */
  reap(): ExitStatus | undefined {
    return decodeExitStatus(binding.waitFor(P_PIDFD, this.#watch.fd, 1))
  }

  /** Sends a signal, by name or number. Returns false if the process no longer exists. */
  signal(signal: NodeJS.Signals | number): boolean {
    const number = typeof signal === 'number' ? signal : constants.signals[signal]
    return binding.pidfdSignal(this.#watch.fd, number) === 0
  }

  /** Closes the pidfd. Call it only once. */
  close(): void {
    this.#watch.close()
    close(this.#watch.fd)
  }
}
