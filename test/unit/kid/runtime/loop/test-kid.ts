/** A kid's runtime in a fake world. The test plays the parent, the clients and the protocol. */

import type { Socket } from 'node:net'
import {
  type ConnectionActivity,
  type ConnectionEvents,
  type ServedConnection,
  type Slot,
  slotOf,
  Work,
} from '../../../../../src/kid/runtime/contract.js'
import type { Kid } from '../../../../../src/kid/runtime/handler/handler.js'
import { Connections } from '../../../../../src/kid/runtime/loop/connections.js'
import { DetachedConnections } from '../../../../../src/kid/runtime/loop/detached.js'
import type { KidHandleDependencies } from '../../../../../src/kid/runtime/loop/kid-handle.js'
import { Loop } from '../../../../../src/kid/runtime/loop/loop.js'
import type { KidStartupInfo } from '../../../../../src/kid/runtime/loop/startup-info.js'
import type { KidSettings } from '../../../../../src/protocol/kid-settings.js'
import { policiesWith } from '../../../../support/harness/policies.js'
import { type FakeClient, FakeWorld } from './fake-world.js'

export type TestKidOptions = {
  [Name in keyof KidSettings]?: KidSettings[Name] | undefined
} & {
  readonly isUnbounded?: boolean
  readonly maxDescriptors?: number
}

/** The numbers of the kid's listeners, by what they carry. */
export const listenerNumbers = { http: 0, tls: 1, tcp: 2 } as const
export const firstListenerFd = 3

export const appSettings = { serves: { kind: 'app' } as KidSettings['serves'], isUnbounded: true }

const defaultSettings = {
  serves: { kind: 'handler', path: 'handler.js', protocol: 'http' },
  policies: policiesWith(),
  slots: 1,
  maxKids: 4,
  maxParked: 100,
  lateAfter: 5,
  skipGone: 'off',
  proxyProtocol: 'off',
  overload: 'graceful',
  queueOrder: 'adaptive',
}

/** The protocol's side of a connection. */
export class TestConnection implements ServedConnection {
  readonly fd: number
  readonly handle: Kid
  readonly slot: Slot
  readonly socket = { bytesRead: 0, writableLength: 0, destroyed: false } as Socket
  readonly peer: FakeClient
  events!: ConnectionEvents
  client = ''
  isSilent = false
  ticks = 0
  readonly #kid: TestKid

  constructor(kid: TestKid, fd: number, handle: Kid) {
    this.#kid = kid
    this.fd = fd
    this.handle = handle
    this.slot = slotOf(handle) as Slot
    this.peer = kid.io.clientOf(fd)
  }

  start(events: ConnectionEvents): void {
    this.events = events
    this.#kid.onStart(this)
  }

  onTick(): void {
    this.ticks++
  }

  destroy(): void {
    Object.assign(this.socket, { destroyed: true })
    this.events.closed()
  }

  /** Reports the app's work as HTTP/1 does. */
  setActivity(members: Partial<ConnectionActivity> = {}): void {
    this.slot.activity = {
      isSequential: true,
      isIdleKeepAlive: false,
      idleSince: undefined,
      isAppWorking: () => false,
      onLeak: () => {},
      responseKind: () => undefined,
      ...members,
    }
  }

  /** Requests a slot for a GET request, or with `fields` for other work. Logs its callbacks. */
  request(name: string, fields: Partial<Work> = {}): Work {
    const { log } = this.#kid
    const refuse = (hasSlot: boolean) =>
      log.push(`${name} ${hasSlot ? 'times out' : 'is shed'}`) > 0
    const work = new Work(() => log.push(name), refuse)
    this.slot.acquire(Object.assign(work, { isSafe: true }, fields))
    return work
  }
}

export class TestKid {
  readonly io = new FakeWorld()
  readonly loop: Loop
  readonly parts: KidHandleDependencies
  readonly connections: Connections
  /** The connections that reached the protocol, oldest first. */
  readonly served: TestConnection[] = []
  /** The names of the requests that have started, and what happened to the others. */
  readonly log: string[] = []
  /** The commands that the loop has passed on. */
  readonly commands: string[] = []
  /** How often the kid has run out of connections. */
  emptyCount = 0
  /** The synchronous part of the handler. */
  onStart = (_: TestConnection): void => {}
  #lastSeq = 0

