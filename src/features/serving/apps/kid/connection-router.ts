/** Passes a kid's connections to the servers of its app. */

import { EventEmitter, once } from 'node:events'
import type { Server as HttpServer } from 'node:http'
import type { Server, Socket } from 'node:net'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { type ServedConnection, slotOf } from '../../../../kid/runtime/contract.js'
import type { Handler, Kid, KidListener } from '../../../../kid/runtime/handler/handler.js'
import { runAtPollEnd } from '../../../../kid/runtime/loop/poll-end.js'
import { drainGraceMs } from '../../../../options/request-limits.js'
import { type HttpLimits, resolveHttpLimits } from '../../http/limits/limits.js'
import { attachServer } from '../../http/server/attach.js'
import { serverHooks } from '../../http/server/server-hooks.js'
import { isHttpServer, isTlsServer } from '../../http/server/server-kinds.js'
import type { ConnectionSocket } from '../../sockets/connection-socket.js'
import { createDebugLogger, type HandlerConfig } from '../../sockets/socket-connection.js'
import { suspendReading } from '../../sockets/suspend-reading.js'
import { AppConnection } from './app-connection.js'
import { publishSocketDiagnostics } from './diagnostics-channels.js'
import type { ListenerAddress } from './listener-claims.js'
import type { ListeningServer, ServerInterceptor } from './servers.js'

/** How long to wait for a new `listen()` after the app closes a server. */
const relistenTimeoutMs = 300

/** Disables a timeout. */
const noTimeout = Number.POSITIVE_INFINITY

/** Knows which of the app's servers has each listener. */
export class ConnectionRouter {
  readonly #kid: KidProcess
  readonly #settings: KidProcess['startupInfo']['settings']
  readonly #serverInterceptor: ServerInterceptor
  /** The server for each listener number. */
  readonly #serverByListener = new Map<number, ListeningServer>()
  readonly #attachedServers = new WeakMap<Server, ReturnType<typeof attachServer>>()
  /** Set once the kid's features are attached. */
  #handlerConfig: HandlerConfig | undefined
  /** Any number of connections may be waiting for the next `listen()`. */
  readonly #events = new EventEmitter<{ listens: [] }>().setMaxListeners(0)

  constructor(kid: KidProcess, serverInterceptor: ServerInterceptor) {
    this.#kid = kid
    this.#settings = kid.startupInfo.settings
    this.#serverInterceptor = serverInterceptor
  }

  /** Whether the app listens on any shared listener. */
  get hasServers(): boolean {
    return this.#serverByListener.size > 0
  }

  /** The listeners that have a server. */
  get claimedListeners(): ListenerAddress[] {
    return [...this.#serverByListener.values()].flatMap(({ listeners }) => listeners)
  }

  /** Attaches the kid's features, also to the servers that listen already. */
  async start(): Promise<void> {
    const handler: Handler = (socket, kid) => this.#passToServer(socket as ConnectionSocket, kid)
    const { logLevel, tcpKeepAlive, connectionTimeout, killedAfter } = this.#settings
    this.#handlerConfig = {
      handler: await this.#kid.wrapWithFeatures(handler),
      logDebug: createDebugLogger(logLevel),
      tcpKeepAlive,
      hasConnectionTimeout: (connectionTimeout ?? killedAfter) !== undefined,
    }
    for (const { server } of this.#serverByListener.values()) this.#prepareServer(server)
  }

  addServer(listeningServer: ListeningServer): void {
    const { server, listeners } = listeningServer
    for (const { number } of listeners) this.#serverByListener.set(number, listeningServer)
    if (this.#handlerConfig !== undefined) this.#prepareServer(server)
    this.#events.emit('listens')
  }

  removeServer({ listeners }: ListeningServer): void {
    for (const { number } of listeners) this.#serverByListener.delete(number)
  }

  /** Wraps an accepted descriptor in a connection. */
  createConnection(fd: number, kid: Kid): ServedConnection {
    const server = this.serverForListener(kid.listener)?.server
    return new AppConnection(fd, kid, this.#handlerConfig as HandlerConfig, server)
  }

  /**
   * Finds the server for a listener, falling back to another address with the same port. A bare
   * port opens 127.0.0.1 and ::1, and clients of `localhost` try both.
   */
  serverForListener({ number, address }: KidListener): ListeningServer | undefined {
    const exactServer = this.#serverByListener.get(number)
    if (exactServer !== undefined || address.startsWith('unix:')) return exactServer
    const port = Number(address.slice(address.lastIndexOf(':') + 1))
    const allServers = [...this.#serverByListener.values()]
    return allServers.find(({ listeners }) => listeners.some((listener) => listener.port === port))
  }

  /** Resolves with true when the app listens again, or with false after a timeout. */
  waitForRelisten(): Promise<boolean> {
    const signal = AbortSignal.timeout(relistenTimeoutMs)
    return once(this.#events, 'listens', { signal }).then(
      () => true,
      () => false,
    )
  }

  /**
   * Passes a connection to its server. If there is none, waits briefly for the app to listen
   * again.
   */
  #passToServer(socket: ConnectionSocket, kid: Kid): unknown {
    const listeningServer = this.serverForListener(kid.listener)
    if (listeningServer !== undefined)
      return this.#emitConnection(socket, kid, listeningServer.server)
    return this.#passToNextServer(socket, kid)
  }

  async #passToNextServer(socket: ConnectionSocket, kid: Kid): Promise<unknown> {
    // Buffered input would precede the immediates of the app's listener.
    const resumeReading = suspendReading(socket)
    if (!(await this.waitForRelisten())) return void socket.destroy()
    await new Promise<void>(runAtPollEnd)
    resumeReading()
    // The next server may be closed again at once, because many apps probe a port first.
    return this.#passToServer(socket, kid)
  }

  #emitConnection(socket: ConnectionSocket, kid: Kid, server: Server): void {
    const attached = this.#attachedServers.get(server)
    if (!this.#serverInterceptor.admitConnection(server, socket, attached)) return
    if (attached !== undefined) attached.serveConnection(socket, kid)
    else {
      const slot = slotOf(kid)
      // With connectionTimeout, a connection keeps its slot so that the timeout applies.
      const allowParking = this.#settings.connectionTimeout === undefined && !isTlsServer(server)
      if (slot !== undefined && allowParking) (socket.owner as AppConnection).allowParking(slot)
      server.emit('connection', socket)
    }
    publishSocketDiagnostics(socket)
  }

  /** Our timeouts are off, because Node.js enforces those of the app's own server. */
  get #httpLimits(): HttpLimits {
    return {
      ...resolveHttpLimits({
        headersTimeout: noTimeout,
        requestTimeout: noTimeout,
        sendTimeout: noTimeout,
      }),
      drainGrace: drainGraceMs(this.#settings),
    }
  }

  #prepareServer(server: Server): void {
    if (this.#attachedServers.has(server)) return
    const isHttp = isHttpServer(server)
    if (isHttp) {
      this.#attachedServers.set(
        server,
        attachServer(server, this.#httpLimits, true, detachUpgradedSocket),
      )
    }
    for (const hook of serverHooks) hook(server as HttpServer, isHttp)
  }
}

/**
 * WebSockets and similar connections are long-lived, so they release their slot. The app closes
 * them itself on SIGTERM.
 */
function detachUpgradedSocket(socket: Socket, kid: Kid): void {
  try {
    kid.detach(socket, { status: () => 'upgraded', terminate: () => {} })
  } catch {
    // The kid has reached maxDetached, or the socket has just closed. The connection keeps its
    // slot.
  }
}
