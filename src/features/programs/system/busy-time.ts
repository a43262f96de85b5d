/** How long this process has computed, or wanted to. Asked when a kid is to leave. */

import { closeSync, openSync, readSync } from 'node:fs'
import { namesIn } from '../../../system/processes/proc.js'

const threads = '/proc/self/task'

/**
 * For how many milliseconds the threads of this process have computed or have waited for a core, together. On a busy machine they
 * may get little of it. Where the system does not tell of threads, only what they have got.
 */
export function busyTime(): number {
  let sum = 0
  for (const thread of threadsOf()) {
    const [ran = 0, waited = 0] = readThreadFile(thread, 'schedstat').split(' ')
    sum += (Number(ran) + Number(waited)) / 1e6
  }
  if (sum > 0) return sum
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

/**
 * Whether a thread beside the main one computes, or waits for a core. The kernel counts a wait only once it is over, and on a
 * very busy machine that takes a while.
 */
export function hasBusyThread(): boolean {
  return threadsOf().some((thread) => {
    if (thread === String(process.pid)) return false
    const stat = readThreadFile(thread, 'stat')
    return stat.slice(stat.lastIndexOf(')')).startsWith(') R')
  })
}

/** All but the one of a profiler, which takes its samples as long as the process lives. */
function threadsOf(): string[] {
  return namesIn(threads).filter((thread) => !readThreadFile(thread, 'comm').startsWith('v8:Prof'))
}

/** Shared by all reads. With the buffers of readFileSync(), a drain took 30 MB more. */
const buffer = Buffer.allocUnsafe(1_024)

/** Empty if the thread has ended meanwhile, or if this is not Linux. */
function readThreadFile(thread: string, name: string): string {
  let fd: number | undefined
  try {
    fd = openSync(`${threads}/${thread}/${name}`, 'r')
    return buffer.toString('latin1', 0, readSync(fd, buffer))
  } catch {
    return ''
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}
