/** Relays an HTTP/2 stream to the kid that owns its session. The tunnel speaks HTTP/2 as well. */

import type {
  ClientHttp2Session,
  ClientHttp2Stream,
  Http2Stream,
  IncomingHttpHeaders,
  ServerHttp2Stream,
} from 'node:http2'
import type { Socket } from 'node:net'
import { loadBuiltinModule } from '../../../../common/builtins.js'
import { retryAfterSeconds } from '../../../../protocol/retry-after.js'
import type { ConnectFailure } from '../system/relay-sockets.js'
import { isEventStream } from './protocols.js'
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

/** Only the client and the app's server may limit headers. Node's default is 128 of them. */
const maxHeadBytes = 1_048_576

/** For each client connection, its tunnel to each owner. */
const tunnelsByClient = new WeakMap<Socket, Map<number, ClientHttp2Session>>()

/** In the owner: acknowledges a stream. */
export function acknowledgeStream(stream: ServerHttp2Stream): void {
  stream.additionalHeaders({ ':status': ackStatus })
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
  const [owner, ...otherOwners] = target.ownerKids
  if (owner === undefined) {
    target.serveLocally()
    return
  }
  const tryNext = () => relayStream(stream, headers, { ...target, ownerKids: otherOwners })
  const openSession = tunnelsOfClient(target.source.socket).get(owner)
  const isReused = openSession?.closed === false && !openSession.destroyed
  const session = isReused ? openSession : connectSession(target, owner)
  if (session === 'gone') tryNext()
  else if (session === 'missing') {
    const retry = () => stream.closed || stream.destroyed || relayStream(stream, headers, target)
    // No other listener handles a reset by the client in the meantime.
    stream.off('error', ignoreError).on('error', ignoreError)
    setTimeout(retry, missingSocketRetryMs).unref()
  } else if (session === 'busy') {
    stream.on('error', ignoreError)
    stream.respond({ ':status': 503, 'retry-after': `${retryAfterSeconds}` }, { endStream: true })
  } else {
    sendStream(session, stream, headers, target, () => {
      session.close()
      if (isReused) relayStream(stream, headers, target)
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
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  target: RelayTarget,
  onRefused: () => void,
): void {
  const hasBody = !stream.endAfterHeaders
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
  const isOpen = () => !stream.closed && !stream.destroyed
  const sendRequestBody = hasBody ? prepareStreamCopy(stream, upstream) : undefined
  stream.on('error', ignoreError).on('close', onClientClose)
  upstream.on('error', ignoreError)
  upstream.on('headers', (interim) => {
    if (isTaken) {
      if (isOpen()) stream.additionalHeaders(interim)
    } else if (interim[':status'] === ackStatus) {
      isTaken = true
      sendRequestBody?.()
    }
  })
  upstream.on('response', (responseHeaders) => {
    isTaken = true
    if (!isOpen()) return
    if (isEventStream(responseHeaders['content-type'])) target.onEventStream()
    const { endAfterHeaders: endStream } = upstream
    // Otherwise Node.js adds a date to a response that has none.
    const options = { endStream, waitForTrailers: !endStream, sendDate: false }
    stream.respond(responseHeaders, options)
    if (stream.writable) prepareStreamCopy(upstream, stream)()
    else upstream.resume()
  })
  upstream.on('close', () => {
    stream.off('close', onClientClose)
    if (!isOpen()) return
    if (stream.writableEnded) stream.resume()
    else if (!isTaken) onRefused()
    else if (!stream.headersSent && target.isSafeToRetry && !hasBody) target.serveLocally()
    else {
      if (!stream.headersSent) target.onFailure('info', noResponseReason)
      resetStream(stream, upstream.rstCode || internalErrorCode)
    }
  })
}

/**
 * Starts collecting trailers, which may arrive at once. Returns a function that copies the body.
 */
function prepareStreamCopy(source: Http2Stream, destination: Http2Stream): () => void {
  let trailers = {}
  source.once('trailers', (received) => {
    trailers = received
  })
  return () => {
    destination.once('wantTrailers', () => destination.sendTrailers(trailers))
    source.pipe(destination, { end: false })
    // Node.js also emits `end` for a stream that was reset, which must not look complete.
    const end = () => source.rstCode || destination.end()
    // An empty body ends even if nobody reads it.
    if (source.readableEnded) end()
    else source.once('end', end)
  }
}

/** `close()` would end the body first, so the client could take it for complete. */
function resetStream(stream: ServerHttp2Stream, code: number): void {
  if (stream.headersSent) stream.destroy(new Error('the owner of the session has reset the stream'))
  else stream.close(code)
}

/** Every error is followed by `close`. */
function ignoreError(): void {}
