/**
 * A complete server in virtual time. The parent and kid logic is the real code; clients, pipes,
 * CPUs and the kernel are simulated.
 */

import type { CoreSettings } from '../../core/settings.js'
import { step } from '../../core/state-machine.js'
import type { KidSettings } from '../../protocol/kid-settings.js'
import type { ConnectionOutcome, SimulatedClient, SimulatedRequest } from './client.js'
import { Clock, tickMs } from './clock.js'
import { SimulatedKid } from './kid.js'
import type { KidKernel, SimulatedKidIo, Timer } from './kid-io.js'
import { SimulatedMachine } from './machine.js'
import { SimulatedParent, type StepFunction } from './parent.js'
import type { ParentKernel } from './parent-io.js'
import { KidProcess, ParentProcess } from './processes.js'
import {
  type ServiceEnvironment,
  type ServiceHost,
  type SimulatedConnection,
  SimulatedService,
} from './service.js'

const tickIntervalMs = 1_000
const never = Number.POSITIVE_INFINITY

export interface SimulationEnvironment extends ServiceEnvironment {
  readonly cores: number
  /** The maximum length of each backlog. Further connections are refused. */
  readonly backlog: number
  /** The CPU time in milliseconds that a kid needs to start; undefined if it never comes up. */
  startupCpuMs(kid: number): number | undefined
  /** The errno name with which a kid's next accept fails; undefined if it succeeds. */
  acceptError(kid: SimulatedKid, listener: number): string | undefined
  /** Called when a connection is closed because of a timeout. */
  onConnectionCut(visit: SimulatedConnection): void
  /** Called when a client's connection has ended, or was dropped from the backlog. */
  onConnectionEnded(client: SimulatedClient, outcome: ConnectionOutcome): void
  /** How many milliseconds late a kid's next timer fires; negative if it fires early. */
  timerDriftMs(): number
  /** How many milliseconds a kid stalls while it reads its commands. */
  stall(): number
  /** Kid settings in addition to those derived from the core's settings. */
  readonly kidSettings: Partial<KidSettings>
  /** Whether kids have no slot limit, like an app's. By default, if the pool grows with load. */
  readonly isUnbounded?: boolean
  /** Replaces the core's `step`, so that tests can observe it. */
  readonly step: StepFunction
}

const defaultEnvironment: SimulationEnvironment = {
  cores: 1,
  backlog: 2_048,
  startupCpuMs: () => 30,
  acceptError: () => undefined,
  onRequestStart: () => {},
  onRequestServed: () => {},
  shouldRequestFail: () => false,
  backendDelayMs: () => 0,
  onConnectionCut: () => {},
  onConnectionEnded: () => {},
  timerDriftMs: () => 0,
  stall: () => 0,
  kidSettings: {},
  step,
}

export class SimulatedServer implements KidKernel, ParentKernel, ServiceHost {
  readonly clock: Clock
  readonly machine: SimulatedMachine
  readonly parent: SimulatedParent
  readonly kids = new Map<number, SimulatedKid>()
  readonly processes = new Map<SimulatedKid, KidProcess>()
  readonly backlogs: SimulatedClient[][]
  readonly environment: SimulationEnvironment
  readonly parentProcess: ParentProcess
  readonly service: SimulatedService
  /** The number of clients that have connected so far. */
  connectedClientCount = 0
  /**
   * When the parent wants to wake up. `#alarmAt` is the scheduled clock entry, which may be
   * earlier.
   */
  #parentWakesAt = never
  #alarmAt = never

  /** Pass the same clock to several servers to simulate them together. */
  constructor(
    settings: CoreSettings,
    environment: Partial<SimulationEnvironment> = {},
    clock = new Clock(),
  ) {
    this.clock = clock
    this.environment = { ...defaultEnvironment, ...environment }
    this.machine = new SimulatedMachine(this.clock, this.environment.cores)
    this.backlogs = settings.isBacklogLengthKnown.map(() => [])
    this.parent = new SimulatedParent(settings, this, this.environment.step)
    this.parent.loadReader = {
      readLimits: () => ({ cores: this.environment.cores, descriptorLimit: never }),
      readKidTimes: (kid) => this.#processOf(kid)?.readTimes(this.now),
    }
    this.parentProcess = new ParentProcess(this.machine, this.parent)
    this.service = new SimulatedService(this, settings)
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
  connect(listener: number, requests: SimulatedRequest[]): SimulatedClient | undefined {
    const { open = false, watched = false } = this.parent.state.listeners[listener] ?? {}
    const backlog = this.backlogs[listener] as SimulatedClient[]
    if (!open || backlog.length >= this.environment.backlog) return undefined
    const number = ++this.connectedClientCount
    const client = {
      number,
      listener,
      arrivedAt: this.now,
      requests,
      hasDisconnected: false,
      lastSentAt: this.now,
    }
    backlog.push(client)
    if (watched) this.wakeParent()
    return client
  }

  /** Disconnects a client, whether its connection is in the backlog or in a kid. */
  disconnectClient(client: SimulatedClient): void {
    client.hasDisconnected = true
    const { acceptedConnection } = client
    if (acceptedConnection === undefined) return
    this.scheduleCall(acceptedConnection.kid as SimulatedKid, 0, () =>
      acceptedConnection.onClientEnd(),
    )
  }

  /** The total number of connections in all backlogs. */
  get totalBacklogLength(): number {
    return this.backlogs.reduce((sum, { length }) => sum + length, 0)
  }

  stallMs(): number {
    return this.environment.stall()
  }

  backlogLength(listener: number): number {
    return this.backlogs[listener]?.length ?? 0
  }

  accept(number: number, listener: number): SimulatedClient | string | undefined {
    const backlog = this.backlogs[listener]
    if (backlog === undefined || backlog.length === 0) return undefined
    return (
      this.environment.acceptError(this.kids.get(number) as SimulatedKid, listener) ??
      backlog.shift()
    )
  }

  // The parent.

  wakeParent(): void {
    this.machine.wake(this.parentProcess)
  }

  #scheduleTick(): void {
    if (this.parent.state.phase === 'stopped') return
    this.clock.schedule(tickIntervalMs, () => {
      this.parentProcess.isTickDue = true
      this.wakeParent()
      this.#scheduleTick()
    })
  }

