/** Serves the connections of a kid with the servers that a program has made itself. Used with the option `app`. */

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

/** How long, in milliseconds, a program may take from its end to its first `listen()`. */
const listensWithin = 1_000

/** How long, in milliseconds, a program that has closed a server may take until it listens again. */
const listensAgainWithin = 300

/** Turns a limit off. */
const off = Number.POSITIVE_INFINITY

/** A program whose servers get the connections of this kid. There is one in a process, made before the program runs. */
export class App {
  /** What the program takes for node:cluster, unless it is a worker of the real one. */
  readonly #cluster: ProgramCluster | undefined
  readonly #primary: UnitPrimary | undefined
  readonly #worker: UnitWorker | undefined
  /** What the program does. `complete`: it listens everywhere, or has had its time for that. */
  readonly #news = new EventEmitter<Record<'listens' | 'complete' | 'ready', []>>()
  /** What the program exports, if that is served. */
  #exported: LoadedModule | undefined
  readonly #own: OwnKid
  readonly #claims: Claims
  readonly #role: Role
  readonly #servers: Servers
  /** The server of each listener, by the listener's number. */
  readonly #byPlace = new Map<number, Listening>()
  /** All ports at which clients have reached the program. */
  readonly #ports = new Set<number>()
  readonly #attached = new WeakMap<Server, ReturnType<typeof attach>>()
  /** Set when the features of the kid have begun. */
  #handling: Handling | undefined
  readonly #work: UnfinishedWork | undefined
  #isUp = false
  /** The first connection has come. */
  #serves = false
  #hasForked = false
  readonly #ready = once(this.#news, 'ready')
  /** Settles when all servers so far have their keys for TLS. */
  #sharing: Promise<unknown> = Promise.resolve()
  #more: NodeJS.Timeout | undefined
  /** Only for a program without clients. */
  readonly #connects: (() => boolean) | undefined

  /** Takes over the servers of this process. */
  constructor(own: OwnKid, claims: Claims, role: Role, inherited: readonly InheritedListener[]) {
    this.#own = own
    this.#claims = claims
    this.#role = role
    // Parents of earlier releases do not send the option.
    if (this.#settings.waitForWork !== 'off') this.#work = new UnfinishedWork(own, this.#ports)
    this.#connects = this.#hasClients ? undefined : watchConnects()
    // Any number of connections may wait until the program listens again.
    this.#news.setMaxListeners(0)
    const isWorker = this.#settings.primaryPid !== undefined
    const events: ServerEvents = {
      listening: (listening) => this.#onListening(listening),
      closed: (listening) => this.#onClosed(listening),
      alone: (place, server, asked) => {
        const worker = this.#worker
        if (worker) server.once('listening', () => worker.onListening(server, asked))
        // A program that opens ports for its clients, as FTP does, knows that they are its own.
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
   * Settles when the program listens at every listener, or when it has had its time for the others; with `waitReady`, not
   * before it is ready.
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
      // Under node, the processes that it has forked would keep a primary alive.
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

  /** If not, the program is up when its module has run to its end. */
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

  /** If the program exports something instead of listening, serves that: a function gets the connections, an app listens. */
  async #serveExport(): Promise<void> {
    const [, path = ''] = process.argv
    // If the program fails, Node.js says so itself.
    const module = await programOf(path, this.#own.load).catch(() => undefined)
    const exported = module?.default
    const protocol = protocolOf(exported)
    if (protocol === undefined || this.#byPlace.size > 0) return
    await new Promise((resolve) => {
      const timer = setTimeout(resolve, listensWithin)
      // A pending timer would be taken for one of the program's.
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

  /** Takes over an accepted descriptor. */
  #serve(fd: number, kid: Kid): Held {
    if (!this.#serves) this.#work?.onFirstClient()
    this.#serves = true
    const server = this.#listeningAt(kid.listener)?.server
    return new AppConnection(fd, kid, this.#handling as Handling, server)
  }

  /** Gives a connection to its server. If the program listens again in a moment, the connection waits for that. */
  #begin(socket: ConnectionSocket, kid: Kid): unknown {
    const listening = this.#listeningAt(kid.listener)
    if (listening !== undefined) return this.#give(socket, kid, listening.server)
    // What listens next may be closed at once: many programs try a port first.
    return this.#listensAgain().then((again) => {
      if (again) return this.#begin(socket, kid)
      return void socket.destroy()
    })
  }

  /**
   * The server for a listener. If the program has none there, it is that of another address with the same port: a port alone
   * opens 127.0.0.1 and ::1, and clients of localhost try both.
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
      // What is to end after a time keeps its slot.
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
   * The program may listen at more places, and then it is up when it has them too. In a reload the
   * old kids stay until this kid is up, so it waits long for the ports that they serve.
   */
  #awaitMore(): void {
    const claims = this.#claims
    const portWaitMs = claims.missing.length > 0 ? this.#portWaitMs : 0
    const giveUp = () => {
      // What it has tried may be closed again.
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

  /** A release that drops a port must still be up within `readyTimeout`, which counts from the spawn. */
  get #portWaitMs(): number {
    const { portWaitMs = 0, readyTimeout, given } = this.#settings
    if (!given.includes('readyTimeout')) return portWaitMs
    return Math.min(portWaitMs, (readyTimeout - performance.now()) / 2)
  }

  #onClosed({ places }: Listening): void {
    for (const { number } of places) this.#byPlace.delete(number)
    this.#onServersChanged()
    if (this.#byPlace.size > 0 || !this.#isUp || this.#isInUnit) return
    // A kid whose program listens nowhere is of no use.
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

  /** Settles when the program listens again, or with false when it has had its time for that. */
  #listensAgain(): Promise<boolean> {
    const signal = AbortSignal.timeout(listensAgainWithin)
    return once(this.#news, 'listens', { signal }).then(
      () => true,
      () => false,
    )
  }

  /** The program's server has limits of its own, and Node.js keeps them. */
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

/** WebSockets and the like live long, so they keep no slot. The program itself tells them to end, when it hears SIGTERM. */
function letGo(socket: Socket, kid: Kid): void {
  try {
    kid.detach(socket, { status: () => 'upgraded', terminate: () => {} })
  } catch {
    // The kid has as many of them as it may, or this one has just ended. It keeps its slot.
  }
}
