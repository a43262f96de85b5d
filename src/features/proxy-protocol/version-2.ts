/** The second version of the PROXY header, in binary; used by `parse.ts` only. */

import { SocketAddress } from 'node:net'
import { crc32c } from './crc32c.js'
import type { Parsed, Proxied } from './header.js'

const signature = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1')

/** The bytes of signature, version and command, family and transport, and length of the rest. */
const fixedBytes = 16

/**
 * The longest header, in bytes. The specification sets no limit, but wants headers to fit a packet of 536; nginx takes
 * 4096.
 */
export const longestHeader = 4096

/** The commands: the proxy speaks for itself, or for a client. */
const local = 0
const proxied = 1

/** How many bytes both ends take together, by family. */
const addressBytes = [0, 12, 36, 216] as const

/** The combinations of family and transport that a stream can have. */
const tcp4 = 0x11
const tcp6 = 0x21
const unixStream = 0x31

const crcType = 0x03

/** Returns undefined if `header` cannot become such a header: it does not agree with the signature. */
export function parseVersion2(header: Buffer): Parsed | undefined {
  const beginning = header.subarray(0, signature.length)
  if (!signature.subarray(0, beginning.length).equals(beginning)) return undefined
  const [versionAndCommand, familyAndTransport] = header.subarray(signature.length)
  if (versionAndCommand === undefined) return 'more'
  if (versionAndCommand >> 4 !== 2) return { error: `version ${versionAndCommand >> 4}, not 2` }
  const command = versionAndCommand & 15
  if (command > proxied) return { error: `unknown command ${command}` }
  if (familyAndTransport === undefined) return 'more'
  // If the proxy speaks for itself, the family must be ignored, whatever it is.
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
  // A datagram's addresses say nothing about a stream.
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
 * Checks the extras after the addresses, up to the end of the header. Each has a type, a length and a value. Only the
 * checksum is used, if there is one. Returns what is wrong.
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

/** The checksum covers the whole header, with zeros in place of the checksum itself. */
function checksumMatches(header: Buffer, at: number): boolean {
  const zeroed = Buffer.from(header).fill(0, at, at + 4)
  return crc32c(zeroed) === header.readUInt32BE(at)
}
