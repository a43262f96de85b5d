/** Measures the child processes that a kid starts with, such as a browser. Linux only. */

import type { KidNumber } from '../../../core/id-types.js'
import type { KidView } from '../../../core/state-view.js'
import type { ParentView } from '../../../parent/loop/parent-view.js'
import { childPids } from '../../../system/processes/proc.js'
import { proportionalAnonymousBytes } from '../../../system/processes/process-memory.js'

/** Each process blocks the parent for a millisecond or more. */
const maxMeasuredProcesses = 100

const childBytesByKid = new WeakMap<KidView, number>()

/**
 * Measures only once, when the kid is up. A later child belongs to one job, and says nothing about
 * the size of the next kid.
 */
export function startupChildBytes(
  parent: Pick<ParentView, 'state' | 'pidOf'>,
  number: KidNumber,
): number {
  const { kids } = parent.state
  const [kid, pid] = [kids.get(number), parent.pidOf(number)]
  if (kid === undefined || pid === undefined) return 0
  if (kid.stage === 'up' && !childBytesByKid.has(kid)) {
    // The workers of node:cluster count as kids.
    const isKid = (child: number) => [...kids.keys()].some((each) => parent.pidOf(each) === child)
    childBytesByKid.set(kid, measureDescendants(pid, isKid))
  }
  return childBytesByKid.get(kid) ?? 0
}

/** The anonymous memory of a process's descendants, without the subtrees of excluded children. */
export function measureDescendants(pid: number, isExcluded?: (child: number) => boolean): number {
  const pids = childPids(pid).filter((child) => !isExcluded?.(child))
  let bytes = 0
  // The iteration includes the entries that it adds.
  for (const [index, each] of pids.entries()) {
    if (index === maxMeasuredProcesses) break
    bytes += proportionalAnonymousBytes(each) ?? 0
    pids.push(...childPids(each))
  }
  return bytes
}
