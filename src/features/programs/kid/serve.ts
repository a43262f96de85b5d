/** Serves a kid's connections with the servers that the program creates itself (option `app`). */

import { EventEmitter, once } from 'node:events'
import type { Server as HttpServer } from 'node:http'
import type { Server, Socket } from 'node:net'
import { type Held, slotOf } from '../../../kid/kernel/contract.js'
import type {
  Handler,
  Kid,
  KidListener,
  LoadedModule,
} from '../../../kid/kernel/handler/handler.js'
import type { Serving } from '../../../kid/life/feature.js'
import { complain } from '../../../kid/life/live.js'
import type { OwnKid } from '../../../kid/life/own-kid.js'
import { requestLimits } from '../../../options/request-limits.js'
import { whatIs } from '../../../options/serves.js'
import { protocolOf } from '../../handlers/load.js'
import type { ConnectionSocket } from '../../handlers/sockets/connection-socket.js'
import { type Handling, tellerOf } from '../../handlers/sockets/socket-connection.js'
import { type HttpLimits, httpLimits } from '../../http/limits/limits.js'
import { whoSeeServers } from '../../http/notes.js'
import { attach } from '../../http/server/attach.js'
import { encrypts, httpKindOf, speaksHttp } from '../../http/server/kinds.js'
import type { InheritedListener } from '../unit/kid/member.js'
import { UnitPrimary } from '../unit/kid/primary.js'
import { UnitWorker } from '../unit/kid/worker.js'
import { AppConnection } from './app-connection.js'
import { publishSocket } from './channels.js'
import { ProgramCluster, type Role } from './cluster.js'
import { shareFixedUdpPorts } from './datagrams.js'
import { listenFor, programOf } from './exported.js'
import { exitWhenIdle, watchConnects } from './job.js'
import { noticeMcp } from './mcp.js'
import type { Claims } from './places.js'
import { type Listening, type ServerEvents, Servers } from './servers.js'
import { shareTickets } from './tickets.js'
import { UnfinishedWork } from './unfinished/work.js'

/** How long to wait for a first `listen()` after the program's module has been evaluated. */
const listensWithin = 1_000

/** How long to wait for a new `listen()` after the program closes a server. */
const listensAgainWithin = 300

/** Disables a timeout. */
const off = Number.POSITIVE_INFINITY

/**
 * The program whose servers get this kid's connections. One per process, created before the program
 * runs.
 */
export class App {
  /** What the program takes for node:cluster, unless it is a worker of the real one. */
  readonly #cluster: ProgramCluster | undefined
  readonly #primary: UnitPrimary | undefined
  readonly #worker: UnitWorker | undefined
  /**
   * The program's progress. `complete`: it listens on all expected addresses, or the wait for them
   * has timed out.
   */
  readonly #news = new EventEmitter<Record<'listens' | 'complete' | 'ready', []>>()
  /** The program's exports, if they are served instead of its own server. */
  #exported: LoadedModule | undefined
  readonly #own: OwnKid
  readonly #claims: Claims
  readonly #role: Role
  readonly #servers: Servers
  /** The server for each listener number. */
  readonly #byPlace = new Map<number, Listening>()
  /** The ports on which the program has listened. */
  readonly #ports = new Set<number>()
  readonly #attached = new WeakMap<Server, ReturnType<typeof attach>>()
  /** Set once the kid's features are attached. */
  #handling: Handling | undefined
  readonly #work: UnfinishedWork | undefined
  #isUp = false
  /** True after the first connection. */
  #serves = false
  #hasForked = false
  readonly #ready = once(this.#news, 'ready')
  /** Settles when all servers so far have the shared TLS ticket keys. */
  #sharing: Promise<unknown> = Promise.resolve()
  #more: NodeJS.Timeout | undefined
  /** Set only for a program without clients. */
  readonly #connects: (() => boolean) | undefined

