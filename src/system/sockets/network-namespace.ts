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

/** A Unix socket. An accepted one has the path of its listener. */
export interface UnixSocket {
  /** 0 for a connection that waits in the backlog. */
  readonly inode: number
  /** As it was passed to bind(), so it may be relative. Empty if the socket has none. */
  readonly path: string
  readonly isListening: boolean
}

/** The value of __SO_ACCEPTCON in the Flags column. */
const listeningFlags = '00010000'

/**
 * The Unix sockets of this network namespace.
 * @throws without /proc
 */
export function readUnixSockets(): UnixSocket[] {
  const rows = readFileSync('/proc/net/unix', 'utf8').matchAll(
    /^\w+: \w+ \w+ (\w+) \w+ \w+ +(\d+) ?(.*)$/gm,
  )
  return [...rows].map(([, flags, inode, path = '']) => ({
    inode: Number(inode),
    path,
    isListening: flags === listeningFlags,
  }))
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
