/** A whole server in simulated time: the real parent and the real kids, with clients, pipes, cores and a kernel that are not. */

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
  /** How many connections wait at a listener at most. More are refused. */
  readonly backlog: number
  /** CPU time, in milliseconds, that a kid needs until it is up; undefined if it never is. */
  loads(kid: number): number | undefined
  /** Why the next accept of a kid fails; undefined if it does not. */
  failure(kid: Kid, listener: number): string | undefined
  /** A handler begins with a request, and has served it. */
  begins(request: Request): void
  serves(request: Request): void
  /** How long, in milliseconds, what handlers wait for is held up just now. */
  holds(): number
  /** A connection was ended because it had taken too long. */
  cut(visit: Visit): void
  /** A client's connection has ended, or was never accepted. */
  ended(client: Client, fate: Fate): void
  /** How many milliseconds the next timer of a kid is late; negative if it is early. */
  slip(): number
  /** For how many milliseconds a kid stands still when it reads its orders. */
  stall(): number
  /** What kids are told beyond the settings of the core. */
  readonly own: Partial<KidSettings>
  /** Instead of the core's own step, to look at it. */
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
  /** How many clients have come. */
  clients = 0
  /** When the parent is to be woken, and the entry of the clock for that, which may come earlier. */
  #wakesAt = never
  #alarmAt = never

  /** Servers that share a clock live in the same world. */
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

  /** Lets time pass: until then, or until nothing more can happen. */
  run(until = never): void {
    this.clock.run(until)
  }

  // Clients.

  /** A client comes. It is refused if the listener is closed or its backlog full. */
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

  /** A client gives up, wherever its connection is. */
  hangUp(client: Client): void {
    client.isGone = true
    const { visit } = client
    if (visit === undefined) return
    this.later(visit.kid as Kid, 0, () => {
      visit.onClientEnd()
      return tick
    })
  }

  /** How many connections wait in all. */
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

  /** Something comes to a kid after so many milliseconds. */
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
