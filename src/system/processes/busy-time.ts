/** Measures whether this process is computing. Used while a kid drains. */

import { closeSync, openSync, readSync } from 'node:fs'
import { hasFacility } from '../facilities.js'
import { listOrEmpty } from './proc.js'

const taskDirectory = '/proc/self/task'

/** A thread that has waited for the whole pause must not look busy after a moment's work. */
const minRunnableMs = 5

/** How long a thread has run, and how long it has waited for a CPU. */
type CpuTimes = readonly [ranMs: number, waitedMs: number]

export interface CpuUsage {
  /**
   * The time that each thread has run, as a share of the time in which it could run, summed. The
   * wait for a CPU is left out on both sides, so the load of the machine does not change it.
   */
  readonly busyShare: number
  /** Whether a thread other than the main one is runnable. It may not have had a CPU yet. */
  readonly hasRunnableThread: boolean
}

/**
 * Measures the process during `pause`. The main thread is read last before it and first after it.
 * In a sandbox or an emulator, reading the other threads takes so long that it would look like a
 * computation itself.
 */
export async function measureCpuUsage(pause: () => Promise<unknown>): Promise<CpuUsage> {
  const othersBefore = otherThreadsTimes()
  const mainBefore = mainThreadTimes()
  const startedAt = performance.now()
  await pause()
  const elapsedMs = performance.now() - startedAt
  const busyShareOf = ([ran, waited]: CpuTimes, [ranBefore, waitedBefore]: CpuTimes = [0, 0]) =>
    (ran - ranBefore) / Math.max(minRunnableMs, elapsedMs - (waited - waitedBefore))
  let busyShare = busyShareOf(mainThreadTimes(), mainBefore)
  // Check this before reading schedstat, or a thread that finishes in between shows in neither.
  const hasRunnableThread = hasBusyThread()
  for (const [thread, times] of otherThreadsTimes())
    busyShare += Math.max(0, busyShareOf(times, othersBefore.get(thread)))
  return { busyShare, hasRunnableThread }
}

/** Without schedstat, this is the CPU time of all threads. */
function mainThreadTimes(): CpuTimes {
  if (hasFacility('schedstat')) return threadTimes(String(process.pid))
  const { user, system } = process.cpuUsage()
  return [(user + system) / 1_000, 0]
}

function otherThreadsTimes(): Map<string, CpuTimes> {
  const threads = hasFacility('schedstat') ? listOtherThreads() : []
  return new Map(threads.map((thread) => [thread, threadTimes(thread)]))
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
