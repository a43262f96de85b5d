/**
 * SCGI for blocking handlers: one request per connection, with file-like objects for the body and
 * the response.
 */

import { format } from 'node:util'
import { type Bytes, toBytes } from '../../../common/bytes.js'
import { type ErrorOrigin, forwardAppError } from '../../../kid/runtime/handler/app-errors.js'
import { isDrainAbortError, logDrainAbort } from '../../../kid/runtime/handler/drain-abort.js'
import type { Kid } from '../../../kid/runtime/handler/handler.js'
import { isPromise } from '../../../kid/runtime/handler/promise.js'
import { extendTimeoutForBytes } from '../../../kid/runtime/handler/request-time.js'
import { formatErrorResponse, logMissingResponse } from '../scgi/error-response.js'
import { HeaderParser, type ScgiEnv } from '../scgi/header-parser.js'
import type { ScgiLimits } from '../scgi/limits.js'
import { isClientAbortError } from '../sockets/client-abort.js'
import type { BlockingConnection } from './connection.js'
import { ConnectionError, ConnectionTimeout } from './errors.js'
import type { BlockingHandler } from './serve-sequentially.js'

/**
 * Output is buffered up to this size, so that a page made of many small writes goes out in one
 * piece.
 */
const outputBufferBytes = 65_536

/**
 * Handles one request. `bodySize` is CONTENT_LENGTH, and `input` has exactly that many bytes. Write
 * the response to `output` as a CGI program would: header lines, an empty line, then the content.
 * If you write nothing, or throw before the first 64 KiB are written, the response is `Status: 500`;
 * after that, the connection is reset. The parameters match `produce` in Python's scgi server.
 */
export type BlockingProduce = (
  env: ScgiEnv,
  bodySize: number,
  input: RequestInput,
  output: ResponseOutput,
  kid: Kid,
) => unknown

/** The request body as a file-like object with blocking reads. */
export class RequestInput {
  readonly #connection: BlockingConnection
  readonly #limits: ScgiLimits
  /** The start of `requestTimeout`, moved forward by received bytes and by pauses. */
  #startedAt: number
  /** Since when the handler has not been reading. */
  #pausedAt = performance.now()
  #unreadBytes: Buffer
  #remainingBytes: number

  /** `initialBytes` is the part of the body that was read along with the header. */
  constructor(
    connection: BlockingConnection,
    size: number,
    initialBytes: Buffer,
    startedAt: number,
    limits: ScgiLimits,
  ) {
    this.#connection = connection
    this.#unreadBytes = initialBytes.subarray(0, size)
    this.#remainingBytes = size - this.#unreadBytes.length
    this.#startedAt = startedAt
    this.#limits = limits
    connection.expectsInput = this.#remainingBytes > 0
  }

  /**
   * Reads `size` bytes, or the rest of the body. Returns fewer only at the end of the body, and
   * then an empty Buffer. Throws ConnectionError on an early EOF or a timeout.
   */
  read(size = Number.POSITIVE_INFINITY): Buffer {
    this.#startedAt += performance.now() - this.#pausedAt
    try {
      return this.#readBytes(size)
    } finally {
      this.#pausedAt = performance.now()
      this.#connection.expectsInput = this.#remainingBytes > 0
    }
  }

  #readBytes(size: number): Buffer {
    const chunks = [this.#unreadBytes]
    let length = this.#unreadBytes.length
    while (length < size && this.#remainingBytes > 0) {
      const { requestTimeout, leastRate } = this.#limits
      setDeadline(this.#connection, this.#startedAt + requestTimeout)
      const chunk = this.#connection.read(this.#remainingBytes)
      this.#startedAt = extendTimeoutForBytes(
        this.#startedAt,
        chunk.length,
        performance.now(),
        leastRate,
      )
      if (chunk.length === 0) {
        throw new ConnectionError('ENDED', `the body ended ${this.#remainingBytes} bytes too early`)
      }
      this.#remainingBytes -= chunk.length
      length += chunk.length
      chunks.push(chunk)
    }
    const joinedBytes = chunks.length === 1 ? this.#unreadBytes : Buffer.concat(chunks)
    this.#unreadBytes = joinedBytes.subarray(Math.min(size, length))
    return joinedBytes.subarray(0, Math.min(size, length))
  }
}

/** The response as a buffered, file-like object. */
export class ResponseOutput {
  readonly #connection: BlockingConnection
  readonly #sendTimeout: number
  #chunks: Uint8Array[] = []
  #bufferedBytes = 0
  /** The error of a failed send, after which the response can no longer be complete. */
  #failure: unknown
  /** Whether any part of the response has been sent. */
  begun = false

  constructor(connection: BlockingConnection, sendTimeout: number) {
    this.#connection = connection
    this.#sendTimeout = sendTimeout
    connection.offloadOutput = undefined
  }

  /**
   * Writes bytes, or a string as UTF-8. Data is sent when 64 KiB are buffered, on `flush`, or when
   * the handler returns.
   */
  write(data: Bytes | string): void {
    const bytes = toBytes(data)
    this.#bufferedBytes += bytes.length
    const isFull = this.#bufferedBytes >= outputBufferBytes
    // The caller may reuse its buffer before the data is sent.
    this.#chunks.push(isFull || typeof data === 'string' ? bytes : Buffer.from(bytes))
    if (isFull) this.flush()
  }

