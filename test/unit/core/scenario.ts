/** A test driver for the core: one state, a fake clock, and backlogs as plain numbers. */

import { strict as assert } from 'node:assert'
import { findOverdueKids } from '../../../src/core/deadlines.js'
import type { Effect, Event } from '../../../src/core/events.js'
import { classifyEnding } from '../../../src/core/kids/ending.js'
import type { Kid } from '../../../src/core/kids/kid-record.js'
import { getKidState, type KidState } from '../../../src/core/kids/kid-states.js'
import type { ListenerState } from '../../../src/core/listeners/listener-record.js'
import { type PoolSnapshot, takePoolSnapshot } from '../../../src/core/pool-snapshot.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import {
  getKid,
  getListener,
  needsBacklogLength,
  newState,
  type State,
} from '../../../src/core/state.js'
import { step } from '../../../src/core/state-machine.js'
import { parseStatus } from '../../../src/protocol/statuses.js'
import { settingsWith } from '../../support/harness/core-settings.js'
import { cloneState } from './clone.js'
import { stateViolations, stepViolations } from './invariants.js'

const never = Number.POSITIVE_INFINITY

/** The classic round: one order at a time, always awaited. */
export const classicRoundSettings = { maxOrders: 1, lateAfter: never } as const

/** Runs one step, and checks every invariant of the step and the resulting state. */
export function checkedStep(state: State, event: Event, now: number): Effect[] {
  const before = cloneState(state)
  const effects = step(state, event, now)
  const violations = [
    ...stateViolations(state),
    ...stepViolations(before, event, now, effects, state),
  ]
  assert.deepEqual(violations, [], `after ${JSON.stringify(event)}`)
  return effects
}

/** Filters effects by type. */
export function ofType<T extends Effect['type']>(
  effects: readonly Effect[],
  type: T,
): Extract<Effect, { type: T }>[] {
  return effects.filter((effect) => effect.type === type) as Extract<Effect, { type: T }>[]
}

/** The types of the effects, without `again`. */
export function effectTypes(effects: readonly Effect[]): string[] {
  return effects.map(({ type }) => type).filter((type) => type !== 'again')
}

/** The orders among the effects, formatted as `KID x COUNT`. */
export function describeOrders(effects: readonly Effect[]): string[] {
  return ofType(effects, 'order').map(({ kid, count }) => `${kid} x ${count}`)
}

/** Drives the core through events, and checks the invariants after each one. */
export class Scenario {
  readonly state: State
  now = 1_000
  /** The backlog length of each listener. Tests may change it directly. */
  backlogs: number[]

  constructor(changes: Partial<CoreSettings> = {}) {
    this.state = newState(settingsWith(changes))
    this.backlogs = this.state.listeners.map(() => 0)
  }

  /** Creates a scenario whose initial kids are up and whose listeners are watched. */
  static ready(changes: Partial<CoreSettings> = {}, capabilities = ''): Scenario {
    const scenario = new Scenario({ startKids: 2, ...changes })
    const { startKids, slots } = scenario.state.settings
    for (let kid = 1; kid <= startKids; kid++) scenario.turn()
    for (let kid = 1; kid <= startKids; kid++)
      scenario.receiveLine(kid, `idle ${slots}${capabilities}`)
    scenario.turn()
    return scenario
  }

  get counters() {
    return this.state.counters
  }

  kid(number: number): Kid {
    return getKid(this.state, number)
  }

  listener(number = 0): ListenerState {
    return getListener(this.state, number)
  }

  /** A kid's state, as users see it. */
  kidState(number: number): KidState {
    return getKidState(this.kid(number))
  }

  kidSnapshot(number: number) {
    return { ...this.kid(number), state: this.kidState(number) }
  }

  states(): KidState[] {
    return [...this.state.kids.values()].map(getKidState)
  }

  /** The numbers of the kids that are in this state. */
  kidsInState(state: KidState): number[] {
    return [...this.state.kids.keys()].filter((number) => this.kidState(number) === state)
  }

  get poolSnapshot(): PoolSnapshot {
    return takePoolSnapshot(this.state)
  }

  dispatch(event: Event): Effect[] {
    return checkedStep(this.state, event, this.now)
  }

