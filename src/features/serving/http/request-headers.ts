/** Inspects and rewrites the request headers that affect the connection. */

import type { IncomingMessage } from 'node:http'
import { parseError } from './error-responses.js'

/**
 * Finds an error that Node's parser accepts: more than one `Host` header. A proxy and the app might
 * each use a different one (RFC 9112, 3.2 requires a 400).
 */
export function validateRequestHead({ rawHeaders }: IncomingMessage): Error | undefined {
  let hostCount = 0
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string
    // `toLowerCase()` leaves optimized code and allocates, so try the usual spelling first.
    if (name.length === 4 && (name === 'Host' || name.toLowerCase() === 'host')) hostCount++
  }
  if (hostCount < 2) return undefined
  return parseError('HPE_UNEXPECTED_HEADER', 'More than one Host header')
}

/**
 * Whether the request is complete or has no body. `request.complete` alone is not enough: it is
 * still false while a request without a body is answered synchronously.
 */
export function isRequestComplete(request: IncomingMessage): boolean {
  if (request.complete) return true
  // Avoid `headers`, which Node.js builds lazily.
  const { rawHeaders } = request
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string
    if (name.length === 17 && name.toLowerCase() === 'transfer-encoding') return false
    if (name.length !== 14 || name.toLowerCase() !== 'content-length') continue
    if (Number(rawHeaders[i + 1]) !== 0) return false
  }
  return true
}

/** Whether the method is safe, that is, free of side effects (RFC 9110, 9.2.1). */
export function isSafeMethod(method: string | undefined): boolean {
  return method === 'GET' || method === 'HEAD' || method === 'OPTIONS'
}

/** Returns `rawHeaders` without the headers that request an Upgrade. */
export function withoutUpgradeHeaders(rawHeaders: readonly string[]): string[] {
  const keptHeaders: string[] = []
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] as string
    let value = rawHeaders[i + 1] as string
    if (/^(upgrade|http2-settings)$/i.test(name)) continue
    if (/^connection$/i.test(name)) {
      value = withoutUpgradeTokens(value)
      if (value === '') continue
    }
    keptHeaders.push(name, value)
  }
  return keptHeaders
}

/** Removes the Upgrade tokens from a `Connection` header value. */
function withoutUpgradeTokens(value: string): string {
  const options = value.split(',').map((option) => option.trim())
  return options.filter((option) => !/^(upgrade|http2-settings)$/i.test(option)).join(', ')
}

/** Removes the Upgrade headers from a request that Node.js has already parsed. */
export function removeUpgradeHeaders(request: IncomingMessage): void {
  // Read these first: Node.js builds them lazily, and expects `rawHeaders` to have its original
  // length.
  const { headers, headersDistinct } = request
  request.rawHeaders = withoutUpgradeHeaders(request.rawHeaders)
  const connection = withoutUpgradeTokens(headers.connection ?? '')
  for (const name of ['upgrade', 'http2-settings', 'connection']) {
    delete headers[name]
    delete headersDistinct[name]
  }
  if (connection === '') return
  headers.connection = connection
  headersDistinct.connection = [connection]
}

/**
 * Serializes the request line and headers. Encode the result as latin1, which is how Node.js
 * decoded it.
 */
export function serializeHead(
  { method, url, httpVersion }: IncomingMessage,
  headers: readonly string[],
): string {
  let text = `${method} ${url} HTTP/${httpVersion}\r\n`
  for (let i = 0; i < headers.length; i += 2) text += `${headers[i]}: ${headers[i + 1]}\r\n`
  return `${text}\r\n`
}

/** The bytes of a request's head and body. NaN for a chunked body. */
export function measureRequestLength(request: IncomingMessage): number {
  const bodyLength = Number(request.headers['content-length'])
  return serializeHead(request, request.rawHeaders).length + bodyLength
}
