/** When a draining kid stops serving its sessions, and which connections it reports as streams. */

import { type Test, test } from 'tap'
import {
  SessionDrain,
  type SessionRequest,
} from '../../../../../src/features/serving/sticky/kid/drain.js'
import type { KidProcess } from '../../../../../src/kid/lifecycle/kid-process.js'
import type { Slot } from '../../../../../src/kid/runtime/contract.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'

const request = {
  isLongPoll: false,
  isStream: false,
  hasSlot: true,
  graceMs: 0,
  arrivedDuringDrain: false,
}
const lateRequest = { ...request, arrivedDuringDrain: true }
const stream = { ...request, isStream: true, hasSlot: false }

function setUp(t: Test) {
  const clock = new FakeClock(t)
  clock.advance(60_000)
  const drainListeners = new Set<() => void>()
  const connections = {
    openConnections: new Set<object>(),
    parking: { onDrainPoll: (listener: () => void) => drainListeners.add(listener) },
    sessionStreamOf: (_: object): string | undefined => undefined,
  }
  const isFinished = ({ isIdle }: { isIdle?: boolean }) => isIdle === true
  const kid = { connections, drain: { isFinished, deadlines: { signal: Infinity } } }
  const tunnels = { closeCount: 0 }
  const drain = new SessionDrain(kid as unknown as KidProcess, () => tunnels.closeCount++)
  const connect = (exchanges: readonly SessionRequest[], state: object = {}) => {
    const connection = {
      isOpen: true,
      runningWork: exchanges.filter(({ hasSlot }) => hasSlot).length,
      waitingWork: [],
      servedConnection: { destroy: (): unknown => Object.assign(connection, { isOpen: false }) },
      ...state,
    }
    connections.openConnections.add(connection)
    const ends = exchanges.map((each) =>
      drain.trackRequest(connection as unknown as Slot, { ...each }),
    )
    return Object.assign(connection, { ends })
  }
  /** Polls once, and returns what each connection is. */
  const poll = (...all: { isOpen: boolean }[]) => {
    for (const listener of drainListeners) listener()
    return all.map((each) => (each.isOpen ? connections.sessionStreamOf(each) : 'closed'))
  }
  return { clock, kid, tunnels, connect, poll }
}

const tunnel = { isAdopted: true }
// biome-ignore format: one per line
const rows: [name: string, exchanges: SessionRequest[], state: object, outcome: string][] = [
  ['a stream', [stream], {}, 'stream'],
  ['a stream that holds a slot', [{ ...stream, hasSlot: true }], {}, 'stream'],
  ['a long poll', [{ ...stream, isLongPoll: true }], {}, 'long poll'],
  ['a stream and a running request', [stream], { runningWork: 1 }, 'serves sessions'],
  ['a stream and a waiting request', [stream], { waitingWork: [{}] }, 'serves sessions'],
  ['a stream and a request of a session', [stream, request], {}, 'serves sessions'],
  ['a late request of its own client', [lateRequest], {}, 'serves sessions'],
  ['an idle connection', [], { isIdle: true }, 'finishes it'],
  ['a closed connection', [request], { isOpen: false }, 'closed'],
  ['an idle tunnel', [], tunnel, 'closed'],
  ['a tunnel with a stream', [stream], tunnel, 'stream'],
  ['a tunnel with an earlier request', [request], tunnel, 'serves sessions'],
  ['a tunnel with a late request', [lateRequest], tunnel, 'finishes it'],
]
for (const [name, exchanges, state, outcome] of rows) {
  test(`session drain: if a kid has only ${name}, the outcome is "${outcome}"`, async (t) => {
    const { tunnels, connect, poll } = setUp(t)
    const [kind] = poll(connect(exchanges, state))
    const fallback = tunnels.closeCount === 0 ? 'serves sessions' : 'finishes it'
    t.equal(kind ?? fallback, outcome)
  })
}

test('session drain: streams are released for closing only after the last request has ended', async (t) => {
  const { connect, poll } = setUp(t)
  const [events, busy] = [connect([stream]), connect([request, stream, request])]
  for (const end of [busy.ends[0], busy.ends[2]]) {
    t.strictSame(poll(events, busy), [undefined, undefined])
    end?.()
    busy.runningWork--
  }
  t.strictSame(poll(events, busy), ['stream', 'stream'])
})

test('session drain: at the deadline, tunnels and streams are closed, and requests continue', async (t) => {
  const { clock, kid, tunnels, connect, poll } = setUp(t)
  const all = [connect([stream]), connect([request]), connect([stream])]
  all[2]?.ends[0]?.()
  kid.drain.deadlines.signal = clock.now
  poll()
  t.strictSame([poll(...all), tunnels.closeCount], [['stream', undefined, undefined], 1])
})

test("session drain: a stream's grace period starts when the drain first checks it", async (t) => {
  const { clock, connect, poll } = setUp(t)
  const events = connect([{ ...stream, graceMs: 5_000 }])
  const kinds = [0, 4_999, 1].flatMap((ms) => {
    clock.advance(ms)
    return poll(events)
  })
  t.strictSame(kinds, [undefined, undefined, 'stream'])
})
