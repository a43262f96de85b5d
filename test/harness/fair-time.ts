/**
 * A clock for test timeouts that slows down with the machine's load. If forty processes compete for
 * two CPUs, each takes twenty times as long, and so does the server under test.
 */

import { readFileSync } from 'node:fs'
import { cpus } from 'node:os'

/** The clock's minimum speed, so that every wait ends. */
const leastSpeed = 0.04
/** How often to sample the machine's load. */
const lookEvery = 200

const cores = cpus().length
let lookedAt = performance.now()
let passed = 0
let speed = 1

/** The load-adjusted time. As with `performance.now()`, only differences are meaningful. */
export function fairNow(): number {
  const since = performance.now() - lookedAt
  if (since < lookEvery) return passed + since * speed
  speed = Math.max(leastSpeed, Math.min(1, cores / wantingCores()))
  passed += since * speed
  lookedAt += since
  return passed
}

/** Like setTimeout, but in load-adjusted time. Returns a function that cancels the timeout. */
export function afterFairTime(milliseconds: number, late: () => void): () => void {
  const begun = fairNow()
  const look = setInterval(
    () => {
      if (fairNow() - begun < milliseconds) return
      clearInterval(look)
      late()
    },
    Math.min(milliseconds, 250),
  )
  return () => clearInterval(look)
}

/** The number of runnable threads on this machine; 1 if the system does not report it. */
function wantingCores(): number {
  try {
    return Number(/ (\d+)\//.exec(readFileSync('/proc/loadavg', 'latin1'))?.[1] ?? 1)
  } catch {
    return 1
  }
}
