/**
 * A raw TCP client for tests, which reports how its connection ended. Every connection has a
 * timeout.
 */

import { connect, type NetConnectOpts, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectSecurely } from 'node:tls'
import type { SocketAddress } from 'preforkd'
import { afterFairTime } from '../harness/fair-time.js'
import { patience } from '../harness/processes.js'

/**
 * A server's address. With `secure`, clients use TLS with the `handshake` options, and by default
 * accept any certificate.
 */
export type Place = SocketAddress & {
  readonly secure?: boolean
  readonly handshake?: ConnectionOptions
}

/**
 * Anything that identifies a server: an endpoint, a port on 127.0.0.1, a socket path, an address
 * from the log, an in-process test server, or a CLI run that is ready.
 */
export type Where =
  | Place
  | number
  | string
  | { readonly server: { readonly addresses: readonly SocketAddress[] } }
  | { readonly log: readonly Readonly<Record<string, unknown>>[] }

/** @throws Error if the server has no such listener */
export function placeOf(where: Where | undefined, listener = 0): Place {
  if (where === undefined) throw new Error('the server has no address')
  if (typeof where === 'number') return { kind: 'tcp', name: '', host: '127.0.0.1', port: where }
  if (typeof where === 'string') {
    const [, host, port] = /^\[?([^/\]]*)\]?:(\d+)$/.exec(where) ?? []
    if (host === undefined) return { kind: 'unix', name: '', path: where.replace(/^unix:/, '') }
    return { kind: 'tcp', name: '', host, port: Number(port) }
  }
  if ('kind' in where) return where
  if ('server' in where) return placeOf(where.server.addresses[listener])
  const ready = where.log.find(({ msg }) => String(msg).startsWith('ready: '))
  return placeOf((ready?.addresses as string[] | undefined)?.[listener])
}

/** The TCP port of a server, for third-party clients. */
export function portOf(where: Where, listener = 0): number {
  const place = placeOf(where, listener)
  if (place.kind !== 'tcp') throw new Error('the server has no port')
  return place.port
}

export function connectTo(
  place: Place,
  options: { allowHalfOpen?: boolean; localAddress?: string } = {},
): Socket {
  const to: NetConnectOpts =
    place.kind === 'unix'
      ? { path: place.path, ...options }
      : { host: place.host, port: place.port, ...options }
  if (!place.secure) return connect(to)
  return connectSecurely({ ...to, rejectUnauthorized: false, ...place.handshake })
}

/** `ok`: a response and a clean close; `closed`: a clean close without a response. */
export type Result = 'ok' | 'reset' | 'closed' | 'refused' | 'timeout'

/** How a connection ended. Durations are in milliseconds since connect(). */
export interface Outcome {
  readonly result: Result
  readonly text: string
  /** Time until the first byte; undefined if none arrived. */
  readonly answeredAfter: number | undefined
  readonly endedAfter: number
  /** When the connection ended, from `performance.now()`. */
  readonly endedAt: number
}

export interface ClientOptions {
  /** Data to send immediately. */
  readonly send?: string
  /** The timeout of the whole connection, in CPU-adjusted milliseconds. */
  readonly timeout?: number
  /** Sends FIN right after `send`. */
  readonly halfClose?: boolean
}

export class Client {
  readonly socket: Socket
  /** Settles when the connection is closed for any reason; never rejects. */
  readonly outcome: Promise<Outcome>
  /** Settles when the connection is in the server's backlog, or closed. */
  readonly connected: Promise<void>
  /** Resolves with the first data; rejects if the connection closes without any. */
  readonly answered: Promise<string>
  #text = ''
  #waiting: { pattern: RegExp; resolve: () => void }[] = []

  constructor(where: Where | undefined, options: ClientOptions = {}) {
    const begun = performance.now()
    const { send, timeout = patience, halfClose = false } = options
    const socket = connectTo(placeOf(where))
    this.socket = socket
    let result: Result = 'closed'
    let answeredAfter: number | undefined
    this.connected = new Promise((resolve) => {
      socket.once('connect', () => resolve())
      socket.once('close', () => resolve())
    })
    this.answered = new Promise((resolve, reject) => {
      socket.once('data', () => resolve(this.#text))
      socket.once('close', () => reject(new Error(`no answer: ${result}`)))
    })
    // Avoid an unhandled rejection if the test does not await this.
    this.answered.catch(() => {})
    socket.setEncoding('utf8')
    socket.prependListener('data', (text: string) => {
      answeredAfter ??= performance.now() - begun
      this.#text += text
      this.#waiting = this.#waiting.filter(({ pattern, resolve }) => {
        if (!pattern.test(this.#text)) return true
        resolve()
        return false
      })
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      result = ['ECONNREFUSED', 'ENOENT'].includes(error.code ?? '') ? 'refused' : 'reset'
    })
    const over = afterFairTime(timeout, () => {
      result = 'timeout'
      socket.destroy()
    })
    this.outcome = new Promise((resolve) => {
      socket.once('close', () => {
        over()
        const endedAt = performance.now()
        if (result === 'closed' && this.#text !== '') result = 'ok'
        resolve({
          result,
          text: this.#text,
          answeredAfter,
          endedAfter: endedAt - begun,
          endedAt,
        })
      })
    })
    if (send !== undefined) socket.write(send)
    if (halfClose) socket.end()
  }

  /** Resolves when the data received so far matches `pattern`. */
  heard(pattern: RegExp): Promise<void> {
    if (pattern.test(this.#text)) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const fail = () => reject(new Error(`never heard ${pattern}: ${this.#text}`))
      if (this.socket.closed) fail()
      const heard = () => {
        this.socket.off('close', fail)
        resolve()
      }
      this.#waiting.push({ pattern, resolve: heard })
      this.socket.once('close', fail)
    })
  }

  say(text: string): void {
    this.socket.write(text)
  }

  /** Half-closes the connection. Settles when the server has closed its side. */
  end(): Promise<Outcome> {
    this.socket.end()
    return this.outcome
  }

  /** Destroys the socket. */
  drop(): Promise<Outcome> {
    this.socket.destroy()
    return this.outcome
  }
}
