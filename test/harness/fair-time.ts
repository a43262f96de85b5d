/**
 * A clock for waits in tests: it runs as fast as the processes of this machine do. If forty of them want two cores, each
 * needs twenty times as long, and so does the server that is waited for.
 */

import { readFileSync } from 'node:fs'
import { cpus } from 'node:os'

/** It always runs at this part of the speed at least, so that every wait ends. */
const leastSpeed = 0.04
/** How often, in milliseconds, to look at how busy the machine is. */
const lookEvery = 200

const cores = cpus().length
let lookedAt = performance.now()
let passed = 0
let speed = 1

/** As `performance.now()`: only differences mean something. */
export function fairNow(): number {
  const since = performance.now() - lookedAt
  if (since < lookEvery) return passed + since * speed
  speed = Math.max(leastSpeed, Math.min(1, cores / wantingCores()))
  passed += since * speed
  lookedAt += since
  return passed
}

/** Calls back once so much time has passed; returns what prevents that. */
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

/** How many threads of this machine run or would like to; 1 if the system does not tell. */
function wantingCores(): number {
  try {
    return Number(/ (\d+)\//.exec(readFileSync('/proc/loadavg', 'latin1'))?.[1] ?? 1)
  } catch {
    return 1
  }
}
