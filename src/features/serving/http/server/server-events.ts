/**
 * Intercepts the events of an app's server, so that requests and upgrades wait for a slot before
 * the app gets them.
 */

import type { EventEmitter } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { Kid } from '../../../../kid/runtime/handler/handler.js'
import { httpConnectionOf } from '../connection.js'
import type { HttpConnections } from '../connections.js'
import type { Http2Connection } from '../http2-connection.js'
import { recordHttp2Response } from '../http2-request.js'
import {
  dispatchRequest,
  type EmitRequest,
  isPreforkdRequest,
  trackListenerPromises,
} from '../requests.js'
import { declineHttpVersionUpgrades, handleUpgrade, type UpgradeArgs } from '../upgrades.js'
import { isHttp2Server, isTlsServer } from './server-kinds.js'

/** Emits the intercepted event to the app. Returns whether it had a listener, like `emit`. */
type Dispatch = () => boolean

/**
 * Interceptors by event name. Each calls `dispatch`, now or later, if the app should get the event.
 * The result replaces that of `emit`: Node.js destroys the socket if `timeout` returns false.
 */
type Interceptors = Readonly<Record<string, Interceptor<never[]>>>

type Interceptor<Args extends unknown[]> = (dispatch: Dispatch, ...args: Args) => boolean

/** Called when a connection has switched from HTTP to another protocol. */
export type OnUpgraded = (socket: Socket, kid: Kid) => void

/**
 * If a slot is free, a request is dispatched synchronously, so an app that responds at once does so
 * before the parser reads the next request. Events of connections that preforkd did not accept pass
 * through unchanged. `onUpgraded` runs after the app has received an upgraded connection.
 */
export function interceptServerEvents(
  server: Server,
  connections: HttpConnections,
  onUpgraded?: OnUpgraded,
): void {
  const onRequest: Interceptor<[IncomingMessage, ServerResponse]> = (
    dispatch,
    request,
    response,
  ) => {
    const connection = httpConnectionOf(request.socket)
    if (connection !== undefined) connection.handleRequest(request, response, dispatch)
    // An HTTP/2 request already has its slot.
    else if (isPreforkdRequest(request)) {
      recordHttp2Response(response)
      dispatchRequest(request, response, dispatch)
    } else return dispatch()
    return true
  }
  declineHttpVersionUpgrades(server)
  trackListenerPromises(server)
  interceptEmit(server, {
    request: onRequest,
    checkContinue: onRequest,
    checkExpectation: onRequest,
    upgrade: (dispatch, ...args: UpgradeArgs) =>
      handleUpgrade(server, 'upgrade', args, dispatch, onUpgraded),
    connect: (dispatch, ...args: UpgradeArgs) =>
      handleUpgrade(server, 'connect', args, dispatch, onUpgraded),
    timeout: onTimeout,
    clientError: onClientError,
    // Only for servers that have these events: an app may use the same names for its own.
    ...(isTlsServer(server) && {
      secureConnection: (dispatch: Dispatch, socket: TLSSocket) => {
        connections.switchToTls(socket)
        return dispatch()
      },
    }),
    ...(isHttp2Server(server) && http2Interceptors(connections)),
  })
}

/**
 * Without a listener, Node.js would close the connection. But the next request may have arrived
 * unread while the event loop was blocked, and proxies get a longer timeout.
 */
function onTimeout(dispatch: Dispatch, socket: Socket): boolean {
  const connection = httpConnectionOf(socket)
  // Waiting for a slot is not the app's fault. The timeout restarts when the request does.
  if (connection?.queue.state === 'waits') return true
  // The kid that serves the request has its own timer, which its app may have changed.
  if (connection?.isRelaying) return true
  if (connection?.idleSince === undefined) return dispatch()
  if (!connection.clientProgress.hasProxyKeepAlive && !dispatch()) connection.endIfIdle()
  return true
}

/**
 * Node.js enforces an app's `requestTimeout`, but does not know that the request waited for a
 * slot.
 */
function onClientError(dispatch: Dispatch, error: NodeJS.ErrnoException, socket: Socket): boolean {
  const isTimeout = error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
  return (
    (isTimeout &&
      httpConnectionOf(socket)?.queue.requestWait?.postponeTimeout(dispatch) === true) ||
    dispatch()
  )
}

/**
 * Interceptors for HTTP/2, where each stream is a request. Node.js emits `request` when the stream
 * is dispatched.
 */
function http2Interceptors(connections: HttpConnections): Interceptors {
  const sessions = new WeakMap<object, Http2Connection>()
  return {
    session: (dispatch, session: ServerHttp2Session) => {
      const connection = connections.switchToHttp2(session)
      if (connection !== undefined) sessions.set(session, connection)
      return dispatch()
    },
    stream: (dispatch, stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      // The client's reset came with its headers. An answer would throw.
      if (stream.destroyed) {
        stream.on('error', () => {})
        return true
      }
      const connection = stream.session && sessions.get(stream.session)
      if (connection === undefined) return dispatch()
      connection.handleStream(stream, headers, dispatch)
      return true
    },
  }
}

/** Wraps `server.emit`, which keeps working however the server's listeners change. */
function interceptEmit(server: Server, interceptors: Interceptors): void {
  const byName = new Map(Object.entries(interceptors) as [string, Interceptor<unknown[]>][])
  // Tracers wrap `emit` of the prototype, some only after `listen()`. So look it up for each event.
  const innerEmitter: Pick<EventEmitter, 'emit'> = Object.hasOwn(server, 'emit')
    ? { emit: server.emit }
    : Object.getPrototypeOf(server)
  const emitAnyEvent = (event: string, ...args: unknown[]) => {
    const interceptor = byName.get(event)
    if (interceptor === undefined) return innerEmitter.emit.call(server, event, ...args)
    return interceptor(() => innerEmitter.emit.call(server, event, ...args), ...args)
  }
  const emitRequest: EmitRequest = (request, response) =>
    innerEmitter.emit.call(server, 'request', request, response)
  server.emit = ((event: string, ...args: unknown[]) => {
    // An ordinary request skips the interceptors, which need a lookup and a closure for each event.
    const request = args[0] as IncomingMessage
    const connection =
      event === 'request' && args.length === 2 ? httpConnectionOf(request.socket) : undefined
    if (connection === undefined) return emitAnyEvent(event, ...args)
    connection.handleRequest(request, args[1] as ServerResponse, emitRequest)
    return true
  }) as Server['emit']
}
