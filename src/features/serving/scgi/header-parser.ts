/** Incremental parser for the header of an SCGI request. Pure: it uses no socket and no clock. */

import type { ScgiLimits } from './limits.js'

/**
 * The request parameters by name. As with node:http headers, values are decoded as latin1, so no
 * bytes are lost: `Buffer.from(text, 'latin1').toString()` decodes UTF-8. The object has no
 * prototype, so any name is safe.
 */
export interface ScgiEnv {
  /** A parameter, such as `REQUEST_METHOD`. */
  readonly [name: string]: string | undefined
}

type HeaderLimits = Pick<ScgiLimits, 'maxHeaderBytes' | 'maxHeaders'>

/** The result of parsing the bytes so far. */
export type HeaderResult =
  | { readonly type: 'incomplete' }
  | {
      readonly type: 'complete'
      readonly env: ScgiEnv
      readonly contentLength: number
      /** The rest of the last chunk, which is the start of the body. */
      readonly bodyStart: Buffer
    }
  | { readonly type: 'malformed'; readonly reason: string }

const ZERO_BYTE = 0x30
const NINE_BYTE = 0x39
const COLON = 0x3a
const COMMA = 0x2c

const incompleteResult: HeaderResult = { type: 'incomplete' }

/**
 * Parses a netstring (`LENGTH:`, that many bytes, a comma) of NUL-terminated names and values.
 * Rejects an invalid header as early as possible. Buffers at most `maxHeaderBytes`, and never
 * throws.
 */
export class HeaderParser {
  readonly #limits: HeaderLimits
  #lengthDigitCount = 0
  #headerLength = 0
  /** The netstring's payload; undefined until its length is known. */
  #header: Buffer | undefined
  #filledBytes = 0

  constructor(limits: HeaderLimits) {
    this.#limits = limits
  }

  /** Parses the next chunk. Do not call it again after `complete` or `malformed`. */
  feed(chunk: Buffer): HeaderResult {
    let offset = 0
    while (this.#header === undefined) {
      const byte = chunk[offset++]
      if (byte === undefined) return incompleteResult
      const reason = this.#parseLengthByte(byte)
      if (reason !== undefined) return { type: 'malformed', reason }
    }
    const copiedBytes = chunk.copy(this.#header, this.#filledBytes, offset)
    this.#filledBytes += copiedBytes
    offset += copiedBytes
    if (this.#filledBytes < this.#headerLength || offset === chunk.length) return incompleteResult
    if (chunk[offset] !== COMMA)
      return { type: 'malformed', reason: 'the header does not end with a comma' }
    const fields = parseFields(this.#header, this.#limits.maxHeaders)
    if (typeof fields === 'string') return { type: 'malformed', reason: fields }
    return { type: 'complete', ...fields, bodyStart: chunk.subarray(offset + 1) }
  }

  /** Consumes one digit of the length, or the colon. Returns an error message or undefined. */
  #parseLengthByte(byte: number): string | undefined {
    if (byte === COLON && this.#lengthDigitCount > 0) {
      this.#header = Buffer.allocUnsafe(this.#headerLength)
      return undefined
    }
    if (byte < ZERO_BYTE || byte > NINE_BYTE) return 'it does not begin with a length and a colon'
    if (this.#lengthDigitCount === 1 && this.#headerLength === 0)
      return 'the length has a leading zero'
    this.#lengthDigitCount++
    this.#headerLength = this.#headerLength * 10 + (byte - ZERO_BYTE)
    // Checked at each digit, so that a client cannot send digits forever.
    if (this.#headerLength > this.#limits.maxHeaderBytes) {
      return `the header is longer than ${this.#limits.maxHeaderBytes} bytes`
    }
    return undefined
  }
}

/*
 * The specification forbids duplicate names, but nginx sends them: for a `scgi_param` that overrides
 * an included one, and before 1.23 for repeated request headers. Those are joined, as RFC 3875
 * prescribes for CGI. A request has only one host.
 */
function mergeValues(name: string, earlier: string, later: string): string {
  if (!name.startsWith('HTTP_') || name === 'HTTP_HOST') return later
  return `${earlier}${name === 'HTTP_COOKIE' ? '; ' : ', '}${later}`
}

/** Returns the parameters, or an error message. The message never quotes client data. */
function parseFields(
  header: Buffer,
  maxHeaders: number,
): { env: ScgiEnv; contentLength: number } | string {
  const env: Record<string, string> = Object.create(null)
  let contentLength: number | undefined
  for (let offset = 0, count = 1; offset < header.length; count++) {
    if (count > maxHeaders) return `there are more than ${maxHeaders} headers`
    const nameEnd = header.indexOf(0, offset)
    if (nameEnd === -1) return 'the last name does not end in a NUL'
    if (nameEnd === offset) return 'a name is empty'
    const valueEnd = header.indexOf(0, nameEnd + 1)
    if (valueEnd === -1) return 'the last value is missing or does not end in a NUL'
    const name = header.toString('latin1', offset, nameEnd)
    const value = header.toString('latin1', nameEnd + 1, valueEnd)
    offset = valueEnd + 1
    const existingValue = env[name]
    if (existingValue === undefined) env[name] = value
    else if (name === 'CONTENT_LENGTH') return 'CONTENT_LENGTH appears twice'
    else env[name] = mergeValues(name, existingValue, value)
    if (contentLength !== undefined) continue
    if (name !== 'CONTENT_LENGTH') return 'CONTENT_LENGTH is not the first header'
    if (!/^(0|[1-9]\d{0,15})$/.test(value)) return 'CONTENT_LENGTH is not a decimal number'
    contentLength = Number(value)
    if (!Number.isSafeInteger(contentLength)) return 'CONTENT_LENGTH is too large'
  }
  if (contentLength === undefined) return 'CONTENT_LENGTH is missing'
  if (env.SCGI !== '1') return 'the header SCGI is missing or not 1'
  return { env, contentLength }
}
