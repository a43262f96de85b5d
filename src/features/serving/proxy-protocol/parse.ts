/**
 * Parses a version 1 or 2 PROXY header from the first bytes of a connection. Pure, and never
 * throws.
 */

import { isIPv4, isIPv6, SocketAddress } from 'node:net'

/**
 * Parses the header at the start of `bytes` and ignores the rest. Reports an error as soon as a
 * byte is invalid. If the result is `more`, call it again with all bytes received so far.
 */
export function parseProxyHeader(bytes: Buffer): ParseResult {
  const error = 'neither PROXY nor the version 2 signature'
  return parseVersion1(bytes) ?? parseVersion2(bytes) ?? { error }
}

/** One end of a proxied connection. */
export interface Endpoint {
  /** Formatted as in node:net, with IPv6 in its shortest form. */
  readonly address: string
  readonly port: number
}

/** The two ends of the connection between client and proxy. */
export type ProxiedAddresses =
  | {
      readonly kind: 'tcp'
      readonly family: 'IPv4' | 'IPv6'
      readonly source: Endpoint
      readonly destination: Endpoint
    }
  /** The client reached the proxy through a Unix socket, so there are no IP addresses. */
  | {
      readonly kind: 'unix'
      readonly family?: undefined
      readonly source?: undefined
      readonly destination?: undefined
    }
  /**
   * The proxy opened the connection itself, as for a health check, or does not know the client. The
   * socket keeps its real addresses.
   */
  | { readonly kind: 'unknown' }

type ParseResult =
  /** The header is not complete yet. */
  | 'more'
  /** The bytes are not a valid header. */
  | { readonly error: string }
  /** The header is complete and `headerLength` bytes long. Any further bytes are client data. */
  | { readonly headerLength: number; readonly addresses: ProxiedAddresses }

/** The limit in the specification, including the CRLF. */
const maxV1LineBytes = 107

const v1Prefixes = ['PROXY TCP4 ', 'PROXY TCP6 ', 'PROXY UNKNOWN'] as const

/**
 * Parses version 1, a line of text. Returns undefined if `bytes` cannot be the start of `PROXY `.
 */
function parseVersion1(bytes: Buffer): ParseResult | undefined {
  const text = bytes.toString('latin1', 0, maxV1LineBytes)
  if (!'PROXY '.startsWith(text.slice(0, 6))) return undefined
  const prefix = v1Prefixes.find((each) => each.startsWith(text.slice(0, each.length)))
  if (prefix === undefined) return { error: 'a protocol other than TCP4, TCP6 and UNKNOWN' }
  if (text.length < prefix.length) return 'more'
  const end = text.indexOf('\r\n')
  const rest = text.slice(prefix.length, end === -1 ? undefined : end)
  const headerLength = end + 2
  if (prefix === 'PROXY UNKNOWN') {
    // The specification says to ignore the rest of the line, but a space must come first.
    if (!/^( |\r?$)/.test(rest)) return { error: 'a protocol other than TCP4, TCP6 and UNKNOWN' }
    return end === -1 ? incompleteOrTooLong(text) : { headerLength, addresses: { kind: 'unknown' } }
  }
  if (!/^[0-9a-fA-F.: ]*\r?$/.test(rest)) return { error: 'an invalid character in an address' }
  if (end === -1) return incompleteOrTooLong(text)
  return parseAddresses(rest, prefix === 'PROXY TCP4 ' ? 'IPv4' : 'IPv6', headerLength)
}

function incompleteOrTooLong(text: string): ParseResult {
  return text.length < maxV1LineBytes
    ? 'more'
    : { error: `a line of more than ${maxV1LineBytes} bytes` }
}

function parseAddresses(text: string, family: 'IPv4' | 'IPv6', headerLength: number): ParseResult {
  // An extra space yields an empty field, and so too many fields.
  const [from = '', to = '', fromPort = '', toPort = '', ...others] = text.split(' ')
  if (others.length > 0) return { error: 'more than two addresses and two ports' }
  const source = parseEndpoint(from, fromPort, family)
  if (typeof source === 'string') return { error: `${source} for the source` }
  const destination = parseEndpoint(to, toPort, family)
  if (typeof destination === 'string') return { error: `${destination} for the destination` }
  return { headerLength, addresses: { kind: 'tcp', family, source, destination } }
}

/** Returns the address and port, or an error message. */
function parseEndpoint(address: string, port: string, family: 'IPv4' | 'IPv6'): Endpoint | string {
  if (!(family === 'IPv4' ? isIPv4 : isIPv6)(address)) return `an invalid ${family} address`
  if (!/^(0|[1-9]\d{0,4})$/.test(port) || Number(port) > 65_535) return 'an invalid port'
  if (family === 'IPv4') return { address, port: Number(port) }
  // Normalize the IPv6 address as node:net does, so that apps can compare addresses.
  return { address: new SocketAddress({ address, family: 'ipv6' }).address, port: Number(port) }
}

const v2Signature = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1')

/**
 * The fixed part: signature, version and command, family and transport, and the length of the rest.
 */
const v2FixedHeaderBytes = 16

/**
 * The specification sets no limit, but recommends fitting a 536-byte segment. nginx accepts 4096.
 */
export const maxHeaderBytes = 4096

/** LOCAL is a connection of the proxy itself; PROXY is one on behalf of a client. */
const v2LocalCommand = 0
const v2ProxyCommand = 1

/** The size of the address block, by family. */
const addressBytesByFamily = [0, 12, 36, 216] as const

