/**
 * Intercepts the events of an app's server, so that requests and upgrades wait for a slot before
 * the app gets them.
 */

import type { EventEmitter } from 'node:events'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { IncomingHttpHeaders, ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { Kid } from '../../../kid/kernel/handler/handler.js'
import { connectionOf } from '../connection.js'
import type { HttpConnections } from '../connections.js'
import { answer, catchRejections, isOfKid, notePromises } from '../requests.js'
import type { Http2Connection } from '../session.js'
import { noteResponse } from '../stream.js'
import { type Asked, declineOffersOfHttp, takeUpgrade } from '../upgrades.js'
import { encrypts, speaksHttp2 } from './kinds.js'

/** Emits the intercepted event to the app. Returns whether it had a listener, like `emit`. */
type Give = () => boolean

/**
 * Interceptors by event name. Each calls `dispatch`, now or later, if the app should get the event.
 * The result replaces that of `emit`: Node.js destroys the socket if `timeout` returns false.
 */
type Meanings = Readonly<Record<string, Meaning<never[]>>>

type Meaning<Args extends unknown[]> = (give: Give, ...args: Args) => boolean

/** Called when a connection has switched from HTTP to another protocol. */
export type Released = (socket: Socket, kid: Kid) => void

/**
 * If a slot is free, a request is dispatched synchronously, so an app that responds at once does so
 * before the parser reads the next request. Events of connections that preforkd did not accept pass
 * through unchanged. `onUpgraded` runs after the app has received an upgraded connection.
 */
export function heedEvents(
  server: Server,
  connections: HttpConnections,
  released?: Released,
): void {
  const take: Meaning<[IncomingMessage, ServerResponse]> = (give, request, response) => {
    const connection = connectionOf(request.socket)
    if (connection !== undefined) connection.take(request, response, give)
    // An HTTP/2 request already has its slot.
    else if (isOfKid(request)) {
      noteResponse(response, connections.notes)
      answer(response, give)
    } else return give()
    return true
  }
  declineOffersOfHttp(server)
  catchRejections(server)
  notePromises(server)
  tap(server, {
    request: take,
    checkContinue: take,
    checkExpectation: take,
    upgrade: (give, ...asked: Asked) => takeUpgrade(server, 'upgrade', asked, give, released),
    connect: (give, ...asked: Asked) => takeUpgrade(server, 'connect', asked, give, released),
    timeout,
    clientError,
    // Only for servers that have these events: a program may use the same names for its own.
    ...(encrypts(server) && {
      secureConnection: (give: Give, socket: TLSSocket) => {
        connections.encrypt(socket)
        return give()
      },
    }),
    ...(speaksHttp2(server) && http2(connections)),
  })
}

/**
 * Node.js would close the connection. But the next request may have arrived unread while the event
 * loop was blocked, and local proxies get a longer timeout.
 */
function timeout(give: Give, socket: Socket): boolean {
  const connection = connectionOf(socket)
  // Waiting for a slot is not the app's fault. The timeout restarts when the request does.
  if (connection?.state === 'waits') return true
  if (connection?.idleSince === undefined) return give()
  if (!connection.isKept) connection.endIfIdle()
  return true
}

/**
 * Node.js enforces a program's `requestTimeout`, but does not know that the request waited for a
 * slot.
 */
function clientError(give: Give, error: NodeJS.ErrnoException, socket: Socket): boolean {
  const isTimeout = error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
  return (isTimeout && connectionOf(socket)?.wait?.postponeTimeout(give) === true) || give()
}

/**
 * Interceptors for HTTP/2, where each stream is a request. Node.js emits `request` when the stream
 * is dispatched.
 */
function http2(connections: HttpConnections): Meanings {
  const sessions = new WeakMap<object, Http2Connection>()
  return {
    session: (give, session: ServerHttp2Session) => {
      const connection = connections.become(session)
      if (connection !== undefined) sessions.set(session, connection)
      return give()
    },
    stream: (give, stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
      const connection = stream.session && sessions.get(stream.session)
      if (connection === undefined) return give()
      connection.take(stream, headers, give)
      return true
    },
  }
}

/** Wraps `server.emit`, which keeps working however the server's listeners change. */
function tap(server: Server, meanings: Meanings): void {
  const byName = new Map(Object.entries(meanings) as [string, Meaning<unknown[]>][])
  // Tracers wrap `emit` of the prototype, some only after `listen()`. So look it up for each event.
  const below: Pick<EventEmitter, 'emit'> = Object.hasOwn(server, 'emit')
    ? { emit: server.emit }
    : Object.getPrototypeOf(server)
  server.emit = ((event: string, ...args: unknown[]) => {
    const meaning = byName.get(event)
    if (meaning === undefined) return below.emit.call(server, event, ...args)
    return meaning(() => below.emit.call(server, event, ...args), ...args)
  }) as Server['emit']
}
