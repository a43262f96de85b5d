/** The signal by which the parent, and nobody else, opens the inspector of a kid, even while its JavaScript runs. Only on Linux. */

import { binding } from '../binding.js'
import { readOrEmpty } from './proc.js'

/*
 * Node.js does that at SIGUSR1. But anybody may send SIGUSR1 to all processes of a server, and an app may have listeners for
 * it. So kids ignore it, and have another signal for the parent. It is one of the real-time signals, which have no names and
 * end a process that does not expect them.
 */
export const inspectorSignal = 60

/**
 * The flags of Node.js that a kid has for this. Its inspector gets any free port, and its address has a secret part, which
 * Node.js says on standard error alone. So nobody but the parent can attach.
 */
export const inspectorFlags = [
  '--inspect-port=127.0.0.1:0',
  '--inspect-publish-uid=stderr',
] as const

/**
 * From now on this process opens its inspector when its parent sends the signal. Call this before there is a listener for
 * SIGUSR1: it takes the place of what Node.js does. Does nothing if Node.js or the system cannot do this.
 */
export function obeyInspectorSignal(parent = process.ppid): void {
  const { execArgv } = process
  const at = execArgv.lastIndexOf(inspectorFlags[0])
  // The processes that the app starts have no parent that would ask.
  if (at >= 0) execArgv.splice(at, inspectorFlags.length)
  if (process.listenerCount('SIGUSR1') > 0 || binding.inspectAt(inspectorSignal, parent) < 0) return
  // Node.js has a thread that opens the inspector. If that is woken when the process has all but ended, it aborts.
  process.once('exit', () => binding.ignoreSignal(inspectorSignal))
}

/** Whether a process expects the signal. */
export function expectsInspectorSignal(pid: number): boolean {
  const caught = /^SigCgt:\s*([\da-f]+)$/m.exec(readOrEmpty(`/proc/${pid}/status`))?.[1]
  return (
    caught !== undefined && ((BigInt(`0x${caught}`) >> BigInt(inspectorSignal - 1)) & 1n) === 1n
  )
}
