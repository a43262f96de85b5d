/** Tests that the parent reads a kid's pending statuses before it kills the kid or stops. */

import t from 'tap'
import type { Event } from '../../src/core/events.js'
import type { Kid } from '../../src/core/kids/kid-record.js'
import type { KidProcess } from '../../src/parent/kids/kid-process.js'
import { AcceptLoop } from '../../src/parent/loop/accept-loop.js'
import type { ParentEvents } from '../../src/parent/loop/parent-events.js'
import type { World } from '../../src/parent/loop/world.js'
import { settingsWith } from '../core/scenario.js'

class Parent extends AcceptLoop {
  readonly order: string[] = []
  readonly overloadReply = undefined

  constructor() {
    const world = { alarm: () => ({}), setImmediate: () => {}, now: () => 0 }
    super(world as unknown as World, settingsWith({}), [], {} as ParentEvents)
    this.state.kids.set(7, {} as Kid)
    const readPending = () => void this.order.push('reads what kid 7 has said')
    this.actions.processOf = () => ({ pipes: { readPending } }) as unknown as KidProcess
  }

  prepareSpawn(): never {
    throw new Error('no kid is started')
  }

  isDebugged(): boolean {
    return false
  }

  override dispatch({ type }: Event): void {
    this.order.push(type)
  }
}

for (const [operation, act] of [
  ['kill', (parent: Parent) => parent.kill(7)],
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
        this.actions.perform = () => this.dispatch({ type: 'kill', kid: 7 })
      }

      override dispatch(event: Event): void {
        AcceptLoop.prototype.dispatch.call(this, event)
      }
    }
    const parent = new ReentrantParent()
    parent.dispatch({ type: 'stop', graceful: true, depths: [] })
    t.strictSame(parent.order, ['stop', 'kill'])
  },
)
