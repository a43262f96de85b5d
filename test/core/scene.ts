/** A test driver for the core: one state, a fake clock, and backlogs as plain numbers. */

import { strict as assert } from 'node:assert'
import { type Census, takeCensus } from '../../src/core/census.js'
import { overdueKids } from '../../src/core/deadlines.js'
import type { Effect, Event } from '../../src/core/events.js'
import type { Kid } from '../../src/core/kids/kid-record.js'
import { type KidState, stateOf } from '../../src/core/kids/kid-states.js'
import type { ListenerState } from '../../src/core/listeners/listener-record.js'
import { step } from '../../src/core/round.js'
import { kidOf, listenerOf, newState, type State, wantsDepth } from '../../src/core/scoreboard.js'
import type { CoreSettings } from '../../src/core/settings.js'
import { parseOptions } from '../../src/options/parse.js'
import { settingsOf } from '../../src/parent/loop/settings.js'
import { parseStatus } from '../../src/protocol/statuses.js'
import { cloneState } from './clone.js'
import { stateFaults, stepFaults } from './invariants.js'

const never = Number.POSITIVE_INFINITY

const standard = settingsOf(parseOptions({ handler: 'h.js' }), [])

/** The CLI's default settings, with a pool of one kid that parks nothing. */
export function settingsWith(changes: Partial<CoreSettings> = {}): CoreSettings {
  return {
    ...standard,
    depthKnown: [true],
    startKids: 1,
    maxKids: Math.max(4, changes.startKids ?? 1),
    ...still(changes.startKids ?? 1),
    pressure: false,
    acceptGiven: changes.acceptTimeout !== undefined,
    hangGiven: changes.hangTimeout !== undefined,
    leaveTimeout: changes.stopTimeout ?? standard.leaveTimeout,
    ...changes,
  }
}

/** Settings for a pool that keeps no spares, never shrinks and never recycles. */
export function still(leastKids: number) {
  return {
    leastKids,
    minSpare: 0,
    maxSpare: never,
    idleTimeout: never,
    maxConnections: never,
    maxConnectionsJitter: 0,
    maxAge: never,
  }
}

/** The classic round: one order at a time, always awaited. */
export const classic = { maxOrders: 1, lateAfter: never } as const

