/**
 * Patches `net.Server`, so that a program's `listen()` claims one of the kid's listeners instead of
 * opening a socket.
 */

import { lookup } from 'node:dns'
import { type AddressInfo, isIP, Server } from 'node:net'
import { constants } from 'node:os'
import { getSystemErrorMap } from 'node:util'
import type { ConnectionSocket } from '../../handlers/sockets/connection-socket.js'
import { admit } from '../../handlers/sockets/server-settings.js'
import { asPrimary } from './alone.js'
import type { AppConnection } from './app-connection.js'
import { type Asked, askedOf } from './asked.js'
import { publishListen } from './channels.js'
import type { Claim, Claims, Place } from './places.js'

/** A server on which the program has called `listen()`. */
export interface Listening {
  readonly server: Server
  /** The listeners that feed this server. */
  readonly places: readonly Place[]
  /** The arguments of `listen()`. */
  readonly asked: Asked
}

/** Callbacks for what the program does with its servers. */
export interface ServerEvents {
  listening(listening: Listening): void
  closed(listening: Listening): void
  /**
   * The program listens on an address without a shared listener, so Node.js opens it separately in
   * each kid.
   */
  alone(place: string, server: Server, asked: Asked): void
}

/** The original methods, for servers that have no shared listener. */
const { listen, close, address, getConnections } = Server.prototype
const listening = Object.getOwnPropertyDescriptor(Server.prototype, 'listening')?.get

/**
 * Replaces methods of `net.Server`, the base class of all Node.js servers. Each replacement keeps
 * the documented behavior, and calls the original for servers without a shared listener.
 */
export class Servers {
  readonly #claims: Claims
  readonly #events: ServerEvents
  /** Whether this is a worker of the real node:cluster. */
  readonly #isWorker: boolean
  readonly #listening = new Map<Server, Listening>()
  /** Open connections per server, which may have been closed or reopened since. */
  readonly #connections = new Map<Server, number>()
  /** The `listen()` calls that wait for DNS. `close()` and another `listen()` cancel them. */
  readonly #resolving = new Map<Server, Asked>()
  /** Whether a server gets only a listener with the very port or path that it asks for. */
  #isExact = false

  /** Patches the prototype for the whole process. Call it before the program runs. */
  constructor(claims: Claims, events: ServerEvents, isWorker = false) {
    this.#isWorker = isWorker
    this.#claims = claims
    this.#events = events
    const servers = this
    const methods = {
      listen(this: Server, ...args: unknown[]): Server {
        if (servers.#listening.has(this)) throw listensAlready()
        servers.#resolving.delete(this)
        const asked = this.listening ? undefined : askedOf(args)
        // With dynamic listeners the fd may come from socket activation, which all kids share.
        // Otherwise the program opened it itself.
        const isTheirs = asked?.fd !== undefined && !claims.areOpened
        if (asked === undefined || isTheirs) listenAlone(this, args)
        else {
          // As in Node.js, the callback stays registered after a failure and fires on a later
          // `listen()`.
          if (asked.callback !== undefined) this.once('listening', asked.callback)
          servers.#listen(this, asked)
        }
        return this
      },
      close(this: Server, callback?: (error?: Error) => void): Server {
        servers.#resolving.delete(this)
        const ours = servers.#listening.get(this)
        const hasOurs = servers.#connections.has(this) && !this.listening
        if (ours !== undefined || hasOurs) servers.#close(this, ours, callback)
        else close.call(this, callback)
        return this
      },
      address(this: Server): AddressInfo | string | null {
        const ours = servers.#listening.get(this)
        return ours === undefined ? address.call(this) : addressOf(ours, claims.areOpened)
      },
      getConnections(this: Server, callback: (error: Error | null, count: number) => void): Server {
        const ours = servers.#connections.get(this) ?? 0
        return getConnections.call(this, (error, others) => callback(error, ours + others))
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
        return servers.#listening.has(this) || listening?.call(this) === true
      },
    })
  }

