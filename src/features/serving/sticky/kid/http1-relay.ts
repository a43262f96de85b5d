/** Relays an HTTP/1 request or an Upgrade to the kid that owns its session. */

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { firstLineOfError } from '../../../../common/errors.js'
import { retryAfterSeconds } from '../../../../protocol/retry-after.js'
import { cancelResetOnClose, resetOnClose, writeText } from '../../../../system/descriptors.js'
import { sendServiceUnavailable } from '../../http/error-responses.js'
import { serializeHead } from '../../http/request-headers.js'
import type { BodyCopy } from './body-copy.js'
import { isEventStream } from './protocols.js'
import { type ResponseEvents, type ResponseHead, ResponseParser } from './response-parser.js'
import {
  ackByte,
  missingSocketRetryMs,
  noResponseReason,
  type RelayTarget,
  type Tunnel,
  type TunnelListener,
  TunnelPool,
} from './tunnels.js'

type AcceptedSocket = Socket & { readonly descriptor: number }

/**
 * In the owner: acknowledges a request. Returns false if the other kid has gone. It bypasses the
 * stream, so the byte has left before the app can crash, and the access log does not count it.
 */
export function acknowledgeRequest(tunnel: Socket): boolean {
  const { descriptor, destroyed } = tunnel as AcceptedSocket
  return !destroyed && writeText(descriptor, String.fromCharCode(ackByte)) === 1
}

/** Sends the head of a request to one owner after another, until one takes it. */
abstract class Http1Relay implements TunnelListener {
  protected readonly request: IncomingMessage
  protected readonly target: RelayTarget
  protected readonly pool: TunnelPool
  /** Set by `start`, unless the request is served here. */
  protected tunnel!: Tunnel
  /** Whether the owner has acknowledged the request. */
  isAcknowledged = false
  #ownerIndex = 0

  constructor(request: IncomingMessage, target: RelayTarget, pool: TunnelPool) {
    this.request = request
    this.target = target
    this.pool = pool
  }

  abstract onData(chunk: Buffer): void
  /** The tunnel has closed after the owner took the request. */
  protected abstract onOwnerClose(): void
  /** Responds with 503, because the owner cannot be reached right now. */
  protected abstract respondUnavailable(): void

  start(): void {
    const { request, target } = this
    if (target.source.socket.destroyed) return
    const head = serializeHead(request, this.rawHeaders)
    for (; this.#ownerIndex < target.ownerKids.length; this.#ownerIndex++) {
      const tunnel = this.pool.send(
        target,
        target.ownerKids[this.#ownerIndex] as number,
        head,
        this,
      )
      if (tunnel === 'gone') continue
      if (tunnel === 'busy') this.respondUnavailable()
      else if (tunnel === 'missing') setTimeout(() => this.start(), missingSocketRetryMs).unref()
      else {
        this.tunnel = tunnel
        this.flush(tunnel.socket)
      }
      return
    }
    target.serveLocally()
  }

  protected get rawHeaders(): readonly string[] {
    return this.request.rawHeaders
  }

  /** Lets the head leave the corked tunnel. */
  protected flush(socket: Socket): void {
    socket.uncork()
  }

  onClose(): void {
    if (this.target.source.socket.destroyed) return
    if (this.isAcknowledged) this.onOwnerClose()
    else {
      // An idle tunnel may have been closed by an owner that is still there.
      if (!this.tunnel.isReused) this.#ownerIndex++
      this.start()
    }
  }
}

/** Relays a request and its response. */
export class RequestRelay extends Http1Relay implements ResponseEvents {
  /** `_header` is the head that Node.js sends with the first write. */
  readonly #response: ServerResponse & { _header?: string }
  readonly #body: BodyCopy | undefined
  readonly #parser: ResponseParser
  /** Whether all of the request has been sent to the owner. */
  #isRequestSent = false
  #isLastResponse = false
  #hasUnsentHead = false
  #hasFailed = false
  #endsAtEof = false

  constructor(
    response: ServerResponse,
    body: BodyCopy | undefined,
    target: RelayTarget,
    pool: TunnelPool,
  ) {
    super(response.req, target, pool)
    this.#response = response
    this.#body = body
    this.#parser = new ResponseParser(this, response.req.method === 'HEAD')
  }

  protected override get rawHeaders(): readonly string[] {
    const { rawHeaders } = this.request
    // The owner's parser obeys this header, and hides it from the app like the original one.
    return this.#body?.hasHiddenLength
      ? [...rawHeaders, 'Transfer-Encoding', 'chunked']
      : rawHeaders
  }

