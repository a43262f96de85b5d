/** Finds the processes behind a listener, and decides which of them are workers. */

import { UsageError } from '../../../common/errors.js'
import { listPids } from '../../../system/processes/proc.js'
import { readSocketInodes } from '../../../system/processes/process-info.js'
import { readProcessStat } from '../../../system/processes/stat.js'

/** A process that may take part in serving a connection. */
export interface ServerProcess {
  readonly pid: number
  /**
   * - `parent`: holds the listener, and has children that do the work.
   * - `acceptor`: any other process that holds the listener.
   * - `child`: a child of the only process that can accept. It may be passed connections.
   */
  readonly role: 'parent' | 'acceptor' | 'child'
}

/** Bounds the time that an unrelated process with very many descriptors can cost. */
const maxFdsScanned = 4_096

/** The processes that hold one of the sockets, as far as we may read their descriptors. */
export function findSocketHolders(inodes: readonly number[]): number[] {
  return listPids().filter((pid) =>
    readSocketInodes(pid, maxFdsScanned)?.some((inode) => inodes.includes(inode)),
  )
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

/** Like `findServerProcesses`. @throws UsageError if we may not read their descriptors */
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
        role: ancestors.has(pid) || children.length > 0 ? 'parent' : 'acceptor',
      }),
    ),
    ...children.map((pid): ServerProcess => ({ pid, role: 'child' })),
  ]
}

/**
 * Selects the workers, given the pid that held each connection of the bursts. A child that had
 * none is a helper, or belongs to another app of a process manager. A parent may be a worker too,
 * as by default in uWSGI. Pure.
 */
export function selectWorkers(
  processes: readonly ServerProcess[],
  holders: readonly number[],
): number[] {
  // Of a server that closes at once, a few connections are seen by chance. They rule out no child.
  const servingPids = new Set(holders.length >= processes.length ? holders : [])
  const passesConnections = processes.some(
    ({ pid, role }) => role === 'child' && servingPids.has(pid),
  )
  const isWorker = ({ pid, role }: ServerProcess) => {
    if (role === 'acceptor') return true
    if (role === 'parent') return servingPids.has(pid) && !passesConnections
    return servingPids.has(pid) || servingPids.size === 0
  }
  return processes.filter(isWorker).map(({ pid }) => pid)
}
