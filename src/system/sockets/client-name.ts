/** Formats the client of a connection for logs and reports. */

import type { ConnectionEnds } from './connection-ends.js'

/** Describes the client of a connection that has no `net.Socket`. */
export function nameClient({ local, remote, credentials }: ConnectionEnds): string {
  if (local.family === 'unix') {
    const who = credentials === undefined ? '' : ` (uid ${credentials.uid})`
    return `a client of ${visible(local.path)}${who}`
  }
  return placeOf(remote.host, remote.port)
}

/** Formats `host:port`, with brackets around an IPv6 address. */
export function placeOf(address: string, port: number): string {
  const host = plain(address)
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/**
 * Strips the `::ffff:` prefix that a dual-stack listener gives IPv4 clients, which address lists do
 * not expect.
 */
export function plain(host: string): string {
  return host.replace(/^::ffff:(?=\d+\.)/, '')
}

/**
 * Replaces the NUL bytes of a Linux abstract socket name with `@`. An environment variable cannot
 * hold a NUL.
 */
export function visible(path: string): string {
  return path.replaceAll('\0', '@')
}
