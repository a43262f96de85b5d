/** What a process uses, as the kernel has it or as it says itself. */

import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { until } from '../harness/processes.js'

/** Milliseconds of processor time of all its threads so far. */
export function cpuOf(pid: number): number {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
  // The name in brackets may itself hold blanks; utime and stime are the 12th and 13th after it, in ticks of 10 ms.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10
}

/** Resident memory, in KiB. */
export function memoryOf(pid: number): number {
  return Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1])
}

/** Flags of Node.js for kids that `weightOf` can ask. */
export const weighable = [
  '--expose-gc',
  `--require=${fileURLToPath(new URL('./weighs.cjs', import.meta.url))}`,
]

/**
 * The bytes that a kid's objects and buffers take, without garbage; `folder` is its FAULTS_WEIGHTS. Resident memory does not tell
 * that: with TLS it swings between 70 and 100 MB.
 */
export async function weightOf(kid: number, folder: string): Promise<number> {
  const file = join(folder, `${kid}`)
  rmSync(file, { force: true })
  process.kill(kid, 'SIGURG')
  await until(() => existsSync(file), `the weight of kid ${kid}`)
  return Number(readFileSync(file, 'latin1'))
}

/** For how many milliseconds its main thread has run, and how often it has gone to sleep by itself. */
export function activityOf(pid: number): { ran: number; slept: number } {
  const [ran] = readFileSync(`/proc/${pid}/schedstat`, 'latin1').split(' ')
  const status = readFileSync(`/proc/${pid}/status`, 'latin1')
  const slept = Number(/^voluntary_ctxt_switches:\s+(\d+)/m.exec(status)?.[1])
  return { ran: Number(ran) / 1e6, slept }
}
