/**
 * Finds the local servers behind a proxy: those that wake for every request to it, and do little
 * otherwise. The proxy's sockets would not show them, because a connection may last less than a
 * millisecond, and /proc does not name the peer of a Unix socket.
 */

import { isAbsolute } from 'node:path'
import { readUnixSockets } from '../../../system/sockets/network-namespace.js'
import { readTcpListeners } from '../../../system/sockets/tcp-listeners.js'
import { readSocketsByPid } from './processes.js'
import { nameServer, readProgram, toPrintable } from './program.js'
import {
  type Activity,
  activityOf,
  estimateCost,
  type Interval,
  minProbes,
  type Probe,
} from './wakeups.js'

/** Another listener on this machine, and the processes that hold it. */
export interface Neighbor {
  readonly address: string
  readonly program: string
  readonly pids: readonly number[]
}

/** A local server that each connection to the tested one has woken. */
export interface Backend {
  readonly address: string
  readonly program: string
  readonly wakeupsPerConnection: number
}

/** An idle interval is noisy if it costs this share of the CPU time of the loaded one. */
const minNoiseShare = 0.5
/** A backend's own timers may cause this many. */
const maxNoisyIntervals = 4

/** The listeners of all other servers whose descriptors we may read. */
export function findNeighbors(
  serverPids: readonly number[],
  serverInodes: readonly number[],
): Neighbor[] {
  const unixListeners = readUnixSockets()
    // journald wakes for each line of an access log.
    .filter(({ isListening, path }) => isListening && !path.startsWith('/run/systemd/'))
    .map(({ inode, path }) => ({ inode, address: isAbsolute(path) ? path : `unix:${path}` }))
  const addressByInode = new Map(
    [...readTcpListeners('self'), ...unixListeners].map(({ inode, address }) => [inode, address]),
  )
  const pidsByAddress = new Map<string, Set<number>>()
  for (const [pid, inodes] of readSocketsByPid()) {
    if (pid === process.pid || serverPids.includes(pid)) continue
    // A worker that has started during the test.
    if (inodes.some((inode) => serverInodes.includes(inode))) continue
    for (const address of inodes.flatMap((inode) => addressByInode.get(inode) ?? []))
      pidsByAddress.set(address, (pidsByAddress.get(address) ?? new Set<number>()).add(pid))
  }
  return [...pidsByAddress].map(([address, pids]) => ({
    address: toPrintable(address),
    // The oldest may be systemd, which only holds the listener.
    program: nameServer([...pids].reverse().map(readProgram)),
    pids: [...pids],
  }))
}

/** Whether the probes so far leave it possible that the neighbor is a backend. Pure. */
export function mayBeBackend({ pids }: Neighbor, probes: readonly Probe[]): boolean {
  const total = (interval: Interval, key: keyof Activity) =>
    pids.reduce((sum, pid) => sum + activityOf(interval, pid)[key], 0)
  const isNoisy = ({ loaded, idle }: Probe) =>
    total(idle, 'wakeups') > 0 && total(idle, 'cpuUs') >= minNoiseShare * total(loaded, 'cpuUs')
  return (
    probes.every(({ loaded }) => total(loaded, 'wakeups') > 0) &&
    probes.filter(isNoisy).length <= maxNoisyIntervals
  )
}

/** The backends, starting with the one that wakes most often. Pure. */
export function selectBackends(
  neighbors: readonly Neighbor[],
  probes: readonly Probe[],
): Backend[] {
  if (probes.length < minProbes) return []
  return neighbors
    .filter((neighbor) => mayBeBackend(neighbor, probes))
    .map(({ address, program, pids }) => ({
      address,
      program,
      wakeupsPerConnection: Number(estimateCost(probes, pids, 'wakeups').toFixed(2)),
    }))
    .sort((a, b) => b.wakeupsPerConnection - a.wakeupsPerConnection)
}
