/** Decides for each request whether this kid serves it, or the kid that owns its session. */

import type { EventEmitter } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import type { KidProcess } from '../../../kid/lifecycle/kid-process.js'
import { type Slot, slotOf } from '../../../kid/runtime/contract.js'
import type { Relay, RequestRouter, RequestSource } from '../../http/request-router.js'
import { BodyCopy } from './body-copy.js'
import { type Exchange, SessionDrain } from './drain.js'
import { acknowledgeRequest, RequestRelay, UpgradeRelay } from './http1-relay.js'
import { acknowledgeStream, refuseStream, relayStream } from './http2-relay.js'
import {
  findSessions,
  isEngineIo,
  isEngineIoHandshake,
  mayOpenSession,
  type RequestHead,
  type Session,
  waitsForEvents,
} from './protocols.js'
import { type ResponseObserver, watchResponse } from './response-watch.js'
import { noOwners, type Owners, type Sessions } from './sessions.js'
import { type RelayTarget, TunnelPool } from './tunnels.js'

/** MCP over SSE sends all results on the stream that opened the session, so let calls finish. */
const sseGraceMs = 5_000
/** An app has few MCP endpoints, but their paths may contain client input. */
const maxMcpPaths = 64
/** One cause may fail thousands of requests. */
const failureLogIntervalMs = 1_000

/** A request, and the result of looking up its sessions. */
interface Route {
  readonly head: RequestHead
  /** As the client sent it. Routers change `request.url`. */
  readonly url: string
  readonly source: RequestSource
  readonly sessions: readonly Session[]
  readonly isInTunnel: boolean
  /** Whether this kid owns one of the sessions. */
  readonly isOwn: boolean
  /** The kids to try before this one. */
  readonly owners: Owners
  /** Set while a drain would have to know about the request. */
  exchange: Exchange | undefined
}

export class SessionRouter implements RequestRouter {
  readonly #kid: KidProcess
  readonly #sessions: Sessions
  /** The name of the session cookie, if there is one. */
  readonly #cookie: string | undefined
  /** The paths at which a POST has created an MCP session. */
  readonly #mcpPaths = new Set<string>()
  /** Tunnels on which the other kid copies bytes, and so expects no further acknowledgement. */
  readonly #upgradedTunnels = new WeakSet<Socket>()
  readonly #drain: SessionDrain
  readonly #nextLogAt = { info: 0, warn: 0 }

  constructor(kid: KidProcess, sessions: Sessions) {
    this.#kid = kid
    this.#sessions = sessions
    this.#drain = new SessionDrain(kid, () => sessions.tunnels?.close())
    this.#cookie = /^cookie:(.+)/.exec(kid.inheritance.settings.sticky ?? '')?.[1]
  }

