/** Tests that the parent reads a kid's pending statuses before it kills the kid or stops. */

import t from 'tap'
import type { Event } from '../../src/core/events.js'
import type { Kid } from '../../src/core/kids/kid-record.js'
import type { KidProcess } from '../../src/parent/kids/kid-process.js'
import type { ParentEvents } from '../../src/parent/loop/parent-events.js'
import { Rounds } from '../../src/parent/loop/rounds.js'
import type { World } from '../../src/parent/loop/world.js'
import { settingsWith } from '../core/scene.js'

class Parent extends Rounds {
  readonly order: string[] = []
  readonly overloadReply = undefined

  constructor() {
    const world = { alarm: () => ({}), setImmediate: () => {}, now: () => 0 }
    super(world as unknown as World, settingsWith({}), [], {} as ParentEvents)
    this.state.kids.set(7, {} as Kid)
    const readDry = () => void this.order.push('reads what kid 7 has said')
    this.actions.processOf = () => ({ pipes: { readDry } }) as unknown as KidProcess
  }

  wanted(): never {
    throw new Error('no kid is started')
  }

  isDebugged(): boolean {
    return false
  }

  override tell({ type }: Event): void {
    this.order.push(type)
  }
}

for (const [what, act] of [
  ['kill', (parent: Parent) => parent.kill(7)],
  ['stop', (parent: Parent) => parent.stop(true)],
] as const) {
  t.test(`AcceptLoop: reads pending statuses before a ${what}`, async (t) => {
    const parent = new Parent()
    act(parent)
    t.strictSame(parent.order, ['reads what kid 7 has said', what])
  })
}

t.test(
  'AcceptLoop: an event that occurs while effects are performed is handled next',
  async (t) => {
    class Acting extends Parent {
      protected override step = (_: unknown, { type }: Event) => {
        this.order.push(type)
        return type === 'stop' ? [{ type: 'stopped' } as const] : []
      }

      constructor() {
        super()
        // Performing an effect dispatches another event.
        this.actions.perform = () => this.tell({ type: 'kill', kid: 7 })
      }

      override tell(event: Event): void {
        Rounds.prototype.tell.call(this, event)
      }
    }
    const parent = new Acting()
    parent.tell({ type: 'stop', graceful: true, depths: [] })
    t.strictSame(parent.order, ['stop', 'kill'])
  },
)
