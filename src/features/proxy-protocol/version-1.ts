/** Parses version 1 of the PROXY header, a line of text. Used only by `parse.ts`. */

import { isIPv4, isIPv6, SocketAddress } from 'node:net'
import type { Endpoint, Parsed } from './header.js'

/** The limit in the specification, including the CRLF. */
const longestLine = 107

const beginnings = ['PROXY TCP4 ', 'PROXY TCP6 ', 'PROXY UNKNOWN'] as const

/**
 * Parses version 1, a line of text. Returns undefined if `bytes` cannot be the start of `PROXY `.
 */
export function parseVersion1(bytes: Buffer): Parsed | undefined {
  const text = bytes.toString('latin1', 0, longestLine)
  if (!'PROXY '.startsWith(text.slice(0, 6))) return undefined
  const beginning = beginnings.find((each) => each.startsWith(text.slice(0, each.length)))
  if (beginning === undefined) return { error: 'a protocol other than TCP4, TCP6 and UNKNOWN' }
  if (text.length < beginning.length) return 'more'
  const end = text.indexOf('\r\n')
  const rest = text.slice(beginning.length, end === -1 ? undefined : end)
  const length = end + 2
  if (beginning === 'PROXY UNKNOWN') {
    // The specification says to ignore the rest of the line, but a space must come first.
    if (!/^( |\r?$)/.test(rest)) return { error: 'a protocol other than TCP4, TCP6 and UNKNOWN' }
    return end === -1 ? unfinished(text) : { length, proxied: { kind: 'unknown' } }
  }
  if (!/^[0-9a-fA-F.: ]*\r?$/.test(rest)) return { error: 'an invalid character in an address' }
  if (end === -1) return unfinished(text)
  return parseAddresses(rest, beginning === 'PROXY TCP4 ' ? 'IPv4' : 'IPv6', length)
}

function unfinished(text: string): Parsed {
  return text.length < longestLine ? 'more' : { error: `a line of more than ${longestLine} bytes` }
}

function parseAddresses(text: string, family: 'IPv4' | 'IPv6', length: number): Parsed {
  // An extra space yields an empty field, and so too many fields.
  const [from = '', to = '', fromPort = '', toPort = '', ...others] = text.split(' ')
  if (others.length > 0) return { error: 'more than two addresses and two ports' }
  const source = endpoint(from, fromPort, family)
  if (typeof source === 'string') return { error: `${source} for the source` }
  const destination = endpoint(to, toPort, family)
  if (typeof destination === 'string') return { error: `${destination} for the destination` }
  return { length, proxied: { kind: 'tcp', family, source, destination } }
}

/** Returns the address and port, or an error message. */
function endpoint(address: string, port: string, family: 'IPv4' | 'IPv6'): Endpoint | string {
  if (!(family === 'IPv4' ? isIPv4 : isIPv6)(address)) return `an invalid ${family} address`
  if (!/^(0|[1-9]\d{0,4})$/.test(port) || Number(port) > 65_535) return 'an invalid port'
  if (family === 'IPv4') return { address, port: Number(port) }
  // Normalize the IPv6 address as node:net does, so that programs can compare addresses.
  return { address: new SocketAddress({ address, family: 'ipv6' }).address, port: Number(port) }
}
