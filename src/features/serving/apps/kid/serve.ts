/** Serves a kid's connections with the servers that the app creates itself (option `app`). */

import { EventEmitter, once } from 'node:events'
import type { Server as HttpServer } from 'node:http'
import type { Server, Socket } from 'node:net'
import type { KidService } from '../../../../kid/lifecycle/feature.js'
import type { KidProcess } from '../../../../kid/lifecycle/kid-process.js'
import { exitWithStartupError } from '../../../../kid/lifecycle/startup.js'
import { type ServedConnection, slotOf } from '../../../../kid/runtime/contract.js'
import { allowAsyncErrorHandlers } from '../../../../kid/runtime/handler/app-errors.js'
import type {
  Handler,
  Kid,
  KidListener,
  LoadedModule,
} from '../../../../kid/runtime/handler/handler.js'
import { writeLogLine } from '../../../../kid/runtime/handler/log.js'
import { requestLimits } from '../../../../options/request-limits.js'
import { exportDescriptions } from '../../../../options/serve-target.js'
import { detectProtocol } from '../../handlers/load.js'
import type { ConnectionSocket } from '../../handlers/sockets/connection-socket.js'
import { createDebugLogger, type HandlerConfig } from '../../handlers/sockets/socket-connection.js'
import { type HttpLimits, resolveHttpLimits } from '../../http/limits/limits.js'
import { attachServer } from '../../http/server/attach.js'
import { serverHooks } from '../../http/server/server-hooks.js'
import { httpKindOf, isHttpServer, isTlsServer } from '../../http/server/server-kinds.js'
import type { InheritedListener } from '../unit/kid/member.js'
import { UnitPrimary } from '../unit/kid/primary.js'
import { UnitWorker } from '../unit/kid/worker.js'
import { AppConnection } from './app-connection.js'
import { exitWhenIdle, watchOutboundConnects } from './clientless-app.js'
import { type ClusterRole, EmulatedCluster } from './cluster.js'
import { publishSocketDiagnostics } from './diagnostics-channels.js'
import type { ListenerClaims } from './listener-claims.js'
import { PendingWork, untrackedAppWork } from './pending-work/work.js'
import { importApp, listenForExportedApp } from './serve-export.js'
import { type ListeningServer, type ServerEvents, ServerInterceptor } from './servers.js'
import { shareFixedUdpPorts } from './shared-udp-ports.js'
import { shareTicketKeys } from './tls-ticket-keys.js'

/** How long to wait for a first `listen()` after the app's module has been evaluated. */
const firstListenTimeoutMs = 1_000

/** How long to wait for a new `listen()` after the app closes a server. */
const relistenTimeoutMs = 300

/** Disables a timeout. */
const noTimeout = Number.POSITIVE_INFINITY

/**
 * The app whose servers get this kid's connections. One per process, created before the app
 * runs.
 */
export class AppRuntime {
  /** The emulated node:cluster; undefined in a worker of the real one. */
  readonly #cluster: EmulatedCluster | undefined
  readonly #primary: UnitPrimary | undefined
  readonly #worker: UnitWorker | undefined
  /**
   * The app's progress. `complete`: it listens on all expected addresses, or the wait for them
   * has timed out.
   */
  readonly #startupEvents = new EventEmitter<Record<'listens' | 'complete' | 'ready', []>>()
  /** The app's exports, if they are served instead of its own server. */
  #exportedModule: LoadedModule | undefined
  readonly #kid: KidProcess
  readonly #settings: KidProcess['startupInfo']['settings']
  readonly #listenerClaims: ListenerClaims
  readonly #role: ClusterRole
  readonly #serverInterceptor: ServerInterceptor
  /** The server for each listener number. */
  readonly #serverByListener = new Map<number, ListeningServer>()
  /** The ports on which the app has listened. */
  readonly #listeningPorts = new Set<number>()
  readonly #attachedServers = new WeakMap<Server, ReturnType<typeof attachServer>>()
  /** Set once the kid's features are attached. */
  #handlerConfig: HandlerConfig | undefined
  readonly #pendingWork: PendingWork | undefined
  #isUp = false
  /** True after the first connection. */
  #hasServedConnection = false
  #hasForked = false
  #hasWarnedAboutListen = false
  readonly #readyEvent = once(this.#startupEvents, 'ready')
  /** Settles when all servers so far have the shared TLS ticket keys. */
  #ticketKeysShared: Promise<unknown> = Promise.resolve()
  #listenTimer: NodeJS.Timeout | undefined
  /** Set only for an app without clients. */
  readonly #isConnectPending: (() => boolean) | undefined

