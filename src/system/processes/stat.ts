/** Parses /proc/PID/stat. Linux only. */

import { binding, withAddonFallback } from '../binding.js'
import { listOrEmpty, readSmallProcFile } from './proc.js'

/** The unit of CPU time in /proc. */
const clockTickMs = 10

/** Node.js starts its own dozen threads first. A kid with thousands must not stall the parent. */
const maxScannedThreads = 32

export type ProcessStat = NonNullable<ReturnType<typeof readProcessStat>>

/** Converts the memory pages in which /proc counts to bytes. */
export function pagesToBytes(pages: number): number {
  return pages * withAddonFallback(binding.pageSize, 4_096)
}

/** Returns undefined if the process does not exist or there is no /proc. Takes about 20 us. */
export function readProcessStat(pid: number | 'self') {
  const fields = readStatFields(`/proc/${pid}/stat`)
  if (fields === undefined) return undefined
  const numberField = (index: number) => Number(fields[index])
  return {
    /** The main thread's state letter, as in proc(5). */
    state: fields[0] as string,
    /** The pid of its parent. */
    parent: numberField(1),
    /** Its process group. */
    group: numberField(2),
    /** CPU time since its start, in milliseconds. */
    cpu: (numberField(11) + numberField(12)) * clockTickMs,
    /** Its start time, in clock ticks since boot. */
    startedAt: numberField(19),
    /** Resident memory in bytes. */
    rss: pagesToBytes(numberField(21)),
  }
}

/**
 * This process's `cpu` and `rss`, as in `readProcessStat`. qemu fakes /proc/self/stat, slowly and
 * with zeros, so this avoids that file.
 */
export function readOwnUsage(): Pick<ProcessStat, 'cpu' | 'rss'> | undefined {
  const [, residentPages] = readSmallProcFile('/proc/self/statm').split(' ')
  if (residentPages === undefined) return undefined
  const { user, system } = process.cpuUsage()
  return { cpu: Math.round((user + system) / 1_000), rss: pagesToBytes(Number(residentPages)) }
}

/** Whether any thread of a process is running or runnable. Takes about 25 us per thread. */
export function hasRunnableThread(pid: number): boolean {
  const folder = `/proc/${pid}/task`
  return listOrEmpty(folder)
    .slice(0, maxScannedThreads)
    .some((thread) => readStatFields(`${folder}/${thread}/stat`)?.[0] === 'R')
}

/** The fields after the command name, which may itself contain parentheses and spaces. */
function readStatFields(file: string): string[] | undefined {
  const text = readSmallProcFile(file)
  return text === '' ? undefined : text.slice(text.lastIndexOf(')') + 2).split(' ')
}
