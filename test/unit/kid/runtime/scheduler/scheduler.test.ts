/**
 * A table of scenarios for a kid's slot scheduler and the statuses it sends. test/suites/explore
 * checks the invariants in every event order: no work waits beside a free slot, and parent and kid
 * agree.
 */

import { test } from 'tap'
import type { CoreSettings } from '../../../../../src/core/settings.js'
import type { Kid as Handle } from '../../../../../src/kid/runtime/handler/handler.js'
import { canTakeSlot } from '../../../../../src/kid/runtime/scheduler/scheduler.js'
import type { SimulatedKid } from '../../../../../src/tools/simulate/kid.js'
import { type FakeConnection, World } from '../../../../suites/explore/world.js'
import { settingsWith } from '../../../../support/harness/core-settings.js'
import { SchedulerHarness } from './scheduler-harness.js'

/** A simulated kid, with the test as its parent. */
class ScriptedKid extends World {
  readonly guests: FakeConnection[] = []
  #seq = 0

  override serve(kid: SimulatedKid, fd: number, handle: Handle): FakeConnection {
    const connection = super.serve(kid, fd, handle)
    this.guests.push(connection)
    return connection
  }

  /**
   * Performs one step, such as `park 2` for the second connection. Returns the kid's status lines
   * and the requests that started.
   */
  perform(action: string, count: number): string {
    const kid = this.kids.get(1) as SimulatedKid
    const { io } = kid
    const connection = this.guests[count - 1] as FakeConnection
    const before = this.guests.map(({ begun }) => begun)
    const order = (type: 'accept' | 'next') => {
      io.commandPipe.bufferedText += `${type} ${++this.#seq} 0 ${count}\n`
      io.onCommandsReadable?.()
    }
    const actions: Record<string, () => void> = {
      come: () => {
        for (let client = 0; client < count; client++) this.connect(0)
      },
      go: () => void this.backlogs[0]?.splice(0, count),
      accept: () => order('accept'),
      next: () => order('next'),
      ask: () => connection.ask(false),
      brief: () => connection.ask(true),
      park: () => connection.park(),
      end: () => connection.destroy(),
      detach: () => connection.detach(),
      label: () => connection.label('x'),
      waited: () => {
        const connection = [...kid.connections][count - 1]
        if (connection !== undefined) kid.loop.dispatch({ type: 'waited', connection })
      },
      leave: () => kid.drain(),
      pass: () => this.#advanceTime(io, count),
    }
    actions[action]?.()
    io.endPoll()
    const statuses = io.statusPipe.bufferedText.trimEnd().split('\n').filter(Boolean)
    io.statusPipe.bufferedText = ''
    const beginEvents = this.guests.flatMap(({ begun }, at) => {
      return begun > (before[at] ?? 0) ? [`${at + 1} begins`] : []
    })
    return [...statuses, ...beginEvents].join(', ')
  }

  /** Ends the event loop turn, then advances the clock. */
  #advanceTime(world: SimulatedKid['io'], milliseconds: number): void {
    const end = () => {
      while (world.runCheckPhase());
    }
    end()
    this.now += milliseconds
    for (const { timer, at } of this.timersOf(1)) {
      if (at > this.now) continue
      const { callback } = timer
      timer.callback = undefined
      callback?.()
    }
    end()
  }
}

/**
 * Each scenario is a list of steps. The text after a colon is the expected effect; a step without
 * one has none.
 */
