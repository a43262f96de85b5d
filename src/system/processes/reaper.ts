/**
 * Reaps the children that Node.js has not spawned, and so does not wait for. Linux only.
 *
 * It waits for SIGCHLD, as libuv does. A pidfd would cost a descriptor per child, is missing in
 * gVisor, and becomes readable too early if the child is traced.
 */

import { binding } from '../binding.js'
import { decodeExitStatus, type ExitStatus } from './exit-status.js'

/** P_PID, the idtype for waitid. */
const P_PID = 1

const pollIntervalMs = 1_000

const callbackByPid = new Map<number, (status: ExitStatus) => void>()
/** Keeps this process alive while it has a child, which a signal listener does not. */
let pollTimer: NodeJS.Timeout | undefined
let isListening = false

/**
 * Calls `spawn`, which returns a pid or a negated errno, and returns that. If it was a pid,
 * `onExit` is called later, right after the child was reaped.
 */
export function spawnAndReap(spawn: () => number, onExit: (status: ExitStatus) => void): number {
  // Listen first, because the child may exit at once.
  if (!isListening) process.on('SIGCHLD', reapChildren)
  isListening = true
  const pid = spawn()
  if (pid < 0) return pid
  callbackByPid.set(pid, onExit)
  pollTimer ??= setInterval(reapChildren, pollIntervalMs)
  return pid
}

/** Whether `spawnAndReap` has started this process, and not reaped it yet. */
export function isAwaitedChild(pid: number): boolean {
  return callbackByPid.has(pid)
}

/** Asks for each pid, because signals are merged, and other children belong to Node.js. */
function reapChildren(): void {
  for (const [pid, onExit] of callbackByPid) {
    const result = binding.waitFor(P_PID, pid, 1)
    // ECHILD: other code has reaped the child, so its status is lost.
    const isLost = typeof result === 'number' && result < 0
    const status = isLost ? { code: null, signal: null } : decodeExitStatus(result)
    if (status === undefined) continue
    callbackByPid.delete(pid)
    onExit(status)
  }
  if (callbackByPid.size > 0) return
  clearInterval(pollTimer)
  pollTimer = undefined
}
