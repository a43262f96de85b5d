/** Parses the option `trustedProxies`, and checks each connection's peer against it. */

import { BlockList, isIP, isIPv4 } from 'node:net'
import { throwUsageErrorIf } from '../common/errors.js'

/** The peers that may supply a client address. */
export interface TrustedProxies {
  readonly addresses: BlockList
  /** Whether peers of Unix sockets are trusted. */
  readonly trustsUnixPeers: boolean
}

/**
 * Parses a list of addresses (`10.0.0.1`, `::1`), networks (`10.0.0.0/8`), `unix` (peers of Unix
 * sockets) and `loopback` (127.0.0.0/8, ::1 and unix). An IPv4 entry also matches its IPv4-mapped
 * IPv6 form.
 * @throws UsageError for the first invalid entry, naming `optionName`
 */
export function parseTrustedProxies(
  entries: readonly string[],
  optionName = 'trustedProxies',
): TrustedProxies {
  const addresses = new BlockList()
  let trustsUnix = false
  for (const entry of entries) {
    if (entry === 'loopback') {
      addresses.addSubnet('127.0.0.0', 8, 'ipv4')
      addresses.addAddress('::1', 'ipv6')
    }
    if (entry === 'loopback' || entry === 'unix') trustsUnix = true
    else addNetwork(addresses, entry, optionName)
  }
  return { addresses, trustsUnixPeers: trustsUnix }
}

function addNetwork(addresses: BlockList, entry: string, optionName: string): void {
  const [address = '', prefix, ...rest] = entry.split('/')
  const [family, bits] = isIPv4(address) ? (['ipv4', 32] as const) : (['ipv6', 128] as const)
  const prefixLength = prefix ?? `${bits}`
  // A zone (fe80::1%eth0) means nothing on another machine, and BlockList would ignore it.
  const isValidAddress = isIP(address) !== 0 && !address.includes('%')
  const isValidPrefix = /^(0|[1-9]\d{0,2})$/.test(prefixLength) && Number(prefixLength) <= bits
  throwUsageErrorIf(
    !isValidAddress || !isValidPrefix || rest.length > 0,
    `${optionName} must contain only addresses, networks such as 10.0.0.0/8, loopback or unix, not ${JSON.stringify(entry.slice(0, 100))}`,
  )
  addresses.addSubnet(address, Number(prefixLength), family)
}

/** The real addresses of a connection, as on a `net.Socket`. */
interface ConnectionAddresses {
  readonly remoteAddress?: string | undefined
  readonly localAddress?: string | undefined
}

/** Whether the connection's real peer is trusted. */
export function isTrustedPeer(
  trustedProxies: TrustedProxies,
  { remoteAddress, localAddress }: ConnectionAddresses,
): boolean {
  if (remoteAddress !== undefined) {
    return trustedProxies.addresses.check(remoteAddress, isIPv4(remoteAddress) ? 'ipv4' : 'ipv6')
  }
  // After a TCP reset only the remote address is missing. A Unix socket has neither address.
  return localAddress === undefined && trustedProxies.trustsUnixPeers
}
