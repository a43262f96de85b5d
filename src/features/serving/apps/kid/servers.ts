/**
 * Patches `net.Server`, so that an app's `listen()` claims one of the kid's listeners instead of
 * opening a socket.
 */

import { type EventEmitter, errorMonitor } from 'node:events'
import { type AddressInfo, isIP, Server } from 'node:net'
import { constants } from 'node:os'
import { getSystemErrorMap } from 'node:util'
import { loadBuiltinModule } from '../../../../common/builtins.js'
import {
  canonicalHost,
  isLoopbackHost,
  isSameHost,
  pickListenAddress,
} from '../../../../common/ip-address.js'
import { replaceListeners, type StoredListener } from '../../../../kid/runtime/handler/listeners.js'
import { writeLogLine } from '../../../../kid/runtime/handler/log.js'
import type { ConnectionSocket } from '../../sockets/connection-socket.js'
import { lingeringSockets } from '../../sockets/lingering-close.js'
import { admitConnection, type Evictable } from '../../sockets/server-settings.js'
import type { AppConnection } from './app-connection.js'
import { runAsPrimary } from './cluster-worker.js'
import { publishListenDiagnostics } from './diagnostics-channels.js'
import { isBoundSocket, type ListenRequest, parseListenArguments } from './listen-arguments.js'
import {
  type ClaimResult,
  hasBetterClaim,
  type ListenerAddress,
  type ListenerClaims,
} from './listener-claims.js'
import { trackPrivateServer } from './private-servers.js'

/** A server on which the app has called `listen()`. */
export interface ListeningServer {
  readonly server: Server
  /** The listeners that feed this server. */
  readonly listeners: readonly ListenerAddress[]
  /** The arguments of `listen()`. */
  readonly request: ListenRequest
}

/** Callbacks for what the app does with its servers. */
export interface ServerEvents {
  onListening(listening: ListeningServer): void
  onClosed(listening: ListeningServer): void
  /**
   * The app listens on an address without a shared listener, so Node.js opens it separately in
   * each kid.
   */
  onUnsharedListen(target: string, server: Server, request: ListenRequest): void
}

/** The open connections of a server, which may have been closed or reopened since. */
interface ConnectionCounter {
  count: number
  readonly onClosed: () => void
}

/** The original methods, for servers that have no shared listener. */
const { listen, close, address, getConnections } = Server.prototype
const originalListeningGetter = Object.getOwnPropertyDescriptor(Server.prototype, 'listening')?.get

/**
 * Replaces methods of `net.Server`, the base class of all Node.js servers. Each replacement keeps
 * the documented behavior, and calls the original for servers without a shared listener.
 */
export class ServerInterceptor {
  /** Set when a kid that was up has stopped accepting on its shared listeners. */
  isDraining = false
  readonly #listenerClaims: ListenerClaims
  readonly #events: ServerEvents
  /** Whether this is a worker of the real node:cluster. */
  readonly #isWorker: boolean
  readonly #listeningServers = new Map<Server, ListeningServer>()
  /** The entries whose server has emitted `listening`. */
  readonly #serversThatEmittedListening = new WeakSet<ListeningServer>()
  readonly #connectionCounters = new WeakMap<Server, ConnectionCounter>()
  /** The `listen()` calls that wait for DNS. `close()` and another `listen()` cancel them. */
  readonly #listensAwaitingDns = new Map<Server, ListenRequest>()
  /** Whether a server gets a listener only if the port or path matches exactly. */
  #requiresExactMatch = false
  #hasWarnedAboutBoundSocket = false

