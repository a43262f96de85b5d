/** Decides whose PROXY headers count. Read from the option `trustedProxies`, and used for every connection. */

import { BlockList, isIP, isIPv4 } from 'node:net'
import { UsageError } from '../../errors.js'

/** Peers that may name their client. */
export interface Trusted {
  readonly addresses: BlockList
  /** Whether peers of Unix sockets are trusted. */
  readonly unix: boolean
}

/** Describes the entries in error messages. */
const expected = 'addresses, networks such as 10.0.0.0/8, loopback or unix'

/**
 * Parses entries: an address (`10.0.0.1`, `::1`), a network (`10.0.0.0/8`), `unix` (peers of Unix sockets) or `loopback`
 * (127.0.0.0/8, ::1 and unix). An IPv4 address also matches its form within IPv6.
 * @throws UsageError for the first wrong entry; `called` names the option in its sentence
 */
export function parseTrusted(entries: readonly string[], called = 'trustedProxies'): Trusted {
  const addresses = new BlockList()
  let unix = false
  for (const entry of entries) {
    if (entry === 'loopback') {
      addresses.addSubnet('127.0.0.0', 8, 'ipv4')
      addresses.addAddress('::1', 'ipv6')
    }
    if (entry === 'loopback' || entry === 'unix') unix = true
    else addNetwork(addresses, entry, called)
  }
  return { addresses, unix }
}

function addNetwork(addresses: BlockList, entry: string, called: string): void {
  const [address = '', given, ...rest] = entry.split('/')
  // A zone (fe80::1%eth0) has no meaning for another machine, and BlockList ignores it.
  if (isIP(address) === 0 || address.includes('%') || rest.length > 0) refuse(entry, called)
  const [family, bits] = isIPv4(address) ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  const length = given ?? `${bits}`
  if (!/^(0|[1-9]\d{0,2})$/.test(length) || Number(length) > bits) refuse(entry, called)
  addresses.addSubnet(address, Number(length), family)
}

function refuse(entry: string, called: string): never {
  throw new UsageError(
    `${called} must contain only ${expected}, not ${JSON.stringify(entry.slice(0, 100))}`,
  )
}

/** What the kernel reports of a connection, as in a `net.Socket`. */
interface Addresses {
  readonly remoteAddress?: string | undefined
  readonly localAddress?: string | undefined
}

/** Whether a connection comes from a trusted peer, by the address that the kernel reports. */
export function isTrusted(trusted: Trusted, { remoteAddress, localAddress }: Addresses): boolean {
  if (remoteAddress !== undefined) {
    return trusted.addresses.check(remoteAddress, isIPv4(remoteAddress) ? 'ipv4' : 'ipv6')
  }
  // If a peer has reset its TCP connection, only the peer's address is missing. A Unix socket has no addresses at all.
  return localAddress === undefined && trusted.unix
}
