/** Parses and formats listen addresses. */

import { isIPv4, isIPv6 } from 'node:net'
import { resolve } from 'node:path'
import { absolutePath } from '../common/directory.js'
import { UsageError } from '../common/errors.js'
import { canonicalHost } from '../common/ip-address.js'

/** Whether an address uses TLS. */
type TlsFlag = {
  /** Clients connect with TLS. */
  tls?: true
}

/**
 * A TCP or Unix socket address. `name` is the user's name for it, or else the shortest complete
 * address.
 */
export type SocketAddress = TlsFlag &
  // Host `::` means all local addresses, including IPv4 unless `ipv6Only` is set.
  (
    | { kind: 'tcp'; name: string; host: string; port: number; ipv6Only?: boolean }
    // `user` and `group` set the owner of the socket file, by name or ID.
    | { kind: 'unix'; name: string; path: string; mode?: number; user?: string; group?: string }
  )

/**
 * The address of a server's listener. `host` and `port` can be read without checking `kind` first,
 * but a Unix socket has neither.
 */
export type ServerAddress =
  | Extract<SocketAddress, { kind: 'tcp' }>
  // Not `port?: undefined`, after which `'port' in address` would no longer narrow it to a number.
  | (Extract<SocketAddress, { kind: 'unix' }> & { [key: `${'host' | 'port'}${string}`]: never })

/** A socket address, or sockets inherited from another program (socket activation). */
export type ListenAddress =
  | SocketAddress
  | (TlsFlag &
      // A bare port: one listener each for 127.0.0.1 and ::1, because `localhost` may resolve to
      // either. `ipv4Only` omits ::1.
      (
        | { kind: 'loopback'; name: string; port: number; ipv4Only?: boolean }
        | { kind: 'fd'; name: string; fd: number }
        // All activated sockets, or those with a given name, which several may share.
        | { kind: 'handed'; name: string; wanted: 'all' | { name: string } }
        // `listen: 'off'`: the server has no clients.
        | { kind: 'none'; name: string }
      ))

/** The highest file descriptor under Linux's default limit (fs.nr_open). */
export const MAX_FD = 1_048_575