  wakeParentAt(at: number): void {
    this.#parentWakesAt = at
    if (at >= this.#alarmAt) return
    this.#alarmAt = at
    this.clock.schedule(Math.max(tickMs, at - this.now), () => {
      if (this.#alarmAt !== at) return
      this.#alarmAt = never
      if (this.#parentWakesAt > this.now) this.wakeParentAt(this.#parentWakesAt)
      else this.wakeParent()
    })
  }

  pipesOfKid(number: number): SimulatedKidIo | undefined {
    return this.kids.get(number)?.io
  }

  spawn(number: number): void {
    const { settings } = this.parent.state
    const { kidSettings, isUnbounded } = this.environment
    const kid = new SimulatedKid(number, settings, this, this.service, kidSettings, isUnbounded)
    kid.loop.onConnectionEnd = ({ servedConnection }, outcome) => {
      if (outcome === 'cut')
        this.environment.onConnectionCut(servedConnection as SimulatedConnection)
      this.onConnectionEnded((servedConnection as SimulatedConnection).peer, outcome)
    }
    const process = new KidProcess(this.machine, kid)
    this.kids.set(number, kid)
    this.processes.set(kid, process)
    const startupCpuMs = this.environment.startupCpuMs(number)
    if (startupCpuMs === undefined) return
    this.scheduleEvent(kid, 0, () => {
      process.pendingContinuations.push(() => {
        kid.reportUp()
        return tickMs
      })
      return startupCpuMs
    })
  }

  wakeKid(number: number): void {
    const process = this.#processOf(number)
    if (process !== undefined && this.kids.get(number)?.isAlive) this.machine.wake(process)
  }

  onKidWrote(number: number): void {
    this.parent.simulatedIo.readableKids.add(number)
    this.wakeParent()
  }

  signal(number: number, signal: NodeJS.Signals): void {
    const kid = this.kids.get(number)
    if (kid === undefined) return
    if (signal === 'SIGKILL') kid.killAbruptly()
    else this.scheduleCall(kid, 0, () => kid.quit())
  }

  onKidReaped(number: number): void {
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

  idleTimeMs(number: number): number {
    return this.#processOf(number)?.totalSleepMs ?? 0
  }

  #processOf(number: number): KidProcess | undefined {
    const kid = this.kids.get(number)
    return kid && this.processes.get(kid)
  }

  // Kids.

  /** Delivers an event to a kid after a delay. */
  scheduleEvent(kid: SimulatedKid, milliseconds: number, event: () => number): void {
    const process = this.processes.get(kid)
    const deliver = () => {
      if (!kid.isAlive) return
      process?.pendingIoEvents.push(event)
      this.wakeKid(kid.number)
    }
    if (milliseconds === 0) deliver()
    else this.clock.schedule(milliseconds, deliver)
  }

  scheduleCall(kid: SimulatedKid, milliseconds: number, call: () => void): void {
    this.scheduleEvent(kid, milliseconds, () => {
      call()
      return tickMs
    })
  }

  queueContinuation(kid: SimulatedKid, call: () => number, isFirst: boolean): void {
    const calls = this.processes.get(kid)?.pendingContinuations
    if (isFirst) calls?.unshift(call)
    else calls?.push(call)
  }

  blockFor(kid: SimulatedKid, milliseconds: number): void {
    const process = this.processes.get(kid)
    if (process !== undefined) process.blockForMs = milliseconds
  }

  scheduleTimer(kid: number, timer: Timer, milliseconds: number): void {
    const delayMs = Math.max(0, milliseconds + this.environment.timerDriftMs())
    this.clock.schedule(delayMs, () => this.kids.get(kid)?.io.fireTimer(timer))
  }

  onKidExit(number: number): void {
    const kid = this.kids.get(number)
    const process = kid && this.processes.get(kid)
    if (kid === undefined || process === undefined) return
    process.state = 'gone'
    const allConnections = [
      ...[...kid.connections].map(({ servedConnection }) => servedConnection),
      ...kid.detachedConnections,
    ]
    for (const heldConnection of allConnections)
      this.onConnectionEnded((heldConnection as SimulatedConnection).peer, 'lost')
    kid.connections.clear()
    kid.detachedConnections.clear()
    this.parentProcess.unreapedKids.add(number)
    this.wakeParent()
  }

  onConnectionEnded(client: SimulatedClient, outcome: ConnectionOutcome): void {
    this.environment.onConnectionEnded(client, outcome)
  }
}
