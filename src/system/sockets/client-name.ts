/** Formats the client of a connection for logs and reports. */

import { isIP } from 'node:net'
import type { ConnectionEndpoints } from './connection-ends.js'

/** Describes the client of a connection that has no `net.Socket`. */
export function describeClient({ local, remote, credentials }: ConnectionEndpoints): string {
  if (local.family === 'unix') {
    const uidSuffix = credentials === undefined ? '' : ` (uid ${credentials.uid})`
    return `a client of ${printableSocketPath(local.path)}${uidSuffix}`
  }
  return formatHostPort(remote.host, remote.port)
}

/** Formats `host:port`, with brackets around an IPv6 address. */
export function formatHostPort(address: string, port: number): string {
  const host = unmapIPv4(address)
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** How many connections an address has. */
export interface ClientCount {
  readonly address: string
  readonly count: number
}

/** Counts the names from `formatHostPort` by address, most first. Ignores any other text. */
export function countByAddress(names: readonly string[]): ClientCount[] {
  const counts = new Map<string, number>()
  for (const name of names) {
    const [, address = ''] = /^\[?(.+?)\]?:\d+$/.exec(name) ?? []
    if (isIP(address) !== 0) counts.set(address, (counts.get(address) ?? 0) + 1)
  }
  return [...counts]
    .map(([address, count]) => ({ address, count }))
    .sort((one, other) => other.count - one.count)
}

/**
 * Strips the `::ffff:` prefix that a dual-stack listener gives IPv4 clients, which address lists do
 * not expect.
 */
export function unmapIPv4(host: string): string {
  return host.replace(/^::ffff:(?=\d+\.)/, '')
}

/**
 * Replaces the NUL bytes of a Linux abstract socket name with `@`. An environment variable cannot
 * hold a NUL.
 */
export function printableSocketPath(path: string): string {
  return path.replaceAll('\0', '@')
}
