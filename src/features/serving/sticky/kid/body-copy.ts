/**
 * Copies the start of a request's body as it arrives, without consuming it. So the body can go to
 * the owner together with the head, and still be there if the request is served locally after all.
 */

import type { IncomingMessage, Server } from 'node:http'

const crlf = Buffer.from('\r\n')
/** The limit of Node.js if `server.maxHeadersCount` is not set. */
const defaultMaxHeaders = 1_000

/**
 * Node.js 20 obeys the headers beyond `maxHeadersCount`, but drops them. Later releases send 431.
 */
function mayHaveDroppedHeaders({ rawHeaders, socket }: IncomingMessage): boolean {
  const maxHeaders = (socket as { server?: Server }).server?.maxHeadersCount ?? defaultMaxHeaders
  return maxHeaders > 0 && rawHeaders.length >= 2 * maxHeaders
}

export class BodyCopy {
  /**
   * The body so far, framed for the tunnel. Node.js stops reading at the request's high-water mark,
   * which bounds it.
   */
  readonly chunks: Buffer[] = []
  /** Whether `chunks` is the whole body. */
  isComplete = false
  /** Node.js may have dropped the header with the length. There may also be no body at all. */
  readonly hasHiddenLength: boolean
  /** Called for each new part. */
  onChunk: (part: Buffer) => void = () => {}
  readonly #request: IncomingMessage
  readonly #isChunked: boolean

  /** Undefined if the request has no body. Call it before any of the body is parsed. */
  static forRequest(request: IncomingMessage): BodyCopy | undefined {
    const { rawHeaders } = request
    for (let i = 0; i < rawHeaders.length; i += 2) {
      // Node's parser rejects a request that has both.
      const name = rawHeaders[i]?.toLowerCase()
      if (name === 'transfer-encoding') return new BodyCopy(request, true)
      if (name === 'content-length')
        return Number(rawHeaders[i + 1]) > 0 ? new BodyCopy(request, false) : undefined
    }
    return mayHaveDroppedHeaders(request) ? new BodyCopy(request, true, true) : undefined
  }

  private constructor(request: IncomingMessage, isChunked: boolean, hasHiddenLength = false) {
    this.hasHiddenLength = hasHiddenLength
    this.#request = request
    this.#isChunked = isChunked
    const { push } = request
    const copyAndPush = (chunk: Buffer | null) => {
      const part = this.frameChunk(chunk)
      this.isComplete = chunk === null
      this.chunks.push(part)
      this.onChunk(part)
      return push.call(request, chunk)
    }
    request.push = copyAndPush
  }

  /** Stops copying. */
  stop(): void {
    Reflect.deleteProperty(this.#request, 'push')
    this.chunks.length = 0
  }

  /** Frames a chunk of the body, or with null its end. */
  frameChunk(chunk: Buffer | null): Buffer {
    if (!this.#isChunked) return chunk ?? Buffer.alloc(0)
    if (chunk !== null)
      return Buffer.concat([Buffer.from(`${chunk.length.toString(16)}\r\n`), chunk, crlf])
    const { rawTrailers } = this.#request
    let text = '0\r\n'
    for (let i = 0; i < rawTrailers.length; i += 2)
      text += `${rawTrailers[i]}: ${rawTrailers[i + 1]}\r\n`
    return Buffer.from(`${text}\r\n`, 'latin1')
  }
}
