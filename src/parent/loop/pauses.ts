/** Detects that the parent's event loop was paused or blocked. Checked once per second. */

import { performance } from 'node:perf_hooks'

/** Shorter pauses are normal on a busy machine. */
const minPauseMs = 1_000

/** A period in which the parent did not serve its kids. */
export interface Pause {
  /** The length of the pause, in milliseconds. */
  readonly durationMs: number
  /**
   * Whether the process was using the CPU, which means that other code in it blocked the event
   * loop.
   */
  readonly wasUsingCpu: boolean
}

/**
 * Returns a function to call every `intervalMs`. It returns the pause since the previous call, if
 * any.
 */
export function createPauseDetector(intervalMs: number, timeScale: number, initial = readClocks()) {
  let before = initial
  return (clocks = readClocks()): Pause | undefined => {
    const pauseMs = clocks.now - before.now - intervalMs
    const wasRunning = clocks.cpu - before.cpu > pauseMs / 2
    before = clocks
    return pauseMs < minPauseMs * timeScale
      ? undefined
      : { durationMs: pauseMs, wasUsingCpu: wasRunning }
  }
}

/** The monotonic time and this process's CPU time, in milliseconds. */
function readClocks() {
  const { user, system } = process.cpuUsage()
  return { now: performance.now(), cpu: (user + system) / 1_000 }
}
