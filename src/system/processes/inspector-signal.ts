/**
 * The signal with which only the parent can open a kid's inspector, even while the kid is running
 * JavaScript. Linux only.
 */

import { binding } from '../binding.js'
import { hasFacility, hasSignalHandler } from '../facilities.js'
import { readOrEmpty } from './proc.js'

/*
 * Node.js uses SIGUSR1 for that. But anyone may send SIGUSR1 to all processes of a server, and an
 * app may listen for it. So kids ignore it and use a real-time signal instead, which has no name
 * and kills a process that has no handler for it.
 */
export const inspectorSignal = 60

/**
 * The Node.js flags that go with the signal. The inspector gets a free port, and its secret URL is
 * published only on stderr, so only the parent can attach.
 */
export const inspectorFlags = [
  '--inspect-port=127.0.0.1:0',
  '--inspect-publish-uid=stderr',
] as const

/** Whether Node.js refuses to open the inspector, and even to start with `inspectorFlags`. */
export function forbidsInspector(nodeArgs: readonly string[]): boolean {
  return nodeArgs.some((arg) => /^--process[-_]timeout(=|$)/.test(arg))
}

/**
 * Installs the handler that opens the inspector on the parent's signal. Call it before adding a
 * SIGUSR1 listener, which replaces Node's own handler. Does nothing where unsupported.
 */
export function installInspectorSignal(parent = process.ppid): void {
  const { execArgv } = process
  if (forbidsInspector(execArgv)) return
  const index = execArgv.lastIndexOf(inspectorFlags[0])
  // The app's child processes need not inherit these flags.
  if (index >= 0) execArgv.splice(index, inspectorFlags.length)
  if (process.listenerCount('SIGUSR1') > 0 || binding.inspectAt(inspectorSignal, parent) < 0) return
  // Node.js aborts if its inspector thread is woken while the process is exiting.
  process.once('exit', () => binding.ignoreSignal(inspectorSignal))
}

/** Whether a process is known to have a handler for the signal. */
export function handlesSignal(pid: number, signal: number): boolean {
  if (!hasFacility('signalMasks')) return false
  return hasSignalHandler(readOrEmpty(`/proc/${pid}/status`), signal) === true
}
