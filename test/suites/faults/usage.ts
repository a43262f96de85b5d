/** Reads the CPU and memory use of a process, from /proc or from the process itself. */

import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { waitUntil } from '../../support/harness/processes.js'

/** The total CPU time of all its threads. */
export function cpuTimeMs(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
  // The command name in parentheses may contain spaces. utime and stime are the 12th and 13th
  // fields after it, in ticks of 10 ms.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10
}

/** The resident set size. */
export function residentKiB(pid: number): number {
  return Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1])
}

/** The Node.js flags that a kid needs for `measureHeapBytes`. */
export const heapProbeFlags = [
  '--expose-gc',
  `--require=${fileURLToPath(new URL('./weighs.cjs', import.meta.url))}`,
]

/**
 * The bytes of a kid's live objects and buffers after garbage collection. `folder` is its
 * FAULTS_WEIGHTS. RSS is too noisy for this: with TLS it swings between 70 and 100 MB.
 */
export async function measureHeapBytes(kid: number, folder: string): Promise<number> {
  const file = join(folder, `${kid}`)
  rmSync(file, { force: true })
  process.kill(kid, 'SIGURG')
  await waitUntil(() => existsSync(file), `the heap size of kid ${kid}`)
  return Number(readFileSync(file, 'latin1'))
}

/**
 * The main thread's CPU time in milliseconds (`ran`) and its voluntary context switches (`slept`).
 */
export function readActivity(pid: number): { ran: number; slept: number } {
  const [ran] = readFileSync(`/proc/${pid}/schedstat`, 'latin1').split(' ')
  const status = readFileSync(`/proc/${pid}/status`, 'latin1')
  const voluntarySwitches = Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(status)?.[1])
  return { ran: Number(ran) / 1e6, slept: voluntarySwitches }
}