const scenarios: readonly (readonly [
  rule: string,
  settings: Partial<CoreSettings>,
  story: string,
])[] = [
  [
    'kid scheduler: a request takes a free slot at once, which is reported within 2 ms',
    { slots: 1 },
    'come 1; accept 1: accepted 1 1; park 1; pass 2: park 1 1; ask 1: 1 begins; pass 2: resume 1 1',
  ],
  [
    'kid scheduler: changes that cancel out before a report are not sent',
    { slots: 1 },
    'come 1; accept 1: accepted 1 1; park 1; ask 1: 1 begins; pass 2; park 1; pass 2: park 1 1; brief 1: 1 begins; pass 2',
  ],
  [
    'kid scheduler: with connectionTimeout, a new request is reported to restart its timer',
    { slots: 1, connectionTimeout: 60_000 },
    'come 1; accept 1: accepted 1 1; park 1; ask 1: 1 begins; pass 2: park 1 1, resume 1 1',
  ],
  [
    'kid scheduler: a new request is reported if the previous one had a label',
    { slots: 1 },
    'come 1; accept 1: accepted 1 1; label 1: label 1 x; park 1; ask 1: 1 begins; pass 2: park 1 1, resume 1 1; park 1; ask 1: 1 begins; pass 2',
  ],
  [
    'kid scheduler: merges the lines of one order, and reports freed slots before taken ones',
    { slots: 4 },
    'come 4; accept 3: accepted 1 3; accept 1: accepted 2 1; park 1; park 2; pass 2: park 1 2; ask 1: 1 begins; park 3; end 4; pass 2: done 2 1, park 1 1, resume 1 1',
  ],
  [
    'kid scheduler: a parked connection ends with order 0, unless its park was never reported',
    { slots: 2 },
    'come 2; accept 2: accepted 1 2; park 1; pass 2: park 1 1; end 1; park 2; end 2; pass 2: done 0 1, done 1 1',
  ],
  [
    'kid scheduler: a detached connection is reported with detach and ended',
    { slots: 1 },
    'come 1; accept 1: accepted 1 1; detach 1: detach 1 1; end 1: ended 1',
  ],
  [
    'kid scheduler: an ended connection is reported by the end of the turn',
    { slots: 8 },
    'come 2; accept 2: accepted 1 2; end 1; pass 0: done 1 1; pass 2; end 2; pass 0: done 1 1',
  ],
  [
    'kid scheduler: a freed slot is reported in the same turn if the backlog is not empty',
    { slots: 1 },
    'come 1; accept 1: accepted 1 1; park 1; pass 0: park 1 1; pass 2; ask 1: 1 begins; pass 2: resume 1 1; come 1; park 1; pass 0: park 1 1',
  ],
  [
    'kid scheduler: waiting requests get slots in FIFO order',
    { slots: 1 },
    'come 3; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; park 2; accept 1: park 2 1, accepted 3 1; ask 1; ask 2; pass 2: waiting 2; end 3: 1 begins; park 1: 2 begins; pass 2: done 3 1, resume 2 1, waiting 0',
  ],
  [
    'kid scheduler: a withdrawn request leaves the queue',
    { slots: 1 },
    'come 3; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; park 2; accept 1: park 2 1, accepted 3 1; ask 1; ask 2; park 1; pass 2: waiting 1; end 3: 2 begins; pass 2: done 3 1, resume 2 1, waiting 0',
  ],
  [
    'kid scheduler: each request of a connection takes a slot, and queues behind other connections',
    { slots: 2 },
    'come 2; accept 2: accepted 1 2; park 1; park 2; pass 2: park 1 2; ask 1: 1 begins; ask 1: 1 begins; ask 1; ask 1; ask 2; park 1: 1 begins; park 1: 2 begins; park 1: 1 begins; park 1; park 2; pass 2',
  ],
  [
    "kid scheduler: an order is served although one connection's requests fill all slots",
    { slots: 2 },
    'come 1; accept 1: accepted 1 1; park 1; pass 2: park 1 1; ask 1: 1 begins; ask 1: 1 begins; come 1; accept 1: resume 1 1, accepted 2 1',
  ],
  [
    "kid scheduler: a slot that is owed to an order does not go to a connection's next request",
    { slots: 1 },
    'come 2; accept 1: accepted 1 1; park 1; pass 2: park 1 1; ask 1: 1 begins; ask 1; accept 1: resume 1 1, accepted 2 0; park 1; pass 2: park 1 1, waiting 1',
  ],
  [
    'kid scheduler: a connection stops counting as waiting when the first of its requests starts',
    { slots: 1 },
    'come 2; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; ask 1; ask 1; pass 2: waiting 1; end 2: 1 begins; pass 2: done 2 1, resume 1 1, waiting 0',
  ],
  [
    'kid scheduler: a connection that ends releases all its requests',
    { slots: 2 },
    'come 2; accept 2: accepted 1 2; park 1; park 2; pass 2: park 1 2; ask 1: 1 begins; ask 1: 1 begins; ask 1; ask 2; end 1: 2 begins; pass 2: done 0 1, resume 1 1; ask 2: 2 begins; park 2; pass 2',
  ],
  [
    'kid scheduler: a request that was delayed by a busy kid is briefly reported as waiting',
    { slots: 2 },
    'come 1; accept 1: accepted 1 1; park 1; pass 2: park 1 1; ask 1: 1 begins; waited 1: waiting 1; pass 2: resume 1 1, waiting 0; ask 1: 1 begins; waited 1',
  ],
  [
    'kid scheduler: free slots alternate between waiting requests and the backlog',
    { slots: 1 },
    'come 3; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; park 2; accept 1: park 2 1, accepted 3 1; ask 1; ask 2; come 9; pass 2: waiting 2; end 3: 1 begins; pass 2: done 3 1, resume 1 1; park 1; pass 0: park 1 1; accept 1: accepted 4 1; end 4: 2 begins',
  ],
  [
    'kid scheduler: a slot reserved for the backlog is released after 5 ms, even if its timer is early',
    { slots: 1 },
    'come 3; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; park 2; accept 1: park 2 1, accepted 3 1; ask 1; ask 2; come 1; pass 2: waiting 2; end 3: 1 begins; pass 2: done 3 1, resume 1 1; park 1; pass 4: park 1 1; pass 1: 2 begins',
  ],
  [
    'kid scheduler: a reserved slot is released at once if the order finds an empty backlog',
    { slots: 1 },
    'come 3; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; park 2; accept 1: park 2 1, accepted 3 1; ask 1; ask 2; come 1; pass 2: waiting 2; end 3: 1 begins; pass 2: done 3 1, resume 1 1; park 1; go 1; accept 1: park 1 1, accepted 4 0, 2 begins',
  ],
  [
    'kid scheduler: an order that found no free slot is owed the next one',
    { slots: 1 },
    'come 3; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; accept 1: accepted 3 0; ask 1; end 2; pass 0: done 2 1, waiting 1; accept 1: accepted 4 1; end 3: 1 begins',
  ],
  [
    'kid scheduler: an owed slot is forgotten once the backlog is empty',
    { slots: 1 },
    'come 2; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; accept 1: accepted 3 0; end 2; pass 2: done 2 1; ask 1: 1 begins; pass 2: resume 1 1; park 1; pass 2: park 1 1; come 1; ask 1: 1 begins',
  ],
  [
    'kid scheduler: an owed slot is kept from a request that arrives after it became free',
    { slots: 1 },
    'come 3; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; accept 1: accepted 3 0; end 2; pass 2: done 2 1; ask 1; accept 1: waiting 1, accepted 4 1; end 3: 1 begins',
  ],
  [
    'kid scheduler: a standing order is answered with each freed slot until it is used up',
    { slots: 1 },
    'come 5; accept 1: accepted 1 1; next 2; end 1: done 1 1, accepted 2 1; pass 0; end 2: done 2 1, accepted 2 1; pass 0; end 3; pass 0: done 2 1',
  ],
  [
    'kid scheduler: a standing order is not answered before the parent knows of the free slot',
    { slots: 1 },
    'come 2; accept 1: accepted 1 1; park 1; next 1; pass 2: park 1 1, accepted 2 1',
  ],
  [
    'kid scheduler: a standing order that empties the backlog ends with accepted 0',
    { slots: 3 },
    'come 1; next 5: accepted 1 1, accepted 1 0',
  ],
  [
    'kid scheduler: a partly filled order gets a single answer',
    { slots: 3 },
    'come 1; accept 3: accepted 1 1',
  ],
  [
    'kid scheduler: a draining kid answers orders with 0',
    { slots: 1 },
    'come 1; accept 1: accepted 1 1; next 1; leave 0: accepted 2 0; come 1; end 1; accept 1: done 1 1, accepted 3 0',
  ],
  [
    'kid scheduler: a draining kid reserves no slot for the backlog',
    { slots: 1 },
    'come 3; accept 1: accepted 1 1; park 1; accept 1: park 1 1, accepted 2 1; park 2; accept 1: park 2 1, accepted 3 1; ask 1; ask 2; come 9; pass 2: waiting 2; end 3: 1 begins; pass 2: done 3 1, resume 1 1; park 1; leave 0: 2 begins',
  ],
  [
    'kid scheduler: the waiting count is reported when it leaves or reaches 0, doubles or halves',
    { slots: 4 },
    'come 8; accept 4: accepted 1 4; park 1; park 2; park 3; park 4; accept 4: park 1 4, accepted 2 4; ask 1; pass 2: waiting 1; ask 2; pass 2; ask 3; pass 2: waiting 3; ask 4; pass 2; end 1; pass 2: done 0 1; end 2; end 3; end 4; pass 2: done 0 3, waiting 0',
  ],
]