  /** What arrived with the head must leave with it: an app may respond and close at once. */
  protected override flush(socket: Socket): void {
    if (this.#body === undefined) socket.uncork()
    else {
      const sendPart = (part: Buffer) => part.length > 0 && socket.writable && socket.write(part)
      this.#body.onChunk = sendPart
      for (const part of this.#body.chunks) sendPart(part)
      setImmediate(() => socket.uncork())
    }
  }

  protected respondUnavailable(): void {
    this.#response.writeHead(503, { 'Content-Length': 0, 'Retry-After': retryAfterSeconds }).end()
  }

  onData(chunk: Buffer): void {
    try {
      this.#parser.feed(chunk)
    } catch (error) {
      // The app has written to its socket directly, or sent more than its Content-Length.
      this.target.onFailure(
        'warn',
        `the app's response is not valid HTTP: ${firstLineOfError(error)}`,
      )
      this.#hasFailed = true
      this.isAcknowledged = true
      this.tunnel.socket.destroy()
      return
    }
    // In Node.js 20, flushHeaders() would encode the headers as UTF-8.
    if (this.#hasUnsentHead) this.#response.write(Buffer.alloc(0))
    this.#hasUnsentHead = false
  }

  onAck(): void {
    const { request } = this
    const { socket } = this.tunnel
    const body = this.#body
    this.isAcknowledged = true
    this.#isRequestSent = body === undefined || body.isComplete
    if (body === undefined) return
    body.stop()
    // Discard what the owner already has.
    while (request.read() !== null);
    if (this.#isRequestSent) return
    request.on('data', (chunk: Buffer) => {
      if (socket.writable) writeOrPause(request, socket, body.frameChunk(chunk))
    })
    request.on('end', () => {
      if (socket.writable) socket.write(body.frameChunk(null))
      this.#isRequestSent = true
      this.#releaseIfDone()
    })
  }

  onInterimResponse(status: number, text: string): void {
    // Before the acknowledgement it is Node's automatic 100, which this kid has sent too.
    if (!this.isAcknowledged) return
    if (status === 100) this.#response.writeContinue()
    else this.#response.socket?.write(text, 'latin1')
  }

  onHead({ status, text, closesConnection, endsAtEof, contentType }: ResponseHead): void {
    const response = this.#response
    // Node.js itself may have responded, without the app.
    this.isAcknowledged = true
    this.#isLastResponse = closesConnection
    this.#hasUnsentHead = true
    if (closesConnection) response.shouldKeepAlive = false
    if (endsAtEof) this.#resetUnlessFinished()
    if (isEventStream(contentType)) this.target.onEventStream()
    response.sendDate = false
    // writeHead() would reorder, re-encode or reject some headers, so it only decides whether the
    // client's connection stays open. The length keeps it from framing the body a second time.
    response.writeHead(status, ['Content-Length', '0'])
    response._header = replaceConnectionHeaders(text, response._header ?? '', closesConnection)
  }

  /** A FIN would complete the response. So any close before its end must reset, even in a crash. */
  #resetUnlessFinished(): void {
    const client = this.target.source.socket as AcceptedSocket
    this.#endsAtEof = true
    if (client.destroyed) return
    resetOnClose(client.descriptor)
    this.#response.prependOnceListener('finish', () => {
      if (!client.destroyed) cancelResetOnClose(client.descriptor)
    })
  }

  onBody(chunk: Buffer): void {
    this.#hasUnsentHead = false
    writeOrPause(this.tunnel.socket, this.#response, chunk)
  }

  onEnd(): void {
    this.#hasUnsentHead = false
    this.#response.end()
    // An ended response emits no `drain`.
    this.tunnel.socket.resume()
    this.#releaseIfDone()
  }

  /** An app may respond first and read the body later. */
  #releaseIfDone(): void {
    if (!this.#isRequestSent || !this.#response.writableEnded) return
    if (this.#isLastResponse) this.tunnel.socket.destroySoon()
    else this.pool.release(this.tunnel)
  }

  protected onOwnerClose(): void {
    const { request, target } = this
    const response = this.#response
    this.#parser.end()
    this.#body?.stop()
    if (response.writableEnded) request.resume()
    else if (!response.headersSent && target.isSafeToRetry && this.#body === undefined)
      target.serveLocally()
    else {
      if (!response.headersSent && !this.#hasFailed) target.onFailure('info', noResponseReason)
      if (this.#endsAtEof) target.source.socket.destroy()
      // The client gets what it would have got from the owner: the data so far, and then EOF.
      else target.source.socket.destroySoon()
    }
  }
}

/** Relays an Upgrade, and then all bytes in both directions. */
export class UpgradeRelay extends Http1Relay {
  /** The bytes that Node.js has read after the request. */
  readonly #firstBytes: Buffer

  constructor(request: IncomingMessage, firstBytes: Buffer, target: RelayTarget) {
    super(request, target, TunnelPool.forClient(target.source.socket))
    this.#firstBytes = firstBytes
  }

  protected respondUnavailable(): void {
    sendServiceUnavailable(this.target.source.socket)
  }

  onData(chunk: Buffer): void {
    const { socket } = this.tunnel
    const client = this.target.source.socket
    const bytes = !this.isAcknowledged && chunk[0] === ackByte ? chunk.subarray(1) : chunk
    if (!this.isAcknowledged) {
      this.isAcknowledged = true
      if (this.#firstBytes.length > 0) socket.write(this.#firstBytes)
      client.pipe(socket)
    }
    if (bytes.length > 0 && client.writable) writeOrPause(socket, client, bytes)
  }

  protected onOwnerClose(): void {
    this.target.source.socket.destroySoon()
  }
}

/** The two headers as Node.js writes them. */
const keepAlivePattern =
  /\r\nConnection: keep-alive(\r\nKeep-Alive: timeout=\d+(, max=\d+)?)?(?=\r\n)/

/**
 * Corrects what the owner's head says about the connection, because this kid decides when that
 * closes. `ownHead` is what this kid would have sent.
 */
function replaceConnectionHeaders(head: string, ownHead: string, isLast: boolean): string {
  if (isLast) return head
  const [keepAlive] = keepAlivePattern.exec(ownHead) ?? []
  if (keepAlive !== undefined)
    return head.replace(keepAlivePattern, (text, timeout) => (timeout ? keepAlive : text))
  const otherLines = head.slice(0, -4).replace(/\r\n(connection|keep-alive):[^\r]*/gi, '')
  return `${otherLines}\r\nConnection: close\r\n\r\n`
}

/** Writes a chunk, and pauses its source while the destination is full. */
function writeOrPause(source: Readable, destination: Writable, chunk: Buffer): void {
  if (destination.write(chunk) || source.isPaused()) return
  source.pause()
  destination.once('drain', () => source.resume())
}
