/**
 * A complete server in virtual time. The parent and kid logic is the real code; clients, pipes,
 * CPUs and the kernel are simulated.
 */

import { step } from '../../core/round.js'
import type { CoreSettings } from '../../core/settings.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import type { Client, ConnectionOutcome, Request } from './client.js'
import { Clock, tickMs } from './clock.js'
import { Kid } from './kid.js'
import type { Kernel as KidKernel, KidWorld, Timer } from './kid-world.js'
import { Machine } from './machine.js'
import { Parent, type Step } from './parent.js'
import type { Kernel as ParentKernel } from './parent-world.js'
import { KidProcess, ParentProcess } from './processes.js'
import { type ServiceHost as AroundService, Service, type SimulatedConnection } from './service.js'

const tickIntervalMs = 1_000
const never = Number.POSITIVE_INFINITY

export interface Environment {
  readonly cores: number
  /** The maximum length of each backlog. Further connections are refused. */
  readonly backlog: number
  /** The CPU time in milliseconds that a kid needs to start; undefined if it never comes up. */
  startupCpuMs(kid: number): number | undefined
  /** The errno name with which a kid's next accept fails; undefined if it succeeds. */
  acceptError(kid: Kid, listener: number): string | undefined
  /**
   * Called when a handler starts on a request. `onRequestServed` is called when it has responded.
   */
  onRequestStart(request: Request): void
  onRequestServed(request: Request): void
  /** The minimum duration of an asynchronous wait that starts now, to simulate a slow backend. */
  backendDelayMs(): number
  /** Called when a connection is closed because of a timeout. */
  cut(visit: SimulatedConnection): void
  /** Called when a client's connection has ended, or was dropped from the backlog. */
  ended(client: Client, outcome: ConnectionOutcome): void
  /** How many milliseconds late a kid's next timer fires; negative if it fires early. */
  timerDriftMs(): number
  /** How many milliseconds a kid stalls while it reads its commands. */
  stall(): number
  /** Kid settings in addition to those derived from the core's settings. */
  readonly kidSettings: Partial<KidSettings>
  /** Replaces the core's `step`, so that tests can observe it. */
  readonly step: Step
}

const defaultEnvironment: Environment = {
  cores: 1,
  backlog: 2_048,
  startupCpuMs: () => 30,
  acceptError: () => undefined,
  onRequestStart: () => {},
  onRequestServed: () => {},
  backendDelayMs: () => 0,
  cut: () => {},
  ended: () => {},
  timerDriftMs: () => 0,
  stall: () => 0,
  kidSettings: {},
  step,
}

export class Server implements KidKernel, ParentKernel, AroundService {
  readonly clock: Clock
  readonly machine: Machine
  readonly parent: Parent
  readonly kids = new Map<number, Kid>()
  readonly processes = new Map<Kid, KidProcess>()
  readonly backlogs: Client[][]
  readonly environment: Environment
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
  constructor(settings: CoreSettings, environment: Partial<Environment> = {}, clock = new Clock()) {
    this.clock = clock
    this.environment = { ...defaultEnvironment, ...environment }
    this.machine = new Machine(this.clock, this.environment.cores)
    this.backlogs = settings.depthKnown.map(() => [])
    this.parent = new Parent(settings, this, this.environment.step)
    this.process = new ParentProcess(this.machine, this.parent)
    this.service = new Service(this, settings)
    this.parent.requestTurn()
    this.#scheduleTick()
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
    if (!open || backlog.length >= this.environment.backlog) return undefined
    const number = ++this.clients
    const client = {
      number,
      listener,
      arrivedAt: this.now,
      requests,
      isGone: false,
      lastSentAt: this.now,
    }
    backlog.push(client)
    if (watched) this.wakeParent()
    return client
  }

  /** Disconnects a client, whether its connection is in the backlog or in a kid. */
  hangUp(client: Client): void {
    client.isGone = true
    const { visit } = client
    if (visit === undefined) return
    this.scheduleEvent(visit.kid as Kid, 0, () => {
      visit.onClientEnd()
      return tickMs
    })
  }

  /** The total number of connections in all backlogs. */
  get waiting(): number {
    return this.backlogs.reduce((sum, { length }) => sum + length, 0)
  }

  stall(): number {
    return this.environment.stall()
  }

  depth(listener: number): number {
    return this.backlogs[listener]?.length ?? 0
  }

  accept(number: number, listener: number): Client | string | undefined {
    const backlog = this.backlogs[listener]
    if (backlog === undefined || backlog.length === 0) return undefined
    return this.environment.acceptError(this.kids.get(number) as Kid, listener) ?? backlog.shift()
  }

