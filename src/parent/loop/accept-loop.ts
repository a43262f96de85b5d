/**
 * The parent's loop: feeds events to the core one at a time, and performs the resulting effects.
 */

import { findOverdueKids } from '../../core/deadlines.js'
import type { Effect, Event } from '../../core/events.js'
import type { KidNumber } from '../../core/id-types.js'
import { countOpenConnections } from '../../core/kids/kid-record.js'
import type { CoreSettings } from '../../core/settings.js'
import { getKid, needsBacklogLength, newState, type State } from '../../core/state.js'
import { step } from '../../core/state-machine.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { ActionExecutor, ActionsHost } from './actions.js'
import { refreshKidStateBeforeKill, refreshPingedKids } from './liveness.js'
import type { ParentEvents } from './parent-events.js'
import type { ParentIo } from './parent-io.js'

/**
 * Kids batch their reports on the pipe for as long. Without this limit, a `round` listener that
 * reads the status would cause the next round.
 */
const minPullIntervalMs = 2

/*
 * In each event loop iteration, timers and poll callbacks dispatch events, and the first event
 * schedules a setImmediate. There `#runTurn` runs once, after all events, so the round has seen
 * every received status (see core/round.ts).
 *
 * Each event is one step of the core. All effects of a step are performed and reported before the
 * next step. Events that occur in the meantime, such as a closed pipe or a call to stop(), are
 * queued.
 */
export abstract class AcceptLoop extends ActionsHost {
  readonly state: State
  readonly listeners: Listener[]
  protected readonly io: ParentIo
  readonly actions: ActionExecutor
  readonly #callbacks: ParentEvents
  readonly #backlogLengths: number[]
  /** Whether effects are being performed, and the events that were queued in the meantime. */
  #isPerformingEffects = false
  readonly #queuedEvents: Event[] = []
  /** Whether a turn is already scheduled for this event loop iteration. */
  #isTurnScheduled = false
  readonly #alarm: ReturnType<ParentIo['alarm']>
  #hasEnded = false
  #journalsPulledAt = Number.NEGATIVE_INFINITY
  /** The core's step function. A simulation wraps it to observe each step. */
  protected step = step

  /**
   * Takes ownership of the listeners, and closes them when the server stops.
   * @throws SystemError if the process is out of file descriptors
   */
  constructor(
    io: ParentIo,
    settings: CoreSettings,
    listeners: readonly Listener[],
    on: ParentEvents,
    firstKid = 1,
  ) {
    super()
    this.io = io
    this.listeners = [...listeners]
    this.#callbacks = on
    this.state = newState(settings, firstKid)
    this.#backlogLengths = listeners.map(() => 0)
    this.actions = new ActionExecutor(this, on, io)
    this.#alarm = io.alarm(() => this.requestTurn())
  }

  /** Called before each turn. Events that it dispatches still count in that turn. */
  protected prepareTurn(_now: number): void {}

  /** Called before the core handles an event. */
  protected beforeStep(_event: Event, _now: number): void {}

  /** Called after the core has handled an event, before the effects are performed. */
  protected beforeEffects(_event: Event, _effects: readonly Effect[]): void {}

  /** Called when the server has stopped. Notifications about dead kids may still follow. */
  protected end(): void {
    this.#hasEnded = true
    this.#alarm.close()
  }

  /**
   * Feeds an event to the core: immediately, or as soon as the current effects have been performed.
   */
  dispatch(event: Event): void {
    this.requestTurn()
    if (this.#isPerformingEffects) {
      this.#queuedEvents.push(event)
      return
    }
    try {
      this.#runStepsUntilIdle(event, this.io.now())
    } catch (error) {
      // The state can no longer be trusted. The caller may be a hook or an admin request, whose
      // exceptions are only logged, so also throw where nothing catches it.
      queueMicrotask(() => {
        throw error
      })
      throw error
    }
  }

  /**
   * Begins a stop, which serves the connections that are in the backlog now. Pending statuses are
   * read first, so that connections accepted earlier do not count toward those; on a busy machine
   * there may be many.
   */
  stop(graceful: boolean, forbidsSpawns = false): void {
    const backlogLengths = this.backlogLengths()
    for (const kid of [...this.state.kids.keys()])
      this.actions.processOf(kid)?.pipes?.readPendingStatuses()
    this.dispatch({ type: 'stop', graceful, backlogLengths, forbidsSpawns })
  }

  /** Kills a kid at an operator's request, after reading its pending statuses. */
  killKid(kid: KidNumber): void {
    this.actions.processOf(kid)?.pipes?.readPendingStatuses()
    this.dispatch({ type: 'kill', kid })
  }

  /**
   * Brings the state up to date with the kids' journals. Call this before a decision or a report.
   * Does nothing during effects, where the records could only be queued.
   */
  pullJournals(): void {
    const { pipesWithJournal } = this.actions
    if (pipesWithJournal.size === 0 || this.#isPerformingEffects) return
    const now = this.io.now()
    if (now - this.#journalsPulledAt < minPullIntervalMs) return
    this.#journalsPulledAt = now
    for (const [kid, pipes] of pipesWithJournal) {
      // A kid's first connection is always reported on the pipe.
      if (countOpenConnections(getKid(this.state, kid)) > 0) pipes.pullJournal()
    }
  }

  /** The backlog length of each listener; -1 if it is closed. */
  backlogLengths(): number[] {
    return this.listeners.map((listener, number) =>
      this.state.listeners[number]?.open ? Math.max(0, this.io.backlogLength(listener)) : -1,
    )
  }

  /** Schedules a turn of the core in the current event loop iteration. */
  requestTurn(): void {
    if (this.#hasEnded || this.#isTurnScheduled) return
    this.#isTurnScheduled = true
    this.io.setImmediate(this.#runTurn)
  }

  /** Runs the periodic checks. Call this about once per second. */
  tick(): void {
    this.pullJournals()
    refreshPingedKids(this, this.actions)
    this.#runStepsUntilIdle({ type: 'tick' }, this.io.now())
  }

  readonly #runTurn = (): void => {
    if (this.#hasEnded) return
    this.pullJournals()
    const { state, io } = this
    const now = io.now()
    if (now >= state.nextTurnAt) {
      for (const kid of findOverdueKids(state, now))
        refreshKidStateBeforeKill(this, this.actions, kid)
    }
    this.prepareTurn(now)
    this.#isTurnScheduled = false
    for (const [number, listener] of this.listeners.entries()) {
      this.#backlogLengths[number] = needsBacklogLength(state, number, now)
        ? io.backlogLength(listener)
        : 0
    }
    this.#runStepsUntilIdle({ type: 'turn', backlogLengths: this.#backlogLengths }, now)
    // Wake up for the next deadline.
    if (!this.#hasEnded) this.#alarm.set(state.nextTurnAt)
    this.#callbacks.onTurnEnd()
  }

  /**
   * Runs a step for the event and for any that are queued meanwhile, and performs their effects.
   */
  #runStepsUntilIdle(event: Event, now: number): void {
    this.#isPerformingEffects = true
    try {
      this.#runStep(event, now)
      while (this.#queuedEvents.length > 0)
        this.#runStep(this.#queuedEvents.shift() as Event, this.io.now())
    } finally {
      this.#isPerformingEffects = false
    }
    if (this.state.phase === 'stopped' && !this.#hasEnded) this.end()
  }

  #runStep(event: Event, now: number): void {
    this.beforeStep(event, now)
    const effects = this.step(this.state, event, now)
    this.beforeEffects(event, effects)
    for (const effect of effects) this.actions.performEffect(effect)
  }
}
