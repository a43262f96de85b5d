/** What the kernel says of a process in /proc/PID/stat. Only Linux has it. */

import { binding, orWithout } from '../binding.js'
import { namesIn, readOrEmpty } from './proc.js'

/** The kernel counts processor time in ticks of this many milliseconds. */
const tick = 10

/** Node.js has a dozen threads, and starts these first. A kid must not hold up its parent by thousands. */
const mostThreads = 32

export type Stat = NonNullable<ReturnType<typeof statOf>>

/** The bytes of so many pages of memory, in which /proc counts. */
export function bytesOf(pages: number): number {
  return pages * orWithout(binding.pageSize, 4_096)
}

/** Reads it. Returns undefined if there is no such process, or if the system does not tell. Takes about 20 us. */
export function statOf(pid: number | 'self') {
  const fields = fieldsIn(`/proc/${pid}/stat`)
  if (fields === undefined) return undefined
  const number = (at: number) => Number(fields[at])
  return {
    /** Of the main thread, a letter as in proc(5). */
    state: fields[0] as string,
    /** The pid of its parent. */
    parent: number(1),
    /** Its process group, and the one that is in the foreground of its terminal. */
    group: number(2),
    foreground: number(5),
    /** Processor time since its start, in milliseconds. */
    cpu: (number(11) + number(12)) * tick,
    /** When it began, in ticks since the machine started. */
    startedAt: number(19),
    /** Resident memory in bytes. */
    rss: bytesOf(number(21)),
  }
}

/** Whether a thread of a process runs, or waits for a core. Takes about 25 us for each thread. */
export function hasReadyThread(pid: number): boolean {
  const folder = `/proc/${pid}/task`
  return namesIn(folder)
    .slice(0, mostThreads)
    .some((thread) => fieldsIn(`${folder}/${thread}/stat`)?.[0] === 'R')
}

/** Those after the name, which may itself hold brackets and blanks. */
function fieldsIn(file: string): string[] | undefined {
  const text = readOrEmpty(file)
  return text === '' ? undefined : text.slice(text.lastIndexOf(')') + 2).split(' ')
}
