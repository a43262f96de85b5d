/** What the head of a request means for the connection. Read when it comes. */

import type { IncomingMessage } from 'node:http'
import { parseError } from './refusals.js'

/**
 * Finds faults that the parser of Node.js lets pass:
 * - more than one `Host`: a proxy may read one and the app the other, and so see different requests (RFC 9112, 3.2: a
 *   server must answer 400);
 * - no version, as in HTTP/0.9: no client today sends that on purpose.
 */
export function faultOf({ httpVersionMajor, rawHeaders }: IncomingMessage): Error | undefined {
  if (httpVersionMajor < 1) return parseError('HPE_INVALID_VERSION', 'Invalid HTTP version')
  let hosts = 0
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string
    if (name.length === 4 && name.toLowerCase() === 'host') hosts++
  }
  if (hosts < 2) return undefined
  return parseError('HPE_UNEXPECTED_HEADER', 'More than one Host header')
}

/**
 * Whether the whole request has come, or only its head was announced. (`complete` is still false if the app answers a
 * request without a body in the same call that delivers it.)
 */
export function isWhole(request: IncomingMessage): boolean {
  if (request.complete) return true
  // Not through `headers`: Node.js builds that object only when it is read.
  const { rawHeaders } = request
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string
    if (name.length === 17 && name.toLowerCase() === 'transfer-encoding') return false
    if (name.length !== 14 || name.toLowerCase() !== 'content-length') continue
    if (Number(rawHeaders[i + 1]) !== 0) return false
  }
  return true
}

/** Whether a request has no effect but its response (RFC 9110, 9.2.1). */
export function isSafeMethod(method: string | undefined): boolean {
  return method === 'GET' || method === 'HEAD' || method === 'OPTIONS'
}

/** Names and values in turn, without what belongs to an offer. */
export function withoutOffer(rawHeaders: readonly string[]): string[] {
  const rest: string[] = []
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string
    let value = rawHeaders[i + 1] as string
    if (/^(upgrade|http2-settings)$/i.test(name)) continue
    if (/^connection$/i.test(name)) {
      value = plainOptions(value)
      if (value === '') continue
    }
    rest.push(name, value)
  }
  return rest
}

/** The options of a `Connection` header without those of an offer. */
function plainOptions(value: string): string {
  const options = value.split(',').map((option) => option.trim())
  return options.filter((option) => !/^(upgrade|http2-settings)$/i.test(option)).join(', ')
}

/** Removes the offer from a request that Node.js has read already. */
export function removeOffer(request: IncomingMessage): void {
  // Node.js makes both when they are first asked for, and then wants as many raw headers as have come.
  const { headers, headersDistinct } = request
  request.rawHeaders = withoutOffer(request.rawHeaders)
  const connection = plainOptions(headers.connection ?? '')
  for (const name of ['upgrade', 'http2-settings', 'connection']) {
    delete headers[name]
    delete headersDistinct[name]
  }
  if (connection === '') return
  headers.connection = connection
  headersDistinct.connection = [connection]
}
