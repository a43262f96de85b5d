/** Measures whether this process is computing. Used while a kid drains. */

import { closeSync, openSync, readSync } from 'node:fs'
import { hasFacility } from '../../../system/facilities.js'
import { listOrEmpty } from '../../../system/processes/proc.js'

const taskDirectory = '/proc/self/task'

/** The waits of several threads overlap, so their sum can exceed the whole pause. */
const minRunnableMs = 5

/** How long threads have run, and how long they have waited for a CPU. */
type CpuTimes = readonly [ranMs: number, waitedMs: number]

/**
 * The time that all threads run, as a share of the part of `pause` in which they could run. The wait
 * for a CPU is left out on both sides, so the load of the machine does not change the result. It is
 * 1 if another thread is still runnable at the end.
 *
 * The main thread is read last before the pause and first after it. In a sandbox or an emulator,
 * reading the other threads takes so long that it would look like a computation itself.
 */
export async function measureBusyShare(pause: () => Promise<unknown>): Promise<number> {
  const othersBefore = otherThreadsTimes()
  const [ranBefore, waitedBefore] = sum([mainThreadTimes(), ...othersBefore])
  const startedAt = performance.now()
  await pause()
  const elapsedMs = performance.now() - startedAt
  const mainAfter = mainThreadTimes()
  // Check this before reading schedstat, or a thread that finishes in between shows in neither.
  if (hasBusyThread()) return 1
  const [ranMs, waitedMs] = sum([mainAfter, ...otherThreadsTimes()])
  return (ranMs - ranBefore) / Math.max(minRunnableMs, elapsedMs - (waitedMs - waitedBefore))
}

function sum(times: readonly CpuTimes[]): CpuTimes {
  return times.reduce(([ran, waited], each) => [ran + each[0], waited + each[1]], [0, 0])
}

/** Without schedstat, this is the CPU time of all threads. */
function mainThreadTimes(): CpuTimes {
  if (hasFacility('schedstat')) return threadTimes(String(process.pid))
  const { user, system } = process.cpuUsage()
  return [(user + system) / 1_000, 0]
}

function otherThreadsTimes(): CpuTimes[] {
  return hasFacility('schedstat') ? listOtherThreads().map(threadTimes) : []
}

function threadTimes(thread: string): CpuTimes {
  const [ran = 0, waited = 0] = readThreadFile(thread, 'schedstat').split(' ')
  return [Number(ran) / 1e6, Number(waited) / 1e6]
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