  /**
   * Sends the buffered data. Throws ConnectionError if the client has disconnected or reads nothing
   * for `sendTimeout`.
   */
  flush(): void {
    const bytes = Buffer.concat(this.#chunks)
    this.#chunks = []
    this.#bufferedBytes = 0
    if (this.#failure !== undefined) throw this.#failure
    if (bytes.length === 0) return
    this.begun = true
    try {
      this.#connection.writeWhileMoving(bytes, this.#sendTimeout)
    } catch (error) {
      this.#failure = error
      throw error
    }
  }
}

/** The input and output of a CGI-like function. */
export interface CgiFiles {
  /** The body of the request. */
  readonly stdin: RequestInput
  /** Formats the values like `console.log` and writes the line to the client. */
  print(...values: unknown[]): void
}

/**
 * Turns a function that prints its page, as a CGI program does, into a handler for `protocol:
 * 'scgi'` with `blocking`. Print the header lines and an empty line first.
 */
export function produceCgiLike(
  produce: (env: ScgiEnv, bodySize: number, files: CgiFiles, kid: Kid) => unknown,
): BlockingProduce {
  return (env, bodySize, stdin, output, kid) => {
    const print = (...values: unknown[]) => output.write(`${format(...values)}\n`)
    return produce(env, bodySize, { stdin, print }, kid)
  }
}

/** Wraps an SCGI request handler as a handler for connections that are reset unless they end. */
export function createBlockingScgiHandler(
  produce: BlockingProduce,
  limits: ScgiLimits,
): BlockingHandler {
  return (connection, kid) => {
    const startedAt = performance.now()
    const output = new ResponseOutput(connection, limits.sendTimeout)
    const handleError = (error: unknown, origin: ErrorOrigin = 'unhandledRejection') =>
      failRequest(error, origin, connection, output, kid)
    const finish = () => finishResponse(connection, output, kid)
    try {
      const header = readHeader(connection, limits, startedAt)
      if (header === undefined) return undefined
      const { env, contentLength, bodyStart } = header
      const input = new RequestInput(connection, contentLength, bodyStart, startedAt, limits)
      const returnValue = produce(env, contentLength, input, output, kid)
      // Most handlers are synchronous, and then the next connection need not wait for the event
      // loop.
      if (isPromise(returnValue)) return returnValue.then(finish).then(undefined, handleError)
      finish()
    } catch (error) {
      handleError(error, 'uncaughtException')
    }
    return undefined
  }
}

/** Sends the rest of the response, or a 500 if the handler has written nothing. */
function finishResponse(connection: BlockingConnection, output: ResponseOutput, kid: Kid): void {
  output.flush()
  if (output.begun || kid.gone?.aborted) return
  logMissingResponse(kid)
  connection.recordHandlerError()
  connection.write(formatErrorResponse(500))
}

/**
 * Sends an error response, or resets the connection if the response has started. Rethrows client
 * errors, so that the caller logs them at debug level.
 */
function failRequest(
  error: unknown,
  origin: ErrorOrigin,
  connection: BlockingConnection,
  output: ResponseOutput,
  kid: Kid,
): void {
  if (isClientAbortError(error, kid)) throw new ConnectionError('ENDED', 'the client has gone')
  const isClientError = error instanceof ConnectionError
  const isDrainAbort = isDrainAbortError(error, kid)
  if (isDrainAbort) logDrainAbort(kid)
  else if (!isClientError) {
    kid.log.error({ event: 'preforkd.handler.failed', err: error }, 'the SCGI handler failed')
    connection.recordHandlerError()
    forwardAppError(error, origin, kid)
  }
  if (output.begun) connection.reset()
  else {
    connection.write(formatErrorResponse(isDrainAbort ? 503 : statusForError(error)))
    connection.end()
  }
  if (isClientError) throw error
}

function statusForError(error: unknown): 400 | 408 | 500 {
  if (error instanceof ConnectionTimeout) return 408
  return error instanceof ConnectionError ? 400 : 500
}

/** Returns undefined if the client closed the connection without sending anything. */
function readHeader(connection: BlockingConnection, limits: ScgiLimits, startedAt: number) {
  const parser = new HeaderParser(limits)
  const deadline = startedAt + Math.min(limits.headersTimeout, limits.requestTimeout)
  for (let isFirst = true; ; isFirst = false) {
    setDeadline(connection, deadline)
    const chunk = connection.read()
    if (chunk.length === 0 && isFirst) return undefined
    if (chunk.length === 0) throw new ConnectionError('ENDED', 'the header is incomplete')
    const result = parser.feed(chunk)
    if (result.type === 'complete') return result
    if (result.type === 'malformed') throw new ConnectionError('MALFORMED', result.reason)
  }
}

/** Sets the timeout of the next read to the time left until the deadline. */
function setDeadline(connection: BlockingConnection, deadline: number): void {
  connection.timeout = Math.max(1, deadline - performance.now())
}