  /** Patches `net.Server` for this process. */
  constructor(own: OwnKid, claims: Claims, role: Role, inherited: readonly InheritedListener[]) {
    this.#own = own
    this.#claims = claims
    this.#role = role
    // Older parents do not send this option.
    if (this.#settings.waitForWork !== 'off') this.#work = new UnfinishedWork(own, this.#ports)
    this.#connects = this.#hasClients ? undefined : watchConnects()
    // Any number of connections may be waiting for the next `listen()`.
    this.#news.setMaxListeners(0)
    const isWorker = this.#settings.primaryPid !== undefined
    const events: ServerEvents = {
      listening: (listening) => this.#onListening(listening),
      closed: (listening) => this.#onClosed(listening),
      alone: (place, server, asked) => {
        const worker = this.#worker
        if (worker) server.once('listening', () => worker.onListening(server, asked))
        // A port that is opened for a client, as in FTP, is meant to be private to this kid.
        if (this.#serves || claims.areOpened || !this.#hasClients) return
        process.stderr.write(
          `the program also listens on ${place}, which only one kid can open: add it to listen\n`,
        )
      },
    }
    this.#servers = new Servers(claims, events, isWorker)
    if (isWorker) {
      shareFixedUdpPorts()
      this.#worker = new UnitWorker(own, inherited, () => this.#servers.all)
      // Otherwise such a client would be taken for a server whose answer the program awaits.
      this.#worker.onSentConnection((port) => this.#ports.add(port))
      return
    }
    this.#cluster = new ProgramCluster(role, {
      ready: () => {
        this.#primary?.onReady()
        this.#news.emit('ready')
      },
      leave: () => this.#recycle(),
    })
    if (this.#settings.unitPipes === undefined) return
    this.#primary = new UnitPrimary(own, inherited, () => this.#onFirstFork())
  }

  /**
   * Settles when the program listens on all expected addresses, or the wait for the rest times out.
   * With `waitReady`, also waits for `process.send('ready')`.
   */
  async listens(): Promise<Serving> {
    await this.#handle((socket, kid) => this.#begin(socket as ConnectionSocket, kid))
    for (const { server } of this.#byPlace.values()) this.#prepare(server)
    let startJob = () => {}
    if (this.#worker !== undefined) {
      // Its unit waits for ports and for 'ready'.
      await this.#worker.loaded(() => this.#byPlace.size > 0)
      this.#news.emit('ready')
    } else if (!this.#hasClients) {
      await programOf(process.argv[1] ?? '', this.#own.load)
      // Under plain node, the workers that a primary has forked would keep it alive.
      startJob = exitWhenIdle(this.#own, this.#connects?.() === true, () => this.#hasForked)
    } else if (this.#byPlace.size === 0) this.#serveExport().catch(complain)
    if (!this.#claims.areComplete && !this.#isInUnit) {
      if (this.#byPlace.size > 0) this.#awaitMore()
      await once(this.#news, 'complete')
    }
    await this.#sharing
    if (this.#settings.waitReady === 'on') await this.#ready
    const { setup, teardown } = this.#exported ?? {}
    return {
      serve: (fd, kid) => this.#serve(fd, kid),
      httpAt: (at) => httpKindOf(this.#listeningAt(at)?.server, at, this.#settings),
      hooks: { setup, teardown },
      up: () => {
        this.#isUp = true
        this.#work?.onUp()
        startJob()
        this.#onServersChanged()
      },
      // The timers of a primary without clients are not work that follows a response.
      finish: async () =>
        this.#isUp && (this.#serves || !this.#hasForked) ? this.#work?.finish() : undefined,
    }
  }

  get #settings() {
    return this.#own.inheritance.settings
  }

  get #isInUnit(): boolean {
    return this.#hasForked || this.#worker !== undefined
  }

  /** A program without clients is up as soon as its module has been evaluated. */
  get #hasClients(): boolean {
    return this.#settings.hasClients !== false
  }

  async #handle(handler: Handler): Promise<void> {
    const { logLevel, tcpKeepAlive } = this.#settings
    this.#handling = {
      handler: await this.#own.behindFeatures(handler),
      halfOpen: 'on',
      tell: tellerOf(logLevel),
      tcpKeepAlive,
    }
  }

  /** The real node:cluster takes over. The parent decides when the unit is up. */
  #onFirstFork(): void {
    this.#hasForked = true
    this.#cluster?.dissolve()
    clearTimeout(this.#more)
    if (!this.#claims.areOpened && !this.#settings.isTrial) this.#servers.claimExactly(!this.#isUp)
    this.#onServersChanged()
    this.#news.emit('complete')
    this.#news.emit('ready')
  }

  /**
   * If the program exports a connection handler or an app instead of listening, serves that export.
   */
  async #serveExport(): Promise<void> {
    const [, path = ''] = process.argv
    // Node.js reports a failure of the program itself.
    const module = await programOf(path, this.#own.load).catch(() => undefined)
    const exported = module?.default
    const protocol = protocolOf(exported)
    if (protocol === undefined || this.#byPlace.size > 0) return
    await new Promise((resolve) => {
      const timer = setTimeout(resolve, listensWithin)
      // Clear the timer, or it would count as pending work of the program.
      this.#news.once('complete', () => resolve(clearTimeout(timer)))
    })
    if (this.#byPlace.size > 0 || this.#hasForked) return
    this.#exported = module
    if (protocol === 'tcp') await this.#handle(exported as Handler)
    await listenFor(exported, protocol, path, this.#claims)
    if (!this.#role.isPrimary) return
    process.stdout.write(
      `serves ${whatIs[protocol]} that ${path} exports, because that does not call listen()\n`,
    )
  }

  /** Wraps an accepted descriptor in a connection. */
  #serve(fd: number, kid: Kid): Held {
    if (!this.#serves) this.#work?.onFirstClient()
    this.#serves = true
    const server = this.#listeningAt(kid.listener)?.server
    return new AppConnection(fd, kid, this.#handling as Handling, server)
  }

  /**
   * Passes a connection to its server. If there is none, waits briefly for the program to listen
   * again.
   */
  #begin(socket: ConnectionSocket, kid: Kid): unknown {
    const listening = this.#listeningAt(kid.listener)
    if (listening !== undefined) return this.#give(socket, kid, listening.server)
    // The next server may be closed again at once, because many programs probe a port first.
    return this.#listensAgain().then((again) => {
      if (again) return this.#begin(socket, kid)
      return void socket.destroy()
    })
  }

  /**
   * Finds the server for a listener, falling back to another address with the same port. A bare
   * port opens 127.0.0.1 and ::1, and clients of `localhost` try both.
   */
  #listeningAt({ number, address }: KidListener): Listening | undefined {
    const own = this.#byPlace.get(number)
    if (own !== undefined || address.startsWith('unix:')) return own
    const port = Number(address.slice(address.lastIndexOf(':') + 1))
    const all = [...this.#byPlace.values()]
    return all.find(({ places }) => places.some((place) => place.port === port))
  }

  #give(socket: ConnectionSocket, kid: Kid, server: Server): void {
    if (!this.#servers.admit(server, socket)) return
    const attached = this.#attached.get(server)
    if (attached !== undefined) attached.begin(socket, kid)
    else {
      const slot = slotOf(kid)
      // With connectionTimeout, a connection keeps its slot so that the timeout applies.
      const mayRest = this.#settings.connectionTimeout === undefined && !encrypts(server)
      if (slot !== undefined && mayRest) (socket.owner as AppConnection).mayRest(slot)
      server.emit('connection', socket)
    }
    publishSocket(socket)
  }

  #onListening(listening: Listening): void {
    const { server, places, asked } = listening
    const { channel } = this.#role
    if (channel !== undefined) {
      this.#sharing = Promise.all([this.#sharing, shareTickets(server, asked, channel)])
    }
    for (const { number, port } of places) {
      this.#byPlace.set(number, listening)
      if (port !== undefined) this.#ports.add(port)
    }
    if (this.#handling !== undefined) this.#prepare(server)
    this.#onServersChanged()
    this.#worker?.onListening(server, asked)
    this.#news.emit('listens')
    clearTimeout(this.#more)
    if (this.#isInUnit) return
    if (this.#claims.areComplete) this.#news.emit('complete')
    else if (!this.#isUp) this.#awaitMore()
  }

  /**
   * Waits for further `listen()` calls before the kid reports ready. In a reload the old kids keep
   * serving until then, so the wait for their ports can be long.
   */
  #awaitMore(): void {
    const claims = this.#claims
    const portWaitMs = claims.missing.length > 0 ? this.#portWaitMs : 0
    const giveUp = () => {
      // The program may have closed the port again after probing it.
      if (this.#byPlace.size === 0 || this.#hasForked) return
      if (portWaitMs > 0) {
        const waited = `${Math.round(portWaitMs / 1_000)} s`
        const missing = claims.missing.join(', ')
        this.#own.handle.log.warn(
          `the new release does not listen on ${missing} after ${waited}: the reload continues without it`,
        )
        claims.dropMissing()
      }
      this.#news.emit('complete')
    }
    clearTimeout(this.#more)
    this.#more = setTimeout(giveUp, Math.max(claims.patience, portWaitMs))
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

  #onClosed({ places }: Listening): void {
    for (const { number } of places) this.#byPlace.delete(number)
    this.#onServersChanged()
    if (this.#byPlace.size > 0 || !this.#isUp || this.#isInUnit) return
    // Replace the kid if its program no longer listens anywhere.
    void this.#listensAgain().then((again) => {
      if (!again && !this.#hasForked) this.#recycle()
    })
  }

  #onServersChanged(): void {
    const member = this.#worker ?? this.#primary
    member?.onServersChanged((listener) => this.#listeningAt(listener) !== undefined)
    if (!this.#isInUnit || this.#worker?.mustEnd) return
    // As under `node`, a process of a unit exits when nothing keeps it alive. The IPC channel keeps a
    // worker, and a job stays so that it is not run again.
    const { commands } = this.#own.loop
    if (this.#hasForked && (this.#byPlace.size > 0 || !this.#hasClients)) commands.ref()
    else commands.unref()
  }

  #recycle(): void {
    if (this.#isUp) this.#own.leaveAfterClose()
  }

  /** Resolves with true when the program listens again, or with false after a timeout. */
  #listensAgain(): Promise<boolean> {
    const signal = AbortSignal.timeout(listensAgainWithin)
    return once(this.#news, 'listens', { signal }).then(
      () => true,
      () => false,
    )
  }

  /** Our timeouts are off, because Node.js enforces those of the program's own server. */
  get #limits(): HttpLimits {
    return {
      ...httpLimits({ headersTimeout: off, requestTimeout: off, sendTimeout: off }),
      drainGrace: Math.min(requestLimits.keepAliveTimeout, this.#settings.stopTimeout / 2),
    }
  }

  #prepare(server: Server): void {
    if (this.#attached.has(server)) return
    const isHttp = speaksHttp(server)
    if (isHttp) {
      this.#attached.set(server, attach(server, this.#limits, true, letGo))
      if (this.#settings.maxKids > 1) noticeMcp(server, this.#own.handle)
    }
    for (const see of whoSeeServers) see(server as HttpServer, isHttp)
  }
}

/**
 * WebSockets and similar connections are long-lived, so they release their slot. The program closes
 * them itself on SIGTERM.
 */
function letGo(socket: Socket, kid: Kid): void {
  try {
    kid.detach(socket, { status: () => 'upgraded', terminate: () => {} })
  } catch {
    // The kid has reached maxDetached, or the socket has just closed. The connection keeps its
    // slot.
  }
}
