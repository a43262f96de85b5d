/** An incremental parser for HTTP/1.1 responses. */

/** Callbacks for the parts of a response. */
export interface ResponseCallbacks {
  head(status: number, headers: Readonly<Record<string, string>>): void
  body(part: Buffer): void
}

/** What the parser needs next: a whole line, or up to this many bytes. */
type NextInput = 'line' | number

/** A longer line is treated as malformed. */
const maxLineBytes = 100_000

/** Parses one response. @throws Error if it is malformed */
export class ResponseReader {
  /** The body is delimited by the end of the connection. */
  endsAtClose = false
  readonly #parseSteps
  #nextInput: NextInput | undefined
  #unparsedBytes: Buffer = Buffer.alloc(0)

  constructor(method: string, callbacks: ResponseCallbacks) {
    this.#parseSteps = this.#read(method, callbacks)
    this.#nextInput = this.#parseSteps.next().value as NextInput
  }

  /**
   * Consumes data. Returns the leftover bytes once the response is complete, and undefined until
   * then.
   */
  feed(data: Buffer): Buffer | undefined {
    this.#unparsedBytes =
      this.#unparsedBytes.length === 0 ? data : Buffer.concat([this.#unparsedBytes, data])
    for (let piece = this.#takeNextInput(); piece !== undefined; piece = this.#takeNextInput()) {
      const { value, done } = this.#parseSteps.next(piece)
      if (done) return this.#unparsedBytes
      this.#nextInput = value
    }
    return undefined
  }

  /** Removes the next input from the buffer, if it has arrived. */
  #takeNextInput(): Buffer | undefined {
    const rest = this.#unparsedBytes
    if (this.#nextInput !== 'line') {
      if (rest.length === 0) return undefined
      this.#unparsedBytes = rest.subarray(this.#nextInput)
      return rest.subarray(0, this.#nextInput)
    }
    const end = rest.indexOf('\r\n')
    if (end < 0 && rest.length > maxLineBytes) throw new Error('a line has no end')
    if (end < 0) return undefined
    this.#unparsedBytes = rest.subarray(end + 2)
    return rest.subarray(0, end)
  }

  *#read(method: string, callbacks: ResponseCallbacks): Generator<NextInput, void, Buffer> {
    let status: number
    let headers: Record<string, string>
    // Skip 1xx informational responses.
    do {
      status = Number(/^HTTP\/1\.[01] (\d{3})( |$)/.exec(String(yield 'line'))?.[1])
      if (Number.isNaN(status)) throw new Error('it does not begin like a response')
      headers = {}
      for (let line = String(yield 'line'); line !== ''; line = String(yield 'line')) {
        const colon = line.indexOf(':')
        if (colon < 1) throw new Error(`no header: ${line.slice(0, 80)}`)
        const name = line.slice(0, colon).toLowerCase()
        const value = line.slice(colon + 1).trim()
        headers[name] = name in headers ? `${headers[name]}, ${value}` : value
      }
    } while (status < 200 && status !== 101)
    const { 'content-length': length, 'transfer-encoding': coding } = headers
    this.endsAtClose = length === undefined && coding === undefined
    const hasNoBody = method === 'HEAD' || [101, 204, 304].includes(status)
    if (hasNoBody) this.endsAtClose = false
    callbacks.head(status, headers)
    if (hasNoBody) return
    if (coding !== undefined) yield* this.#readChunks(callbacks)
    else yield* this.#readBytes(length === undefined ? Infinity : Number(length), callbacks)
  }

  *#readBytes(count: number, callbacks: ResponseCallbacks): Generator<NextInput, void, Buffer> {
    for (let bytesLeft = count; bytesLeft > 0; ) {
      const part = yield bytesLeft
      bytesLeft -= part.length
      callbacks.body(part)
    }
  }

  *#readChunks(callbacks: ResponseCallbacks): Generator<NextInput, void, Buffer> {
    for (;;) {
      const size = Number.parseInt(String(yield 'line'), 16)
      if (Number.isNaN(size)) throw new Error('a chunk has no size')
      yield* this.#readBytes(size, callbacks)
      // Trailers may follow the last chunk.
      while (String(yield 'line') !== '') if (size > 0) throw new Error('a chunk is too long')
      if (size === 0) return
    }
  }
}
