/** Parses the address of `herd test`, and decides which listeners it stands for. Pure. */

import { isIPv4, isIPv6 } from 'node:net'
import { throwUsageErrorIf, UsageError } from '../../../common/errors.js'
import { canonicalHost } from '../../../common/ip-address.js'
import type { TcpListener } from '../../../system/sockets/tcp-listeners.js'

/** Where to connect, as node:net takes it. */
export type Endpoint = { readonly host: string; readonly port: number } | { readonly path: string }

/** What the user asked to test. */
export interface Target {
  /** The address for messages and reports, without credentials. */
  readonly label: string
  /** The host may be a name. It is empty for a bare port. */
  readonly endpoint: Endpoint
  readonly isHttp: boolean
  readonly request: Buffer
  /** The same request, but it asks an HTTP server to keep the connection open. */
  readonly keepAliveRequest: Buffer
}

/**
 * Parses ADDRESS and --send.
 * @throws UsageError
 */
export function parseTarget(address: string, send: string | undefined): Target {
  if (/^http:\/\//i.test(address)) {
    throwUsageErrorIf(send !== undefined, '--send needs a port or a Unix socket, not a URL')
    return parseUrl(address)
  }
  throwUsageErrorIf(
    /^(https:|tls:\/\/)/i.test(address),
    'herd test does not use TLS: give only the port, to test it without a request',
  )
  const request = decodeEscapes(send ?? '')
  // `preforkd status` prints addresses with these schemes.
  const endpoint = parseEndpoint(address.replace(/^(tcp|scgi):\/\/(?=[^/]+$)/i, ''))
  const label = /^\d+$/.test(address) ? `port ${address}` : address
  return { label, endpoint, isHttp: false, request, keepAliveRequest: request }
}

function parseUrl(address: string): Target {
  if (!URL.canParse(address)) rejectAddress(address)
  const url = new URL(address)
  const credentials = decodeEscapes(
    `${url.username}:${url.password}`.replace(/%(?=[\da-f]{2})/gi, '\\x'),
  )
  const lines = [
    `GET ${url.pathname}${url.search} HTTP/1.1`,
    `Host: ${url.host}`,
    'User-Agent: preforkd-herd-test',
    ...(credentials.length > 1 ? [`Authorization: Basic ${credentials.toString('base64')}`] : []),
  ]
  const buildRequest = (connection: string) =>
    Buffer.from(`${lines.join('\r\n')}\r\nConnection: ${connection}\r\n\r\n`)
  return {
    label: `${url.origin}${url.pathname}`,
    endpoint: splitAddress(`${url.hostname}:${url.port || 80}`),
    isHttp: true,
    request: buildRequest('close'),
    keepAliveRequest: buildRequest('keep-alive'),
  }
}

function parseEndpoint(address: string): Endpoint {
  if (/^unix:./.test(address)) return { path: address.slice('unix:'.length) }
  if (/^\.*\/|^[^:]*(\/|\.sock(et)?$)/.test(address)) return { path: address }
  if (!/^(([\w.-]*|\[[\da-f:.]+\]):)?\d+$/i.test(address)) rejectAddress(address)
  const endpoint = splitAddress(address)
  return endpoint.port >= 1 && endpoint.port <= 65_535 ? endpoint : rejectAddress(address)
}

function rejectAddress(address: string): never {
  throw new UsageError(
    `ADDRESS must be an http:// URL, a port, HOST:PORT or the path of a Unix socket, not ${JSON.stringify(address)}`,
  )
}

const escapedBytes: Readonly<Record<string, string>> = { r: '\r', n: '\n', t: '\t', '\\': '\\' }

function decodeEscapes(text: string): Buffer {
  const bytes = Buffer.from(text)
    .toString('latin1')
    .replace(
      /\\([rnt\\]|x[\da-fA-F]{2})/g,
      (_, code: string) =>
        escapedBytes[code] ?? String.fromCharCode(Number.parseInt(code.slice(1), 16)),
    )
  return Buffer.from(bytes, 'latin1')
}

/** Splits `HOST:PORT`. An IPv4-mapped host, as dual-stack sockets have, becomes plain IPv4. */
export function splitAddress(address: string): { host: string; port: number } {
  const colon = address.lastIndexOf(':')
  const host = canonicalHost(address.slice(0, Math.max(0, colon)).replace(/^\[|\]$/g, ''))
  return { host: host.replace(/^::ffff:(?=\d+\.)/, ''), port: Number(address.slice(colon + 1)) }
}

const loopbackByWildcard: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '::1' }

/**
 * Returns those of `hosts` that belong to this machine, whose interfaces have `ownHosts`.
 * @throws UsageError if there are none
 */
export function requireLocalHosts(
  label: string,
  hosts: readonly string[],
  ownHosts: readonly string[],
): string[] {
  const localHosts = hosts
    .map((host) => loopbackByWildcard[host] ?? host)
    .filter((host) => ownHosts.includes(host) || (isIPv4(host) && host.startsWith('127.')))
  throwUsageErrorIf(
    localHosts.length === 0,
    `${label} is not on this machine: run herd test where the server runs`,
  )
  return localHosts
}

/**
 * Picks a host that has a listener on the port, and the sockets that the kernel would choose from
 * for it. There are several with SO_REUSEPORT.
 */
export function selectListeners(
  hosts: readonly string[],
  port: number,
  listeners: readonly Pick<TcpListener, 'address' | 'inode'>[],
): { host: string; inodes: number[] } | undefined {
  const onPort = listeners
    .map(({ address, inode }) => ({ ...splitAddress(address), inode }))
    .filter((listener) => listener.port === port)
  const candidates = [
    ...hosts.flatMap((host) => [
      { host, boundTo: host },
      { host, boundTo: isIPv6(host) ? '::' : '0.0.0.0' },
    ]),
    // IPv4 through `::` comes last, because /proc does not show IPV6_V6ONLY.
    ...hosts.map((host) => ({ host, boundTo: '::' })),
  ]
  for (const { host, boundTo } of candidates) {
    const inodes = onPort.filter((listener) => listener.host === boundTo).map(({ inode }) => inode)
    if (inodes.length > 0) return { host, inodes }
  }
  return undefined
}
