/** Relays an HTTP/2 stream to the kid that owns its session. The tunnel speaks HTTP/2 as well. */

import type {
  ClientHttp2Session,
  ClientHttp2Stream,
  IncomingHttpHeaders,
  ServerHttp2Stream,
} from 'node:http2'
import type { Socket } from 'node:net'
import { loadBuiltinModule } from '../../../../common/builtins.js'
import { runOnEmptyStack } from '../../../../kid/runtime/handler/fresh-context.js'
import { isStreamOpen, resetStream, respondWithStatus } from '../../http/http2-endings.js'
import type { ConnectFailure } from '../system/relay-sockets.js'
import { isEventStream } from './protocols.js'
import { StreamCopy } from './stream-copy.js'
import {
  ackStatus,
  missingSocketRetryMs,
  noResponseReason,
  openTunnel,
  type RelayTarget,
  tunnelIdleTimeoutMs,
} from './tunnels.js'

/** Error codes of RST_STREAM (RFC 9113, 7). */
const internalErrorCode = 2
const refusedStreamCode = 7
const cancelCode = 8
/** The flag of a HEADERS frame that no body follows. */
const endStreamFlag = 0x1

/** Only the client and the app's server may limit headers. Node's default is 128 of them. */
const maxHeadBytes = 1_048_576

/** For each client connection, its tunnel to each owner. */
const tunnelsByClient = new WeakMap<Socket, Map<number, ClientHttp2Session>>()

/** In the owner: acknowledges a stream. */
export function acknowledgeStream(stream: ServerHttp2Stream): void {
  if (isStreamOpen(stream)) stream.additionalHeaders({ ':status': ackStatus })
}

/** In the owner: refuses a stream, so that the other kid serves it. */
export function refuseStream(stream: ServerHttp2Stream): void {
  stream.on('error', ignoreError).close(refusedStreamCode)
}

/** Sends a stream to one owner after another, until one takes it. */
export function relayStream(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  target: RelayTarget,
): void {
  stream.on('error', ignoreError)
  // Trailers may arrive while the stream waits for an owner.
  const body = stream.endAfterHeaders ? undefined : new StreamCopy(stream)
  const serveLocally = () => {
    stream.off('error', ignoreError)
    target.serveLocally()
  }
  runOnEmptyStack(() => tryOwners({ stream, headers, body }, { ...target, serveLocally }))
}

/** A client's request. */
interface RelayedStream {
  readonly stream: ServerHttp2Stream
  readonly headers: IncomingHttpHeaders
  readonly body: StreamCopy | undefined
}

function tryOwners(request: RelayedStream, target: RelayTarget): void {
  if (!isStreamOpen(request.stream)) return
  const [owner, ...otherOwners] = target.ownerKids
  if (owner === undefined) {
    target.serveLocally()
    return
  }
  const tryNext = () => tryOwners(request, { ...target, ownerKids: otherOwners })
  const openSession = tunnelsOfClient(target.source.socket).get(owner)
  const isReused = openSession?.closed === false && !openSession.destroyed
  const session = isReused ? openSession : connectSession(target, owner)
  if (session === 'gone') tryNext()
  else if (session === 'missing')
    setTimeout(tryOwners, missingSocketRetryMs, request, target).unref()
  else if (session === 'busy') respondWithStatus(request.stream, 503)
  else {
    sendStream(session, request, target, () => {
      session.close()
      if (isReused) tryOwners(request, target)
      else tryNext()
    })
  }
}

function tunnelsOfClient(client: Socket): Map<number, ClientHttp2Session> {
  const known = tunnelsByClient.get(client)
  if (known !== undefined) return known
  const tunnels = new Map<number, ClientHttp2Session>()
  tunnelsByClient.set(client, tunnels)
  client.once('close', () => {
    for (const session of tunnels.values()) session.destroy()
  })
  return tunnels
}

function connectSession(target: RelayTarget, owner: number): ClientHttp2Session | ConnectFailure {
  const socket = openTunnel(target, owner)
  if (typeof socket === 'string') return socket
  socket.uncork()
  const http2 = loadBuiltinModule('http2')
  const session = http2.connect('http://localhost', {
    createConnection: () => socket,
    settings: { enablePush: false, maxHeaderListSize: maxHeadBytes },
    maxHeaderListPairs: maxHeadBytes,
    maxSendHeaderBlockLength: maxHeadBytes,
  })
  const tunnels = tunnelsOfClient(target.source.socket)
  tunnels.set(owner, session)
  // Open streams continue after `close()`.
  session.setTimeout(tunnelIdleTimeoutMs, () => session.close())
  session.on('error', ignoreError).on('close', () => {
    if (tunnels.get(owner) === session) tunnels.delete(owner)
  })
  return session
}

/** Calls `onRefused` if the owner does not take the request. */
function sendStream(
  session: ClientHttp2Session,
  { stream, headers, body }: RelayedStream,
  target: RelayTarget,
  onRefused: () => void,
): void {
  const hasBody = body !== undefined
  let upstream: ClientHttp2Stream
  try {
    upstream = session.request(headers, { endStream: !hasBody, waitForTrailers: hasBody })
  } catch (error) {
    // Node.js accepts some headers as a server that it refuses to send as a client. Its message
    // may quote them.
    target.onFailure(
      'warn',
      `Node.js cannot send its headers (${(error as { code?: string }).code})`,
    )
    target.serveLocally()
    return
  }
  let isTaken = false
  const onClientClose = () => upstream.close(cancelCode)
  const responseBody = new StreamCopy(upstream)
  stream.on('close', onClientClose)
  upstream.on('error', ignoreError)
  upstream.on('headers', (interim) => {
    if (isTaken) {
      if (isStreamOpen(stream) && !stream.headersSent) stream.additionalHeaders(interim)
    } else if (interim[':status'] === ackStatus) {
      isTaken = true
      body?.start(upstream)
    }
  })
  upstream.on('response', (responseHeaders, flags) => {
    isTaken = true
    if (!isStreamOpen(stream)) return
    if (isEventStream(responseHeaders['content-type'])) target.onEventStream()
    // gRPC sends an error as a response that consists of this one frame.
    const endStream = (flags & endStreamFlag) !== 0
    // Otherwise Node.js adds a date to a response that has none.
    const options = { endStream, waitForTrailers: !endStream, sendDate: false }
    stream.respond(responseHeaders, options)
    if (stream.writable) responseBody.start(stream)
    else upstream.resume()
  })
  upstream.on('close', () => {
    stream.off('close', onClientClose)
    if (!isStreamOpen(stream)) return
    // The output of a HEAD request has ended from the start.
    if (stream.headersSent && stream.writableEnded) stream.resume()
    else if (!isTaken) onRefused()
    else if (stream.headersSent)
      resetStream(stream, 'the owner of the session has reset the stream')
    else if (target.isSafeToRetry && !hasBody) target.serveLocally()
    else {
      target.onFailure('info', noResponseReason)
      stream.close(upstream.rstCode || internalErrorCode)
    }
  })
}

/** Every error is followed by `close`. */
function ignoreError(): void {}
