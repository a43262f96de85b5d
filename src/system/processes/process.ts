/** What a process asks the kernel for itself, and about others. Used by parent and kids. */

import { constants } from 'node:os'
import { binding } from '../binding.js'
import { negated, orThrow } from '../errno.js'
import { readOrEmpty } from './proc.js'

/**
 * Makes the kernel send `signal` to this process when the thread that spawned it ends. This is for stuck kids. Other kids
 * notice the parent's death by the end of file on their command pipe.
 *
 * Call it after dropping privileges, because that clears it. Then compare `process.ppid`: if the parent died before this
 * call, no signal comes.
 * Only Linux can do this. Elsewhere, a stuck kid outlives its parent.
 * @throws SystemError (EINVAL)
 */
export function setParentDeathSignal(signal: NodeJS.Signals): void {
  const result = binding.parentDeathSignal(constants.signals[signal])
  orUnable(result, 'setting the parent death signal', signal)
}

/** Undoes `setParentDeathSignal`. */
export function clearParentDeathSignal(): void {
  binding.parentDeathSignal(0)
}

/**
 * From now on this process writes no core file, and no process of the same user can read or change its memory; root still
 * can. Each process must call this itself, because exec undoes it; so programs that it starts are not protected.
 * Only Linux can do this.
 * @throws SystemError (EINVAL)
 */
export function forbidDump(): void {
  orUnable(binding.forbidDump(), 'disabling core dumps')
}

/**
 * When this process wakes up, it lets the running process finish its turn (SCHED_BATCH). Programs that it starts inherit
 * that. Their share of the processor stays the same. Under load, each process then finds more work each time it runs: 4
 * kids x 8 slots with 32 clients in a closed loop on 2 cores make 11 % more connections a second, with a third less CPU in
 * the parent.
 *
 * Changes nothing if the process already has another policy, if the kernel refuses, or on systems other than Linux.
 * preforkd works without it.
 */
export function yieldWhenWoken(): void {
  binding.scheduleAsBatch()
}

/** The pid of the process that traces process `pid`; undefined if there is none, or if the system does not tell. */
export function tracerOf(pid: number): number | undefined {
  const tracer = /^TracerPid:\s+(\d+)$/m.exec(readOrEmpty(`/proc/${pid}/status`))?.[1]
  return Number(tracer) || undefined
}

/** The uid by which a process opens sockets; undefined if it has gone, or if the system does not tell. */
export function userOf(pid: number): number | undefined {
  const ids = /^Uid:\s+(?:\d+\s+){3}(\d+)$/m.exec(readOrEmpty(`/proc/${pid}/status`))?.[1]
  return ids === undefined ? undefined : Number(ids)
}

/**
 * Ends the process with `_exit`. `process.exit` waits for the threads of libuv's pool. If one of them is blocked in a write
 * that is never read, it would wait for ever.
 */
export function exitAtOnce(code: number): never {
  return binding.exitAtOnce(code)
}

/** Throws for a failure, unless the system cannot do this at all. */
function orUnable(result: number, doing: string, detail?: string): void {
  if (result !== negated('ENOTSUP')) orThrow(result, doing, detail)
}