/** The family and transport bytes of stream sockets. */
const tcp4FamilyByte = 0x11
const tcp6FamilyByte = 0x21
const unixStreamFamilyByte = 0x31

const crc32cTlvType = 0x03

/**
 * Parses version 2, which is binary. Returns undefined if `header` does not match the signature.
 */
function parseVersion2(header: Buffer): ParseResult | undefined {
  const prefix = header.subarray(0, v2Signature.length)
  if (!v2Signature.subarray(0, prefix.length).equals(prefix)) return undefined
  const [versionAndCommand, familyAndTransport] = header.subarray(v2Signature.length)
  if (versionAndCommand === undefined) return 'more'
  if (versionAndCommand >> 4 !== 2) return { error: `version ${versionAndCommand >> 4}, not 2` }
  const command = versionAndCommand & 15
  if (command > v2ProxyCommand) return { error: `unknown command ${command}` }
  if (familyAndTransport === undefined) return 'more'
  // With the LOCAL command the family must be ignored.
  const isLocal = command === v2LocalCommand
  const family = familyAndTransport >> 4
  const transport = familyAndTransport & 15
  if (!isLocal && family > 3) return { error: `unknown address family ${family}` }
  if (!isLocal && transport > 2) return { error: `unknown transport protocol ${transport}` }
  if (header.length < v2FixedHeaderBytes) return 'more'
  const headerLength = v2FixedHeaderBytes + header.readUInt16BE(v2FixedHeaderBytes - 2)
  if (headerLength > maxHeaderBytes)
    return { error: `${headerLength} bytes, more than ${maxHeaderBytes}` }
  // Without a family or a transport, the length of the addresses is unknown.
  const isKnown = !isLocal && family !== 0 && transport !== 0
  const addresses = isKnown ? (addressBytesByFamily[family] as number) : 0
  if (headerLength < v2FixedHeaderBytes + addresses) return { error: 'too short for its addresses' }
  if (header.length < headerLength) return 'more'
  if (!isKnown) return { headerLength, addresses: { kind: 'unknown' } }
  const error = validateTlvs(header.subarray(0, headerLength), v2FixedHeaderBytes + addresses)
  return error === undefined
    ? {
        headerLength,
        addresses: parseAddressBlock(header.subarray(v2FixedHeaderBytes), familyAndTransport),
      }
    : { error }
}

function parseAddressBlock(block: Buffer, familyAndTransport: number): ProxiedAddresses {
  if (familyAndTransport === tcp4FamilyByte) return parseTcpEndpoints(block, 'IPv4', 4)
  if (familyAndTransport === tcp6FamilyByte) return parseTcpEndpoints(block, 'IPv6', 16)
  // The addresses of a datagram protocol do not apply to a stream.
  return { kind: familyAndTransport === unixStreamFamilyByte ? 'unix' : 'unknown' }
}

function parseTcpEndpoints(
  block: Buffer,
  family: 'IPv4' | 'IPv6',
  bytes: number,
): ProxiedAddresses {
  const endpointAt = (number: 0 | 1) => ({
    address: formatIpAddress(block.subarray(number * bytes, (number + 1) * bytes)),
    port: block.readUInt16BE(2 * bytes + 2 * number),
  })
  return { kind: 'tcp', family, source: endpointAt(0), destination: endpointAt(1) }
}

function formatIpAddress(bytes: Buffer): string {
  if (bytes.length === 4) return bytes.join('.')
  const address = bytes.toString('hex').replace(/(....)(?!$)/g, '$1:')
  return new SocketAddress({ address, family: 'ipv6' }).address
}

/**
 * Validates the TLVs that follow the addresses. Only the CRC32C is used. Returns an error message
 * or undefined.
 */
function validateTlvs(header: Buffer, start: number): string | undefined {
  let checksumAt: number | undefined
  for (let offset = start; offset < header.length; ) {
    if (offset + 3 > header.length) return 'a truncated TLV'
    const value = offset + 3
    const bytes = header.readUInt16BE(offset + 1)
    if (value + bytes > header.length) return 'a TLV longer than the header'
    if (header[offset] === crc32cTlvType) {
      if (bytes !== 4) return `a checksum of ${bytes} bytes`
      if (checksumAt !== undefined) return 'two checksums'
      checksumAt = value
    }
    offset = value + bytes
  }
  if (checksumAt === undefined) return undefined
  return checksumMatches(header, checksumAt) ? undefined : 'a wrong checksum'
}

/** The checksum covers the whole header, with its own field zeroed. */
function checksumMatches(header: Buffer, offset: number): boolean {
  const zeroedHeader = Buffer.from(header).fill(0, offset, offset + 4)
  return crc32c(zeroedHeader) === header.readUInt32BE(offset)
}

/*
 * CRC-32C (Castagnoli), the optional checksum of a version 2 PROXY header. zlib has only the IEEE
 * CRC-32.
 */

/**
 * The polynomial 0x1EDC6F41 in reversed bit order, because bytes are processed from the lowest bit.
 */
const crc32cPolynomial = 0x82f6_3b78

/** The lookup table, indexed by byte. */
const crc32cTable = Uint32Array.from({ length: 256 }, (_, byte) => {
  let crc = byte
  for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ crc32cPolynomial : crc >>> 1
  return crc
})

/** Returns the checksum as an unsigned 32-bit integer. */
export function crc32c(bytes: Uint8Array): number {
  let crc = 0xffff_ffff
  for (const byte of bytes) crc = (crc >>> 8) ^ (crc32cTable[(crc ^ byte) & 0xff] as number)
  return ~crc >>> 0
}
