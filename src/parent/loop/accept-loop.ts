/**
 * The parent's loop: feeds events to the core one at a time, and performs the resulting effects.
 */

import { overdueKids } from '../../core/deadlines.js'
import type { Event } from '../../core/events.js'
import type { KidNumber } from '../../core/numbers.js'
import { step } from '../../core/round.js'
import type { CoreSettings } from '../../core/settings.js'
import { needsBacklogDepth, newState, type State } from '../../core/state.js'
import type { Listener } from '../../system/sockets/listeners.js'
import { Actions, ActionsHost } from './actions.js'
import { refreshBeforeKill, refreshPingedKids } from './liveness.js'
import type { ParentEvents } from './parent-events.js'
import type { World } from './world.js'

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
  protected readonly world: World
  readonly actions: Actions
  readonly #callbacks: ParentEvents
  readonly #backlogDepths: number[]
  /** Whether effects are being performed, and the events that were queued in the meantime. */
  #isPerformingEffects = false
  readonly #queuedEvents: Event[] = []
  /** Whether a turn is already scheduled for this event loop iteration. */
  #isTurnScheduled = false
  readonly #alarm: ReturnType<World['alarm']>
  #hasEnded = false
  /** The core's step function. A simulation wraps it to observe each step. */
  protected step = step

  /**
   * Takes ownership of the listeners, and closes them when the server stops. @throws SystemError if
   * the process is out of file descriptors
   */
  constructor(
    world: World,
    settings: CoreSettings,
    listeners: readonly Listener[],
    on: ParentEvents,
    firstKid = 1,
  ) {
    super()
    this.world = world
    this.listeners = [...listeners]
    this.#callbacks = on
    this.state = newState(settings, firstKid)
    this.#backlogDepths = listeners.map(() => 0)
    this.actions = new Actions(this, on, world)
    this.#alarm = world.alarm(() => this.requestTurn())
  }

  /** Called before each turn. Events that it dispatches still count in that turn. */
  protected prepareTurn(_now: number): void {}

  /** Called before the core handles an event. */
  protected beforeStep(_event: Event, _now: number): void {}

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
      this.#runSteps(event, this.world.now())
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
  stop(graceful: boolean): void {
    const depths = this.depths()
    for (const kid of [...this.state.kids.keys()]) this.actions.processOf(kid)?.pipes?.readPending()
    this.dispatch({ type: 'stop', graceful, depths })
  }

  /** Kills a kid at an operator's request, after reading its pending statuses. */
  kill(kid: KidNumber): void {
    this.actions.processOf(kid)?.pipes?.readPending()
    this.dispatch({ type: 'kill', kid })
  }

  /** The backlog length of each listener; -1 if it is closed. */
  depths(): number[] {
    return this.listeners.map((listener, number) =>
      this.state.listeners[number]?.open ? Math.max(0, this.world.waiting(listener)) : -1,
    )
  }

  /** Schedules a turn of the core in the current event loop iteration. */
  requestTurn(): void {
    if (this.#hasEnded || this.#isTurnScheduled) return
    this.#isTurnScheduled = true
    this.world.setImmediate(this.#runTurn)
  }

  /** Runs the periodic checks. Call this about once per second. */
  tick(): void {
    refreshPingedKids(this, this.actions)
    this.#runSteps({ type: 'awake' }, this.world.now())
  }

  readonly #runTurn = (): void => {
    if (this.#hasEnded) return
    const { state, world } = this
    const now = world.now()
    if (now >= state.due) {
      for (const kid of overdueKids(state, now)) refreshBeforeKill(this, this.actions, kid)
    }
    this.prepareTurn(now)
    this.#isTurnScheduled = false
    for (const [number, listener] of this.listeners.entries()) {
      this.#backlogDepths[number] = needsBacklogDepth(state, number, now)
        ? world.waiting(listener)
        : 0
    }
    this.#runSteps({ type: 'turn', depths: this.#backlogDepths }, now)
    // Wake up for the next deadline.
    if (!this.#hasEnded) this.#alarm.set(state.due)
    this.#callbacks.round()
  }

  /**
   * Runs a step for the event and for any that are queued meanwhile, and performs their effects.
   */
  #runSteps(event: Event, now: number): void {
    this.#isPerformingEffects = true
    try {
      this.beforeStep(event, now)
      for (const effect of this.step(this.state, event, now)) this.actions.perform(effect)
      for (
        let nextEvent = this.#queuedEvents.shift();
        nextEvent !== undefined;
        nextEvent = this.#queuedEvents.shift()
      ) {
        const later = this.world.now()
        this.beforeStep(nextEvent, later)
        for (const effect of this.step(this.state, nextEvent, later)) this.actions.perform(effect)
      }
    } finally {
      this.#isPerformingEffects = false
    }
    if (this.state.phase === 'stopped' && !this.#hasEnded) this.end()
  }
}
