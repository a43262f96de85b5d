/**
 * PROXY protocol headers for tests: valid ones with their parsed result, invalid ones with their
 * error, and builders for version 2.
 */

import {
  crc32c,
  type ProxiedAddresses,
} from '../../../../../src/features/serving/proxy-protocol/parse.js'

const unknownAddresses: ProxiedAddresses = { kind: 'unknown' }
const unixAddresses: ProxiedAddresses = { kind: 'unix' }

function tcpAddresses(
  family: 'IPv4' | 'IPv6',
  ...ends: [string, number, string, number]
): ProxiedAddresses {
  const [address, port, other, otherPort] = ends
  const destination = { address: other, port: otherPort }
  return { kind: 'tcp', family, source: { address, port }, destination }
}

const ipv4 = tcpAddresses('IPv4', '192.168.0.1', 56324, '192.168.0.11', 443)
const ipv6 = tcpAddresses('IPv6', '2001:db8::1', 1, '::2', 65535)

/** The source and destination of `ipv4`, encoded for version 2. */
export const ipv4Bytes = [192, 168, 0, 1, 192, 168, 0, 11, 0xdc, 0x04, 0x01, 0xbb]
const ipv6Bytes = [0x20, 0x01, 0x0d, 0xb8, ...zeros(11), 1, ...zeros(15), 2, 0, 1, 0xff, 0xff]

export function zeros(count: number): number[] {
  return Array.from({ length: count }, () => 0)
}

/** Builds a version 2 header. `length` overrides its length field. */
export function version2Header(
  command: number,
  family: number,
  rest: readonly number[] = [],
  length = rest.length,
): Buffer {
  const signature = Buffer.from('\r\n\r\n\0\r\nQUIT\n', 'latin1')
  return Buffer.from([...signature, command, family, length >> 8, length & 0xff, ...rest])
}

/** Builds a TLV, which follows the addresses. */
export function tlv(type: number, value: readonly number[], length = value.length): number[] {
  return [type, length >> 8, length & 0xff, ...value]
}

/**
 * A TCP/IPv4 header with a CRC32C TLV between two others. `flip` is the index of a byte in which to
 * flip one bit.
 */
export function withChecksum(flip?: number): Buffer {
  const before = [...ipv4Bytes, ...tlv(0x04, [1, 2, 3])]
  const bytes = version2Header(0x21, 0x11, [...before, ...tlv(0x03, zeros(4)), ...tlv(0xe0, [])])
  const checksumOffset = 16 + before.length + 3
  bytes.writeUInt32BE(crc32c(bytes), checksumOffset)
  if (flip !== undefined) bytes[flip] = (bytes[flip] as number) ^ 1
  return bytes
}

function latin1(line: string): Buffer {
  return Buffer.from(line, 'latin1')
}

export const validHeaders: readonly (readonly [string, Buffer, ProxiedAddresses])[] = [
  ['TCP4', latin1('PROXY TCP4 192.168.0.1 192.168.0.11 56324 443\r\n'), ipv4],
  [
    'the longest of TCP4',
    latin1('PROXY TCP4 255.255.255.255 255.255.255.255 65535 65535\r\n'),
    tcpAddresses('IPv4', '255.255.255.255', 65535, '255.255.255.255', 65535),
  ],
  [
    'all zero',
    latin1('PROXY TCP4 0.0.0.0 0.0.0.0 0 0\r\n'),
    tcpAddresses('IPv4', '0.0.0.0', 0, '0.0.0.0', 0),
  ],
  ['TCP6', latin1('PROXY TCP6 2001:db8::1 ::2 1 65535\r\n'), ipv6],
  [
    'TCP6 in full and in capitals',
    latin1('PROXY TCP6 2001:0DB8:0000:0000:0000:0000:0000:0001 0:0:0:0:0:0:0:2 1 65535\r\n'),
    ipv6,
  ],
  [
    'TCP6 with IPv4 in it',
    latin1('PROXY TCP6 ::ffff:1.2.3.4 ::FFFF:0102:0305 1 2\r\n'),
    tcpAddresses('IPv6', '::ffff:1.2.3.4', 1, '::ffff:1.2.3.5', 2),
  ],
  ['UNKNOWN', latin1('PROXY UNKNOWN\r\n'), unknownAddresses],
  [
    'UNKNOWN with ignored trailing text',
    latin1('PROXY UNKNOWN any \r thing \n \0 at\xff all\r\n'),
    unknownAddresses,
  ],
  ['the longest version 1 line', latin1(`PROXY UNKNOWN ${'x'.repeat(91)}\r\n`), unknownAddresses],
  ['version 2 of TCP over IPv4', version2Header(0x21, 0x11, ipv4Bytes), ipv4],
  ['version 2 of TCP over IPv6', version2Header(0x21, 0x21, ipv6Bytes), ipv6],
  ['version 2 of a Unix socket', version2Header(0x21, 0x31, zeros(216)), unixAddresses],
  ['version 2 of UDP over IPv4', version2Header(0x21, 0x12, ipv4Bytes), unknownAddresses],
  ['version 2 of UDP over IPv6', version2Header(0x21, 0x22, ipv6Bytes), unknownAddresses],
  ['version 2 of Unix datagrams', version2Header(0x21, 0x32, zeros(216)), unknownAddresses],
  ['version 2 without a transport', version2Header(0x21, 0x10, ipv4Bytes), unknownAddresses],
  ['version 2 without a family', version2Header(0x21, 0x00), unknownAddresses],
  [
    'version 2 without a family, with a payload',
    version2Header(0x21, 0x00, [1, 2]),
    unknownAddresses,
  ],
  ['LOCAL', version2Header(0x20, 0x00), unknownAddresses],
  ['LOCAL with addresses', version2Header(0x20, 0x11, ipv4Bytes), unknownAddresses],
  ['LOCAL with an unknown family', version2Header(0x20, 0xff, [1]), unknownAddresses],
  ['a TLV', version2Header(0x21, 0x11, [...ipv4Bytes, ...tlv(0x02, [97, 98])]), ipv4],
  ['empty TLVs', version2Header(0x21, 0x11, [...ipv4Bytes, ...tlv(4, []), ...tlv(4, [])]), ipv4],
  ['the longest of version 2', version2Header(0x21, 0x11, longestPayload()), ipv4],
  ['a checksum', withChecksum(), ipv4],
]