  routeRequest(
    request: IncomingMessage,
    response: ServerResponse,
    source: RequestSource,
  ): Relay | undefined {
    const route = this.#findRoute(request, source)
    if (route === undefined) return undefined
    if (route.isInTunnel && !this.#admitHttp1(route)) return () => source.socket.destroy()
    // A pipelined response has no socket yet. Its request must not hold a slot behind a relayed one.
    const mustWait = response.socket === null && TunnelPool.exists(source.socket)
    if (route.owners.length === 0 && !mustWait) return this.#serveHere(route, response)
    return this.#relayRequest(route, request, response)
  }

  routeUpgrade(request: IncomingMessage, head: Buffer, source: RequestSource): Relay | undefined {
    const route = this.#findRoute(request, source)
    const { socket } = source
    if (route?.isInTunnel) {
      if (!this.#admitHttp1(route)) return () => socket.destroy()
      this.#upgradedTunnels.add(socket)
    }
    // A WebSocket that names no session is complete in itself.
    if (route === undefined || route.owners.length === 0 || route.sessions.length === 0)
      return undefined
    return (serveHere) => {
      // Retiring this kid would close a connection whose messages it does not see.
      const release = this.#sessions.recentUse.hold()
      socket.once('close', release)
      const target = this.#createTarget(route, socket, true, serveHere)
      new UpgradeRelay(request, head, target).start()
    }
  }

  routeStream(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    source: RequestSource,
  ): Relay | undefined {
    const head = { method: headers[':method'], url: headers[':path'], headers }
    const route = head.method === 'CONNECT' ? undefined : this.#findRoute(head, source)
    if (route === undefined) return undefined
    if (route.isInTunnel) {
      if (!this.#acceptsFromTunnel(route)) return () => refuseStream(stream)
      acknowledgeStream(stream)
    }
    if (route.owners.length === 0) return this.#serveHere(route, stream)
    return (serveHere) => {
      const target = this.#createTarget(route, stream, waitsForEvents(head), () => {
        this.#serveHere(route, stream)
        serveHere()
      })
      relayStream(stream, headers, target)
    }
  }

  /** Undefined for warm-up requests, and in a program that forks. */
  #findRoute(head: RequestHead, source: RequestSource): Route | undefined {
    const { isUp, isInUnit, inheritance } = this.#kid
    if (!isUp || isInUnit) return undefined
    const sessions = findSessions(head, this.#cookie)
    const isInTunnel = slotOf(source.kid)?.isAdopted === true
    let owners = sessions.length > 0 ? this.#sessions.findOwners(sessions) : noOwners
    const isOwn = owners.length > 0 && owners.at(-1) === inheritance.number
    // A request is relayed at most once.
    if (isInTunnel) owners = noOwners
    else if (isOwn) owners = owners.slice(0, -1)
    else if (sessions.length === 0 && this.#mustPassOn(head)) owners = this.#sessions.findPeers()
    const { url = '' } = head
    return { head, url, source, sessions, isInTunnel, isOwn, owners, exchange: undefined }
  }

  /**
   * Whether the request would create a session in a draining kid. Such a kid accepts nothing, but a
   * proxy still has keep-alive connections to it.
   */
  #mustPassOn(head: RequestHead): boolean {
    if (!this.#kid.drain.hasStarted || this.#kid.drain.isStopping) return false
    if (head.method === 'POST') return this.#mcpPaths.has(pathOf(head.url ?? ''))
    return isEngineIoHandshake(head)
  }

  #acceptsFromTunnel({ sessions }: Route): boolean {
    if (this.#sessions.tunnels?.isClosed) return false
    return sessions.length > 0 || !this.#kid.drain.hasStarted
  }

  /** Acknowledges a request in an HTTP/1 tunnel. Returns false if it must not be served. */
  #admitHttp1(route: Route): boolean {
    const { socket } = route.source
    // The app has declined an Upgrade, so the tunnel is now the client's own connection.
    if (this.#upgradedTunnels.has(socket)) return true
    return this.#acceptsFromTunnel(route) && acknowledgeRequest(socket)
  }

  /** Prepares a request for this kid's app. */
  #serveHere(route: Route, response: ServerResponse | ServerHttp2Stream): undefined {
    if (route.isInTunnel) this.#trackLocal(route, response)
    if (route.isOwn && waitsForEvents(route.head)) this.#markStream(route, response)
    // Most requests end here. Watching a response costs about 1% of the smallest request.
    if (this.#cookie !== undefined || route.isOwn || mayOpenSession(route.head))
      watchResponse(response, route.head, this.#cookie, this.#responseObserver, route)
    return undefined
  }

  readonly #responseObserver: ResponseObserver<Route> = {
    onSession: (route, response, session) => {
      const { protocol, id } = session
      // An app may echo an id that the client has made up.
      if (route.sessions.some((each) => each.protocol === protocol && each.id === id)) return
      if (!this.#sessions.claim(session)) return
      if (protocol === 'MCP over SSE') this.#markStream(route, response).graceMs = sseGraceMs
      if (protocol === 'MCP' && this.#mcpPaths.size < maxMcpPaths)
        this.#mcpPaths.add(pathOf(route.url))
    },
    onEventStream: (route, response) => {
      if (route.isOwn) this.#markStream(route, response)
    },
  }

  #markStream(route: Route, response: EventEmitter): Exchange {
    const exchange = route.exchange ?? this.#trackLocal(route, response)
    if (exchange.isStream) return exchange
    exchange.isStream = true
    // Where slots are a limit, waiting clients would take them all from the requests that they wait
    // for. Elsewhere they tell the parent which kid has the fewest sessions.
    exchange.hasSlot = this.#kid.inheritance.isUnbounded
    route.source.markStream(!exchange.hasSlot)
    return exchange
  }

  #trackLocal(route: Route, response: EventEmitter): Exchange {
    route.exchange = this.#track(route, response, false).exchange
    return route.exchange
  }

  #relayRequest(route: Route, request: IncomingMessage, response: ServerResponse): Relay {
    const pool = TunnelPool.of(route.source.socket)
    let body = BodyCopy.of(request)
    return (serveHere) => {
      const start = () => {
        if (body?.hasHiddenLength && request.complete && request.readableLength === 0) {
          body.stop()
          body = undefined
        }
        const target = this.#createTarget(route, response, waitsForEvents(request), () => {
          body?.stop()
          this.#serveHere(route, response)
          serveHere()
        })
        new RequestRelay(response, body, target, pool).start()
      }
      // One at a time, so that a client cannot open a tunnel for each pipelined request. Node.js
      // flushes the response right after this event, so it must not end within it.
      if (response.socket === null) response.once('socket', () => process.nextTick(start))
      // By then, a request without a body is complete.
      else if (body?.hasHiddenLength) process.nextTick(start)
      else start()
    }
  }

  /** Starts tracking a relayed request, until `closer` closes or the request is served here. */
  #createTarget(
    route: Route,
    closer: EventEmitter,
    isStream: boolean,
    serveHere: () => void,
  ): RelayTarget {
    const { exchange, untrack } = this.#track(route, closer, true)
    const { head, source, owners, sessions } = route
    const markStream = () => {
      exchange.isStream = true
      this.#sessions.recentUse.touch()
    }
    if (isStream) markStream()
    return {
      source,
      owners,
      connect: (kid) => this.#sessions.connect(kid),
      // For a cookie, this kid's app would start a new session instead of reporting an unknown one.
      isRepeatable: waitsForEvents(head) && sessions[0]?.protocol !== 'cookie',
      onEventStream: () => {
        if (head.method === 'GET') markStream()
      },
      onFailure: (level, reason) => this.#logFailure(level, reason),
      serveHere: () => {
        untrack()
        serveHere()
      },
    }
  }

  #logFailure(level: 'info' | 'warn', reason: string): void {
    const now = performance.now()
    if (now < this.#nextLogAt[level]) return
    this.#nextLogAt[level] = now + failureLogIntervalMs
    this.#kid.handle.log[level](
      { event: 'preforkd.sticky.relay_failed' },
      `relaying a request of a session failed: ${reason}`,
    )
  }

  #track({ source, head }: Route, closer: EventEmitter, isRelayed: boolean) {
    const exchange: Exchange = {
      isLongPoll: isEngineIo(head) && head.headers.upgrade === undefined,
      isStream: false,
      hasSlot: !isRelayed,
      graceMs: 0,
      isLate: this.#kid.drain.hasStarted,
    }
    const untrack = this.#drain.track(slotOf(source.kid) as Slot, exchange)
    closer.on('close', untrack)
    return { exchange, untrack }
  }
}

function pathOf(url: string): string {
  return url.split('?', 1)[0] as string
}
