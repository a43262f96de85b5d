/**
 * A parent and its kids without a clock. Each acts only on command, so every ordering can be tried.
 */

import type { Socket } from 'node:net'
import type { Effect, Event, KillReason } from '../../../src/core/events.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import type { State } from '../../../src/core/state.js'
import { step } from '../../../src/core/state-machine.js'
import {
  type ConnectionEvents,
  type ServedConnection,
  type Slot,
  slotOf,
  Work,
} from '../../../src/kid/runtime/contract.js'
import type { Kid as Handle } from '../../../src/kid/runtime/handler/handler.js'
import type { SimulatedClient } from '../../../src/tools/simulate/client.js'
import { type Protocol, SimulatedKid } from '../../../src/tools/simulate/kid.js'
import type { KidKernel, SimulatedKidIo, Timer } from '../../../src/tools/simulate/kid-io.js'
import { SimulatedParent } from '../../../src/tools/simulate/parent.js'
import type { ParentKernel } from '../../../src/tools/simulate/parent-io.js'
import { cloneState } from '../../unit/core/clone.js'
import { stateViolations, stepViolations } from '../../unit/core/invariants.js'

/** Each ever-growing number starts in its own range, so that state-key.ts can tell them apart. */
export const rangeStarts = { seq: 1_000, time: 1_000_000, fresh: 1e9, step: 2e9 }

/** Kill reasons that must never hit a well-behaved kid, however slow it is. */
const misbehaviorReasons: ReadonlySet<KillReason> = new Set<KillReason>([
  ...(['protocol', 'accepts nothing', 'bad listener', 'closed its pipe'] as const),
])

/** Kill reasons that are caused by an operator or by slow clients. */
const externalReasons: ReadonlySet<KillReason> = new Set<KillReason>([
  ...(['asked', 'failed reload', 'quick stop', 'stop timeout', 'connection timeout'] as const),
])

/**
 * A client's behavior: its connection stays open, ends as soon as a kid starts it, or was closed
 * while waiting.
 */
export type ClientBehavior = 'stays' | 'is served at once' | 'has gone'

/** A fake connection that the search controls. It starts out working in a slot. */
export class FakeConnection implements ServedConnection {
  readonly client = ''
  readonly writableLength = 0
  destroyed = false
  /** How many requests have been given a slot. */
  begun = 0
  readonly #handle: Handle
  readonly #kid: SimulatedKid
  readonly #slot: Slot
  readonly #isBrief: boolean
  #events: ConnectionEvents | undefined
  /**
   * The pending work, oldest first. Every connection starts with an entry that is not a request.
   */
  readonly #pendingWork: (Work | undefined)[] = [undefined]

  constructor(kid: SimulatedKid, handle: Handle, isBrief: boolean) {
    this.#kid = kid
    this.#handle = handle
    this.#isBrief = isBrief
    this.#slot = slotOf(handle) as Slot
  }

