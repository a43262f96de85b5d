/**
 * A complete server in virtual time. The parent and kid logic is the real code; clients, pipes,
 * CPUs and the kernel are simulated.
 */

import { step } from '../../core/round.js'
import type { CoreSettings } from '../../core/settings.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import type { Client, Fate, Request } from './client.js'
import { Clock, tick } from './clock.js'
import { Kid } from './kid.js'
import type { Kernel as KidKernel, KidWorld, Timer } from './kid-world.js'
import { Machine } from './machine.js'
import { Parent, type Step } from './parent.js'
import type { Kernel as ParentKernel } from './parent-world.js'
import { KidProcess, ParentProcess } from './processes.js'
import { type Surroundings as AroundService, Service, type Visit } from './service.js'

const second = 1_000
const never = Number.POSITIVE_INFINITY

export interface Place {
  readonly cores: number
  /** The maximum length of each backlog. Further connections are refused. */
  readonly backlog: number
  /** The CPU time in milliseconds that a kid needs to start; undefined if it never comes up. */
  loads(kid: number): number | undefined
  /** The errno name with which a kid's next accept fails; undefined if it succeeds. */
  failure(kid: Kid, listener: number): string | undefined
  /**
   * Called when a handler starts on a request. `onRequestServed` is called when it has responded.
   */
  begins(request: Request): void
  serves(request: Request): void
  /** The minimum duration of an asynchronous wait that starts now, to simulate a slow backend. */
  holds(): number
  /** Called when a connection is closed because of a timeout. */
  cut(visit: Visit): void
  /** Called when a client's connection has ended, or was dropped from the backlog. */
  ended(client: Client, fate: Fate): void
  /** How many milliseconds late a kid's next timer fires; negative if it fires early. */
  slip(): number
  /** How many milliseconds a kid stalls while it reads its commands. */
  stall(): number
  /** Kid settings in addition to those derived from the core's settings. */
  readonly own: Partial<KidSettings>
  /** Replaces the core's `step`, so that tests can observe it. */
  readonly step: Step
}

const ordinary: Place = {
  cores: 1,
  backlog: 2_048,
  loads: () => 30,
  failure: () => undefined,
  begins: () => {},
  serves: () => {},
  holds: () => 0,
  cut: () => {},
  ended: () => {},
  slip: () => 0,
  stall: () => 0,
  own: {},
  step,
}

export class Server implements KidKernel, ParentKernel, AroundService {
  readonly clock: Clock
  readonly machine: Machine
  readonly parent: Parent
  readonly kids = new Map<number, Kid>()
  readonly processes = new Map<Kid, KidProcess>()
  readonly backlogs: Client[][]
  readonly place: Place
  readonly process: ParentProcess
  readonly service: Service
  /** The number of clients that have connected so far. */
  clients = 0
  /**
   * When the parent wants to wake up. `#alarmAt` is the scheduled clock entry, which may be
   * earlier.
   */
  #wakesAt = never
  #alarmAt = never

  /** Pass the same clock to several servers to simulate them together. */
  constructor(settings: CoreSettings, place: Partial<Place> = {}, clock = new Clock()) {
    this.clock = clock
    this.place = { ...ordinary, ...place }
    this.machine = new Machine(this.clock, this.place.cores)
    this.backlogs = settings.depthKnown.map(() => [])
    this.parent = new Parent(settings, this, this.place.step)
    this.process = new ParentProcess(this.machine, this.parent)
    this.service = new Service(this, settings)
    this.parent.ask()
    this.#everySecond()
  }

  get now(): number {
    return this.clock.now
  }

  /** Runs the simulation up to `until`, or until nothing is scheduled. */
  run(until = never): void {
    this.clock.run(until)
  }

  // Clients.

  /** Connects a client. Returns undefined if the listener is closed or its backlog is full. */
  connect(listener: number, requests: Request[]): Client | undefined {
    const { open = false, watched = false } = this.parent.state.listeners[listener] ?? {}
    const backlog = this.backlogs[listener] as Client[]
    if (!open || backlog.length >= this.place.backlog) return undefined
    const number = ++this.clients
    const client = { number, listener, cameAt: this.now, requests, isGone: false, saidAt: this.now }
    backlog.push(client)
    if (watched) this.asked()
    return client
  }

  /** Disconnects a client, whether its connection is in the backlog or in a kid. */
  hangUp(client: Client): void {
    client.isGone = true
    const { visit } = client
    if (visit === undefined) return
    this.later(visit.kid as Kid, 0, () => {
      visit.onClientEnd()
      return tick
    })
  }

  /** The total number of connections in all backlogs. */
  get waiting(): number {
    return this.backlogs.reduce((sum, { length }) => sum + length, 0)
  }