function longestPayload(): number[] {
  return [...ipv4Bytes, ...tlv(4, zeros(4096 - 16 - ipv4Bytes.length - 3))]
}

export const invalidHeaders: readonly (readonly [string, Buffer, RegExp])[] = [
  [
    'an HTTP request',
    latin1('GET / HTTP/1.1\r\n\r\n'),
    /^neither PROXY nor the version 2 signature/,
  ],
  ['a TLS hello', Buffer.from([0x16, 3, 1, 2, 0]), /^neither/],
  ['an empty line', latin1('\r\n'.repeat(20)), /^neither/],
  ['lower case', latin1('proxy TCP4 1.1.1.1 2.2.2.2 1 2\r\n'), /^neither/],
  ['a space before', latin1(' PROXY TCP4 1.1.1.1 2.2.2.2 1 2\r\n'), /^neither/],
  ['a tab', latin1('PROXY\tTCP4 1.1.1.1 2.2.2.2 1 2\r\n'), /^neither/],
  ['two spaces', latin1('PROXY  TCP4 1.1.1.1 2.2.2.2 1 2\r\n'), /^a protocol other than/],
  ['no protocol', latin1('PROXY\r\n'), /^neither/],
  ['UDP4', latin1('PROXY UDP4 1.1.1.1 2.2.2.2 1 2\r\n'), /^a protocol other than/],
  ['TCP5', latin1('PROXY TCP5 1.1.1.1 2.2.2.2 1 2\r\n'), /^a protocol other than/],
  ['UNKNOWNS', latin1('PROXY UNKNOWNS\r\n'), /^a protocol other than/],
  ['UNKNOWN and a bare CR', latin1('PROXY UNKNOWN\rx\r\n'), /^a protocol other than/],
  ['UNKNOWN and a bare LF', latin1('PROXY UNKNOWN\n'), /^a protocol other than/],
  ['a bare LF', latin1('PROXY TCP4 1.1.1.1 2.2.2.2 1 2\n'), /^an invalid character/],
  ['a bare CR', latin1('PROXY TCP4 1.1.1.1 2.2.2.2 1 2\rG'), /^an invalid character/],
  ['two spaces inside', latin1('PROXY TCP4 1.1.1.1  2.2.2.2 1 2\r\n'), /^more than two addresses/],
  ['a space at the end', latin1('PROXY TCP4 1.1.1.1 2.2.2.2 1 2 \r\n'), /^more than two addresses/],
  [
    'a field too few',
    latin1('PROXY TCP4 1.1.1.1 2.2.2.2 1\r\n'),
    /^an invalid port for the destination/,
  ],
  ['nothing at all', latin1('PROXY TCP4 \r\n'), /^an invalid IPv4 address for the source/],
  [
    '256',
    latin1('PROXY TCP4 256.1.1.1 2.2.2.2 1 2\r\n'),
    /^an invalid IPv4 address for the source/,
  ],
  [
    'octal',
    latin1('PROXY TCP4 1.1.1.01 2.2.2.2 1 2\r\n'),
    /^an invalid IPv4 address for the source/,
  ],
  [
    'three numbers',
    latin1('PROXY TCP4 1.1.1.1 2.2.2 1 2\r\n'),
    /^an invalid IPv4 address for the dest/,
  ],
  [
    'IPv6 in TCP4',
    latin1('PROXY TCP4 ::1 2.2.2.2 1 2\r\n'),
    /^an invalid IPv4 address for the source/,
  ],
  [
    'IPv4 in TCP6',
    latin1('PROXY TCP6 1.1.1.1 ::1 1 2\r\n'),
    /^an invalid IPv6 address for the source/,
  ],
  [
    'two double colons',
    latin1('PROXY TCP6 1::2::3 ::1 1 2\r\n'),
    /^an invalid IPv6 address for the source/,
  ],
  [
    'nine groups',
    latin1('PROXY TCP6 ::1 1:2:3:4:5:6:7:8:9 1 2\r\n'),
    /^an invalid IPv6 address for the dest/,
  ],
  ['a zone', latin1('PROXY TCP6 fe80::1%lo ::1 1 2\r\n'), /^an invalid character/],
  ['brackets', latin1('PROXY TCP6 [::1] ::1 1 2\r\n'), /^an invalid character/],
  ['65536', latin1('PROXY TCP4 1.1.1.1 2.2.2.2 65536 2\r\n'), /^an invalid port for the source/],
  [
    'a port of six digits',
    latin1('PROXY TCP4 1.1.1.1 2.2.2.2 1 100000\r\n'),
    /^an invalid port for the dest/,
  ],
  [
    'a port with a leading zero',
    latin1('PROXY TCP4 1.1.1.1 2.2.2.2 080 2\r\n'),
    /^an invalid port for the source/,
  ],
  ['a sign', latin1('PROXY TCP4 1.1.1.1 2.2.2.2 -1 2\r\n'), /^an invalid character/],
  ['hexadecimal', latin1('PROXY TCP4 1.1.1.1 2.2.2.2 a 2\r\n'), /^an invalid port for the source/],
  ['a byte too long', latin1(`PROXY UNKNOWN ${'x'.repeat(92)}\r\n`), /^a line of more than 107/],
  ['no end', latin1(`PROXY TCP4 ${'1'.repeat(200)}`), /^a line of more than 107/],
  ['version 1 in binary', version2Header(0x11, 0x11, ipv4Bytes), /^version 1, not 2/],
  ['version 3', version2Header(0x31, 0x11, ipv4Bytes), /^version 3, not 2/],
  ['command 2', version2Header(0x22, 0x11, ipv4Bytes), /^unknown command 2/],
  ['family 4', version2Header(0x21, 0x41, ipv4Bytes), /^unknown address family 4/],
  ['transport 3', version2Header(0x21, 0x13, ipv4Bytes), /^unknown transport protocol 3/],
  ['a byte too few', version2Header(0x21, 0x11, ipv4Bytes, 11), /^too short for its addresses/],
  ['no addresses', version2Header(0x21, 0x21), /^too short for its addresses/],
  ['half a Unix address', version2Header(0x21, 0x31, zeros(215)), /^too short for its addresses/],
  [
    'a header above the size limit',
    version2Header(0x21, 0x11, ipv4Bytes, 4081),
    /^4097 bytes, more than 4096/,
  ],
  [
    'LOCAL above the size limit',
    version2Header(0x20, 0x00, [], 65535),
    /^65551 bytes, more than 4096/,
  ],
  ['two stray bytes', version2Header(0x21, 0x11, [...ipv4Bytes, 4, 0]), /^a truncated TLV/],
  [
    'a TLV that is too long',
    version2Header(0x21, 0x11, [...ipv4Bytes, ...tlv(4, [1], 2)]),
    /^a TLV longer than the header/,
  ],
  [
    'a checksum of three bytes',
    version2Header(0x21, 0x11, [...ipv4Bytes, ...tlv(3, zeros(3))]),
    /^a checksum of 3 bytes/,
  ],
  [
    'two checksums',
    version2Header(0x21, 0x11, [...ipv4Bytes, ...tlv(3, zeros(4)), ...tlv(3, zeros(4))]),
    /^two checksums/,
  ],
  ['an address that does not match the checksum', withChecksum(16), /^a wrong checksum/],
  ['a TLV that does not match the checksum', withChecksum(31), /^a wrong checksum/],
  ['a corrupted checksum', withChecksum(37), /^a wrong checksum/],
]