  /** The kid's loop reads only a few members of the socket, which this class provides. */
  get socket(): Socket {
    return this as unknown as Socket
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    this.#slot.parking.onUnpark(this.#kid.unpark)
    if (this.#isBrief) this.destroy()
  }

  /** Sets the handler's label. */
  label(text: string): void {
    this.#handle.label(text)
  }

  /** Ends the oldest work item, whether it is running or waiting. */
  park(): void {
    if (this.#pendingWork.length > 0) this.#slot.release(this.#pendingWork.shift())
  }

  /** Requests a slot again. `isBrief`: release it as soon as it is granted. */
  ask(isBrief: boolean): void {
    const work = new Work(
      () => {
        this.begun++
        if (isBrief) this.park()
      },
      () => false,
    )
    Object.assign(work, { isSafe: true })
    this.#pendingWork.push(work)
    this.#slot.acquire(work)
  }

  /** Keeps the connection open without a slot. */
  detach(): void {
    this.#kid.detachedConnections.add(this)
    this.#handle.detach(this.socket, { status: () => '', terminate: () => this.destroy() })
  }

  destroy(): void {
    if (this.destroyed) return
    this.destroyed = true
    this.#kid.detachedConnections.delete(this)
    this.#events?.closed()
  }
}

export class World implements KidKernel, ParentKernel, Protocol {
  now = rangeStarts.time
  readonly backlogs: SimulatedClient[][]
  readonly kids = new Map<number, SimulatedKid>()
  readonly parent: SimulatedParent
  /** The timers that are set and not cleared. */
  timers: { readonly kid: number; readonly timer: Timer; readonly at: number }[] = []
  /** The violations so far. */
  readonly faults: string[] = []
  /** Kids that are stopped until continued, that have misbehaved, and whose next accept() fails. */
  readonly stopped = new Set<number>()
  readonly misbehaving = new Set<number>()
  readonly failing = new Map<number, string>()
  /** Timeouts are legitimate, because a kid was stopped or time passed while work was pending. */
  isLate = false
  /** Whether the invariants are checked at each step of the core. */
  isChecked = false

  constructor(
    readonly settings: CoreSettings,
    readonly arePinged: boolean,
  ) {
    this.backlogs = settings.isBacklogLengthKnown.map(() => [])
    this.parent = new SimulatedParent(settings, this, this.#step)
    const { state } = this.parent
    state.numbers.nextSeq = rangeStarts.seq
    state.numbers.lastUseAt = rangeStarts.fresh
    state.lastStepAt = rangeStarts.time
    for (const listener of state.listeners) listener.attempt = rangeStarts.step
    this.parent.requestTurn()
  }

  readonly #step = (state: State, event: Event, now: number): Effect[] => {
    const before = this.isChecked ? cloneState(state) : undefined
    const effects = step(state, event, now)
    if (before !== undefined) {
      this.faults.push(
        ...stateViolations(state),
        ...stepViolations(before, event, now, effects, state),
      )
    }
    for (const effect of effects) {
      if (effect.type !== 'kill' || this.#isJustifiedKill(effect.kid, effect.reason)) continue
      this.faults.push(`an honest kid was killed: ${effect.detail}`)
    }
    return effects
  }

  #isJustifiedKill(number: number, reason: KillReason): boolean {
    const kid = this.kids.get(number)
    if (kid?.isAlive !== true || this.misbehaving.has(number)) return true
    return !misbehaviorReasons.has(reason) && (this.isLate || externalReasons.has(reason))
  }

  /** The total number of waiting clients. */
  get waiting(): number {
    return this.backlogs.reduce((sum, { length }) => sum + length, 0)
  }

  /** Connects a client. Returns false if the listener is closed. */
  connect(listener: number, behavior: ClientBehavior = 'stays'): boolean {
    if (this.parent.state.listeners[listener]?.open !== true) return false
    const hasDisconnected = behavior === 'has gone'
    const number = behavior === 'is served at once' ? 1 : 0
    const client = {
      number,
      listener,
      arrivedAt: this.now,
      requests: [],
      hasDisconnected,
      lastSentAt: 0,
    }
    this.backlogs[listener]?.push(client)
    return true
  }

  /** One turn of the parent's event loop. */
  turn(): boolean {
    this.parent.simulatedIo.poll()
    return this.parent.runImmediates()
  }

  /**
   * A kid's timers, without the unref'd ones (process title, check for gone clients), which decide
   * nothing here.
   */
  timersOf(kid: number): { readonly timer: Timer; readonly at: number }[] {
    this.timers = this.timers.filter(({ timer }) => timer.callback !== undefined && !timer.isUnref)
    return this.timers.filter((each) => each.kid === kid)
  }

  scheduleTimer(kid: number, timer: Timer, milliseconds: number): void {
    this.timers.push({ kid, timer, at: this.now + Math.max(0, milliseconds + this.slip()) })
  }

  /** Node.js timers may fire up to 2 ms early, which is the worst case. */
  slip(): number {
    return -2
  }

  stallMs(): number {
    return 0
  }

  backlogLength(listener: number): number {
    return this.backlogs[listener]?.length ?? 0
  }

  accept(kid: number, listener: number): SimulatedClient | string | undefined {
    const code = this.failing.get(kid)
    this.failing.delete(kid)
    return code ?? this.backlogs[listener]?.shift()
  }

  spawn(number: number): void {
    const kid = new SimulatedKid(number, this.settings, this, this)
    kid.io.now = () => this.clockOf(number)
    this.kids.set(number, kid)
  }

  /** A kid's clock reading. */
  clockOf(_kid: number): number {
    return this.now
  }

  /** How many bytes the next read from a pipe returns: one line. */
  nextRead(text: string): number {
    return text.indexOf('\n') + 1
  }

  pipesOfKid(kid: number): SimulatedKidIo | undefined {
    return this.kids.get(kid)?.io
  }

  signal(number: number, signal: NodeJS.Signals): void {
    const kid = this.kids.get(number)
    if (signal === 'SIGKILL') kid?.killAbruptly()
    else if (!this.stopped.has(number)) kid?.quit()
  }

  onKidReaped(kid: number): void {
    this.kids.delete(kid)
    this.stopped.delete(kid)
  }

  serve(kid: SimulatedKid, fd: number, handle: Handle): FakeConnection {
    return new FakeConnection(kid, handle, kid.io.clients.get(fd)?.number === 1)
  }

  unpark({ connections }: SimulatedKid): void {
    for (const { servedConnection, runningWork, waitingWork } of [...connections]) {
      if (runningWork === 0 && waitingWork.length === 0) servedConnection?.destroy()
    }
  }

  /** Does nothing: parked connections end when their clients leave, or on `unpark`. */
  drain(): void {}

  takeStarvedMs(): number {
    return 0
  }

  isStopped(): boolean {
    return false
  }

  idleTimeMs(): number {
    return 0
  }

  cpuWaitMs(): number {
    return 0
  }

  // These take no time here, or are separate moves.
  wakeKid(): void {}
  onKidWrote(): void {}
  wakeParent(): void {}
  wakeParentAt(): void {}
  onConnectionEnded(): void {}
  onKidExit(): void {}
}
