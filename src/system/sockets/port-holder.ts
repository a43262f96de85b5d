/**
 * Identifies the preforkd server that already holds a port. The search is slow, so it runs only
 * after a listen has failed.
 */

import { listPids, openFilesOf, readOrEmpty } from '../processes/proc.js'
import { readTcpListeners } from './tcp-listeners.js'

/**
 * The pid of the preforkd parent that listens on `port`; undefined if there is none or /proc is
 * unavailable.
 */
export function findPreforkdOnPort(port: number): number | undefined {
  const sockets = socketsOnPort(port)
  if (sockets.size === 0) return undefined
  return listPids().find((pid) => {
    const title = readOrEmpty(`/proc/${pid}/cmdline`)
    if (!/^preforkd\b.*: parent/.test(title)) return false
    return openFilesOf(pid).some(([, file]) => sockets.has(file))
  })
}

/** The /proc/PID/fd link targets of all listeners on `port`. */
function socketsOnPort(port: number): ReadonlySet<string> {
  const onPort = readTcpListeners('self').filter(({ address }) => address.endsWith(`:${port}`))
  return new Set(onPort.map(({ inode }) => `socket:[${inode}]`))
}
