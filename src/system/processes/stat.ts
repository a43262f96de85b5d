/** Parses /proc/PID/stat. Linux only. */

import { binding, orWithout } from '../binding.js'
import { namesIn, readOrEmpty } from './proc.js'

/** The unit of CPU time in /proc. */
const tick = 10

/** Node.js starts its own dozen threads first. A kid with thousands must not stall the parent. */
const mostThreads = 32

export type Stat = NonNullable<ReturnType<typeof statOf>>

/** Converts the memory pages in which /proc counts to bytes. */
export function bytesOf(pages: number): number {
  return pages * orWithout(binding.pageSize, 4_096)
}

/** Returns undefined if the process does not exist or there is no /proc. Takes about 20 us. */
export function statOf(pid: number | 'self') {
  const fields = fieldsIn(`/proc/${pid}/stat`)
  if (fields === undefined) return undefined
  const number = (at: number) => Number(fields[at])
  return {
    /** The main thread's state letter, as in proc(5). */
    state: fields[0] as string,
    /** The pid of its parent. */
    parent: number(1),
    /** Its process group, and the foreground group of its terminal. */
    group: number(2),
    foreground: number(5),
    /** CPU time since its start, in milliseconds. */
    cpu: (number(11) + number(12)) * tick,
    /** Its start time, in clock ticks since boot. */
    startedAt: number(19),
    /** Resident memory in bytes. */
    rss: bytesOf(number(21)),
  }
}

/** Whether any thread of a process is running or runnable. Takes about 25 us per thread. */
export function hasReadyThread(pid: number): boolean {
  const folder = `/proc/${pid}/task`
  return namesIn(folder)
    .slice(0, mostThreads)
    .some((thread) => fieldsIn(`${folder}/${thread}/stat`)?.[0] === 'R')
}

/** The fields after the command name, which may itself contain parentheses and spaces. */
function fieldsIn(file: string): string[] | undefined {
  const text = readOrEmpty(file)
  return text === '' ? undefined : text.slice(text.lastIndexOf(')') + 2).split(' ')
}
