/** Measures whether this process is using or waiting for a CPU. Used while a kid drains. */

import { closeSync, openSync, readSync } from 'node:fs'
import { listOrEmpty } from '../../../system/processes/proc.js'

const taskDirectory = '/proc/self/task'

/**
 * Total time that all threads have run or waited in the run queue. Waiting counts because a loaded
 * machine may give them little CPU. Without /proc, falls back to the CPU time used.
 */
export function busyTimeMs(): number {
  let sum = 0
  for (const thread of listThreads()) {
    const [ran = 0, waited = 0] = readThreadFile(thread, 'schedstat').split(' ')
    sum += (Number(ran) + Number(waited)) / 1e6
  }
  if (sum > 0) return sum
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

/**
 * Whether a thread other than the main one is runnable. schedstat counts a wait only when it is
 * over, which can take a while on a loaded machine.
 */
export function hasBusyThread(): boolean {
  return listThreads().some((thread) => {
    if (thread === String(process.pid)) return false
    const stat = readThreadFile(thread, 'stat')
    return stat.slice(stat.lastIndexOf(')')).startsWith(') R')
  })
}

/** All threads except V8's profiler, which samples for as long as the process lives. */
function listThreads(): string[] {
  return listOrEmpty(taskDirectory).filter(
    (thread) => !readThreadFile(thread, 'comm').startsWith('v8:Prof'),
  )
}

/** Shared by all reads. With the buffers of readFileSync(), a drain took 30 MB more. */
const sharedReadBuffer = Buffer.allocUnsafe(1_024)

/** Returns an empty string if the thread has exited, or if this is not Linux. */
function readThreadFile(thread: string, name: string): string {
  let fd: number | undefined
  try {
    fd = openSync(`${taskDirectory}/${thread}/${name}`, 'r')
    return sharedReadBuffer.toString('latin1', 0, readSync(fd, sharedReadBuffer))
  } catch {
    return ''
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}
