/**
 * A clock for test timeouts that slows down with the machine's load. If forty processes compete for
 * two CPUs, each takes twenty times as long, and so does the server under test. It slows down only
 * with STRETCH=1, so that by default a failing test fails soon.
 */

import { readFileSync } from 'node:fs'
import { cpus } from 'node:os'

/** The clock's minimum speed, so that every wait ends. */
const minSpeed = process.env.STRETCH === '1' ? 0.04 : 1
/** How often to sample the machine's load. */
const sampleIntervalMs = 200

const cpuCount = cpus().length
let sampledAt = realNow()
let elapsedMs = 0
let clockSpeed = 1

/** The load-adjusted time. As with `performance.now()`, only differences are meaningful. */
export function adjustedNow(): number {
  const sinceSampleMs = realNow() - sampledAt
  if (sinceSampleMs < sampleIntervalMs) return elapsedMs + sinceSampleMs * clockSpeed
  clockSpeed = Math.max(minSpeed, Math.min(1, cpuCount / runnableThreads()))
  elapsedMs += sinceSampleMs * clockSpeed
  sampledAt += sinceSampleMs
  return elapsedMs
}

/** Like setTimeout, but in load-adjusted time. Returns a function that cancels the timeout. */
export function setAdjustedTimeout(milliseconds: number, onTimeout: () => void): () => void {
  const startedAt = adjustedNow()
  const timer = setInterval(
    () => {
      if (adjustedNow() - startedAt < milliseconds) return
      clearInterval(timer)
      onTimeout()
    },
    Math.min(milliseconds, 250),
  )
  return () => clearInterval(timer)
}

/** Tests may replace `performance.now()`, which must not move this clock for later tests. */
function realNow(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** The number of runnable threads on this machine; 1 if the system does not report it. */
function runnableThreads(): number {
  try {
    return Number(/ (\d+)\//.exec(readFileSync('/proc/loadavg', 'latin1'))?.[1] ?? 1)
  } catch {
    return 1
  }
}
