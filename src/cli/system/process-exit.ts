/** Waits for the exit of a process that is not a child of this one. Linux only. */

import { setTimeout as sleep } from 'node:timers/promises'
import { readProcessStat } from '../../system/processes/stat.js'

const pollIntervalMs = 20

/** Resolves to false if the process is still running after `timeoutMs`. */
export async function waitForProcessExit(pid: number, timeoutMs: number): Promise<boolean> {
  const deadline = performance.now() + timeoutMs
  while (isRunning(pid)) {
    if (performance.now() >= deadline) return false
    await sleep(pollIntervalMs)
  }
  return true
}

function isRunning(pid: number): boolean {
  const state = readProcessStat(pid)?.state
  // In a container without an init process, nobody reaps a daemon.
  return state !== undefined && state !== 'Z'
}
