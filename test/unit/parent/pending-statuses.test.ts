/** Tests the order of events and turns in the parent's loop, and when it reads pending statuses. */

import t from 'tap'
import type { Event } from '../../../src/core/events.js'
import type { Kid } from '../../../src/core/kids/kid-record.js'
import type { KidProcess } from '../../../src/parent/kids/kid-process.js'
import { AcceptLoop } from '../../../src/parent/loop/accept-loop.js'
import type { ParentEvents } from '../../../src/parent/loop/parent-events.js'
import type { ParentIo } from '../../../src/parent/loop/parent-io.js'
import type { Listener } from '../../../src/system/sockets/listeners.js'
import { settingsWith } from '../../support/harness/core-settings.js'

class Parent extends AcceptLoop {
  readonly order: string[] = []
  readonly overloadReply = undefined

  constructor() {
    const world = { alarm: () => ({}), setImmediate: () => {}, now: () => 0 }
    super(world as unknown as ParentIo, settingsWith({}), [], {} as ParentEvents)
    this.state.kids.set(7, {} as Kid)
    const readPending = () => void this.order.push('reads what kid 7 has said')
    this.actions.processOf = () =>
      ({ pipes: { readPendingStatuses: readPending } }) as unknown as KidProcess
  }

  prepareSpawn(): never {
    throw new Error('no kid is started')
  }

  mayBeInDebugger(): boolean {
    return false
  }

  override dispatch({ type }: Event): void {
    this.order.push(type)
  }
}

for (const [operation, act] of [
  ['kill', (parent: Parent) => parent.killKid(7)],
  ['stop', (parent: Parent) => parent.stop(true)],
] as const) {
  t.test(`AcceptLoop: reads pending statuses before a ${operation}`, async (t) => {
    const parent = new Parent()
    act(parent)
    t.strictSame(parent.order, ['reads what kid 7 has said', operation])
  })
}

t.test(
  'AcceptLoop: an event that occurs while effects are performed is handled next',
  async (t) => {
    class ReentrantParent extends Parent {
      protected override step = (_: unknown, { type }: Event) => {
        this.order.push(type)
        return type === 'stop' ? [{ type: 'stopped' } as const] : []
      }

      constructor() {
        super()
        // Performing an effect dispatches another event.
        this.actions.performEffect = () => this.dispatch({ type: 'kill', kid: 7 })
      }

      override dispatch(event: Event): void {
        AcceptLoop.prototype.dispatch.call(this, event)
      }
    }
    const parent = new ReentrantParent()
    parent.dispatch({ type: 'stop', graceful: true, backlogLengths: [] })
    t.strictSame(parent.order, ['stop', 'kill'])
  },
)

t.test(
  'AcceptLoop: handles all events of one iteration in a single turn, and runs none after a stop',
  async (t) => {
    const calls: string[] = []
    const turns: (() => void)[] = []
    const record = (name: string) => () => void calls.push(name)
    const world = {
      now: () => 0,
      setImmediate: (turn: () => void) => turns.push(turn),
      alarm: () => ({ set: record('set alarm'), close: record('close alarm') }),
      watch: () => ({}),
      backlogLength: () => -22,
    }
    class ObservedLoop extends AcceptLoop {
      readonly overloadReply = undefined
      readonly prepareSpawn = Parent.prototype.prepareSpawn
      readonly mayBeInDebugger = () => false
      /** The server stops in the step for this event. */
      stopsAt = ''
      protected override step = (_: unknown, { type }: Event) => {
        calls.push(type)
        if (type === this.stopsAt) this.state.phase = 'stopped'
        return []
      }
    }
    const createLoop = (stopsAt: string) => {
      const callbacks = { onTurnEnd: record('round') } as ParentEvents
      const loop = new ObservedLoop(
        world as unknown as ParentIo,
        settingsWith({}),
        [{} as Listener],
        callbacks,
      )
      return Object.assign(loop, { stopsAt })
    }
    const runIteration = () => {
      for (const turn of turns.splice(0)) turn()
      return calls.splice(0).join(', ')
    }
    const loop = createLoop('park')
    t.strictSame(loop.backlogLengths(), [0], 'an error is no backlog')
    for (const type of ['reloadQueued', 'freeze'] as const) loop.dispatch({ type })
    t.equal(runIteration(), 'reloadQueued, freeze, turn, set alarm, round')
    loop.tick()
    t.equal(runIteration(), 'tick')
    loop.dispatch({ type: 'park' })
    t.equal(runIteration(), 'park, close alarm')
    createLoop('turn').requestTurn()
    t.equal(runIteration(), 'turn, close alarm, round')
  },
)
