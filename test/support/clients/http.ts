/**
 * The HTTP client for tests. It records the result and timing of every request, and never retries.
 *
 *     const result = await sendRequest(target, { path: '/' }) // on a new connection
 *     const text = await fetchBody(target, '/')               // the same, but expects a 200
 *     const connection = new Connection(target)               // a keep-alive connection
 *     await connection.request({ path: '/a', body: 'a body' })
 *     await Promise.all([connection.request(one), connection.request(two)]) // pipelined
 *     connection.disconnect()
 */

import { createHash } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { setAdjustedTimeout } from '../harness/adjusted-timeout.js'
import { ResponseReader } from './response.js'
import { connectTo, type Endpoint, resolveEndpoint, type Target } from './tcp.js'

export type { Endpoint }

/** The default timeout of a whole request, in CPU-adjusted time (see adjusted-timeout.ts). */
const defaultTimeoutMs = 20_000
/** How many bytes of a body are kept as text by default. */
const defaultMaxTextBytes = 64 * 1024

/** Milliseconds on a monotonic clock that all processes on this machine share. */
export function now(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

export interface Request {
  /** Defaults to GET, or POST if there is a body. */
  readonly method?: string
  readonly path: string
  readonly headers?: Readonly<Record<string, string>>
  /**
   * An async iterable is sent with chunked encoding as its parts arrive, which simulates a slow
   * client.
   */
  readonly body?: string | Buffer | AsyncIterable<string | Buffer>
  /**
   * Called with each part of the response body. Reading pauses until the returned promise settles.
   */
  readonly onBodyPart?: (part: Buffer) => Promise<void> | undefined
  /** Called when the response headers have arrived, for a body that may never end. */
  readonly onHeaders?: (headers: HttpResult['headers']) => void
  readonly timeout?: number
  readonly maxTextBytes?: number
}

/**
 * How a request failed. `refused`: nothing is listening. `reset`, `closed`: the server ended the
 * connection before the response was complete; a reset right after data looks like a close.
 * `malformed`: not HTTP. `timeout`: its `timeout` expired. `left`: the client disconnected.
 */
export type RequestFailure = 'refused' | 'reset' | 'closed' | 'malformed' | 'timeout' | 'left'

/**
 * The result of a request. Times come from `now()`, and are undefined for a stage that was not
 * reached.
 */
export interface HttpResult {
  readonly method: string
  readonly path: string
  /** The number of the connection within this process, starting at 1. */
  readonly connection: number
  /** How many requests the connection had before this one: 0 on a new connection. */
  readonly before: number
  /** When the request was started, before connecting. */
  readonly askedAt: number
  /** When the first byte was sent. */
  readonly sentAt: number | undefined
  /** When the last byte was sent. */
  readonly wholeAt: number | undefined
  /** When the first byte of the response arrived. */
  readonly answeredAt: number | undefined
  /** When the request ended, successfully or not. */
  readonly endedAt: number
  /** 0 if there was no response. */
  readonly status: number
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>
  /** The body as text, truncated to `maxTextBytes` (64 KiB by default). */
  readonly text: string
  /** The size of the whole body, in bytes. */
  readonly size: number
  /** SHA-1 of the whole body, in hexadecimal. */
  readonly sum: string
  /** Undefined if the response is complete. */
  readonly failed: RequestFailure | undefined
}

/** A request, or the path of a plain GET. */
export type RequestOrPath = Request | string

function toRequest(input: RequestOrPath): Request {
  return typeof input === 'string' ? { path: input } : input
}

/** Sends one request on a new connection. Never rejects. */
export function sendRequest(target: Target, input: RequestOrPath = '/'): Promise<HttpResult> {
  const connection = new Connection(target)
  const request = toRequest(input)
  const headers = { Connection: 'close', ...request.headers }
  return connection.request({ ...request, headers }).finally(() => connection.disconnect())
}

/** Sends one request, and returns its body. Rejects unless the response is a complete 200. */
export async function fetchBody(target: Target, input?: RequestOrPath): Promise<string> {
  const { path, failed, status, text } = await sendRequest(target, input)
  if (failed === undefined && status === 200) return text
  throw new Error(`the request for ${path} has failed (${failed ?? status}): ${text}`)
}

/** Like `fetchBody`, but parses the body as JSON. */
export async function fetchJson<Body>(target: Target, input?: RequestOrPath): Promise<Body> {
  return JSON.parse(await fetchBody(target, input))
}

/** A request whose response is not complete yet. */
interface PendingRequest {
  readonly result: { -readonly [Name in keyof HttpResult]: HttpResult[Name] }
  readonly reader: ResponseReader
  readonly settle: (failed?: RequestFailure) => void
}

let connectionCount = 0

export class Connection {
  readonly number = ++connectionCount
  /** The raw socket, for what this client cannot do, such as traffic after an Upgrade. */
  readonly socket: Socket
  /** When the connection was established, from `now()`. */
  connectedAt: number | undefined
  /** Settles when the connection is established or closed. */
  readonly connected: Promise<void>
  /** Settles when the connection is closed. */
  readonly closed: Promise<void>
  readonly #pendingRequests: PendingRequest[] = []
  #requestCount = 0
  #isKept = true
  /** The failure to report for pending requests when the connection closes. */
  #failure: RequestFailure = 'closed'
  /** Serializes the sending of requests. */
  #sendQueue = Promise.resolve()

  constructor(target: Target) {
    const endpoint = resolveEndpoint(target)
    const socket = connectTo(endpoint)
    this.socket = socket
    socket.setNoDelay()
    this.closed = new Promise((resolve) => socket.once('close', () => resolve()))
    const established = new Promise<void>((resolve) =>
      socket.once(endpoint.secure ? 'secureConnect' : 'connect', () => {
        this.connectedAt = now()
        resolve()
      }),
    )
    this.connected = Promise.race([established, this.closed])
    socket.on('data', (data) => this.#onData(data))
    socket.on('end', () => {
      if (this.#pendingRequests[0]?.reader.endsAtClose) this.#settleFirst()
      this.#isKept = false
    })
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => {
      if (this.#failure !== 'closed') return
      this.#failure = ['ECONNREFUSED', 'ENOENT'].includes(code) ? 'refused' : 'reset'
    })
    socket.on('close', () => {
      this.#isKept = false
      for (const { settle } of this.#pendingRequests.splice(0)) settle(this.#failure)
    })
  }

  /**
   * Whether the connection can be reused: neither side has closed it or sent `Connection: close`.
   */
  get isReusable(): boolean {
    return this.#isKept
  }

  /**
   * Sends a request, and settles with its result; never rejects. Concurrent calls are pipelined.
   */
  request(input: RequestOrPath = '/'): Promise<HttpResult> {
    const request = toRequest(input)
    const { maxTextBytes = defaultMaxTextBytes, timeout = defaultTimeoutMs } = request
    const method = request.method ?? (request.body === undefined ? 'GET' : 'POST')
    const hash = createHash('sha1')
    const keptChunks: Buffer[] = []
    const result: PendingRequest['result'] = {
      method,
      path: request.path,
      connection: this.number,
      before: this.#requestCount++,
      askedAt: now(),
      sentAt: undefined,
      wholeAt: undefined,
      answeredAt: undefined,
      endedAt: 0,
      status: 0,
      headers: {},
      text: '',
      size: 0,
      sum: '',
      failed: undefined,
    }
    const reader = new ResponseReader(method, {
      head: (status, headers) => {
        Object.assign(result, { status, headers })
        if (/close/i.test(headers.connection ?? '')) this.#isKept = false
        request.onHeaders?.(headers)
      },
      body: (part) => {
        hash.update(part)
        if (result.size < maxTextBytes) keptChunks.push(part)
        result.size += part.length
        const callbackResult = request.onBodyPart?.(part)
        if (callbackResult === undefined) return
        this.socket.pause()
        void callbackResult.finally(() => this.socket.resume())
      },
    })
    return new Promise((resolve) => {
      const cancelTimeout = setAdjustedTimeout(timeout, () => this.#end('timeout'))
      const settle = (failed?: RequestFailure) => {
        cancelTimeout()
        const text = Buffer.concat(keptChunks).toString('utf8', 0, maxTextBytes)
        resolve(Object.assign(result, { endedAt: now(), text, sum: hash.digest('hex'), failed }))
      }
      if (this.socket.closed) {
        settle(this.#failure)
        return
      }
      this.#pendingRequests.push({ result, reader, settle })
      this.#sendQueue = this.#sendQueue.then(() => this.#send(request, result))
    })
  }

  /**
   * Closes the connection immediately, like a client that gives up. A reset also discards unread
   * data.
   */
  disconnect(mode: 'close' | 'reset' = 'close'): Promise<void> {
    this.#end('left', mode)
    return this.closed
  }

  #end(failure: RequestFailure, mode: 'close' | 'reset' = 'close'): void {
    if (this.socket.destroyed) return
    this.#failure = failure
    if (mode === 'reset' && !('encrypted' in this.socket)) this.socket.resetAndDestroy()
    else this.socket.destroy()
  }

  async #send(
    { path, headers = {}, body }: Request,
    result: PendingRequest['result'],
  ): Promise<void> {
    await this.connected
    if (this.connectedAt === undefined) return
    const isWhole = body === undefined || typeof body === 'string' || Buffer.isBuffer(body)
    const bodyHeaders = isWhole
      ? { 'Content-Length': `${Buffer.byteLength(body ?? '')}` }
      : { 'Transfer-Encoding': 'chunked' }
    const allHeaders = { Host: 'localhost', ...(body === undefined ? {} : bodyHeaders), ...headers }
    const lines = Object.entries(allHeaders).map(([name, value]) => `${name}: ${value}\r\n`)
    result.sentAt = now()
    this.socket.write(`${result.method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n`)
    if (!isWhole) {
      for await (const part of body) {
        await this.#write(`${Buffer.byteLength(part).toString(16)}\r\n`)
        await this.#write(part)
        await this.#write('\r\n')
        // The server may respond and close before the body is complete.
        if (this.socket.destroyed) return
      }
      await this.#write('0\r\n\r\n')
    } else if (body !== undefined) await this.#write(body)
    if (!this.socket.destroyed) result.wholeAt = now()
  }

  async #write(part: string | Buffer): Promise<void> {
    if (this.socket.destroyed || this.socket.write(part)) return
    await Promise.race([once(this.socket, 'drain').catch(() => {}), this.closed])
  }

  #onData(data: Buffer): void {
    for (let rest: Buffer | undefined = data; rest !== undefined && rest.length > 0; ) {
      const first = this.#pendingRequests[0]
      // After an Upgrade, the test reads the socket itself.
      if (first === undefined) return
      first.result.answeredAt ??= now()
      try {
        rest = first.reader.feed(rest)
      } catch {
        this.#end('malformed')
        return
      }
      if (rest !== undefined) this.#settleFirst()
    }
  }

  #settleFirst(): void {
    this.#pendingRequests.shift()?.settle()
  }
}
