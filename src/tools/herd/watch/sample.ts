/** Samples a running server through /proc. `preforkd herd watch` takes one sample per second. */

import { childPids } from '../../../system/processes/proc.js'
import { readSocketInodes } from '../../../system/processes/process-info.js'
import {
  readTotalCost,
  type SchedulingCost,
} from '../../../system/processes/scheduling-counters.js'
import { readProcessStat } from '../../../system/processes/stat.js'
import { readListenDrops } from '../../../system/sockets/network-namespace.js'
import { readTcpListeners, type TcpListener } from '../../../system/sockets/tcp-listeners.js'

/** The state of a server at one moment. */
export interface Sample {
  /** Monotonic time in milliseconds. */
  readonly takenAt: number
  /** The process whose children are the kids. */
  readonly parentPid: number
  readonly kidPids: readonly number[]
  /** The cumulative cost of all threads of each process, by pid. */
  readonly costsByPid: ReadonlyMap<number, SchedulingCost>
  readonly listeners: readonly TcpListener[]
  /** Counted for the server's network namespace, which may be the whole machine. */
  readonly listenOverflows: number
  readonly listenDrops: number
  /** Processes whose file descriptors we have no permission to read. */
  readonly unreadablePids: readonly number[]
}

/**
 * Takes a sample of a server. Returns undefined if the process has exited or its pid has been
 * reused.
 */
export function takeSample(pid: number, startedAt = processStartTime(pid)): Sample | undefined {
  const now = processStartTime(pid)
  if (now === undefined || now !== startedAt) return undefined
  const { parentPid, kidPids } = findParentAndKids(pid)
  const allPids = [...new Set([pid, parentPid, ...kidPids])]
  const inodesPerPid = allPids.map((each) => readSocketInodes(each, maxFdsScanned))
  const inodes = new Set(inodesPerPid.flat())
  return {
    takenAt: performance.now(),
    parentPid,
    kidPids,
    costsByPid: new Map(
      [parentPid, ...kidPids].map((each) => [each, readTotalCost([each], 'all')]),
    ),
    listeners: readTcpListeners(pid).filter(({ inode }) => inodes.has(inode)),
    ...readListenDrops(pid),
    unreadablePids: allPids.filter((_, i) => inodesPerPid[i] === undefined),
  }
}

/**
 * The kids are the children of the process. If its only child has children of its own, those are
 * the kids, because npx or a shell may wrap the server.
 */
function findParentAndKids(pid: number): { parentPid: number; kidPids: number[] } {
  const children = childPids(pid)
  const [onlyChild] = children
  if (children.length !== 1 || onlyChild === undefined) return { parentPid: pid, kidPids: children }
  const grandchildren = childPids(onlyChild)
  return grandchildren.length === 0
    ? { parentPid: pid, kidPids: children }
    : { parentPid: onlyChild, kidPids: grandchildren }
}

/** The start time of a process in clock ticks since boot; undefined if it is not running. */
export function processStartTime(pid: number): number | undefined {
  const stat = readProcessStat(pid)
  return stat === undefined || ['Z', 'X'].includes(stat.state) ? undefined : stat.startedAt
}

/**
 * Listeners are opened early, so check only the first file descriptors. A server may have thousands
 * of connections.
 */
const maxFdsScanned = 256