  /** Patches `net.Server` for this process. */
  constructor(
    ownKid: KidProcess,
    listenerClaims: ListenerClaims,
    role: ClusterRole,
    inheritedListeners: readonly InheritedListener[],
  ) {
    this.#kid = ownKid
    this.#settings = ownKid.startupInfo.settings
    this.#listenerClaims = listenerClaims
    this.#role = role
    allowAsyncErrorHandlers()
    if (this.#settings.waitForWork !== 'off')
      this.#pendingWork = new PendingWork(ownKid, this.#listeningPorts)
    this.#isConnectPending =
      this.#hasClients || this.#isScheduled ? undefined : watchOutboundConnects()
    // Any number of connections may be waiting for the next `listen()`.
    this.#startupEvents.setMaxListeners(0)
    const isWorker = this.#settings.primaryPid !== undefined
    const events: ServerEvents = {
      onListening: (listening) => this.#onListening(listening),
      onClosed: (listening) => this.#onServerClosed(listening),
      onUnsharedListen: (address, server, request) => {
        const worker = this.#worker
        // An exclusive server without a shared listener has no event, and nothing to drain.
        if (worker && !request.options?.exclusive)
          server.once('listening', () => worker.onListening(server, request))
        if (!this.#hasClients) return this.#warnAboutListen(address)
        // A port that is opened for a client, as in FTP, is meant to be private to this kid.
        if (this.#hasServedConnection || listenerClaims.opensListenersOnRequest) return
        const primaryHint = this.#hasForked
          ? '; a primary that forks gets a listener only if the port or path matches exactly, and is not up until it or a worker has one'
          : ''
        writeLogLine(
          'warn',
          'preforkd.listener.not_shared',
          `the program also listens on ${address}, which only one kid can open: add this address of the app to listen${primaryHint}`,
        )
      },
    }
    this.#serverInterceptor = new ServerInterceptor(listenerClaims, events, isWorker)
    if (isWorker) {
      shareFixedUdpPorts()
      this.#worker = new UnitWorker(
        ownKid,
        inheritedListeners,
        () => this.#serverInterceptor.sharedServers,
      )
      // Record the local port of each connection that the primary sends, so that it is not mistaken
      // for an outbound connection that awaits a response.
      this.#worker.onSentConnection((port) => this.#listeningPorts.add(port))
      return
    }
    this.#cluster = new EmulatedCluster(role, {
      onReady: () => {
        this.#primary?.onReady()
        this.#startupEvents.emit('ready')
      },
      onDisconnect: () => this.#drainIfUp(),
    })
    if (this.#settings.unitPipes === undefined) return
    this.#primary = new UnitPrimary(ownKid, inheritedListeners, () => this.#onFirstFork())
  }

  /**
   * Settles when the app listens on all expected addresses, or the wait for the rest times out.
   * With `waitReady`, also waits for `process.send('ready')`.
   */
  async waitUntilListening(): Promise<KidService> {
    await this.#setHandler((socket, kid) => this.#passToServer(socket as ConnectionSocket, kid))
    for (const { server } of this.#serverByListener.values()) this.#prepareServer(server)
    let startJob = () => {}
    if (this.#worker !== undefined) {
      // The unit as a whole waits for the ports and for 'ready'.
      await this.#worker.waitUntilLoaded(() => this.#serverByListener.size > 0)
      this.#startupEvents.emit('ready')
    } else if (this.#isScheduled) {
      startJob = exitWhenIdle(this.#kid, false, () => false)
    } else if (!this.#hasClients) {
      await importApp(process.argv[1] ?? '', this.#kid.importModule)
      // Under plain node, the workers that a primary has forked would keep it alive.
      startJob = exitWhenIdle(this.#kid, this.#isConnectPending?.() === true, () => this.#hasForked)
    } else if (this.#serverByListener.size === 0)
      this.#serveExportedApp().catch(exitWithStartupError)
    if (!this.#listenerClaims.hasClaimedAll && !this.#isInUnit) {
      if (this.#serverByListener.size > 0) this.#waitForMoreListenCalls()
      await once(this.#startupEvents, 'complete')
    }
    await this.#ticketKeysShared
    if (this.#settings.waitReady === 'on') await this.#readyEvent
    const { setup, teardown } = this.#exportedModule ?? {}
    return {
      serve: (fd, kid) => this.#serveConnection(fd, kid),
      httpKindOfListener: (listener) =>
        httpKindOf(this.#serverForListener(listener)?.server, listener, this.#settings),
      hooks: { setup, teardown },
      onKidUp: () => {
        this.#isUp = true
        this.#pendingWork?.onKidUp()
        startJob()
        this.#onServersChanged()
      },
      pendingWork: (isSignalled) => {
        if (isSignalled) return this.#pendingWork ?? untrackedAppWork
        // The timers of a primary without clients are not work that follows a response.
        return this.#isUp && (this.#hasServedConnection || !this.#hasForked)
          ? this.#pendingWork
          : undefined
      },
    }
  }

  get #isInUnit(): boolean {
    return this.#hasForked || this.#worker !== undefined
  }

  /** An app without clients is up as soon as its module has been evaluated. */
  get #hasClients(): boolean {
    return this.#settings.hasClients
  }

  /** A scheduled job is up before it runs, and exits as it would under `node`. */
  get #isScheduled(): boolean {
    return this.#settings.schedule !== undefined
  }

  /** Warns once that an app without clients listens after all. */
  #warnAboutListen(address: string): void {
    if (this.#hasWarnedAboutListen) return
    this.#hasWarnedAboutListen = true
    this.#kid.handle.log.warn(
      { event: 'preforkd.app.unexpected_listen' },
      `the program listens on ${address}, although listen is 'off': only this kid serves it, and each reload refuses its clients; if the app is a server, remove listen: 'off'`,
    )
  }

  async #setHandler(handler: Handler): Promise<void> {
    const { logLevel, tcpKeepAlive } = this.#settings
    this.#handlerConfig = {
      handler: await this.#kid.wrapWithFeatures(handler),
      halfOpen: 'on',
      logDebug: createDebugLogger(logLevel),
      tcpKeepAlive,
    }
  }

  /** The real node:cluster takes over. The parent decides when the unit is up. */
  #onFirstFork(): void {
    this.#hasForked = true
    this.#cluster?.endEmulation()
    clearTimeout(this.#listenTimer)
    if (!this.#listenerClaims.opensListenersOnRequest && !this.#settings.isTrial)
      this.#serverInterceptor.requireExactMatches(!this.#isUp)
    this.#onServersChanged()
    this.#startupEvents.emit('complete')
    this.#startupEvents.emit('ready')
  }

  /**
   * If the entry file exports a connection handler or an app instead of listening, serves that
   * export.
   */
  async #serveExportedApp(): Promise<void> {
    const [, path = ''] = process.argv
    // Node.js reports a failure of the app itself.
    const module = await importApp(path, this.#kid.importModule).catch(() => undefined)
    const defaultExport = module?.default
    const protocol = detectProtocol(defaultExport)
    if (protocol === undefined || this.#serverByListener.size > 0) return
    await new Promise((resolve) => {
      const timer = setTimeout(resolve, firstListenTimeoutMs)
      // Clear the timer, or it would count as pending work of the app.
      this.#startupEvents.once('complete', () => resolve(clearTimeout(timer)))
    })
    if (this.#serverByListener.size > 0 || this.#hasForked) return
    this.#exportedModule = module
    if (protocol === 'tcp') await this.#setHandler(defaultExport as Handler)
    await listenForExportedApp(defaultExport, protocol, path, this.#listenerClaims)
    if (!this.#role.isPrimary) return
    process.stdout.write(
      `serves ${exportDescriptions[protocol]} that ${path} exports, because that does not call listen()\n`,
    )
  }

  /** Wraps an accepted descriptor in a connection. */
  #serveConnection(fd: number, kid: Kid): ServedConnection {
    if (!this.#hasServedConnection) this.#pendingWork?.onFirstClient()
    this.#hasServedConnection = true
    const server = this.#serverForListener(kid.listener)?.server
    return new AppConnection(fd, kid, this.#handlerConfig as HandlerConfig, server)
  }

  /**
   * Passes a connection to its server. If there is none, waits briefly for the app to listen
   * again.
   */
  #passToServer(socket: ConnectionSocket, kid: Kid): unknown {
    const listeningServer = this.#serverForListener(kid.listener)
    if (listeningServer !== undefined)
      return this.#emitConnection(socket, kid, listeningServer.server)
    // The next server may be closed again at once, because many apps probe a port first.
    return this.#waitForRelisten().then((isListening) => {
      if (isListening) return this.#passToServer(socket, kid)
      return void socket.destroy()
    })
  }

  /**
   * Finds the server for a listener, falling back to another address with the same port. A bare
   * port opens 127.0.0.1 and ::1, and clients of `localhost` try both.
   */
  #serverForListener({ number, address }: KidListener): ListeningServer | undefined {
    const exactServer = this.#serverByListener.get(number)
    if (exactServer !== undefined || address.startsWith('unix:')) return exactServer
    const port = Number(address.slice(address.lastIndexOf(':') + 1))
    const allServers = [...this.#serverByListener.values()]
    return allServers.find(({ listeners }) => listeners.some((listener) => listener.port === port))
  }

  #emitConnection(socket: ConnectionSocket, kid: Kid, server: Server): void {
    if (!this.#serverInterceptor.admitConnection(server, socket)) return
    const attached = this.#attachedServers.get(server)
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

  #onListening(listeningServer: ListeningServer): void {
    const { server, listeners, request } = listeningServer
    const { channel } = this.#role
    if (channel !== undefined) {
      this.#ticketKeysShared = Promise.all([
        this.#ticketKeysShared,
        shareTicketKeys(server, request, channel),
      ])
    }
    for (const { number, port } of listeners) {
      this.#serverByListener.set(number, listeningServer)
      if (port !== undefined) this.#listeningPorts.add(port)
    }
    if (this.#handlerConfig !== undefined) this.#prepareServer(server)
    this.#onServersChanged()
    this.#worker?.onListening(server, request)
    this.#startupEvents.emit('listens')
    clearTimeout(this.#listenTimer)
    if (this.#isInUnit) return
    if (this.#listenerClaims.hasClaimedAll) this.#startupEvents.emit('complete')
    else if (!this.#isUp) this.#waitForMoreListenCalls()
  }

  /**
   * Waits for further `listen()` calls before the kid reports ready. In a reload the old kids keep
   * serving until then, so the wait for their ports can be long.
   */
  #waitForMoreListenCalls(): void {
    const claims = this.#listenerClaims
    const portWaitMs = claims.missingAddresses.length > 0 ? this.#portWaitMs : 0
    const stopWaiting = () => {
      // The app may have closed the port again after probing it.
      if (this.#serverByListener.size === 0 || this.#hasForked) return
      if (portWaitMs > 0) {
        const waitText = `${Math.round(portWaitMs / 1_000)} s`
        const missingList = claims.missingAddresses.join(', ')
        this.#kid.handle.log.warn(
          { event: 'preforkd.listener.dropped' },
          `the new release does not listen on ${missingList} after ${waitText}: the reload continues without it`,
        )
        claims.stopWaitingForMissing()
      }
      this.#startupEvents.emit('complete')
    }
    clearTimeout(this.#listenTimer)
    this.#listenTimer = setTimeout(stopWaiting, Math.max(claims.nextListenTimeoutMs, portWaitMs))
  }

  /**
   * A release that drops a port must still be up within `readyTimeout`, which counts from the
   * spawn.
   */
  get #portWaitMs(): number {
    const { portWaitMs = 0, readyTimeout, given } = this.#settings
    if (!given.includes('readyTimeout')) return portWaitMs
    return Math.min(portWaitMs, (readyTimeout - performance.now()) / 2)
  }

  #onServerClosed({ listeners }: ListeningServer): void {
    for (const { number } of listeners) this.#serverByListener.delete(number)
    this.#onServersChanged()
    if (this.#serverByListener.size > 0 || !this.#isUp || this.#isInUnit) return
    // Replace the kid if its app no longer listens anywhere.
    void this.#waitForRelisten().then((isListening) => {
      if (!isListening && !this.#hasForked) this.#drainIfUp()
    })
  }

  #onServersChanged(): void {
    const member = this.#worker ?? this.#primary
    member?.onServersChanged((listener) => this.#serverForListener(listener) !== undefined)
    if (!this.#isInUnit || this.#worker?.isExitRequested) return
    // As under `node`, a process of a unit exits when its event loop is empty. The IPC channel
    // keeps a worker alive. A job is kept alive so that it does not run again.
    const { commandWatcher } = this.#kid.loop
    const wouldRunAgain = !this.#hasClients && !this.#isScheduled
    if (this.#hasForked && (this.#serverByListener.size > 0 || wouldRunAgain)) commandWatcher.ref()
    else commandWatcher.unref()
  }

  #drainIfUp(): void {
    if (this.#isUp) this.#kid.drainAfterServerClose()
  }

  /** Resolves with true when the app listens again, or with false after a timeout. */
  #waitForRelisten(): Promise<boolean> {
    const signal = AbortSignal.timeout(relistenTimeoutMs)
    return once(this.#startupEvents, 'listens', { signal }).then(
      () => true,
      () => false,
    )
  }

  /** Our timeouts are off, because Node.js enforces those of the app's own server. */
  get #httpLimits(): HttpLimits {
    return {
      ...resolveHttpLimits({
        headersTimeout: noTimeout,
        requestTimeout: noTimeout,
        sendTimeout: noTimeout,
      }),
      drainGrace: Math.min(requestLimits.keepAliveTimeout, this.#settings.stopTimeout / 2),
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
