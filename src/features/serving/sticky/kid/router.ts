/** Decides for each request whether this kid serves it, or the kid that owns its session. */

import type { EventEmitter } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import type { Socket } from 'node:net'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { type Slot, slotOf } from '../../../../kid/runtime/contract.js'
import { bindToOwnContext, runOnEmptyStack } from '../../../../kid/runtime/handler/fresh-context.js'
import type { Relay, RequestRouter, RequestSource } from '../../http/request-router.js'
import type { RequestHead } from '../../http/response-kind.js'
import { BodyCopy } from './body-copy.js'
import { SessionDrain, type SessionRequest } from './drain.js'
import { acknowledgeRequest, RequestRelay, UpgradeRelay } from './http1-relay.js'
import {
  findSessions,
  isEngineIo,
  isEngineIoHandshake,
  isLongPollOrStream,
  isSessionless,
  mayOpenSession,
  type Session,
} from './protocols.js'
import { type ResponseObserver, watchResponse } from './response-watch.js'
import { noOwners, type OwnerKids, type SessionRegistry } from './sessions.js'
import { frameUnboundedBody } from './tunnel-framing.js'
import { type RelayTarget, TunnelPool } from './tunnels.js'

/** MCP over SSE sends all results on the stream that opened the session, so let calls finish. */
const sseGraceMs = 5_000
/** An app has few MCP endpoints, but their paths may contain client input. */
const maxMcpPaths = 64
/** One cause may fail thousands of requests. */
const failureLogIntervalMs = 1_000

/** A request, and the result of looking up its sessions. */
interface SessionRoute {
  readonly head: RequestHead
  /** As the client sent it. Routers change `request.url`. */
  readonly url: string
  readonly source: RequestSource
  readonly sessions: readonly Session[]
  readonly isInTunnel: boolean
  /** Whether this kid owns one of the sessions. */
  readonly isOwnedLocally: boolean
  /** The kids to try before this one. */
  readonly ownerKids: OwnerKids
  /** Set while a drain would have to know about the request. */
  trackedRequest: SessionRequest | undefined
}

export class SessionRouter implements RequestRouter {
  readonly #kid: KidProcess
  readonly #sessions: SessionRegistry
  /** The name of the session cookie, if there is one. */
  readonly #cookieName: string | undefined
  /** The paths at which a POST has created an MCP session. */
  readonly #mcpPaths = new Set<string>()
  /** Tunnels on which the other kid copies bytes, and so expects no further acknowledgement. */
  readonly #upgradedTunnels = new WeakSet<Socket>()
  readonly #drain: SessionDrain
  readonly #nextLogAt = { info: 0, warn: 0 }
  #http2Relay: typeof import('./http2-relay.js') | undefined

  constructor(kid: KidProcess, sessions: SessionRegistry) {
    this.#kid = kid
    this.#sessions = sessions
    this.#drain = new SessionDrain(kid, () => sessions.tunnels?.close())
    this.#cookieName = /^cookie:(.+)/.exec(kid.startupInfo.settings.sticky ?? '')?.[1]
  }

  /** Call it for an HTTP/2 server. In the bundle, it completes before the next I/O event. */
  async loadHttp2Relay(): Promise<void> {
    this.#http2Relay = await import('./http2-relay.js')
  }

