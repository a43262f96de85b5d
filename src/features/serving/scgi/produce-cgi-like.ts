/** An adapter for SCGI handlers that return a response object instead of writing to a stream. */

import { Readable, type Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { type Bytes, toBytes, viewBytes } from '../../../common/bytes.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import {
  type CgiHeaderPairs,
  type CgiHeaders,
  formatCgiHeader,
  toHeaderObject,
} from './cgi-response.js'
import { dropStaleFetchHeaders } from './fetched-headers.js'
import type { Produce } from './handler.js'
import type { ScgiEnv } from './header-parser.js'

/** A streamed response body. */
export type CgiStream = Readable | AsyncIterable<string | Uint8Array>

/** Makes the compiler infer tuples in a literal such as `[['Allow', 'GET']]`. */
type HeaderArray = readonly (readonly [string, CgiHeaders[string]])[]

/** The index signature lets `response.headers?.['Content-Type']` compile. */
// biome-ignore lint/suspicious/noExplicitAny: with any other type, Headers and Map would not match
type IndexableHeaderPairs = (CgiHeaderPairs | HeaderArray) & { readonly [name: string]: any }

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
  readonly headers?: CgiHeaders | IndexableHeaderPairs | undefined
  /**
   * A string or bytes, for which `Content-Length` is set; or a stream, which is destroyed if the
   * client disconnects.
   */
  readonly body?: string | Uint8Array | Bytes | CgiStream | null | undefined
}

/** A function that takes a request and returns a response, or a promise of one. */
export type CgiLike = (env: ScgiEnv, body: Readable, kid: Kid) => CgiResponse | Promise<CgiResponse>

/** Wraps a `CgiLike` function for use with `scgi` and `protocol: 'scgi'`. */
export function produceCgiLike(respond: CgiLike): Produce {
  return async (env, requestBody, out, kid) => {
    const response = await respond(env, requestBody, kid)
    if (!isResponseObject(response))
      throw new TypeError(
        `the response must be like { status, headers, body }, not a bare ${typeof response}`,
      )
    const { status } = response
    const body = viewBytes(response.body) ?? (response.body as Content | null) ?? undefined
    if (body instanceof Readable) {
      // Always destroy the stream, so that no file stays open. Its error is reported where it is
      // read.
      body.on('error', () => {})
      out.once('close', () => body.destroy())
    }
    const isBuffered = body === undefined || typeof body === 'string' || body instanceof Uint8Array
    if (!isBuffered && typeof body?.[Symbol.asyncIterator] !== 'function') {
      throw new TypeError('the response body must be a string, bytes or a stream')
    }
    const headers = toHeaderObject(dropStaleFetchHeaders(response.headers ?? {}))
    const existingHeaders = Object.entries(headers).filter(([, value]) => value !== undefined)
    const presentNames = new Set(existingHeaders.map(([name]) => name.toLowerCase()))
    // A `Location` header without a status means a redirect (RFC 3875, 6.2.3).
    const defaultStatus = presentNames.has('location') ? 302 : 200
    const header = formatCgiHeader(status ?? defaultStatus, {
      ...headers,
      ...missingHeaders(presentNames, body),
    })
    const bytes = Buffer.from(header, 'latin1')
    if (!isBuffered) {
      await streamResponse(bytes, body, out)
      return
    }
    out.write(bytes)
    out.end(body)
  }
}

type Content = string | Uint8Array | CgiStream | undefined

/** A bare string, bytes or a stream have no `body`, and would give an empty 200. */
function isResponseObject(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || viewBytes(value) !== undefined) return false
  return !(Symbol.iterator in value || Symbol.asyncIterator in value)
}

async function streamResponse(header: Buffer, body: CgiStream, out: Writable): Promise<void> {
  const chunks = prependHeader(header, body)
  // Wait for the first chunk before sending anything, so that an early failure still yields a
  // proper error response.
  const first = await chunks.next()
  out.write(first.value)
  await pipeline(chunks, out)
}

/**
 * Yields the header once the body's first chunk is ready or the body turns out to be empty, then
 * the body.
 */
async function* prependHeader(header: Buffer, body: CgiStream) {
  let hasStarted = false
  for await (const chunk of body) {
    if (!hasStarted) yield header
    hasStarted = true
    // The source may reuse its buffer once it is asked for the next chunk.
    yield typeof chunk === 'string' || body instanceof Readable
      ? chunk
      : Buffer.from(toBytes(chunk))
  }
  if (!hasStarted) yield header
}

/**
 * Default values for Content-Type and Content-Length. `present` holds the lowercase names of the
 * headers that are set.
 */
function missingHeaders(present: ReadonlySet<string>, body: Content): CgiHeaders {
  if (body === undefined) return {}
  const missing: Record<string, string | number> = {}
  const isText = typeof body === 'string'
  if (!present.has('content-type')) {
    missing['Content-Type'] = isText ? 'text/plain; charset=utf-8' : 'application/octet-stream'
  }
  if ((isText || body instanceof Uint8Array) && !present.has('content-length')) {
    missing['Content-Length'] = Buffer.byteLength(body)
  }
  return missing
}
