/**
 * Process attributes (prctl, scheduling) and facts about other processes. Used by parent and kids.
 */

import { constants } from 'node:os'
import { binding } from '../binding.js'
import { negatedErrno, throwIfErrno } from '../errno.js'
import { parseProcField, readOrEmpty } from './proc.js'

/**
 * Makes the kernel send `signal` to this process when the thread that spawned it exits. This is for
 * blocked kids; others notice the parent's death as EOF on their command pipe.
 *
 * Call it after dropping privileges, which clears it. Then check `process.ppid`, because no signal
 * comes if the parent has already died. Linux only: elsewhere a blocked kid outlives its parent.
 * @throws SystemError (EINVAL)
 */
export function setParentDeathSignal(signal: NodeJS.Signals): void {
  const result = binding.parentDeathSignal(constants.signals[signal])
  throwUnlessUnsupported(result, 'setting the parent death signal', signal)
}

/** Undoes `setParentDeathSignal`. */
export function clearParentDeathSignal(): void {
  binding.parentDeathSignal(0)
}

/**
 * Disables core dumps, and access to this process's memory by anyone but root. exec resets this, so
 * each process must call it itself, and child programs are not protected. Linux only.
 * @throws SystemError (EINVAL)
 */
export function disableCoreDumps(): void {
  throwUnlessUnsupported(binding.forbidDump(), 'disabling core dumps')
}

/**
 * Switches to SCHED_BATCH, so that this process does not preempt the running one when it wakes.
 * Children inherit it, and the CPU share is unchanged. Under load, each process then finds more
 * work per run: with 4 kids x 8 slots and 32 closed-loop clients on 2 CPUs, 11 % more connections
 * per second and a third less CPU in the parent.
 *
 * Only an optimization. Does nothing if the process has another policy, if the kernel refuses, or
 * outside Linux.
 */
export function useBatchScheduling(): void {
  binding.scheduleAsBatch()
}

/** The pid of a process's tracer; undefined if it has none or that is unknown. */
export function tracerOf(pid: number): number | undefined {
  return parseProcField(readOrEmpty(`/proc/${pid}/status`), 'TracerPid:') || undefined
}

/**
 * A process's file system uid, which owns the sockets that it opens; undefined if it is gone or
 * that is unknown.
 */
export function uidOfProcess(pid: number): number | undefined {
  const ids = /^Uid:\s+(?:\d+\s+){3}(\d+)$/m.exec(readOrEmpty(`/proc/${pid}/status`))?.[1]
  return ids === undefined ? undefined : Number(ids)
}

/** The id of a process's session, even if /proc hides the process; undefined if it is gone. */
export function sessionOf(pid: number): number | undefined {
  const session = binding.sessionOf(pid)
  return session < 0 ? undefined : session
}

/**
 * Calls `_exit`. `process.exit` joins libuv's thread pool, and would hang if a thread is blocked in
 * a write that is never read.
 */
export function exitImmediately(code: number): never {
  return binding.exitAtOnce(code)
}

/** Throws on failure, except for ENOTSUP. */
function throwUnlessUnsupported(result: number, operation: string, detail?: string): void {
  if (result !== negatedErrno('ENOTSUP')) throwIfErrno(result, operation, detail)
}