  stall(): number {
    return this.place.stall()
  }

  depth(listener: number): number {
    return this.backlogs[listener]?.length ?? 0
  }

  accept(number: number, listener: number): Client | string | undefined {
    const backlog = this.backlogs[listener]
    if (backlog === undefined || backlog.length === 0) return undefined
    return this.place.failure(this.kids.get(number) as Kid, listener) ?? backlog.shift()
  }

  // The parent.

  asked(): void {
    this.machine.stir(this.process)
  }

  #everySecond(): void {
    if (this.parent.state.phase === 'stopped') return
    this.clock.after(second, () => {
      this.process.isSecondOver = true
      this.asked()
      this.#everySecond()
    })
  }

  wake(at: number): void {
    this.#wakesAt = at
    if (at >= this.#alarmAt) return
    this.#alarmAt = at
    this.clock.after(Math.max(tick, at - this.now), () => {
      if (this.#alarmAt !== at) return
      this.#alarmAt = never
      if (this.#wakesAt > this.now) this.wake(this.#wakesAt)
      else this.asked()
    })
  }

  pipesOf(number: number): KidWorld | undefined {
    return this.kids.get(number)?.world
  }

  spawn(number: number): void {
    const { settings } = this.parent.state
    const kid = new Kid(number, settings, this, this.service, this.place.own)
    kid.loop.onOver = ({ held }, how) => {
      if (how === 'cut') this.place.cut(held as Visit)
      this.ended((held as Visit).guest, how)
    }
    const process = new KidProcess(this.machine, kid)
    this.kids.set(number, kid)
    this.processes.set(kid, process)
    const load = this.place.loads(number)
    if (load === undefined) return
    this.later(kid, 0, () => {
      process.calls.push(() => {
        kid.comeUp()
        return tick
      })
      return load
    })
  }

  told(number: number): void {
    const kid = this.kids.get(number)
    const process = kid && this.processes.get(kid)
    if (process !== undefined && kid?.isAlive) this.machine.stir(process)
  }

  wrote(number: number): void {
    this.parent.around.talking.add(number)
    this.asked()
  }

  signal(number: number, signal: NodeJS.Signals): void {
    const kid = this.kids.get(number)
    if (kid === undefined) return
    if (signal === 'SIGKILL') kid.die()
    else {
      this.later(kid, 0, () => {
        kid.quit()
        return tick
      })
    }
  }

  reaped(number: number): void {
    const kid = this.kids.get(number)
    this.kids.delete(number)
    if (kid !== undefined) this.processes.delete(kid)
  }

  starved(number: number): number {
    return this.#processOf(number)?.starved(this.now) ?? 0
  }

  isStopped(number: number): boolean {
    return this.#processOf(number)?.isStopped === true
  }

  coreWait(number: number): number {
    return this.#processOf(number)?.coreWait(this.now) ?? 0
  }

  idleTime(number: number): number {
    return this.#processOf(number)?.slept ?? 0
  }

  #processOf(number: number): KidProcess | undefined {
    const kid = this.kids.get(number)
    return kid && this.processes.get(kid)
  }

  // Kids.

  /** Delivers an event to a kid after a delay. */
  later(kid: Kid, milliseconds: number, event: () => number): void {
    const process = this.processes.get(kid)
    const come = () => {
      if (!kid.isAlive) return
      process?.events.push(event)
      this.told(kid.number)
    }
    if (milliseconds === 0) come()
    else this.clock.after(milliseconds, come)
  }

  next(kid: Kid, call: () => number, isFirst: boolean): void {
    const calls = this.processes.get(kid)?.calls
    if (isFirst) calls?.unshift(call)
    else calls?.push(call)
  }

  stand(kid: Kid, milliseconds: number): void {
    const process = this.processes.get(kid)
    if (process !== undefined) process.standsFor = milliseconds
  }

  set(kid: number, timer: Timer, milliseconds: number): void {
    const after = Math.max(0, milliseconds + this.place.slip())
    this.clock.after(after, () => this.kids.get(kid)?.world.ring(timer))
  }

  gone(number: number): void {
    const kid = this.kids.get(number)
    const process = kid && this.processes.get(kid)
    if (kid === undefined || process === undefined) return
    process.doing = 'gone'
    const all = [...[...kid.connections].map(({ held }) => held), ...kid.detached]
    for (const held of all) this.ended((held as Visit).guest, 'lost')
    kid.connections.clear()
    kid.detached.clear()
    this.process.dead.add(number)
    this.asked()
  }

  skipped(client: Client): void {
    this.ended(client, 'skip')
  }

  left(client: Client): void {
    this.ended(client, 'done')
  }

  ended(client: Client, fate: Fate): void {
    this.place.ended(client, fate)
  }
}
