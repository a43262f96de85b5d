/** Reads the settings, counters and Unix sockets of a network namespace from /proc. Linux only. */

import { readFileSync } from 'node:fs'
import { readOrEmpty } from '../processes/proc.js'

/** Binding a lower port requires CAP_NET_BIND_SERVICE. */
export function readFirstUnprivilegedPort(): number {
  return Number(readOrEmpty('/proc/sys/net/ipv4/ip_unprivileged_port_start') || 1_024)
}

/** How many ports outbound connections can use. Undefined if a container hides that. */
export function countEphemeralPorts(): number | undefined {
  const [first, last] = readOrEmpty('/proc/sys/net/ipv4/ip_local_port_range').match(/\d+/g) ?? []
  return last === undefined ? undefined : Number(last) - Number(first) + 1
}

/** Each Unix socket with the path that it was bound to, if any. @throws without /proc */
export function readUnixSockets(): { inode: number; path: string }[] {
  const rows = readFileSync('/proc/net/unix', 'utf8').split('\n').slice(1, -1)
  return rows.map((row) => {
    const [, , , , , , inode, ...pathParts] = row.trim().split(/\s/)
    return { inode: Number(inode), path: pathParts.join(' ') }
  })
}

/** The ListenOverflows and ListenDrops counters of a process's network namespace. */
export function readListenDrops(pid: number | 'self' = 'self'): {
  listenOverflows: number
  listenDrops: number
} {
  const [names = [], values = []] = readOrEmpty(`/proc/${pid}/net/netstat`)
    .split('\n')
    .filter((line) => line.startsWith('TcpExt:'))
    .map((line) => line.split(' '))
  const readCounter = (name: string) => Number(values[names.indexOf(name)] ?? 0)
  return {
    listenOverflows: readCounter('ListenOverflows'),
    listenDrops: readCounter('ListenDrops'),
  }
}