/** Runs one step, and checks every invariant of the step and the resulting state. */
export function checkedStep(state: State, event: Event, now: number): Effect[] {
  const before = cloneState(state)
  const effects = step(state, event, now)
  const faults = [...stateFaults(state), ...stepFaults(before, event, now, effects, state)]
  assert.deepEqual(faults, [], `after ${JSON.stringify(event)}`)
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
export function names(effects: readonly Effect[]): string[] {
  return effects.map(({ type }) => type).filter((type) => type !== 'again')
}

/** The orders among the effects, formatted as `KID x COUNT`. */
export function orders(effects: readonly Effect[]): string[] {
  return ofType(effects, 'order').map(({ kid, count }) => `${kid} x ${count}`)
}

/** Drives the core through events, and checks the invariants after each one. */
export class Scene {
  readonly state: State
  now = 1_000
  /** The backlog length of each listener. Tests may change it directly. */
  queues: number[]

  constructor(changes: Partial<CoreSettings> = {}) {
    this.state = newState(settingsWith(changes))
    this.queues = this.state.listeners.map(() => 0)
  }

  /** Creates a scenario whose initial kids are up and whose listeners are watched. */
  static ready(changes: Partial<CoreSettings> = {}, able = ''): Scene {
    const scene = new Scene({ startKids: 2, ...changes })
    const { startKids, slots } = scene.state.settings
    for (let kid = 1; kid <= startKids; kid++) scene.turn()
    for (let kid = 1; kid <= startKids; kid++) scene.says(kid, `idle ${slots}${able}`)
    scene.turn()
    return scene
  }

  get counters() {
    return this.state.counters
  }

  kid(number: number): Kid {
    return kidOf(this.state, number)
  }

  listener(number = 0): ListenerState {
    return listenerOf(this.state, number)
  }

  /** A kid's state, as users see it. */
  does(number: number): KidState {
    return stateOf(this.kid(number))
  }

  seen(number: number) {
    return { ...this.kid(number), state: this.does(number) }
  }

  states(): KidState[] {
    return [...this.state.kids.values()].map(stateOf)
  }

  /** The numbers of the kids that are in this state. */
  those(doing: KidState): number[] {
    return [...this.state.kids.keys()].filter((number) => this.does(number) === doing)
  }

  get census(): Census {
    return takeCensus(this.state)
  }

  feed(event: Event): Effect[] {
    return checkedStep(this.state, event, this.now)
  }

  /** Delivers a raw status line from a kid. */
  says(kid: number, line: string): Effect[] {
    const status = parseStatus(line)
    if (typeof status === 'string') return this.feed({ type: 'broke', kid, detail: status })
    return this.feed({ type: 'status', kid, status })
  }

  /** Has a kid answer its open order, and removes the connections from the backlog. */
  answers(kid: number, count: number): Effect[] {
    const { order } = this.kid(kid)
    assert.ok(order, `no order is out to kid ${kid}`)
    this.queues[order.listener] = (this.queues[order.listener] ?? 0) - count
    return this.says(kid, `accepted ${order.seq} ${count}`)
  }

  /** Has a kid answer its open order with an accept() error. */
  fails(kid: number, code: string, count = 0): Effect[] {
    const { order } = this.kid(kid)
    assert.ok(order, `no order is out to kid ${kid}`)
    return this.says(kid, `failed ${order.seq} ${count} ${code}`)
  }

  /** Has a kid finish its oldest connection. */
  finishes(kid: number): Effect[] {
    return this.says(kid, `done ${this.kid(kid).holds[0]?.seq} 1`)
  }

  reaped(kid: number): Effect[] {
    return this.feed({ type: 'reaped', kid })
  }

  /** Adds connections to a backlog, with a `readable` event if the listener is watched. */
  arrive(count = 1, listener = 0): Effect[] {
    this.queues[listener] = (this.queues[listener] ?? 0) + count
    if (!this.listener(listener).watched) return []
    return this.feed({ type: 'readable', listener })
  }

  /** The backlog lengths as the parent would measure them in a turn. */
  depths(): number[] {
    return this.queues.map((length, number) => {
      if (!wantsDepth(this.state, number, this.now)) return 0
      return this.state.listeners[number]?.depthKnown ? length : Math.min(1, length)
    })
  }

  turn(): Effect[] {
    return this.feed({ type: 'turn', depths: this.depths() })
  }

  stop(graceful = true): Effect[] {
    const depths = this.queues.map((length, number) =>
      this.state.listeners[number]?.depthKnown ? length : Math.min(1, length),
    )
    return this.feed({ type: 'stop', graceful, depths })
  }

  /** Adds connections to a backlog, and runs a turn. */
  rush(count = 1, listener = 0): Effect[] {
    return [...this.arrive(count, listener), ...this.turn()]
  }

  /** The next deadline, including any that an event has added since the last turn. */
  due(): number {
    return Math.min(this.state.due, this.census.due)
  }

  /** Advances time, with a turn at each deadline and one at the end. */
  pass(milliseconds: number): Effect[] {
    const until = this.now + milliseconds
    const effects: Effect[] = []
    while (this.due() < until) {
      this.now = Math.max(this.now, this.due())
      effects.push(...this.turn())
      assert.ok(this.due() > this.now, 'a turn leaves nothing due')
    }
    this.now = until
    return [...effects, ...this.turn()]
  }

  /**
   * Advances whole seconds, each with the parent's tick. All kids but the `blocked` answer pings at
   * once.
   */
  seconds(count: number, ...blocked: number[]): Effect[] {
    const effects: Effect[] = []
    for (let second = 0; second < count; second++) {
      effects.push(...this.pass(1_000), ...this.feed({ type: 'awake' }))
      for (const [number, { ping, takesPings }] of this.state.kids) {
        if (ping === undefined || blocked.includes(number)) continue
        effects.push(...this.says(number, takesPings ? 'pong' : 'reported 0'))
      }
      effects.push(...this.turn())
    }
    return effects
  }

  overdue(): number[] {
    return overdueKids(this.state, this.now)
  }
}
