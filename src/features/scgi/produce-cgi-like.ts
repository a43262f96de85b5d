/** An adapter for SCGI handlers that return a response object instead of writing to a stream. */

import { Readable, type Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type { Kid } from '../../kid/kernel/handler/handler.js'
import { type CgiHeaders, formatCgiHeader } from './cgi-response.js'
import type { Produce } from './handler.js'
import type { ScgiEnv } from './header-parser.js'

/** A streamed response body. */
export type CgiStream = Readable | AsyncIterable<string | Uint8Array>

/** A response. Every part is optional. */
export interface CgiResponse {
  /**
   * A status code, optionally with a reason phrase: `404 Not Found`. Default 200, or 302 if there
   * is a `Location` header.
   */
  readonly status?: number | string | undefined
  /**
   * Without `Content-Type`, a string is sent as `text/plain; charset=utf-8` and anything else as
   * `application/octet-stream`.
   */
  readonly headers?: CgiHeaders | undefined
  /**
   * A string or bytes, for which `Content-Length` is set; or a stream, which is destroyed if the
   * client disconnects.
   */
  readonly body?: string | Uint8Array | CgiStream | undefined
}

/** A function that takes a request and returns a response, or a promise of one. */
export type CgiLike = (env: ScgiEnv, body: Readable, kid: Kid) => CgiResponse | Promise<CgiResponse>

/** Wraps a `CgiLike` function for use with `scgi` and `protocol: 'scgi'`. */
export function produceCgiLike(respond: CgiLike): Produce {
  return async (env, requestBody, out, kid) => {
    const { status, headers = {}, body } = await respond(env, requestBody, kid)
    if (body instanceof Readable) {
      // Always destroy the stream, so that no file stays open. Its error is reported where it is
      // read.
      body.on('error', () => {})
      out.once('close', () => body.destroy())
    }
    const isWhole = body === undefined || typeof body === 'string' || body instanceof Uint8Array
    if (!isWhole && typeof body?.[Symbol.asyncIterator] !== 'function') {
      throw new TypeError('the response body must be a string, bytes or a stream')
    }
    const existing = Object.entries(headers).filter(([, value]) => value !== undefined)
    const given = new Set(existing.map(([name]) => name.toLowerCase()))
    // A `Location` header without a status means a redirect (RFC 3875, 6.2.3).
    const usual = given.has('location') ? 302 : 200
    const header = formatCgiHeader(status ?? usual, { ...headers, ...missingHeaders(given, body) })
    const bytes = Buffer.from(header, 'latin1')
    if (!isWhole) {
      await stream(bytes, body, out)
      return
    }
    out.write(bytes)
    out.end(body)
  }
}

async function stream(header: Buffer, body: CgiStream, out: Writable): Promise<void> {
  const pieces = behind(header, body)
  // Wait for the first chunk before sending anything, so that an early failure still yields a
  // proper error response.
  const first = await pieces.next()
  out.write(first.value)
  await pipeline(pieces, out)
}

/**
 * Yields the header once the body's first chunk is ready or the body turns out to be empty, then
 * the body.
 */
async function* behind(header: Buffer, body: CgiStream) {
  let begun = false
  for await (const piece of body) {
    if (!begun) yield header
    begun = true
    yield piece
  }
  if (!begun) yield header
}

/**
 * Default values for Content-Type and Content-Length. `present` holds the lowercase names of the
 * headers that are set.
 */
function missingHeaders(given: ReadonlySet<string>, body: CgiResponse['body']): CgiHeaders {
  if (body === undefined) return {}
  const missing: Record<string, string | number> = {}
  const isText = typeof body === 'string'
  if (!given.has('content-type')) {
    missing['Content-Type'] = isText ? 'text/plain; charset=utf-8' : 'application/octet-stream'
  }
  if ((isText || body instanceof Uint8Array) && !given.has('content-length')) {
    missing['Content-Length'] = Buffer.byteLength(body)
  }
  return missing
}
