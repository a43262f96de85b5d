/** Measures whether this process is using or waiting for a CPU. Used while a kid drains. */

import { closeSync, openSync, readSync } from 'node:fs'
import { hasFacility } from '../../../system/facilities.js'
import { listOrEmpty } from '../../../system/processes/proc.js'

const taskDirectory = '/proc/self/task'

/**
 * The time that all threads run or wait in the run queue, as a share of `pause`. Waiting
 * counts because a loaded machine may give them little CPU. It is 1 if another thread is still
 * runnable at the end.
 *
 * The main thread is read last before the pause and first after it. In a sandbox or an emulator,
 * reading the other threads takes so long that it would look like a computation itself.
 */
export async function measureBusyShare(pause: () => Promise<unknown>): Promise<number> {
  const othersBefore = otherThreadsBusyMs()
  const mainBefore = mainThreadBusyMs()
  const startedAt = performance.now()
  await pause()
  const elapsedMs = performance.now() - startedAt
  const mainAfter = mainThreadBusyMs()
  // Check this before reading schedstat, or a thread that finishes in between shows in neither.
  if (hasBusyThread()) return 1
  return (mainAfter - mainBefore + otherThreadsBusyMs() - othersBefore) / elapsedMs
}

/** Without schedstat, this is the CPU time of all threads. */
function mainThreadBusyMs(): number {
  if (hasFacility('schedstat')) return threadBusyMs(String(process.pid))
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

function otherThreadsBusyMs(): number {
  if (!hasFacility('schedstat')) return 0
  return listOtherThreads().reduce((sum, thread) => sum + threadBusyMs(thread), 0)
}

function threadBusyMs(thread: string): number {
  const [ran = 0, waited = 0] = readThreadFile(thread, 'schedstat').split(' ')
  return (Number(ran) + Number(waited)) / 1e6
}

/**
 * Whether a thread other than the main one is runnable. schedstat counts a wait only when it is
 * over, which can take a while on a loaded machine.
 */
function hasBusyThread(): boolean {
  return listOtherThreads().some((thread) => {
    const stat = readThreadFile(thread, 'stat')
    return stat.slice(stat.lastIndexOf(')')).startsWith(') R')
  })
}

/** All threads except the main one and V8's profiler, which samples until the process exits. */
function listOtherThreads(): string[] {
  return listOrEmpty(taskDirectory).filter(
    (thread) =>
      thread !== String(process.pid) && !readThreadFile(thread, 'comm').startsWith('v8:Prof'),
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
