/** A client that connects, says something or nothing, and tells what became of it; every connection has a time limit. */

import { connect, type NetConnectOpts, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectSecurely } from 'node:tls'
import type { SocketAddress } from 'preforkd'
import { afterFairTime } from '../harness/fair-time.js'
import { patience } from '../harness/processes.js'

/** Where a server listens. `secure`: clients speak TLS there, with the options of `handshake`, and trust any certificate unless they say otherwise. */
export type Place = SocketAddress & {
  readonly secure?: boolean
  readonly handshake?: ConnectionOptions
}

/** A place, a port of 127.0.0.1, the path of a socket, an address as the log has it, a `Served`, or a `Run` that is ready. */
export type Where =
  | Place
  | number
  | string
  | { readonly server: { readonly addresses: readonly SocketAddress[] } }
  | { readonly log: readonly Readonly<Record<string, unknown>>[] }

/** @throws Error if a server has no such listener */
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

/** For clients that are not ours. */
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

/** `ok`: an answer and a proper end; `closed`: a proper end without one. */
export type Result = 'ok' | 'reset' | 'closed' | 'refused' | 'timeout'

/** What became of a connection; times in milliseconds since it was begun. */
export interface Outcome {
  readonly result: Result
  readonly text: string
  /** When the first byte came; undefined when none did. */
  readonly answeredAfter: number | undefined
  readonly endedAfter: number
  /** When it ended, by `performance.now()`. */
  readonly endedAt: number
}

export interface ClientOptions {
  /** Said at once. */
  readonly send?: string
  /** How long it may take altogether, in milliseconds of fair time. */
  readonly timeout?: number
  /** Sends the end of file right after `send`. */
  readonly halfClose?: boolean
}

export class Client {
  readonly socket: Socket
  /** Settles when it is over, however it went; never rejects. */
  readonly outcome: Promise<Outcome>
  /** Settles when the kernel has taken the connection into its queue, or it is over. */
  readonly connected: Promise<void>
  /** Settles at the first byte; rejects when it is over without one. */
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
    // Whoever does not ask is not told.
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

  /** Settles when what came so far matches. */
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

  /** Ends its half; the outcome comes when the server has ended its own. */
  end(): Promise<Outcome> {
    this.socket.end()
    return this.outcome
  }

  /** Drops the connection. */
  drop(): Promise<Outcome> {
    this.socket.destroy()
    return this.outcome
  }
}
