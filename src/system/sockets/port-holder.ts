/**
 * Identifies the preforkd server that already holds a port. The search is slow, so it runs only
 * after a listen has failed.
 */

import { isIP } from 'node:net'
import { isSameHost } from '../../common/ip-address.js'
import { listPids, openFilesOf, readOrEmpty } from '../processes/proc.js'
import { readTcpListeners } from './tcp-listeners.js'

/**
 * The pid of another preforkd parent that keeps `host` from listening on `port`; undefined if there
 * is none or /proc is unavailable.
 */
export function findPreforkdOnPort(port: number, host: string): number | undefined {
  const sockets = socketsOnPort(port, host)
  if (sockets.size === 0) return undefined
  return listPids().find((pid) => {
    const title = readOrEmpty(`/proc/${pid}/cmdline`)
    if (pid === process.pid || !/^preforkd\b.*: parent/.test(title)) return false
    return openFilesOf(pid).some(([, file]) => sockets.has(file))
  })
}

/** The /proc/PID/fd link targets of the listeners on `port` that conflict with `host`. */
function socketsOnPort(port: number, host: string): ReadonlySet<string> {
  const onPort = readTcpListeners('self').filter(({ address }) => {
    const [, listenerHost = '', listenerPort] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? []
    return Number(listenerPort) === port && mayOverlap(host, listenerHost)
  })
  return new Set(onPort.map(({ inode }) => `socket:[${inode}]`))
}

/** `host` may be a name, whose address is not known here. */
function mayOverlap(host: string, listenerHost: string): boolean {
  const covers = (one: string, other: string) =>
    isSameHost(one, other) || isSameHost(one, '::') || (one === '0.0.0.0' && isIP(other) === 4)
  return isIP(host) === 0 || covers(host, listenerHost) || covers(listenerHost, host)
}