  /** Delivers a raw status line from a kid. */
  receiveLine(kid: number, line: string): Effect[] {
    const status = parseStatus(line)
    if (typeof status === 'string')
      return this.dispatch({ type: 'protocolViolation', kid, detail: status })
    return this.dispatch({ type: 'status', kid, status })
  }

  /** Has a kid answer its open order, and removes the connections from the backlog. */
  answerOrder(kid: number, count: number): Effect[] {
    const { order } = this.kid(kid)
    assert.ok(order, `no order is out to kid ${kid}`)
    this.backlogs[order.listener] = (this.backlogs[order.listener] ?? 0) - count
    return this.receiveLine(kid, `accepted ${order.seq} ${count}`)
  }

  /** Has a kid answer its open order with an accept() error. */
  failOrder(kid: number, code: string, count = 0): Effect[] {
    const { order } = this.kid(kid)
    assert.ok(order, `no order is out to kid ${kid}`)
    return this.receiveLine(kid, `failed ${order.seq} ${count} ${code}`)
  }

  /** Has a kid finish its oldest connection. */
  finishConnection(kid: number): Effect[] {
    return this.receiveLine(kid, `done ${this.kid(kid).activeBatches[0]?.seq} 1`)
  }

  /** By default, a kid that was asked to leave exits with 0, and any other with 1. */
  reap(kid: number, code = this.kid(kid).isExitExpected ? 0 : 1): Effect[] {
    const ending = classifyEnding(this.state, this.kid(kid), { code })
    return this.dispatch({ type: 'reaped', kid, ending })
  }

  /** Adds connections to a backlog, with a `readable` event if the listener is watched. */
  arrive(count = 1, listener = 0): Effect[] {
    this.backlogs[listener] = (this.backlogs[listener] ?? 0) + count
    if (!this.listener(listener).watched) return []
    return this.dispatch({ type: 'readable', listener })
  }

  /** The backlog lengths as the parent would measure them in a turn. */
  depths(): number[] {
    return this.backlogs.map((length, number) => {
      if (!needsBacklogLength(this.state, number, this.now)) return 0
      return this.state.listeners[number]?.depthKnown ? length : Math.min(1, length)
    })
  }

  turn(): Effect[] {
    return this.dispatch({ type: 'turn', backlogLengths: this.depths() })
  }

  /** Runs turns until the core asks for no further one. Returns the effects of all. */
  runTurns(): Effect[] {
    const effects = this.turn()
    return effects.some(({ type }) => type === 'again') ? [...effects, ...this.runTurns()] : effects
  }

  stop(graceful = true): Effect[] {
    const backlogLengths = this.backlogs.map((length, number) =>
      this.state.listeners[number]?.depthKnown ? length : Math.min(1, length),
    )
    return this.dispatch({ type: 'stop', graceful, backlogLengths })
  }

  /** Adds connections to a backlog, and runs a turn. */
  arriveAndTurn(count = 1, listener = 0): Effect[] {
    return [...this.arrive(count, listener), ...this.turn()]
  }

  /** The next deadline, including any that an event has added since the last turn. */
  nextDeadline(): number {
    return Math.min(this.state.nextTurnAt, this.poolSnapshot.nextDeadline)
  }

  /** Advances time, with a turn at each deadline and one at the end. */
  advance(milliseconds: number): Effect[] {
    const endTime = this.now + milliseconds
    const effects: Effect[] = []
    while (this.nextDeadline() < endTime) {
      this.now = Math.max(this.now, this.nextDeadline())
      effects.push(...this.turn())
      assert.ok(this.nextDeadline() > this.now, 'a turn leaves nothing due')
    }
    this.now = endTime
    return [...effects, ...this.turn()]
  }

  /**
   * Advances whole seconds, each with the parent's tick. All kids but the `blocked` answer pings at
   * once.
   */
  advanceSeconds(count: number, ...blockedKids: number[]): Effect[] {
    const effects: Effect[] = []
    for (let second = 0; second < count; second++) {
      effects.push(...this.advance(1_000), ...this.dispatch({ type: 'tick' }))
      for (const [number, { ping, supportsPing }] of this.state.kids) {
        if (ping === undefined || blockedKids.includes(number)) continue
        effects.push(...this.receiveLine(number, supportsPing ? 'pong' : 'reported 0'))
      }
      effects.push(...this.turn())
    }
    return effects
  }

  overdue(): number[] {
    return findOverdueKids(this.state, this.now)
  }
}