  constructor(options: TestKidOptions = {}) {
    const { isUnbounded = false, maxDescriptors, ...settings } = options
    const { io: world } = this
    if (maxDescriptors !== undefined) world.maxDescriptors = maxDescriptors
    const listeners = Object.entries(listenerNumbers).map(([name, number]) => {
      return { number, name, address: name, fd: firstListenerFd + number }
    })
    const startupInfo: KidStartupInfo = {
      number: 7,
      index: 2,
      generation: 3,
      commandFd: 10,
      statusFd: 11,
      listeners,
      isUnbounded,
      settings: { ...defaultSettings, ...settings } as KidSettings,
    }
    const record = (command: string) => () => void this.commands.push(command)
    this.loop = new Loop(world, startupInfo, {
      leave: record('leave'),
      pressure: record('pressure'),
      report: record('report'),
      unpark: record('unpark'),
      finish: record('finish'),
      expire: record('expire'),
      proceed: record('proceed'),
      room: () => this.connections.queueDelay.onFreeSlotNotice(),
      closing: () => this.connections.parking.stopParking(),
      rebalance: () => this.connections.parking.rebalance(),
      retire: record('retire'),
      trim: () => this.connections.parking.closeMostIdle(),
    })
    this.loop.overload.httpKindAt = ({ number }) => (['plain', 'tls'] as const)[number]
    this.parts = {
      startupInfo,
      shutdown: (graceful) => this.log.push(graceful ? 'shutdown' : 'shutdown now'),
      signal: new AbortController().signal,
      recycle: () => this.log.push('recycle'),
      hasWaitingConnections: () => this.loop.isBacklogReadable,
      pressureListeners: new Set(),
      detach: (socket, detached) => this.connections.detach(socket, detached),
      exitHooks: new Set(),
    }
    const onEmpty = () => void this.emptyCount++
    const detached = new DetachedConnections(
      world,
      (status) => this.loop.dispatch({ type: 'sendStatus', status }),
      100,
      onEmpty,
      (_, message) => this.log.push(message),
    )
    this.connections = new Connections(this.parts, this.loop, detached, onEmpty)
    this.connections.serve = (fd, handle) => {
      const connection = new TestConnection(this, fd, handle)
      this.served.push(connection)
      return connection
    }
    this.loop.commandWatcher.start()
  }

  /** Sends a command as the parent. */
  send(line: string): void {
    this.io.input.push(`${line}\n`)
    this.io.onReadable()
  }

  /** Adds clients to a listener's backlog. */
  connect(count = 1, client: Partial<FakeClient> = {}, listener = 0): void {
    for (let i = 0; i < count; i++) this.io.connect(firstListenerFd + listener, client)
  }

  /** Sends an order with the next sequence number. */
  order(type: 'accept' | 'next' | 'queue', count = 1, listener = 0): void {
    this.send(`${type} ${++this.#lastSeq} ${listener} ${count}`)
  }

  /** Accepts one new connection, which holds a slot. Discards the status lines so far. */
  accept(client: Partial<FakeClient> = {}, listener = 0): TestConnection {
    return this.#open('accept', client, listener)
  }

  /** Opens a connection that is between two requests. Discards the status lines so far. */
  park(client: Partial<FakeClient> = {}): TestConnection {
    const connection = this.accept(client)
    connection.slot.release()
    this.loop.dispatch({ type: 'report' })
    this.take()
    return connection
  }

  /** Accepts one connection for the overload queue. Discards the status lines so far. */
  queue(client: Partial<FakeClient> = {}): TestConnection {
    return this.#open('queue', client, 0)
  }

  #open(type: 'accept' | 'queue', client: Partial<FakeClient>, listener: number): TestConnection {
    const index = this.served.length
    this.connect(1, client, listener)
    this.order(type, 1, listener)
    const lines = this.take()
    const connection = this.served[index]
    if (connection === undefined) throw new Error(`the kid served no connection: ${lines}`)
    return connection
  }

  /** The status lines since the last call, or only those with a prefix, separated by commas. */
  take(prefix = ''): string {
    const lines = this.io.writes.splice(0).join('').split('\n').slice(0, -1)
    return lines.filter((line) => line.startsWith(prefix)).join(', ')
  }

  /** Like `take`, after the event loop has run for a while. By default, until a batch is sent. */
  takeAfter(durationMs = 2, prefix = ''): string {
    this.io.advance(durationMs)
    return this.take(prefix)
  }
}

/** Calls a function `count` times, and returns the results. */
export function repeat<T>(count: number, create: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => create(index))
}
