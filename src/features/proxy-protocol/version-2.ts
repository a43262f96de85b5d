/** Parses version 2 of the PROXY header, which is binary. Used only by `parse.ts`. */

import { SocketAddress } from 'node:net'
import { crc32c } from './crc32c.js'
import type { Parsed, Proxied } from './header.js'

const signature = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1')

/**
 * The fixed part: signature, version and command, family and transport, and the length of the rest.
 */
const fixedBytes = 16

/**
 * The specification sets no limit, but recommends fitting a 536-byte segment. nginx accepts 4096.
 */
export const longestHeader = 4096

/** LOCAL is a connection of the proxy itself; PROXY is one on behalf of a client. */
const local = 0
const proxied = 1

/** The size of the address block, by family. */
const addressBytes = [0, 12, 36, 216] as const

/** The family and transport bytes of stream sockets. */
const tcp4 = 0x11
const tcp6 = 0x21
const unixStream = 0x31

const crcType = 0x03

/**
 * Parses version 2, which is binary. Returns undefined if `header` does not match the signature.
 */
export function parseVersion2(header: Buffer): Parsed | undefined {
  const beginning = header.subarray(0, signature.length)
  if (!signature.subarray(0, beginning.length).equals(beginning)) return undefined
  const [versionAndCommand, familyAndTransport] = header.subarray(signature.length)
  if (versionAndCommand === undefined) return 'more'
  if (versionAndCommand >> 4 !== 2) return { error: `version ${versionAndCommand >> 4}, not 2` }
  const command = versionAndCommand & 15
  if (command > proxied) return { error: `unknown command ${command}` }
  if (familyAndTransport === undefined) return 'more'
  // With the LOCAL command the family must be ignored.
  const isLocal = command === local
  const family = familyAndTransport >> 4
  const transport = familyAndTransport & 15
  if (!isLocal && family > 3) return { error: `unknown address family ${family}` }
  if (!isLocal && transport > 2) return { error: `unknown transport protocol ${transport}` }
  if (header.length < fixedBytes) return 'more'
  const length = fixedBytes + header.readUInt16BE(fixedBytes - 2)
  if (length > longestHeader) return { error: `${length} bytes, more than ${longestHeader}` }
  // Without a family or a transport, the length of the addresses is unknown.
  const isKnown = !isLocal && family !== 0 && transport !== 0
  const addresses = isKnown ? (addressBytes[family] as number) : 0
  if (length < fixedBytes + addresses) return { error: 'too short for its addresses' }
  if (header.length < length) return 'more'
  if (!isKnown) return { length, proxied: { kind: 'unknown' } }
  const error = checkExtras(header.subarray(0, length), fixedBytes + addresses)
  return error === undefined
    ? { length, proxied: proxiedIn(header.subarray(fixedBytes), familyAndTransport) }
    : { error }
}

function proxiedIn(block: Buffer, familyAndTransport: number): Proxied {
  if (familyAndTransport === tcp4) return between(block, 'IPv4', 4)
  if (familyAndTransport === tcp6) return between(block, 'IPv6', 16)
  // The addresses of a datagram protocol do not apply to a stream.
  return { kind: familyAndTransport === unixStream ? 'unix' : 'unknown' }
}

function between(block: Buffer, family: 'IPv4' | 'IPv6', bytes: number): Proxied {
  const end = (number: 0 | 1) => ({
    address: addressIn(block.subarray(number * bytes, (number + 1) * bytes)),
    port: block.readUInt16BE(2 * bytes + 2 * number),
  })
  return { kind: 'tcp', family, source: end(0), destination: end(1) }
}

function addressIn(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.')
  const address = bytes.toString('hex').replace(/(....)(?!$)/g, '$1:')
  return new SocketAddress({ address, family: 'ipv6' }).address
}

/**
 * Validates the TLVs that follow the addresses. Only the CRC32C is used. Returns an error message
 * or undefined.
 */
function checkExtras(header: Buffer, start: number): string | undefined {
  let checksumAt: number | undefined
  for (let at = start; at < header.length; ) {
    if (at + 3 > header.length) return 'a truncated TLV'
    const value = at + 3
    const bytes = header.readUInt16BE(at + 1)
    if (value + bytes > header.length) return 'a TLV longer than the header'
    if (header[at] === crcType) {
      if (bytes !== 4) return `a checksum of ${bytes} bytes`
      if (checksumAt !== undefined) return 'two checksums'
      checksumAt = value
    }
    at = value + bytes
  }
  if (checksumAt === undefined) return undefined
  return checksumMatches(header, checksumAt) ? undefined : 'a wrong checksum'
}

/** The checksum covers the whole header, with its own field zeroed. */
function checksumMatches(header: Buffer, at: number): boolean {
  const zeroed = Buffer.from(header).fill(0, at, at + 4)
  return crc32c(zeroed) === header.readUInt32BE(at)
}
