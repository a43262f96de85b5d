/** Maps an address to the client that `maxPerClient` counts. Pure. */

const ipv4Count = 2n ** 32n
/**
 * A prime that folds the 64 bits of an IPv6 network into 52. Networks that collide lie at least
 * this far apart, so no two within one /13 do, and a client cannot choose whose count it shares.
 */
const ipv6Modulus = 2n ** 52n - 47n
const bufferModulus = 2n ** 51n - 129n

/**
 * A number below 2^53 for an IPv4 address, also in its mapped form, or for the /64 of an IPv6
 * address. The kids of two releases compare these in an upgrade, so they must not change.
 */
export function clientIdOf(address: string): bigint {
  if (!address.includes(':')) return BigInt(parseIPv4(address))
  const bits = parseIPv6(address)
  const isMapped = bits >> 32n === 0xffffn
  return isMapped ? bits % ipv4Count : ipv4Count + ((bits >> 64n) % ipv6Modulus)
}

/**
 * The id under which a client's enlarged send buffers are counted. It is above those of all
 * clients, and still below 2^53.
 */
export function bufferIdOf(clientId: bigint): bigint {
  return ipv4Count + ipv6Modulus + (clientId % bufferModulus)
}

function parseIPv4(address: string): number {
  return address.split('.').reduce((bits, part) => 256 * bits + Number(part), 0)
}

function parseIPv6(address: string): bigint {
  const [head = [], tail = []] = address.replace(/%.*/, '').split('::').map(parseGroups)
  const zeros = Array<number>(8 - head.length - tail.length).fill(0)
  return [...head, ...zeros, ...tail].reduce((bits, group) => (bits << 16n) + BigInt(group), 0n)
}

function parseGroups(text: string): number[] {
  if (text === '') return []
  return text.split(':').flatMap((group) => {
    if (!group.includes('.')) return Number.parseInt(group, 16)
    const bits = parseIPv4(group)
    return [bits >>> 16, bits & 0xffff]
  })
}