for (const [title, settings, scenario] of scenarios) {
  test(title, async (t) => {
    const scriptedKid = new ScriptedKid(settingsWith(settings), false)
    scriptedKid.spawn(1)
    const actual = scenario.split('; ').map((each) => {
      const [step = ''] = each.split(': ')
      const [action = '', count = '0'] = step.split(' ')
      const effects = scriptedKid.perform(action, Number(count))
      return effects === '' ? step : `${step}: ${effects}`
    })
    t.equal(actual.join('; '), scenario)
  })
}

test('kid scheduler: a drain releases a slot that was kept or reserved for the backlog', async (t) => {
  for (const isReserved of [false, true]) {
    const kid = new SchedulerHarness()
    kid.backlog = 2
    kid.order()
    kid.order()
    kid.complete('1.0')
    if (isReserved) kid.dispatch({ type: 'backlogPolled', hasBacklog: true, now: 0 })
    kid.dispatch({ type: 'leave' })
    t.ok(canTakeSlot(kid.scheduler), isReserved ? 'reserved' : 'owed')
  }
})

test('kid scheduler: detach drops waiting requests, and is not reported urgently without an order', async (t) => {
  const kid = new SchedulerHarness()
  kid.request('a')
  kid.request('a')
  kid.dispatch({ type: 'detach', connection: kid.connection('a') })
  t.strictSame([kid.started, kid.connection('a').waitingWork, kid.urgent], [['a'], [], 0])
  t.equal(kid.take(), 'resume 1 1\ndetach 1 1\n')
})

for (const [fate, count, endsEarly] of [
  ['parked', 64, true],
  ['detached', 64, true],
  ['closed', 64, false],
  ['parked', 8, false],
  ['detached', 8, false],
] as const) {
  const result = endsEarly ? 'ends' : 'stays open'
  test(`a standing order for ${count} ${result} after a ${fate} connection`, async (t) => {
    const kid = new SchedulerHarness()
    kid.backlog = 100
    kid.order(count, true)
    if (fate === 'parked') kid.end('1.0')
    else if (fate === 'closed') kid.complete('1.0')
    else kid.dispatch({ type: 'detach', connection: kid.connection('1.0') })
    t.equal(kid.report().endsWith('accepted 1 0\n'), endsEarly)
    t.equal(kid.scheduler.standingOrder === undefined, endsEarly)
  })
}

test('a detach declines the rest of a long order at once, before the handler can block', async (t) => {
  const kid = new SchedulerHarness()
  kid.backlog = 100
  kid.order(64, true)
  kid.dispatch({ type: 'detach', connection: kid.connection('1.0') })
  t.match(kid.take(), /detach 1 1\naccepted 1 0\n$/)
})
