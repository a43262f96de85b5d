/** Lists the children and threads of a process from /proc. Linux only. */

import { readdirSync } from 'node:fs'
import { readOrEmpty } from '../../../system/processes/proc.js'

/** The pids of the direct children of a process. */
export function childPids(pid: number): number[] {
  return threadIds(pid).flatMap((thread) =>
    readOrEmpty(`/proc/${pid}/task/${thread}/children`).split(' ').filter(Boolean).map(Number),
  )
}

/** The thread IDs of a process; empty if the process does not exist. */
export function threadIds(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/task`)
  } catch {
    return []
  }
}
