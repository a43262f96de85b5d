/**
 * The timers that affect work waiting for a slot: the backlog's slot reservation, and shedAfter.
 */

import t from 'tap'
import { Work } from '../../../../../src/kid/runtime/contract.js'
import { Connection, type ConnectionOwner } from '../../../../../src/kid/runtime/loop/connection.js'
import type { KidIo } from '../../../../../src/kid/runtime/loop/kid-io.js'
import { type CommandHandlers, Loop } from '../../../../../src/kid/runtime/loop/loop.js'
import type { KidStartupInfo } from '../../../../../src/kid/runtime/loop/startup-info.js'

const noop = () => {}

/** A one-slot kid with a fake clock. Its backlog is never empty, but no order arrives. */
function createKid(shedAfter?: number) {
  let now = 0
  const delays: number[] = []
  const timers = new Set<{ at: number; call: () => void }>()
  const world = {
    setTitle: noop,
    setImmediate: noop,
    runAtPollEnd: (work: () => void) => work(),
    watch: noop,
    isReadable: () => true,
    now: () => now,
    idleTimeMs: () => 0,
    cpuWaitMs: () => 0,
    timeScale: 1,
    setTimeout(call: () => void, time: number) {
      const timer = { at: now + time, call, unref: () => timer }
      timers.add(timer)
      delays.push(time)
      return timer
    },
    clearTimeout: timers.delete.bind(timers),
  } as unknown as KidIo
  const settings = { serves: { kind: 'handler' }, slots: 1, lateAfter: 5, shedAfter }
  const inheritance = { number: 1, listeners: [{ fd: 3 }], settings }
  const loop = new Loop(world, inheritance as unknown as KidStartupInfo, {} as CommandHandlers)
  const owner = {
    loop,
    io: world,
    openConnections: [],
    settings,
    parking: { checkLimit: noop },
  }
  const events: string[] = []
  /** Starts a request on a parked connection. Returns a function that ends it. */
  const sendRequest = (name: string) => {
    const connection = new Connection(
      owner as unknown as ConnectionOwner,
      1,
      {} as never,
      undefined,
    )
    Object.assign(connection, { runningWork: 0, reportedState: 'parked' })
    loop.scheduler.parkedCount++
    const work = new Work(
      () => events.push(`${name} begins`),
      () => events.push(`${name} is refused`) > 0,
    )
    connection.acquire(work)
    return () => connection.release(work)
  }
  /** Advances the clock, and fires the timers that are due or within `early` of it. */
  const advanceTime = (time: number, early = 0) => {
    now += time
    for (const timer of [...timers])
      if (timer.at <= now + early && timers.delete(timer)) timer.call()
  }
  return { world, delays, events, ask: sendRequest, pass: advanceTime }
}

t.test(
  'kid scheduler: an unused slot reservation goes to a waiting request, even if its timer is early',
  async (t) => {
    const { events, ask, pass } = createKid()
    const [endFirst, endSecond] = [ask('first'), ask('second')]
    ask('third')
    pass(1)
    endFirst()
    endSecond()
    pass(4, 1)
    t.strictSame(events, ['first begins', 'second begins'], "it is the backlog's turn")
    pass(1)
    t.strictSame(events.slice(2), ['third begins'])
  },
)

t.test('kid scheduler: a reservation that is already over sets no negative timer', async (t) => {
  const { world, delays, ask } = createKid()
  // The kid loses the CPU between any two readings of the clock.
  let now = 0
  world.now = () => (now += 100)
  const [endFirst, endSecond] = [ask('first'), ask('second')]
  ask('third')
  endFirst()
  endSecond()
  t.equal(Math.min(...delays), 0, 'Node.js would print a TimeoutNegativeWarning')
})

t.test('shedAfter: a rejected request does not get a slot later', async (t) => {
  const { events, ask, pass } = createKid(100)
  const endFirst = ask('first')
  ask('second')
  pass(100)
  endFirst()
  ask('third')
  t.strictSame(events, ['first begins', 'second is refused', 'third begins'])
})
