/** What the events of an app's server mean to a kid. Some wait for a slot before the app gets them. Set up once for each server. */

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

/** Gives an event to the app. Returns what `emit` returns: whether somebody has taken the event. */
type Give = () => boolean

/**
 * What to do when an event comes, by its name. If the app is to get it, call `give`, now or later. Node.js ends a connection itself
 * if nobody takes its `timeout`.
 */
type Meanings = Readonly<Record<string, Meaning<never[]>>>

type Meaning<Args extends unknown[]> = (give: Give, ...args: Args) => boolean

/** Hears of a connection that speaks another protocol than HTTP from now on. */
export type Released = (socket: Socket, kid: Kid) => void

/**
 * If a slot is free, the app gets a request in the same call in which the server emits it. So an app that answers at once has
 * answered before the parser reads the next request. If a connection did not come through preforkd, its events go to the app
 * unchanged. `released` is called after the app has got a connection that speaks another protocol from now on.
 */
export function heedEvents(
  server: Server,
  connections: HttpConnections,
  released?: Released,
): void {
  const take: Meaning<[IncomingMessage, ServerResponse]> = (give, request, response) => {
    const connection = connectionOf(request.socket)
    if (connection !== undefined) connection.take(request, response, give)
    // A request of HTTP/2 has its slot already.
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
    // A program may emit events of these names for something else, if its server does not have them.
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
 * Node.js would end the connection. But the next request may have arrived during a long turn and not been read yet, and a proxy has
 * more time.
 */
function timeout(give: Give, socket: Socket): boolean {
  const connection = connectionOf(socket)
  // The app is not to blame for the wait. The time begins again when the request starts.
  if (connection?.state === 'waits') return true
  if (connection?.idleSince === undefined) return give()
  if (!connection.isKept) connection.endIfIdle()
  return true
}

/** A program's `requestTimeout` is checked by Node.js, which does not know that a request has waited. */
function clientError(give: Give, error: NodeJS.ErrnoException, socket: Socket): boolean {
  const isTimeout = error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
  return (isTimeout && connectionOf(socket)?.wait?.postponeTimeout(give) === true) || give()
}

/** A client turns out to speak HTTP/2, and each stream is a request. Node.js then emits `request` for it. */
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

/** From now on, these events of a server mean something. The server's listeners may change at any time. */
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