  // The parent.

  wakeParent(): void {
    this.machine.wake(this.process)
  }

  #scheduleTick(): void {
    if (this.parent.state.phase === 'stopped') return
    this.clock.after(tickIntervalMs, () => {
      this.process.isTickDue = true
      this.wakeParent()
      this.#scheduleTick()
    })
  }

  wakeParentAt(at: number): void {
    this.#wakesAt = at
    if (at >= this.#alarmAt) return
    this.#alarmAt = at
    this.clock.after(Math.max(tickMs, at - this.now), () => {
      if (this.#alarmAt !== at) return
      this.#alarmAt = never
      if (this.#wakesAt > this.now) this.wakeParentAt(this.#wakesAt)
      else this.wakeParent()
    })
  }

  pipesOf(number: number): KidWorld | undefined {
    return this.kids.get(number)?.world
  }

  spawn(number: number): void {
    const { settings } = this.parent.state
    const kid = new Kid(number, settings, this, this.service, this.environment.kidSettings)
    kid.loop.onConnectionEnd = ({ served }, outcome) => {
      if (outcome === 'cut') this.environment.cut(served as SimulatedConnection)
      this.ended((served as SimulatedConnection).peer, outcome)
    }
    const process = new KidProcess(this.machine, kid)
    this.kids.set(number, kid)
    this.processes.set(kid, process)
    const startupCpuMs = this.environment.startupCpuMs(number)
    if (startupCpuMs === undefined) return
    this.scheduleEvent(kid, 0, () => {
      process.calls.push(() => {
        kid.comeUp()
        return tickMs
      })
      return startupCpuMs
    })
  }

  wakeKid(number: number): void {
    const kid = this.kids.get(number)
    const process = kid && this.processes.get(kid)
    if (process !== undefined && kid?.isAlive) this.machine.wake(process)
  }

  onKidWrote(number: number): void {
    this.parent.simulatedWorld.readableKids.add(number)
    this.wakeParent()
  }

  signal(number: number, signal: NodeJS.Signals): void {
    const kid = this.kids.get(number)
    if (kid === undefined) return
    if (signal === 'SIGKILL') kid.die()
    else {
      this.scheduleEvent(kid, 0, () => {
        kid.quit()
        return tickMs
      })
    }
  }

  reaped(number: number): void {
    const kid = this.kids.get(number)
    this.kids.delete(number)
    if (kid !== undefined) this.processes.delete(kid)
  }

  takeStarvedMs(number: number): number {
    return this.#processOf(number)?.takeStarvedMs(this.now) ?? 0
  }

  isStopped(number: number): boolean {
    return this.#processOf(number)?.isStopped === true
  }

  cpuWaitMs(number: number): number {
    return this.#processOf(number)?.cpuWaitMs(this.now) ?? 0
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
  scheduleEvent(kid: Kid, milliseconds: number, event: () => number): void {
    const process = this.processes.get(kid)
    const deliver = () => {
      if (!kid.isAlive) return
      process?.events.push(event)
      this.wakeKid(kid.number)
    }
    if (milliseconds === 0) deliver()
    else this.clock.after(milliseconds, deliver)
  }

  queueContinuation(kid: Kid, call: () => number, isFirst: boolean): void {
    const calls = this.processes.get(kid)?.calls
    if (isFirst) calls?.unshift(call)
    else calls?.push(call)
  }

  blockFor(kid: Kid, milliseconds: number): void {
    const process = this.processes.get(kid)
    if (process !== undefined) process.blockForMs = milliseconds
  }

  scheduleTimer(kid: number, timer: Timer, milliseconds: number): void {
    const delayMs = Math.max(0, milliseconds + this.environment.timerDriftMs())
    this.clock.after(delayMs, () => this.kids.get(kid)?.world.fireTimer(timer))
  }

  onKidExit(number: number): void {
    const kid = this.kids.get(number)
    const process = kid && this.processes.get(kid)
    if (kid === undefined || process === undefined) return
    process.state = 'gone'
    const allConnections = [...[...kid.connections].map(({ served }) => served), ...kid.detached]
    for (const heldConnection of allConnections)
      this.ended((heldConnection as SimulatedConnection).peer, 'lost')
    kid.connections.clear()
    kid.detached.clear()
    this.process.dead.add(number)
    this.wakeParent()
  }

  onSkipped(client: Client): void {
    this.ended(client, 'skip')
  }

  onDetachedEnd(client: Client): void {
    this.ended(client, 'done')
  }

  ended(client: Client, outcome: ConnectionOutcome): void {
    this.environment.ended(client, outcome)
  }
}
