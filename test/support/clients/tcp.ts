/**
 * A raw TCP client for tests, which reports how its connection ended. Every connection has a
 * timeout.
 */

import { connect, type NetConnectOpts, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectSecurely } from 'node:tls'
import type { SocketAddress } from 'preforkd'
import { setAdjustedTimeout } from '../harness/adjusted-timeout.js'
import { defaultTimeoutMs } from '../harness/processes.js'

/**
 * A server's address. With `secure`, clients use TLS with the `handshake` options, and by default
 * accept any certificate.
 */
export type Endpoint = SocketAddress & {
  readonly secure?: boolean
  readonly handshake?: ConnectionOptions
}

/**
 * Anything that identifies a server: an endpoint, a port on 127.0.0.1, a socket path, an address
 * from the log, an in-process test server, or a CLI run that is ready.
 */
export type Target =
  | Endpoint
  | number
  | string
  | { readonly server: { readonly addresses: readonly SocketAddress[] } }
  | { readonly log: readonly Readonly<Record<string, unknown>>[] }

/** @throws Error if the server has no such listener */
export function resolveEndpoint(target: Target | undefined, listener = 0): Endpoint {
  if (target === undefined) throw new Error('the server has no address')
  if (typeof target === 'number') return { kind: 'tcp', name: '', host: '127.0.0.1', port: target }
  if (typeof target === 'string') {
    const [, host, port] = /^\[?([^/\]]*)\]?:(\d+)$/.exec(target) ?? []
    if (host === undefined) return { kind: 'unix', name: '', path: target.replace(/^unix:/, '') }
    return { kind: 'tcp', name: '', host, port: Number(port) }
  }
  if ('kind' in target) return target
  if ('server' in target) return resolveEndpoint(target.server.addresses[listener])
  const readyEntry = target.log.find(({ msg }) => String(msg).startsWith('ready: '))
  return resolveEndpoint((readyEntry?.addresses as string[] | undefined)?.[listener])
}

/** The TCP port of a server, for third-party clients. */
export function portOf(target: Target, listener = 0): number {
  const endpoint = resolveEndpoint(target, listener)
  if (endpoint.kind !== 'tcp') throw new Error('the server has no port')
  return endpoint.port
}

export function connectTo(
  endpoint: Endpoint,
  options: { allowHalfOpen?: boolean; localAddress?: string } = {},
): Socket {
  const connectOptions: NetConnectOpts =
    endpoint.kind === 'unix'
      ? { path: endpoint.path, ...options }
      : { host: endpoint.host, port: endpoint.port, ...options }
  if (!endpoint.secure) return connect(connectOptions)
  return connectSecurely({ ...connectOptions, rejectUnauthorized: false, ...endpoint.handshake })
}

/** `ok`: a response and a clean close; `closed`: a clean close without a response. */
export type ConnectionResult = 'ok' | 'reset' | 'closed' | 'refused' | 'timeout'

/** How a connection ended. Durations are in milliseconds since connect(). */
export interface ConnectionOutcome {
  readonly result: ConnectionResult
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
  readonly outcome: Promise<ConnectionOutcome>
  /** Settles when the connection is in the server's backlog, or closed. */
  readonly connected: Promise<void>
  /** Resolves with the first data; rejects if the connection closes without any. */
  readonly answered: Promise<string>
  #receivedText = ''
  #patternWaiters: { pattern: RegExp; resolve: () => void }[] = []

  constructor(target: Target | undefined, options: ClientOptions = {}) {
    const startedAt = performance.now()
    const { send, timeout = defaultTimeoutMs, halfClose = false } = options
    const socket = connectTo(resolveEndpoint(target))
    this.socket = socket
    let result: ConnectionResult = 'closed'
    let answeredAfter: number | undefined
    this.connected = new Promise((resolve) => {
      socket.once('connect', () => resolve())
      socket.once('close', () => resolve())
    })
    this.answered = new Promise((resolve, reject) => {
      socket.once('data', () => resolve(this.#receivedText))
      socket.once('close', () => reject(new Error(`no answer: ${result}`)))
    })
    // Avoid an unhandled rejection if the test does not await this.
    this.answered.catch(() => {})
    socket.setEncoding('utf8')
    socket.prependListener('data', (text: string) => {
      answeredAfter ??= performance.now() - startedAt
      this.#receivedText += text
      this.#patternWaiters = this.#patternWaiters.filter(({ pattern, resolve }) => {
        if (!pattern.test(this.#receivedText)) return true
        resolve()
        return false
      })
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      result = ['ECONNREFUSED', 'ENOENT'].includes(error.code ?? '') ? 'refused' : 'reset'
    })
    const cancelTimeout = setAdjustedTimeout(timeout, () => {
      result = 'timeout'
      socket.destroy()
    })
    this.outcome = new Promise((resolve) => {
      socket.once('close', () => {
        cancelTimeout()
        const endedAt = performance.now()
        if (result === 'closed' && this.#receivedText !== '') result = 'ok'
        resolve({
          result,
          text: this.#receivedText,
          answeredAfter,
          endedAfter: endedAt - startedAt,
          endedAt,
        })
      })
    })
    if (send !== undefined) socket.write(send)
    if (halfClose) socket.end()
  }

  /** Resolves when the data received so far matches `pattern`. */
  waitFor(pattern: RegExp): Promise<void> {
    if (pattern.test(this.#receivedText)) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const fail = () => reject(new Error(`never received ${pattern}: ${this.#receivedText}`))
      if (this.socket.closed) fail()
      const onMatch = () => {
        this.socket.off('close', fail)
        resolve()
      }
      this.#patternWaiters.push({ pattern, resolve: onMatch })
      this.socket.once('close', fail)
    })
  }

  send(text: string): void {
    this.socket.write(text)
  }

  /** Half-closes the connection. Settles when the server has closed its side. */
  end(): Promise<ConnectionOutcome> {
    this.socket.end()
    return this.outcome
  }

  /** Destroys the socket. */
  drop(): Promise<ConnectionOutcome> {
    this.socket.destroy()
    return this.outcome
  }
}
