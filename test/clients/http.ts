/**
 * The HTTP client of tests. It notes of every request what came of it and when, and never repeats one by itself.
 *
 *     const answer = await ask(place, { path: '/' })          // on a new connection
 *     const text = await bodyOf(served, '/')                  // the same, if it must go well
 *     const connection = new Connection(place)                // on one that is kept
 *     await connection.ask({ path: '/a', body: 'a body' })
 *     await Promise.all([connection.ask(one), connection.ask(two)])   // pipelined
 *     connection.leave()
 */

import { createHash } from 'node:crypto'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { afterFairTime } from '../harness/fair-time.js'
import { ResponseReader } from './response.js'
import { connectTo, type Place, placeOf, type Where } from './tcp.js'

export type { Place }

/** How long, in milliseconds of fair time, a request may take altogether, unless it says otherwise. */
const patience = 20_000
/** So many bytes of a body are kept as text, unless its request says otherwise. */
const usualText = 64 * 1024

/** Milliseconds of a clock that all processes of this machine share. */
export function now(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

export interface Request {
  /** GET, or POST if there is a body. */
  readonly method?: string
  readonly path: string
  readonly headers?: Readonly<Record<string, string>>
  /** In several parts it is sent in chunks, as fast as they come: so a client may be slow. */
  readonly body?: string | Buffer | AsyncIterable<string | Buffer>
  /** Called after each part of the response; nothing more is read until it has settled. */
  readonly taking?: (part: Buffer) => Promise<void> | undefined
  /** Called when the head of the response has come: its body may never end. */
  readonly begun?: (headers: Answer['headers']) => void
  readonly timeout?: number
  readonly mostText?: number
}

/**
 * How a request was lost. `refused`: nobody listens. `reset` and `closed`: by the server, before the answer was whole; a reset
 * right after data looks like a close. `malformed`: no HTTP. `timeout`: after its `timeout`. `left`: the client itself has gone.
 */
export type Failure = 'refused' | 'reset' | 'closed' | 'malformed' | 'timeout' | 'left'

/** What came of a request. Times are those of `now()`, and undefined if it never came to that. */
export interface Answer {
  readonly method: string
  readonly path: string
  /** Which connection of this process, from 1 on. */
  readonly connection: number
  /** How many requests it had before: 0 on a new one. */
  readonly before: number
  /** When the client wanted it, before it was connected. */
  readonly askedAt: number
  /** When the first byte was sent. */
  readonly sentAt: number | undefined
  /** When the last byte was sent. */
  readonly wholeAt: number | undefined
  /** When the first byte of the answer came. */
  readonly answeredAt: number | undefined
  /** When it was over, however it went. */
  readonly endedAt: number
  /** 0 without an answer. */
  readonly status: number
  /** Names are in lower case. */
  readonly headers: Readonly<Record<string, string>>
  /** The beginning of the body; all of it up to `mostText`, which is 64 KiB. */
  readonly text: string
  /** Of the whole body, in bytes. */
  readonly size: number
  /** SHA-1 of the whole body, in hexadecimal. */
  readonly sum: string
  /** Undefined if the answer is whole. */
  readonly failed: Failure | undefined
}

/** A request, or the path of a plain GET. */
export type Asked = Request | string

function requestOf(asked: Asked): Request {
  return typeof asked === 'string' ? { path: asked } : asked
}

/** One request on a connection of its own. Never rejects. */
export function ask(where: Where, asked: Asked = '/'): Promise<Answer> {
  const connection = new Connection(where)
  const request = requestOf(asked)
  const headers = { Connection: 'close', ...request.headers }
  return connection.ask({ ...request, headers }).finally(() => connection.leave())
}

/** The body of such a request. Rejects unless the answer is whole and has the status 200. */
export async function bodyOf(where: Where, asked?: Asked): Promise<string> {
  const { path, failed, status, text } = await ask(where, asked)
  if (failed === undefined && status === 200) return text
  throw new Error(`the request for ${path} has failed (${failed ?? status}): ${text}`)
}

/** The same for a body in JSON. */
export async function jsonOf<Told>(where: Where, asked?: Asked): Promise<Told> {
  return JSON.parse(await bodyOf(where, asked))
}

/** A request that has no whole answer yet. */
interface Open {
  readonly noted: { -readonly [Name in keyof Answer]: Answer[Name] }
  readonly reader: ResponseReader
  readonly settle: (failed?: Failure) => void
}

let connections = 0

export class Connection {
  readonly number = ++connections
  /** For what this client cannot do, such as to speak after an upgrade. */
  readonly socket: Socket
  /** When the connection was there, by `now()`. */
  connectedAt: number | undefined
  /** Settles when the connection is there, or over. */
  readonly connected: Promise<void>
  /** Settles when it is over. */
  readonly closed: Promise<void>
  readonly #open: Open[] = []
  #asked = 0
  #isKept = true
  /** Why it is over. */
  #failure: Failure = 'closed'
  /** Requests are sent one after another. */
  #sending = Promise.resolve()

  constructor(where: Where) {
    const place = placeOf(where)
    const socket = connectTo(place)
    this.socket = socket
    socket.setNoDelay()
    this.closed = new Promise((resolve) => socket.once('close', () => resolve()))
    const isThere = new Promise<void>((resolve) =>
      socket.once(place.secure ? 'secureConnect' : 'connect', () => {
        this.connectedAt = now()
        resolve()
      }),
    )
    this.connected = Promise.race([isThere, this.closed])
    socket.on('data', (data) => this.#take(data))
    socket.on('end', () => {
      if (this.#open[0]?.reader.untilEnd) this.#settleFirst()
      this.#isKept = false
    })
    socket.on('error', ({ code = '' }: NodeJS.ErrnoException) => {
      if (this.#failure !== 'closed') return
      this.#failure = ['ECONNREFUSED', 'ENOENT'].includes(code) ? 'refused' : 'reset'
    })
    socket.on('close', () => {
      this.#isKept = false
      for (const { settle } of this.#open.splice(0)) settle(this.#failure)
    })
  }

  /** Whether it may be asked again: nobody has ended it, or said that it will end. */
  get isKept(): boolean {
    return this.#isKept
  }

  /** Settles when it is over, however it went; never rejects. Asked again before that, it pipelines. */
  ask(asked: Asked = '/'): Promise<Answer> {
    const request = requestOf(asked)
    const { mostText = usualText, timeout = patience } = request
    const method = request.method ?? (request.body === undefined ? 'GET' : 'POST')
    const hash = createHash('sha1')
    const kept: Buffer[] = []
    const noted: Open['noted'] = {
      ...{ method, path: request.path, connection: this.number, before: this.#asked++ },
      ...{ askedAt: now(), sentAt: undefined, wholeAt: undefined, answeredAt: undefined },
      ...{ endedAt: 0, status: 0, headers: {}, text: '', size: 0, sum: '', failed: undefined },
    }
    const reader = new ResponseReader(method, {
      head: (status, headers) => {
        Object.assign(noted, { status, headers })
        if (/close/i.test(headers.connection ?? '')) this.#isKept = false
        request.begun?.(headers)
      },
      body: (part) => {
        hash.update(part)
        if (noted.size < mostText) kept.push(part)
        noted.size += part.length
        const taken = request.taking?.(part)
        if (taken === undefined) return
        this.socket.pause()
        void taken.finally(() => this.socket.resume())
      },
    })
    return new Promise((resolve) => {
      const over = afterFairTime(timeout, () => this.#end('timeout'))
      const settle = (failed?: Failure) => {
        over()
        const text = Buffer.concat(kept).toString('utf8', 0, mostText)
        resolve(Object.assign(noted, { endedAt: now(), text, sum: hash.digest('hex'), failed }))
      }
      if (this.socket.closed) {
        settle(this.#failure)
        return
      }
      this.#open.push({ noted, reader, settle })
      this.#sending = this.#sending.then(() => this.#send(request, noted))
    })
  }

  /** Ends it at once, as a client does that has gone; by a reset, what was sent and not read is lost too. */
  leave(how: 'close' | 'reset' = 'close'): Promise<void> {
    this.#end('left', how)
    return this.closed
  }

  #end(why: Failure, how: 'close' | 'reset' = 'close'): void {
    if (this.socket.destroyed) return
    this.#failure = why
    if (how === 'reset' && !('encrypted' in this.socket)) this.socket.resetAndDestroy()
    else this.socket.destroy()
  }

  async #send({ path, headers = {}, body }: Request, noted: Open['noted']): Promise<void> {
    await this.connected
    if (this.connectedAt === undefined) return
    const isWhole = body === undefined || typeof body === 'string' || Buffer.isBuffer(body)
    const ofBody = isWhole
      ? { 'Content-Length': `${Buffer.byteLength(body ?? '')}` }
      : { 'Transfer-Encoding': 'chunked' }
    const all = { Host: 'localhost', ...(body === undefined ? {} : ofBody), ...headers }
    const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}\r\n`)
    noted.sentAt = now()
    this.socket.write(`${noted.method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n`)
    if (!isWhole) {
      for await (const part of body) {
        await this.#write(`${Buffer.byteLength(part).toString(16)}\r\n`)
        await this.#write(part)
        await this.#write('\r\n')
        // The answer may come before the body has ended, and the connection may be over.
        if (this.socket.destroyed) return
      }
      await this.#write('0\r\n\r\n')
    } else if (body !== undefined) await this.#write(body)
    if (!this.socket.destroyed) noted.wholeAt = now()
  }

  async #write(part: string | Buffer): Promise<void> {
    if (this.socket.destroyed || this.socket.write(part)) return
    await Promise.race([once(this.socket, 'drain').catch(() => {}), this.closed])
  }

  #take(data: Buffer): void {
    for (let rest: Buffer | undefined = data; rest !== undefined && rest.length > 0; ) {
      const first = this.#open[0]
      // After an upgrade, others listen.
      if (first === undefined) return
      first.noted.answeredAt ??= now()
      try {
        rest = first.reader.take(rest)
      } catch {
        this.#end('malformed')
        return
      }
      if (rest !== undefined) this.#settleFirst()
    }
  }

  #settleFirst(): void {
    this.#open.shift()?.settle()
  }
}