  /**
   * From now on, Node.js opens what the option `listen` does not name. Otherwise a private server of
   * a primary would get the clients of its workers. `reopens`: also what listens already.
   */
  claimExactly(reopens: boolean): void {
    this.#isExact = true
    for (const listening of reopens ? [...this.#listening.values()] : []) {
      const { server, asked, places } = listening
      if (isExact(asked, places)) continue
      this.#release(listening, true)
      this.#events.alone(asked.path ?? `port ${asked.port}`, server, asked)
      openAlone(server, asked)
    }
  }

  /** The servers that listen at listeners of the kid. */
  get all(): Server[] {
    return [...this.#listening.keys()]
  }

  /**
   * Prepares a socket for a server and returns true, or drops it if the server is at
   * `maxConnections`.
   */
  admit(server: Server, socket: ConnectionSocket): boolean {
    const count = this.#connections.get(server) ?? 0
    if (!admit(server, count, socket)) return false
    this.#connections.set(server, count + 1)
    const connection = socket.owner as AppConnection
    connection.onClosed = () => this.#left(server)
    return true
  }

  #left(server: Server): void {
    const count = (this.#connections.get(server) ?? 0) - 1
    if (count > 0) this.#connections.set(server, count)
    else {
      this.#connections.delete(server)
      this.#endIfDone(server)
    }
  }

  #listen(server: Server, asked: Asked): void {
    const { host = '', signal } = asked
    if (this.#claims.areOpened && host !== '' && isIP(host) === 0) {
      // Resolve the name first. Programs compare `server.address()` with its other addresses:
      // Fastify listens on all those of `localhost`.
      this.#resolving.set(server, asked)
      const isWanted = () => this.#resolving.get(server) === asked
      onAbort(signal, () => isWanted() && server.close())
      lookup(host, (error, address) => {
        if (!isWanted()) return
        this.#resolving.delete(server)
        if (error) server.emit('error', error)
        else this.#listen(server, { ...asked, host: address })
      })
      return
    }
    const isTaken = [...this.#listening.values()].some((other) => isSamePlace(asked, other.asked))
    const places = isTaken ? { code: 'EADDRINUSE' } : this.#claim(asked, server)
    if (places === 'alone') {
      this.#events.alone(asked.path ?? `port ${asked.port}`, server, asked)
      openAlone(server, asked)
      return
    }
    if ('code' in places) {
      const error = refusal(asked, places.code)
      publishListen(server, asked, error)
      process.nextTick(() => server.emit('error', error))
      return
    }
    const listening = { server, places, asked }
    this.#listening.set(server, listening)
    publishListen(server, asked)
    onAbort(signal, () => server.close())
    process.nextTick(() => {
      if (this.#listening.get(server) !== listening) return
      this.#events.listening(listening)
      server.emit('listening')
    })
  }

  #claim(asked: Asked, server: Server): Claim {
    // That is how a worker asks for a port of its own.
    if (asked.port === 0 && asked.options?.exclusive && this.#isWorker) return 'alone'
    const claim = this.#claims.claim(asked, server)
    if (!this.#isExact || claim === 'alone' || 'code' in claim || isExact(asked, claim))
      return claim
    this.#claims.release(claim, true)
    return 'alone'
  }

  #close(server: Server, ours?: Listening, callback?: (error?: Error) => void): void {
    if (typeof callback === 'function') {
      server.once('close', () => (ours === undefined ? callback(notRunning()) : callback()))
    }
    if (ours === undefined) return
    this.#release(ours, false)
    this.#endIfDone(server)
  }

  #release(listening: Listening, atOnce: boolean): void {
    this.#listening.delete(listening.server)
    this.#claims.release(listening.places, atOnce)
    this.#events.closed(listening)
  }

  #endIfDone(server: Server): void {
    if (server.listening || this.#connections.has(server)) return
    process.nextTick(() => server.emit('close'))
  }
}

function isExact({ path, port }: Asked, places: readonly Place[]): boolean {
  return places.every((place) => (path === undefined ? place.port === port : place.path === path))
}

function onAbort(signal: AbortSignal | undefined, listener: () => void): void {
  if (signal?.aborted) process.nextTick(listener)
  else signal?.addEventListener('abort', listener, { once: true })
}

/** Lets Node.js open the requested address for this process only. */
function openAlone(server: Server, { callback, options, ...place }: Asked): void {
  listenAlone(server, [{ ...options, ...place, exclusive: true }])
}

/** Calls the original `listen`, which in a cluster worker would ask the primary. */
function listenAlone(server: Server, args: readonly unknown[]): void {
  asPrimary(() => Reflect.apply(listen, server, args))
}

/**
 * A server without listeners reports the address that it requested; another server of the program
 * gets those connections.
 */
function addressOf(
  { places: [first], asked }: Listening,
  isAsAsked: boolean,
): AddressInfo | string {
  // Node.js returns the path as it was given, which may be relative.
  if (isAsAsked && asked.path !== undefined) return asked.path
  const { path, host = '::', port = 0 } = first ?? asked
  return path ?? { address: host, family: host.includes(':') ? 'IPv6' : 'IPv4', port }
}

/**
 * Whether Node.js would fail the second request with EADDRINUSE. Different hosts may share a port.
 */
function isSamePlace(asked: Asked, other: Asked): boolean {
  if (asked.path !== undefined) return asked.path === other.path
  if (asked.fd !== undefined) return asked.fd === other.fd
  return asked.port !== 0 && asked.port === other.port && asked.host === other.host
}

/**
 * Creates Node's error for an address that cannot be opened. Programs that search for a free port
 * rely on it.
 */
function refusal({ path, host = '::', port }: Asked, code: string): Error {
  const place = path === undefined ? { address: host, port } : { address: path }
  const errno = -((constants.errno as Record<string, number>)[code] ?? 0)
  const [, why = 'unknown error'] = getSystemErrorMap().get(errno) ?? []
  const text = `listen ${code}: ${why} ${path ?? `${host}:${port}`}`
  return Object.assign(new Error(text), { code, errno, syscall: 'listen', ...place })
}

/** Node's error for a second `listen()`. */
function listensAlready(): Error {
  const text = 'Listen method has been called more than once without closing.'
  return Object.assign(new Error(text), { code: 'ERR_SERVER_ALREADY_LISTEN' })
}

/** Node's error for a second `close()`. */
function notRunning(): Error {
  return Object.assign(new Error('Server is not running.'), { code: 'ERR_SERVER_NOT_RUNNING' })
}
