/** What the client of an HTTP connection is doing, and how long it may take for that. Asked when the limits are checked. */

import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { begunAfter } from '../../../kid/kernel/handler/request-time.js'
import { type HttpLimits, keptForProxies } from './limits.js'

/*
 * Node.js has headersTimeout and requestTimeout too, for servers that listen, and a program that listens by itself keeps them. For
 * other apps they would do harm. They count from when a client connects, although balancers connect in advance. They cut off a
 * client whose bytes have come while an app blocked the process. And the time in which the app does not read counts against the
 * client.
 */

/*
 * idle: nothing of a request has come, be it the first or the next.
 * head: a part of a request's head has come.
 * busy: a request is being answered or waits for a slot, or the rest of it is still coming. There may be several.
 * over: the last response was announced. Whatever the client sends after that request is ignored.
 * else: the connection now speaks another protocol, or is a tunnel.
 */
export type HttpPhase = 'idle' | 'head' | 'busy' | 'over' | 'else'

/** How long after its start, in milliseconds, a connection without a byte counts as silent. */
export const silentFor = 1_000

export class Progress {
  phase: HttpPhase
  readonly socket: Socket
  /** The client is a proxy near by, and is to close the connection itself. Undefined while it is not known how far it is. */
  isKept: boolean | undefined
  readonly #limits: HttpLimits
  /** When the phase began. If there are several requests, when the latest began. What has come since may have moved it on. */
  #since = performance.now()
  /** How many bytes had been read when the connection was last idle, or when the body was last looked at. */
  #read: number

  constructor(socket: Socket, limits: HttpLimits) {
    this.socket = socket
    this.#limits = limits
    this.#read = socket.bytesRead
    // The beginning of a request may have been read together with the PROXY header.
    this.phase = this.#read === 0 ? 'idle' : 'head'
  }

  /** Whether the client came some time ago and has not sent anything yet. */
  isSilentAt(now: number): boolean {
    const { bytesRead, destroyed } = this.socket
    return this.phase === 'idle' && bytesRead === 0 && !destroyed && now - this.#since >= silentFor
  }

  /** Since when the client has had its last response; undefined if it has none, or has begun another request. */
  get idleSince(): number | undefined {
    return this.phase === 'idle' && this.#read > 0 ? this.#since : undefined
  }

  /** Whether nothing has come since the connection became idle. */
  get isResting(): boolean {
    return this.phase === 'idle' && this.socket.bytesRead === this.#read
  }

  /** For how many milliseconds the present phase has lasted. */
  phaseAge(now: number): number {
    return now - this.#since
  }

  /** How many bytes will have been read when a request that begins now has come. NaN if its beginning is not known. */
  endOf(length: number): number {
    return this.phase === 'idle' || this.phase === 'head' ? this.#read + length : Number.NaN
  }

  /** A request has come. Its time has begun with its first byte. */
  hasCome(now: number): void {
    if (this.phase !== 'head') this.#since = now
    this.phase = 'busy'
  }

  /** The next request may come now, or, with `head`, its beginning is there already. */
  awaitNext(phase: 'idle' | 'head', now: number): void {
    this.phase = phase
    this.#since = now
    this.#read = this.socket.bytesRead
  }

  /** The process was blocked for `by` milliseconds. What seems overdue may have arrived and wait to be read. */
  forgive(by: number): void {
    this.#since += by
  }

  /** Whether the client has had its time. `request`: the latest. Called every `beat` milliseconds. */
  isLate(now: number, beat: number, request: IncomingMessage | undefined): boolean {
    if (this.phase === 'idle' && !this.isResting) {
      this.phase = 'head'
      this.#since = now
    }
    const isComing = this.phase === 'busy' && request?.complete === false
    if (isComing) this.#creditBody(request, now, beat)
    return now - this.#since >= this.#patience(isComing, beat)
  }

  #creditBody(request: IncomingMessage, now: number, beat: number): void {
    // The app has not read what has already come. So the delay is the app's, not the client's.
    if (request.readableLength > 0) this.#since += beat
    const came = this.socket.bytesRead - this.#read
    this.#read += came
    this.#since = begunAfter(this.#since, came, now, this.#limits.leastRate)
  }

  /** How long the client may take for this phase, in milliseconds. */
  #patience(isComing: boolean, beat: number): number {
    const { headersTimeout, requestTimeout } = this.#limits
    const { keepAliveTimeout, keepAliveBuffer = beat } = this.#limits
    if (this.phase === 'head') return headersTimeout
    if (isComing) return requestTimeout
    if (this.phase !== 'idle') return Infinity
    if (this.#read > 0 && this.isKept) return keptForProxies
    // Node.js ends the connection at that time too, unless the app listens for timeouts.
    if (this.#read > 0) return keepAliveTimeout + keepAliveBuffer
    // The kid itself limits how long a client may say nothing. Of one that encrypts it has seen the handshake.
    return 'encrypted' in this.socket ? headersTimeout : Infinity
  }
}