const NAMED_ADDRESS_PATTERN = /^([A-Za-z][A-Za-z0-9_.-]{0,62})=(.*)$/s
const HOST_AND_PORT_PATTERN = /^(?:(.*):)?(\d+)$/s
/** The `tls` query parameter, alone or among others. */
const TLS_PARAMETER = /(\?|(?<=\?.*)&)tls(?:=1)?(&|$)/s
const IPV6_ONLY_PATTERN = /^(\[::\]:\d+)\?ipv6only=1$/
const HOSTNAME_PATTERN = /^(?!-)[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$/
/** Prefixes that select other kinds of listeners, and so cannot be host names. */
const RESERVED_PREFIX = /^(fd|systemd|unix)$/i
const MODE_PARAMETER = /^mode=(0?[0-7]{3})$/
const OWNER_PARAMETER = /^(user|group)=((?!-)[\w.@-]{1,64})$/
const FD_ADDRESS = /^fd:(?:\/\/)?(.*)$/s
const FD_NUMBER = /^\d{1,7}$/
const SYSTEMD_ADDRESS = /^systemd(?::(.*))?$/s
/** The socket names that systemd allows, and the addresses that Server::Starter uses as names. */
const SYSTEMD_NAME = /^[ -~]{1,255}$/
/** Without `unix:`, a path must look like one, so that a mistyped host does not become a file. */
const BARE_SOCKET_PATH = /^(\.\.?\/|\/(?!\/))|^[^:]+\.sock(et)?$/s
/** An abstract name, text that a shell should have expanded, or a directory. */
const UNRESOLVABLE_PATH = /^[@~]|\$|(^|\/)\.{0,2}$/s

/**
 * Rewrites the path of a socket as users type it, such as `./x.sock` or `unix:x`, to `unix:/PATH`.
 * Any other text is returned unchanged, for `parseListenAddress` to accept or reject.
 * @throws UsageError if the directory cannot be part of an address
 */
export function resolveSocketPath(text: string, directory = absolutePath('.')): string {
  const [, name, address = text] = NAMED_ADDRESS_PATTERN.exec(text) ?? []
  const [, scheme, path = '', query] = /^(unix:)?([^?]*)(.*)$/s.exec(address) ?? []
  if (scheme === undefined && !BARE_SOCKET_PATH.test(path)) return text
  const isAbsolute = path.startsWith('/')
  if (!isAbsolute && UNRESOLVABLE_PATH.test(path)) return text
  const fullPath = isAbsolute ? path : resolve(directory, path)
  if (fullPath.includes('?')) {
    throw new UsageError(`the path of a socket must not contain ?, but ${path} is ${fullPath}`)
  }
  return `${name === undefined ? '' : `${name}=`}unix:${fullPath}${query}`
}

/**
 * Parses `PORT` (loopback only), `HOST:PORT`, `[IPV6]:PORT`, `:PORT` or `*:PORT` (all addresses),
 * `unix:/PATH?mode=0660&user=NAME&group=NAME`, `fd:N`, `systemd` or `systemd:NAME`. Each may have a
 * `NAME=` prefix and a `?tls` suffix. Throws UsageError, in which `label` names the option.
 */
export function parseListenAddress(text: string, label = 'a listen address'): ListenAddress {
  const rejectAddress = (requirement: string): never => {
    const hint = /\$\{?\w/.test(text) ? ': the variable was not expanded' : ''
    throw new UsageError(`${label} must ${requirement}, not ${JSON.stringify(text)}${hint}`)
  }
  const textWithoutTls = text.replace(TLS_PARAMETER, (_, before: string, after: string) =>
    after === '' ? '' : before,
  )
  const address = parseAddressWithoutTls(textWithoutTls, rejectAddress)
  return textWithoutTls === text ? address : { ...address, tls: true }
}

function parseAddressWithoutTls(text: string, refuse: RejectAddress): ListenAddress {
  const namedMatch = NAMED_ADDRESS_PATTERN.exec(text)
  const name = namedMatch?.[1]
  const address = namedMatch?.[2] ?? text
  if (address.startsWith('unix:')) return parseUnix(address.slice('unix:'.length), name, refuse)
  const fd = FD_ADDRESS.exec(address)?.[1]
  if (fd !== undefined) return parseFd(fd, name, refuse)
  if (text === offKeyword) return { kind: 'none', name: offKeyword }
  const systemdMatch = SYSTEMD_ADDRESS.exec(address)
  if (systemdMatch !== null) return parseSystemd(systemdMatch[1], name, refuse)
  return parseTcp(address, name, refuse)
}

/** The keyword for a server without clients. */
const offKeyword = 'off'

/** Whether a server has clients. A queue worker or timer process has none. */
export function hasClients({ listen }: { readonly listen: readonly ListenAddress[] }): boolean {
  return listen[0]?.kind !== 'none'
}

/** Whether a string is valid as the `NAME` in `NAME=ADDRESS`. */
export function isListenerName(text: string): boolean {
  return NAMED_ADDRESS_PATTERN.exec(`${text}=`)?.[2] === ''
}

const expectedAddressForms =
  'be 8000, HOST:8000, [::1]:8000, :8000 for all addresses, or unix:/PATH'

type RejectAddress = (requirement: string) => never
export type TcpAddress = Extract<ListenAddress, { kind: 'tcp' }>
export type UnixAddress = Extract<ListenAddress, { kind: 'unix' }>

function parseTcp(address: string, name: string | undefined, refuse: RejectAddress): ListenAddress {
  const ipv6OnlyAddress = IPV6_ONLY_PATTERN.exec(address)?.[1]
  const match = HOST_AND_PORT_PATTERN.exec(ipv6OnlyAddress ?? address)
  if (match === null) return refuse(expectedAddressForms)
  const port = Number(match[2])
  if (port > 65_535) refuse('have a port from 0 to 65535')
  // Without a host, only clients on this machine can connect.
  if (match[1] === undefined) return { kind: 'loopback', name: name ?? `${port}`, port }
  const host = checkHost(match[1], refuse)
  const endpoint = { host, port, ...(ipv6OnlyAddress !== undefined && { ipv6Only: true }) }
  return { kind: 'tcp', name: name ?? formatTcp(endpoint), ...endpoint }
}

/** Validates a host, and returns it without brackets. */
function checkHost(host: string, refuse: RejectAddress): string {
  if (host === '' || host === '*') return '::'
  if (host.startsWith('[') && host.endsWith(']')) {
    const bareHost = host.slice(1, -1)
    return isIPv6(bareHost) ? bareHost : refuse('have an IPv6 address in the brackets')
  }
  if (isIPv6(host)) refuse('have its IPv6 address in brackets, as in [::1]:8000')
  // Digits and dots must form an IPv4 address, so that a typo is not resolved as a host name.
  const isValid = /^[\d.]+$/.test(host)
    ? isIPv4(host)
    : HOSTNAME_PATTERN.test(host) && !RESERVED_PREFIX.test(host)
  return isValid ? host : refuse(expectedAddressForms)
}

function parseUnix(rest: string, name: string | undefined, refuse: RejectAddress): ListenAddress {
  const queryStart = rest.indexOf('?')
  const path = queryStart === -1 ? rest : rest.slice(0, queryStart)
  if (!path.startsWith('/') || path.endsWith('/') || path.includes('\0')) {
    refuse('have the path of a socket file after unix:')
  }
  const address: UnixAddress = { kind: 'unix', name: name ?? `unix:${path}`, path }
  if (queryStart === -1) return address
  for (const setting of rest.slice(queryStart + 1).split('&')) {
    const mode = MODE_PARAMETER.exec(setting)?.[1]
    const [, key, owner] = OWNER_PARAMETER.exec(setting) ?? []
    if (mode !== undefined && address.mode === undefined) address.mode = Number.parseInt(mode, 8)
    else if (key === 'user' && owner && address.user === undefined) address.user = owner
    else if (key === 'group' && owner && address.group === undefined) address.group = owner
    else refuse('have only mode=0660, user=NAME and group=NAME after ?, joined by &')
  }
  return address
}

function parseFd(text: string, name: string | undefined, refuse: RejectAddress): ListenAddress {
  const fd = FD_NUMBER.test(text) ? Number(text) : MAX_FD + 1
  if (fd > MAX_FD) refuse(`have a file descriptor number after fd:, from 0 to ${MAX_FD}`)
  return { kind: 'fd', name: name ?? `fd:${fd}`, fd }
}

function parseSystemd(
  wanted: string | undefined,
  name: string | undefined,
  refuse: RejectAddress,
): ListenAddress {
  if (wanted === undefined) return { kind: 'handed', name: name ?? 'systemd', wanted: 'all' }
  if (!SYSTEMD_NAME.test(wanted)) refuse('have the name of a socket after systemd:')
  return { kind: 'handed', name: name ?? `systemd:${wanted}`, wanted: { name: wanted } }
}

function formatTcp({
  host,
  port,
  ipv6Only,
}: Pick<TcpAddress, 'host' | 'port' | 'ipv6Only'>): string {
  if (!host.includes(':')) return `${host}:${port}`
  return `[${host}]:${port}${ipv6Only ? '?ipv6only=1' : ''}`
}

/**
 * The addresses that a bare port expands to. Unless the port has a name, each is named by its
 * address.
 */
export function expandLoopback(
  address: Extract<ListenAddress, { kind: 'loopback' }>,
): readonly TcpAddress[] {
  const { name, port, tls, ipv4Only } = address
  const isNamed = name !== formatListenAddress(address)
  const makeTcpAddress = (host: string): TcpAddress => ({
    ...(tls && { tls }),
    kind: 'tcp',
    name: isNamed ? name : formatTcp({ host, port }),
    host,
    port,
  })
  return (ipv4Only ? ['127.0.0.1'] : ['127.0.0.1', '::1']).map(makeTcpAddress)
}

/** Whether an IPv6 listener rejects IPv4 clients. Only `::` and IPv4-mapped addresses take them. */
export function isIPv6Only({ host, ipv6Only }: TcpAddress): boolean {
  return ipv6Only === true || !/^::(ffff:[\d.]+)?$/.test(canonicalHost(host))
}

/** Like `formatListenAddress`, plus `?tls` for a TLS listener. */
export function formatAddressWithTls(address: ListenAddress): string {
  const addressText = formatListenAddress(address)
  return address.tls ? `${addressText}${addressText.includes('?') ? '&' : '?'}tls` : addressText
}

/** Like `formatAddressWithTls`, plus the `NAME=` prefix if the user has named the listener. */
export function formatNamedAddress(address: ListenAddress): string {
  const addressText = formatAddressWithTls(address)
  return isListenerName(address.name) ? `${address.name}=${addressText}` : addressText
}

/** False if either address has no port. */
export function hasSamePort(one: ListenAddress, other: ListenAddress): boolean {
  return 'port' in one && 'port' in other && one.port === other.port
}

/** Whether the addresses are the same, but a listener's name or a socket's mode or owner is not. */
export function differOnlyInSocketSettings(
  before: readonly ListenAddress[],
  after: readonly ListenAddress[],
): boolean {
  const differIn = (describe: (address: ListenAddress) => unknown) =>
    JSON.stringify(before.map(describe)) !== JSON.stringify(after.map(describe))
  const accessOf = (address: ListenAddress) =>
    address.kind === 'unix' && [address.mode, address.user, address.group]
  return !differIn(formatAddressWithTls) && (differIn(formatNamedAddress) || differIn(accessOf))
}

/**
 * Formats an address for messages, without name, mode, owner or `?tls`. An abstract Unix name
 * starts with @.
 */
export function formatListenAddress(address: ListenAddress): string {
  switch (address.kind) {
    case 'tcp':
      return formatTcp(address)
    case 'loopback':
      return `${address.port}`
    case 'unix':
      return `unix:${address.path.replaceAll('\0', '@')}`
    case 'fd':
      return `fd:${address.fd}`
    case 'none':
      return offKeyword
    case 'handed':
      return address.wanted === 'all' ? 'systemd' : `systemd:${address.wanted.name}`
  }
}
