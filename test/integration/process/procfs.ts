/** Reads sockets and sessions from /proc (proc(5)). */

import { readFileSync } from 'node:fs'
import { listOpenFds } from '../../support/harness/processes.js'

/** The IPv4 TCP sockets. `timer` 02 is the keep-alive timer. */
export function tcpSockets() {
  const port = (address = '') => Number.parseInt(address.slice(-4), 16)
  return readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map((row) => row.trim().split(/\s+/))
    .map(([, own, other, state, , timer, , , , inode]) => ({
      port: port(own),
      otherPort: port(other),
      listens: state === '0A',
      timer: timer?.slice(0, 2),
      inode,
    }))
}

/** The ports on which a process listens; empty if it has just exited. */
export function listeningPorts(pid: number): number[] {
  try {
    const openFds = listOpenFds(pid).join()
    const ownListeners = tcpSockets().filter(
      ({ listens, inode }) => listens && openFds.includes(`socket:[${inode}]`),
    )
    return ownListeners.map(({ port }) => port)
  } catch {
    return []
  }
}

/** A process's group, session, terminal (0 for none) and nice value. */
export function sessionOf(pid: number) {
  const stat = readFileSync(`/proc/${pid}/stat`, 'latin1')
  const fields = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number)
  return { group: fields[2], session: fields[3], terminal: fields[4], nice: fields[16] }
}