  routeRequest(
    request: IncomingMessage,
    response: ServerResponse,
    source: RequestSource,
  ): Relay | undefined {
    if (this.#isOrdinary(request, response, source)) return undefined
    const route = this.#findRoute(request, source)
    if (route === undefined) return undefined
    if (route.isInTunnel && !this.#acknowledgeHttp1(route)) return () => source.socket.destroy()
    if (route.isInTunnel) this.#prepareTunnelResponse(response, source)
    // A pipelined response has no socket yet. Its request must not hold a slot behind a relayed
    // one.
    const mustWait = response.socket === null && TunnelPool.existsForClient(source.socket)
    if (route.ownerKids.length === 0 && !mustWait) return this.#serveLocally(route, response)
    return this.#relayRequest(route, request, response)
  }

  routeUpgrade(request: IncomingMessage, head: Buffer, source: RequestSource): Relay | undefined {
    const route = this.#findRoute(request, source)
    const { socket } = source
    if (route?.isInTunnel) {
      if (!this.#acknowledgeHttp1(route)) return () => socket.destroy()
      this.#upgradedTunnels.add(socket)
      source.hasRelayTimeout = false
    }
    // A WebSocket that names no session is complete in itself.
    if (route === undefined || route.ownerKids.length === 0 || route.sessions.length === 0)
      return undefined
    return (serveHere) => {
      // Retiring this kid would close a connection whose messages it does not see.
      const release = this.#sessions.usageTracker.holdInUse()
      socket.once('close', release)
      const target = this.#createRelayTarget(route, socket, true, bindToOwnContext(serveHere))
      runOnEmptyStack(() => new UpgradeRelay(request, head, target).start())
    }
  }

  routeStream(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    source: RequestSource,
  ): Relay | undefined {
    if (this.#http2Relay === undefined) return undefined
    const { acknowledgeStream, refuseStream, relayStream } = this.#http2Relay
    const head = { method: headers[':method'], url: headers[':path'], headers }
    const route = head.method === 'CONNECT' ? undefined : this.#findRoute(head, source)
    if (route === undefined) return undefined
    if (route.isInTunnel) {
      if (!this.#acceptsFromTunnel(route)) return () => refuseStream(stream)
      acknowledgeStream(stream)
    }
    if (route.ownerKids.length === 0) return this.#serveLocally(route, stream)
    return (serveHere) => {
      const serveLocally = bindToOwnContext(() => {
        this.#serveLocally(route, stream)
        serveHere()
      })
      const target = this.#createRelayTarget(route, stream, isLongPollOrStream(head), serveLocally)
      relayStream(stream, headers, target)
    }
  }

  /** Whether a request has nothing to do with sessions, and so needs no route. */
  #isOrdinary(request: IncomingMessage, response: ServerResponse, source: RequestSource): boolean {
    return (
      this.#cookieName === undefined &&
      response.socket !== null &&
      isSessionless(request) &&
      // Before its first session, a kid has no tunnels to adopt a connection from.
      (this.#sessions.tunnels === undefined || slotOf(source.kid)?.isAdopted !== true)
    )
  }

  /** Undefined for warm-up requests, and in an app that forks. */
  #findRoute(head: RequestHead, source: RequestSource): SessionRoute | undefined {
    const { isUp, isInClusterUnit, startupInfo } = this.#kid
    if (!isUp || isInClusterUnit) return undefined
    const sessions = findSessions(head, this.#cookieName)
    const isInTunnel = slotOf(source.kid)?.isAdopted === true
    let ownerKids = sessions.length > 0 ? this.#sessions.findOwners(sessions) : noOwners
    const isOwnedLocally = ownerKids.length > 0 && ownerKids.at(-1) === startupInfo.number
    // A request is relayed at most once.
    if (isInTunnel) ownerKids = noOwners
    else if (isOwnedLocally) ownerKids = ownerKids.slice(0, -1)
    else if (sessions.length === 0 && this.#mustRelay(head))
      ownerKids = this.#sessions.findPeerKids()
    const { url = '' } = head
    return {
      head,
      url,
      source,
      sessions,
      isInTunnel,
      isOwnedLocally,
      ownerKids,
      trackedRequest: undefined,
    }
  }

  /**
   * Whether the request would create a session in a draining kid. Such a kid accepts nothing, but a
   * proxy still has keep-alive connections to it.
   */
  #mustRelay(head: RequestHead): boolean {
    if (!this.#kid.drain.hasStarted || this.#kid.drain.isStopping) return false
    if (head.method === 'POST') return this.#mcpPaths.has(pathOf(head.url ?? ''))
    return isEngineIoHandshake(head)
  }

  #acceptsFromTunnel({ sessions }: SessionRoute): boolean {
    if (this.#sessions.tunnels?.isClosed) return false
    return sessions.length > 0 || !this.#kid.drain.hasStarted
  }

  /** Acknowledges a request in an HTTP/1 tunnel. Returns false if it must not be served. */
  #acknowledgeHttp1(route: SessionRoute): boolean {
    const { socket } = route.source
    // The app has declined an Upgrade, so the tunnel is now the client's own connection.
    if (this.#upgradedTunnels.has(socket)) return true
    return this.#acceptsFromTunnel(route) && acknowledgeRequest(socket)
  }

  #prepareTunnelResponse(response: ServerResponse, source: RequestSource): void {
    if (this.#upgradedTunnels.has(source.socket)) return
    source.hasRelayTimeout = true
    frameUnboundedBody(response)
  }

  /** Prepares a request for this kid's app. */
  #serveLocally(route: SessionRoute, response: ServerResponse | ServerHttp2Stream): undefined {
    if (route.isInTunnel) this.#trackLocalRequest(route, response)
    if (route.isOwnedLocally && isLongPollOrStream(route.head)) this.#markStream(route, response)
    // Watching a response costs about 1% of the smallest request.
    if (this.#cookieName !== undefined || route.isOwnedLocally || mayOpenSession(route.head))
      watchResponse(response, route.head, this.#cookieName, this.#responseObserver, route)
    return undefined
  }

  readonly #responseObserver: ResponseObserver<SessionRoute> = {
    onSession: (route, response, session) => {
      const { protocol, id } = session
      // An app may echo an id that the client has made up.
      if (route.sessions.some((each) => each.protocol === protocol && each.id === id)) return
      if (!this.#sessions.claimSession(session)) return
      if (protocol === 'MCP over SSE') this.#markStream(route, response).graceMs = sseGraceMs
      if (protocol === 'MCP' && this.#mcpPaths.size < maxMcpPaths)
        this.#mcpPaths.add(pathOf(route.url))
    },
    onEventStream: (route, response) => {
      if (route.isOwnedLocally) this.#markStream(route, response)
    },
  }

  #markStream(route: SessionRoute, response: EventEmitter): SessionRequest {
    const exchange = route.trackedRequest ?? this.#trackLocalRequest(route, response)
    if (exchange.isStream) return exchange
    exchange.isStream = true
    // Where slots are a limit, waiting clients would take them all from the requests that they wait
    // for. Elsewhere they tell the parent which kid has the fewest sessions.
    exchange.hasSlot = this.#kid.startupInfo.isUnbounded
    route.source.markStream(!exchange.hasSlot)
    return exchange
  }

  #trackLocalRequest(route: SessionRoute, response: EventEmitter): SessionRequest {
    route.trackedRequest = this.#trackRequest(route, response, false).exchange
    return route.trackedRequest
  }

  #relayRequest(route: SessionRoute, request: IncomingMessage, response: ServerResponse): Relay {
    const pool = TunnelPool.forClient(route.source.socket)
    let body = BodyCopy.forRequest(request)
    return (serveHere) => {
      // A proxy's connection carries many users. This may be called by a tunnel that an earlier
      // request has opened, or by the response before this one.
      const serveLocally = bindToOwnContext(() => {
        body?.stop()
        this.#serveLocally(route, response)
        serveHere()
      })
      const start = () => {
        // By now, a request without a body is complete.
        if (body?.hasHiddenLength && request.complete && request.readableLength === 0) {
          body.stop()
          body = undefined
        }
        const target = this.#createRelayTarget(
          route,
          response,
          isLongPollOrStream(request),
          serveLocally,
        )
        new RequestRelay(response, body, target, pool).start()
      }
      // One at a time, so that a client cannot open a tunnel for each pipelined request. Node.js
      // flushes the response right after this event, so it must not end within it.
      if (response.socket === null) response.once('socket', () => runOnEmptyStack(start))
      else runOnEmptyStack(start)
    }
  }

  /** Starts tracking a relayed request, until `closer` closes or the request is served here. */
  #createRelayTarget(
    route: SessionRoute,
    closer: EventEmitter,
    isStream: boolean,
    serveHere: () => void,
  ): RelayTarget {
    const { exchange, untrack } = this.#trackRequest(route, closer, true)
    const { head, source, ownerKids, sessions } = route
    const markStream = () => {
      exchange.isStream = true
      this.#sessions.usageTracker.recordRequest()
    }
    if (isStream) markStream()
    return {
      source,
      ownerKids,
      connect: (kid) => this.#sessions.connect(kid),
      // For a cookie, this kid's app would start a new session instead of reporting an unknown one.
      isSafeToRetry: isLongPollOrStream(head) && sessions[0]?.protocol !== 'cookie',
      onEventStream: () => {
        if (head.method === 'GET') markStream()
      },
      onFailure: (level, reason) => this.#logFailure(level, reason),
      serveLocally: () => {
        untrack()
        // A relay gives up in a timer, or when its tunnel closes.
        this.#kid.loop.deferStarts(serveHere)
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

  #trackRequest({ source, head }: SessionRoute, closer: EventEmitter, isRelayed: boolean) {
    const exchange: SessionRequest = {
      isLongPoll: isEngineIo(head) && head.headers.upgrade === undefined,
      isRelayedUpgrade: closer === source.socket,
      isStream: false,
      hasSlot: !isRelayed,
      graceMs: 0,
      arrivedDuringDrain: this.#kid.drain.hasStarted,
    }
    const untrack = this.#drain.trackRequest(slotOf(source.kid) as Slot, exchange)
    closer.on('close', untrack)
    return { exchange, untrack }
  }
}

function pathOf(url: string): string {
  return url.split('?', 1)[0] as string
}
