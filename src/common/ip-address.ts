/** Compares IP addresses by their bytes. One IPv6 address has many spellings. */

import { isIPv6, SocketAddress } from 'node:net'

/** Spells an IPv6 address as the kernel does: `::0` is `::`. Returns any other host as it is. */
export function canonicalHost(host: string): string {
  if (!isIPv6(host)) return host
  return host.replace(/^[^%]+/, (address) => new SocketAddress({ address, family: 'ipv6' }).address)
}

/** Whether two hosts are the same address or name, or both missing. */
export function isSameHost(one: string | undefined, other: string | undefined): boolean {
  return (one && canonicalHost(one)) === (other && canonicalHost(other))
}

/** Whether only this machine can reach an IP address. No host at all means every interface. */
export function isLoopbackHost(host = '::'): boolean {
  return /^(::1$|(::ffff:)?127\.)/.test(canonicalHost(host))
}

/**
 * Picks the address to listen on from those of a host name, of which there is at least one. Like
 * Node.js, it avoids fe80::/10, which cannot be bound without an interface. A replaced `dns.lookup`
 * may ignore `all` and give one string, which works under Node.js 20.
 */
export function pickListenAddress(
  addresses: readonly { readonly address: string }[] | string,
): string {
  if (typeof addresses === 'string') return addresses
  const hosts = addresses.map(({ address }) => address)
  return hosts.find((host) => !/^fe[89ab][\da-f]:/i.test(host)) ?? (hosts[0] as string)
}