  /** Patches the prototype for the whole process. Call it before the app runs. */
  constructor(listenerClaims: ListenerClaims, events: ServerEvents, isWorker = false) {
    this.#isWorker = isWorker
    this.#listenerClaims = listenerClaims
    this.#events = events
    const servers = this
    const methods = {
      listen(this: Server, ...args: unknown[]): Server {
        if (servers.#listeningServers.has(this)) throw alreadyListeningError()
        servers.#listensAwaitingDns.delete(this)
        const request = this.listening ? undefined : parseListenArguments(args)
        // With dynamic listeners the fd may come from socket activation, which all kids share.
        // Otherwise the app opened it itself.
        const isProgramsFd = request?.fd !== undefined && !listenerClaims.opensListenersOnRequest
        if (request === undefined || isProgramsFd) {
          callOriginalListen(this, args)
          if (isBoundSocket(args[0])) servers.#warnAboutBoundSocket()
        } else {
          // As in Node.js, the callback stays registered after a failure and fires on a later
          // `listen()`.
          if (request.callback !== undefined) this.once('listening', request.callback)
          servers.#interceptListen(this, request)
        }
        return this
      },
      close(this: Server, callback?: (error?: Error) => void): Server {
        servers.#listensAwaitingDns.delete(this)
        const sharedServer = servers.#listeningServers.get(this)
        const hasSharedConnections = servers.#countConnections(this) > 0 && !this.listening
        if (sharedServer !== undefined || hasSharedConnections)
          servers.#interceptClose(this, sharedServer, callback)
        else close.call(this, callback)
        return this
      },
      address(this: Server): AddressInfo | string | null {
        const sharedServer = servers.#listeningServers.get(this)
        return sharedServer === undefined
          ? address.call(this)
          : serverAddress(sharedServer, listenerClaims.opensListenersOnRequest)
      },
      getConnections(this: Server, callback: (error: Error | null, count: number) => void): Server {
        const sharedCount =
          servers.#countConnections(this) - lingeringSockets.countPostponedCloses(this)
        return getConnections.call(this, (error, others) => callback(error, sharedCount + others))
      },
      async [Symbol.asyncDispose](this: Server): Promise<void> {
        if (this.listening) await new Promise((resolve) => this.close(resolve))
      },
    }
    for (const name of Reflect.ownKeys(methods)) {
      const value = methods[name as keyof typeof methods]
      Object.defineProperty(Server.prototype, name, { value, writable: true, configurable: true })
    }
    Object.defineProperty(Server.prototype, 'listening', {
      configurable: true,
      enumerable: true,
      get(this: Server) {
        return servers.#listeningServers.has(this) || originalListeningGetter?.call(this) === true
      },
    })
  }

  /**
   * From now on, Node.js opens every address that is not in the option `listen`. Otherwise a
   * primary's private server would get its workers' clients. With `reopens`, this also applies to
   * servers that already listen.
   */
  requireExactMatches(reopens: boolean): void {
    this.#requiresExactMatch = true
    for (const listeningServer of reopens ? [...this.#listeningServers.values()] : []) {
      const { server, request, listeners } = listeningServer
      if (matchesAddressExactly(request, listeners)) continue
      this.#releaseForReopening(listeningServer)
      this.#events.onUnsharedListen(request.path ?? `port ${request.port}`, server, request)
      listenExclusively(server, request)
    }
  }

  /**
   * Reopens each server that has asked for loopback and got a public listener, or the reverse,
   * because its port was open already. If the parent cannot close a public listener, it kills this
   * kid instead. Call this before such a server can get a client, but not while it may be a probe:
   * a move resets the clients in the backlog.
   */
  moveMisplacedServers(): void {
    for (const entry of [...this.#listeningServers.values()]) {
      const { server, request, listeners } = entry
      const [{ number, host, port = 0 } = { number: 0 }] = listeners
      if (host === undefined || isLoopbackHost(host) === isLoopbackHost(request.host)) continue
      if (this.#listeningServers.get(server) !== entry) continue
      if (!this.#listenerClaims.vacateListener?.(number)) continue
      const sharers = [...this.#listeningServers.values()].filter((other) =>
        other.listeners.some((each) => each.number === number),
      )
      // This server goes first. If another program has its address, it then gets EADDRINUSE.
      const moving = new Set([entry, ...sharers])
      for (const each of moving) this.#releaseForReopening(each)
      for (const each of moving) this.#startListening(each.server, { ...each.request, port })
    }
  }

  /** The servers that use the kid's shared listeners. */
  get sharedServers(): Server[] {
    return [...this.#listeningServers.keys()]
  }

  /**
   * Prepares a socket for a server and returns true, or drops it if the server is at
   * `maxConnections`.
   */
  admitConnection(server: Server, socket: ConnectionSocket, evictable?: Evictable): boolean {
    const counter = this.#connectionCounters.get(server) ?? this.#addConnectionCounter(server)
    if (!admitConnection(server, counter.count, socket, evictable)) return false
    counter.count++
    const connection = socket.owner as AppConnection
    connection.onClosed = counter.onClosed
    return true
  }

  /**
   * The parent cannot take over such an address: the constructor in the next kid would then fail
   * with EADDRINUSE.
   */
  #warnAboutBoundSocket(): void {
    if (this.#hasWarnedAboutBoundSocket) return
    this.#hasWarnedAboutBoundSocket = true
    writeLogLine(
      'warn',
      'preforkd.listener.not_shared',
      'the app listens on a net.BoundSocket, which only this kid can serve: it does not count as listening, and a reload cuts its clients; pass the port and host to listen() instead',
    )
  }

  #addConnectionCounter(server: Server): ConnectionCounter {
    const counter: ConnectionCounter = {
      count: 0,
      onClosed: () => {
        if (--counter.count === 0) this.#emitCloseIfDone(server)
      },
    }
    this.#connectionCounters.set(server, counter)
    return counter
  }

  #countConnections(server: Server): number {
    return this.#connectionCounters.get(server)?.count ?? 0
  }

  #interceptListen(server: Server, request: ListenRequest): void {
    const { host = '', signal } = request
    if (this.#listenerClaims.opensListenersOnRequest && host !== '' && isIP(host) === 0) {
      // Resolve the name first. Apps compare `server.address()` with its other addresses:
      // Fastify listens on all those of `localhost`.
      this.#listensAwaitingDns.set(server, request)
      const isStillRequested = () => this.#listensAwaitingDns.get(server) === request
      onAbort(signal, () => isStillRequested() && server.close())
      loadBuiltinModule('dns').lookup(host, { all: true }, (error, addresses) => {
        if (!isStillRequested()) return
        this.#listensAwaitingDns.delete(server)
        if (error) server.emit('error', error)
        else this.#interceptListen(server, { ...request, host: pickListenAddress(addresses) })
      })
      return
    }
    const displacedServers = this.#listenerClaims.opensListenersOnRequest
      ? []
      : [...this.#listeningServers.values()].filter((other) => hasBetterClaim(request, other))
    for (const displaced of displacedServers) this.#releaseForReopening(displaced)
    this.#startListening(server, request)
    for (const displaced of displacedServers)
      this.#startListening(displaced.server, displaced.request)
  }

  #startListening(server: Server, request: ListenRequest): void {
    const { opensListenersOnRequest } = this.#listenerClaims
    // The option `listen` overrides the app's addresses, so only a repeated one is taken there.
    const isTaken = [...this.#listeningServers.values()].some(
      (other) =>
        isSameAddress(request, other.request) ||
        (opensListenersOnRequest && overlapsPort(request, other)),
    )
    const listeners = isTaken ? { code: 'EADDRINUSE' } : this.#claimListeners(request, server)
    if (listeners === 'alone') {
      this.#events.onUnsharedListen(request.path ?? `port ${request.port}`, server, request)
      listenExclusively(server, request)
      return
    }
    if ('code' in listeners) {
      const error = createListenError(request, listeners.code)
      publishListenDiagnostics(server, request, error)
      process.nextTick(() => server.emit('error', error))
      return
    }
    const listeningServer = { server, listeners, request }
    this.#listeningServers.set(server, listeningServer)
    publishListenDiagnostics(server, request)
    onAbort(request.signal, () => server.close())
    process.nextTick(() => {
      if (this.#listeningServers.get(server) !== listeningServer) return
      this.#serversThatEmittedListening.add(listeningServer)
      this.#events.onListening(listeningServer)
      server.emit('listening')
    })
  }

  #claimListeners(request: ListenRequest, server: Server): ClaimResult {
    if (request.port === 0 && this.isDraining) return 'alone'
    // This is how a cluster worker requests a private port.
    if (request.port === 0 && request.options?.exclusive && this.#isWorker) return 'alone'
    const claim = this.#listenerClaims.claimListeners(request, server)
    if (
      !this.#requiresExactMatch ||
      claim === 'alone' ||
      'code' in claim ||
      matchesAddressExactly(request, claim)
    )
      return claim
    this.#listenerClaims.releaseListeners(claim, true)
    return 'alone'
  }

  #interceptClose(
    server: Server,
    sharedServer?: ListeningServer,
    callback?: (error?: Error) => void,
  ): void {
    if (typeof callback === 'function') {
      server.once('close', () =>
        sharedServer === undefined ? callback(notRunningError()) : callback(),
      )
    }
    if (sharedServer === undefined) return
    this.#releaseListeners(sharedServer, false)
    this.#emitCloseIfDone(server)
  }

  #releaseListeners(listeningServer: ListeningServer, immediately: boolean): void {
    this.#listeningServers.delete(listeningServer.server)
    this.#listenerClaims.releaseListeners(listeningServer.listeners, immediately)
    this.#events.onClosed(listeningServer)
  }

  /** The server moves to another socket, but its app gets only one `listening` event. */
  #releaseForReopening(listeningServer: ListeningServer): void {
    this.#releaseListeners(listeningServer, true)
    if (this.#serversThatEmittedListening.has(listeningServer))
      skipNextListeningEvent(listeningServer.server)
  }

  #emitCloseIfDone(server: Server): void {
    if (server.listening || this.#countConnections(server) > 0) return
    process.nextTick(() => server.emit('close'))
  }
}

function matchesAddressExactly(
  { path, port }: ListenRequest,
  listeners: readonly ListenerAddress[],
): boolean {
  return listeners.every((target) =>
    path === undefined ? target.port === port : target.path === path,
  )
}

/** Mutes the server's `listening` listeners until its next `listen()` has an outcome. */
function skipNextListeningEvent(server: EventEmitter): void {
  const originals = new Map<StoredListener, StoredListener>()
  const outcomes = ['listening', 'close', errorMonitor]
  const restore = () => {
    for (const outcome of outcomes) server.off(outcome, restore)
    replaceListeners(server, 'listening', (each) => originals.get(each) ?? each)
  }
  replaceListeners(server, 'listening', (original) => {
    const placeholder = Object.assign(() => {}, { listener: original.listener ?? original })
    originals.set(placeholder, original)
    return placeholder
  })
  for (const outcome of outcomes) server.on(outcome, restore)
}

function onAbort(signal: AbortSignal | undefined, listener: () => void): void {
  if (signal?.aborted) process.nextTick(listener)
  else signal?.addEventListener('abort', listener, { once: true })
}

/** Lets Node.js open the requested address for this process only. */
function listenExclusively(server: Server, { callback, options, ...target }: ListenRequest): void {
  callOriginalListen(server, [{ ...options, ...target, exclusive: true }])
}

/** Calls the original `listen`, which in a cluster worker would ask the primary. */
function callOriginalListen(server: Server, args: readonly unknown[]): void {
  runAsPrimary(() => Reflect.apply(listen, server, args))
  trackPrivateServer(server)
}

/**
 * A server without listeners reports the address that it requested; another server of the app
 * gets those connections.
 */
function serverAddress(
  { listeners: [first], request }: ListeningServer,
  usesRequestedPath: boolean,
): AddressInfo | string {
  // Node.js returns the path as it was given, which may be relative.
  if (usesRequestedPath && request.path !== undefined) return request.path
  const { path, host = '::', port = 0 } = first ?? request
  return path ?? { address: host, family: host.includes(':') ? 'IPv6' : 'IPv4', port }
}

/** Whether both requests name the same path, descriptor, or host and port. */
function isSameAddress(request: ListenRequest, other: ListenRequest): boolean {
  if (request.path !== undefined) return request.path === other.path
  if (request.fd !== undefined) return request.fd === other.fd
  return request.port !== 0 && request.port === other.port && isSameHost(request.host, other.host)
}

/** Whether Linux would refuse `request` because of `other`, which may have asked for port 0. */
function overlapsPort(request: ListenRequest, other: ListeningServer): boolean {
  const port = other.listeners[0]?.port ?? other.request.port
  if (!request.port || request.port !== port) return false
  return coversHost(request, other.request) || coversHost(other.request, request)
}

/** Whether a socket for `request` would also get the connections to the host of `other`. */
function coversHost(request: ListenRequest, other: ListenRequest): boolean {
  const host = canonicalHost(request.host || '::')
  const otherHost = canonicalHost(other.host || '::')
  const isOtherIpv4 = isIP(otherHost) === 4
  if (host === '::') return !(isOtherIpv4 && request.options?.ipv6Only)
  return host === otherHost || (host === '0.0.0.0' && isOtherIpv4)
}

/**
 * Creates Node's error for an address that cannot be opened. Apps that search for a free port
 * rely on it.
 */
function createListenError({ path, host = '::', port }: ListenRequest, code: string): Error {
  const target = path === undefined ? { address: host, port } : { address: path }
  const errno = -((constants.errno as Record<string, number>)[code] ?? 0)
  const [, description = 'unknown error'] = getSystemErrorMap().get(errno) ?? []
  const text = `listen ${code}: ${description} ${path ?? `${host}:${port}`}`
  return Object.assign(new Error(text), { code, errno, syscall: 'listen', ...target })
}

/** Node's error for a second `listen()`. */
function alreadyListeningError(): Error {
  const text = 'Listen method has been called more than once without closing.'
  return Object.assign(new Error(text), { code: 'ERR_SERVER_ALREADY_LISTEN' })
}

/** Node's error for a second `close()`. */
function notRunningError(): Error {
  return Object.assign(new Error('Server is not running.'), { code: 'ERR_SERVER_NOT_RUNNING' })
}
