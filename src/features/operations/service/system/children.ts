/** Finds and reaps this process's zombie children. Linux only. */

import { binding } from '../../../../system/binding.js'
import { listThreadChildren } from '../../../../system/processes/proc.js'

/** The idtype values of waitid(2). */
const P_ALL = 0
const P_PID = 1

/** Limits the scan, so that a large number of children does not block the event loop. */
const maxScannedChildren = 2_000

/** The pids of zombie children. Costs one system call if there are none. */
export function findZombies(): number[] {
  const first = binding.waitFor(P_ALL, 0, 0)
  if (typeof first === 'number') return []
  return listChildren(first[0])
    .slice(0, maxScannedChildren)
    .filter((pid) => typeof binding.waitFor(P_PID, pid, 0) !== 'number')
}

/** Reaps a zombie. Returns false if the child is alive or was already reaped. */
export function reapChild(pid: number): boolean {
  return typeof binding.waitFor(P_PID, pid, 1) !== 'number'
}

/**
 * All children of the main thread, oldest first. Some kernels do not list them; then only `known`
 * is returned.
 */
function listChildren(known: number): number[] {
  const children = listThreadChildren('self', process.pid)
  return children.length === 0 ? [known] : children
}
