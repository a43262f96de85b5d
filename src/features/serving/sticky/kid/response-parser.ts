/**
 * Finds the parts and the end of one HTTP/1 response in a tunnel, and changes none of the app's bytes.
 * Node's own client would decode it, and tracers and HTTP mocks would take it for the app's.
 */

import { ackByte, framedBodyByte } from './tunnels.js'

/** The head of a response. Strings have one character per byte. */
export interface ResponseHead {
  readonly status: number
  /** The status line and the headers, including the empty line. */
  readonly text: string
  /** Whether the owner closes the tunnel after this response. */
  readonly closesConnection: boolean
  /** Whether only the end of the connection shows the client where the body ends. */
  readonly endsAtEof: boolean
  readonly contentType: string | undefined
}

export interface ResponseEvents {
  /** The owner has taken the request. */
  onAck(): void
  /** A response with a status below 200. `text` is all of it. */
  onInterimResponse(status: number, text: string): void
  onHead(head: ResponseHead): void
  /** Bytes after the head, including the chunk sizes and trailers that are for the client. */
  onBody(chunk: Buffer): void
  onEnd(): void
}

/** Far more than any client accepts. */
const maxHeadBytes = 1_048_576
const emptyBuffer = Buffer.alloc(0)

type ParserState = 'head' | 'body' | 'body until EOF' | 'size' | 'chunk' | 'trailers' | 'done'

export class ResponseParser {
  readonly #events: ResponseEvents
  readonly #isHeadRequest: boolean
  #state: ParserState = 'head'
  /** The start of a head or a line whose end has not arrived. */
  #incompleteBytes: Buffer = emptyBuffer
  #remainingBytes = 0
  /** Whether the owner has added chunks for the tunnel: see tunnel-framing.ts. */
  #isFramed = false

  constructor(events: ResponseEvents, isHeadRequest: boolean) {
    this.#events = events
    this.#isHeadRequest = isHeadRequest
  }

  /** @throws Error if the response is malformed, or if more data follows it */
  feed(chunk: Buffer): void {
    const data =
      this.#incompleteBytes.length === 0 ? chunk : Buffer.concat([this.#incompleteBytes, chunk])
    let offset = 0
    while (offset < data.length) {
      const nextOffset = this.#parseNext(data, offset)
      if (nextOffset === undefined) break
      offset = nextOffset
    }
    this.#incompleteBytes = offset === data.length ? emptyBuffer : data.subarray(offset)
    if (this.#incompleteBytes.length > maxHeadBytes)
      throw new Error('the response head is too long')
  }

  /** Handles the end of the tunnel, which completes a response without a length or chunks. */
  end(): void {
    if (this.#state === 'body until EOF') this.#finishResponse()
  }

  /** Parses one element. Returns the offset after it, or undefined if it is incomplete. */
  #parseNext(data: Buffer, offset: number): number | undefined {
    switch (this.#state) {
      case 'head': {
        if (data[offset] === ackByte) {
          this.#events.onAck()
          return offset + 1
        }
        if (data[offset] === framedBodyByte) {
          this.#isFramed = true
          return offset + 1
        }
        const end = data.indexOf('\r\n\r\n', offset, 'latin1')
        if (end < 0) return undefined
        this.#parseHead(data.toString('latin1', offset, end + 4))
        return end + 4
      }
      case 'body':
      case 'body until EOF':
      case 'chunk': {
        const end = Math.min(data.length, offset + this.#remainingBytes)
        this.#remainingBytes -= end - offset
        this.#events.onBody(data.subarray(offset, end))
        if (this.#remainingBytes > 0) return end
        if (this.#state === 'chunk') this.#state = 'size'
        else this.#finishResponse()
        return end
      }
      case 'size':
      case 'trailers': {
        const end = data.indexOf('\r\n', offset, 'latin1')
        if (end < 0) return undefined
        if (!this.#isFramed) this.#events.onBody(data.subarray(offset, end + 2))
        this.#parseLine(data.toString('latin1', offset, end))
        return end + 2
      }
      case 'done':
        throw new Error('data follows the response')
    }
  }

  #parseHead(text: string): void {
    const [, code] = /^HTTP\/1\.\d (\d{3})/.exec(text) ?? []
    if (code === undefined) throw new Error('the response has no status line')
    const status = Number(code)
    if (status < 200) {
      this.#events.onInterimResponse(status, text)
      return
    }
    let length = Number.POSITIVE_INFINITY
    let isChunked = false
    let isLast = false
    let contentType: string | undefined
    for (const line of text.split('\r\n').slice(1, -2)) {
      const [name, value] = splitHeaderField(line)
      const key = name.toLowerCase()
      if (key === 'connection') isLast ||= /\bclose\b/i.test(value)
      else if (key === 'content-length') length = parseSize(value, 10)
      else if (key === 'transfer-encoding') isChunked = /\bchunked\b/i.test(value)
      else if (key === 'content-type') contentType = value
    }
    const hasBody = !this.#isHeadRequest && status !== 204 && status !== 304
    const endsAtEof = hasBody && !isChunked && !Number.isFinite(length)
    this.#events.onHead({
      status,
      text,
      closesConnection: isLast || endsAtEof,
      endsAtEof,
      contentType,
    })
    this.#remainingBytes = length
    if (hasBody && (isChunked || this.#isFramed)) this.#state = 'size'
    else if (!hasBody || length === 0) this.#finishResponse()
    else this.#state = endsAtEof ? 'body until EOF' : 'body'
  }

  #parseLine(line: string): void {
    if (this.#state === 'trailers') {
      if (line === '') this.#finishResponse()
    } else if (line !== '') {
      // An empty line is the end of the previous chunk.
      this.#remainingBytes = parseSize(line, 16)
      this.#state = this.#remainingBytes === 0 ? 'trailers' : 'chunk'
    }
  }

  #finishResponse(): void {
    this.#state = 'done'
    this.#events.onEnd()
  }
}

function splitHeaderField(line: string): [name: string, value: string] {
  const colonAt = line.indexOf(':')
  if (colonAt < 1) throw new Error('a header has no name')
  return [line.slice(0, colonAt), line.slice(colonAt + (line[colonAt + 1] === ' ' ? 2 : 1))]
}

function parseSize(text: string, radix: number): number {
  const size = Number.parseInt(text, radix)
  if (size >= 0) return size
  throw new Error('a length is not a number')
}
