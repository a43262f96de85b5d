/** Finds the processes behind a listener, and their places in the process tree. */

import { UsageError } from '../../../common/errors.js'
import { listPids } from '../../../system/processes/proc.js'
import { readSocketInodes } from '../../../system/processes/process-info.js'
import { readProcessStat } from '../../../system/processes/stat.js'

/** A process that may take part in serving a connection. */
export interface ServerProcess {
  readonly pid: number
  readonly parentPid: number | undefined
  /**
   * - `parent`: holds the listener, and has children that may do the work.
   * - `acceptor`: any other process that holds the listener.
   * - `child`: a child of the only process that can accept. It may be passed connections.
   */
  readonly role: 'parent' | 'acceptor' | 'child'
}

/** Bounds the time that an unrelated process with very many descriptors can cost. */
const maxFdsScanned = 4_096

/** The socket inodes of every process, as far as we may read its descriptors. */
export function readSocketsByPid(): Map<number, number[]> {
  return new Map(listPids().map((pid) => [pid, readSocketInodes(pid, maxFdsScanned) ?? []]))
}

/** The processes that hold one of the sockets. */
export function findSocketHolders(inodes: readonly number[]): number[] {
  return [...readSocketsByPid()]
    .filter(([, held]) => held.some((inode) => inodes.includes(inode)))
    .map(([pid]) => pid)
}

/** The processes behind the listening sockets; empty if they are hidden or gone. */
export function findServerProcesses(inodes: readonly number[]): ServerProcess[] {
  const parentByPid = new Map<number, number>()
  for (const pid of listPids()) {
    const stat = readProcessStat(pid)
    if (stat !== undefined && stat.state !== 'Z' && pid !== process.pid)
      parentByPid.set(pid, stat.parent)
  }
  return assignRoles(findSocketHolders(inodes), parentByPid)
}

/**
 * Like `findServerProcesses`.
 * @throws UsageError if we may not read their descriptors
 */
export function requireServerProcesses(inodes: readonly number[], label: string): ServerProcess[] {
  const processes = findServerProcesses(inodes)
  if (processes.length > 0 && processes.every(({ pid }) => readSocketInodes(pid, 0) !== undefined))
    return processes
  throw new UsageError(
    `the processes behind ${label} belong to another user or container: run herd test as their user or as root, next to them`,
  )
}

/** Derives the roles from the process tree. Pure. */
export function assignRoles(
  holders: readonly number[],
  parentByPid: ReadonlyMap<number, number>,
): ServerProcess[] {
  const ancestors = new Set<number>()
  for (const holder of holders) {
    for (let pid = parentByPid.get(holder); pid && !ancestors.has(pid); pid = parentByPid.get(pid))
      ancestors.add(pid)
  }
  const leaves = holders.filter((pid) => !ancestors.has(pid))
  const children =
    leaves.length === 1
      ? [...parentByPid.keys()].filter((pid) => parentByPid.get(pid) === leaves[0])
      : []
  return [
    ...holders.map(
      (pid): ServerProcess => ({
        pid,
        parentPid: parentByPid.get(pid),
        role: ancestors.has(pid) || children.length > 0 ? 'parent' : 'acceptor',
      }),
    ),
    ...children.map((pid): ServerProcess => ({ pid, parentPid: leaves[0], role: 'child' })),
  ]
}
