/** When a draining kid stops serving its sessions, and which connections it then closes. */

import t, { type Test } from 'tap'
import { type Exchange, SessionDrain } from '../../../src/features/sticky/kid/drain.js'
import type { KidProcess } from '../../../src/kid/lifecycle/kid-process.js'
import type { Slot } from '../../../src/kid/runtime/contract.js'
import { FakeClock } from '../../harness/fake-clock.js'

const pollMs = 50
const request = { isRelayed: false, isStream: false, hasSlot: true, graceMs: 0, isLate: false }
const lateRequest = { ...request, isLate: true }
const stream = { ...request, isStream: true, hasSlot: false }

function setUp(t: Test, { programClosesConnections = false, isDraining = false } = {}) {
  const clock = new FakeClock(t)
  clock.advance(60_000)
  const controller = new AbortController()
  if (isDraining) controller.abort()
  const connections = {
    sockets: new Set<object>(),
    isIdle: ({ isIdle }: { isIdle?: boolean }) => isIdle === true,
    isStream: (_: object) => false,
  }
  const parts = { signal: controller.signal }
  const kid = { parts, connections, programClosesConnections, workDeadline: Infinity }
  const tunnels = { closeCount: 0 }
  const drain = new SessionDrain(kid as unknown as KidProcess, () => tunnels.closeCount++)
  const connect = (exchanges: readonly Exchange[], state: object = {}) => {
    const connection = {
      isOpen: true,
      runningWork: exchanges.filter(({ hasSlot }) => hasSlot).length,
      waitingWork: [],
      queued: 0,
      served: { destroy: (): unknown => Object.assign(connection, { isOpen: false }) },
      ...state,
    }
    connections.sockets.add(connection)
    const ends = exchanges.map((each) => drain.track(connection as unknown as Slot, { ...each }))
    return Object.assign(connection, { ends })
  }
  return { clock, kid, tunnels, connect, startDrain: () => controller.abort() }
}

const tunnel = { isAdopted: true }
// biome-ignore format: one per line
const rows: [name: string, exchanges: Exchange[], state: object, outcome: string][] = [
  ['a stream', [stream], {}, 'closed'],
  ['a stream that holds a slot', [{ ...stream, hasSlot: true }], {}, 'closed'],
  ['a stream and a running request', [stream], { runningWork: 1 }, 'serves sessions'],
  ['a stream and a waiting request', [stream], { waitingWork: [{}] }, 'serves sessions'],
  ['a stream and a queued request', [stream], { queued: 1 }, 'serves sessions'],
  ['a stream and a request of a session', [stream, request], {}, 'serves sessions'],
  ['a late request of its own client', [lateRequest], {}, 'serves sessions'],
  ['an idle connection', [], { isIdle: true }, 'serves sessions'],
  ['a closed connection', [request], { isOpen: false }, 'closed'],
  ['an idle tunnel', [], tunnel, 'closed'],
  ['a tunnel with a stream', [stream], tunnel, 'closed'],
  ['a tunnel with an earlier request', [request], tunnel, 'serves sessions'],
  ['a tunnel with a late request', [lateRequest], tunnel, 'finishes it'],
]
for (const [name, exchanges, state, outcome] of rows) {
  t.test(`session drain: a kid that has only ${name}: ${outcome}`, async (t) => {
    const { clock, tunnels, connect } = setUp(t, { isDraining: true })
    const connection = connect(exchanges, state)
    clock.advance(10 * pollMs)
    const expected = { closed: [1, false], 'finishes it': [1, true] }[outcome] ?? [0, true]
    t.strictSame([tunnels.closeCount, connection.isOpen], expected)
  })
}

t.test('session drain: streams stay open until the last request has ended', async (t) => {
  const { clock, kid, connect, startDrain } = setUp(t)
  const poll = connect([stream])
  clock.advance(10 * pollMs)
  t.ok(poll.isOpen, 'nothing happens before the drain')
  const busy = connect([request, stream, request])
  startDrain()
  for (const end of [busy.ends[0], busy.ends[2]]) {
    clock.advance(pollMs)
    t.strictSame([poll.isOpen, busy.isOpen, kid.connections.isStream(poll)], [true, true, false])
    end?.()
    busy.runningWork--
  }
  clock.advance(pollMs)
  t.strictSame([poll.isOpen, busy.isOpen], [false, false])
})

t.test('session drain: at the work deadline, streams close and requests go on', async (t) => {
  const { clock, kid, tunnels, connect } = setUp(t, { isDraining: true })
  const [poll, busy, formerPoll] = [connect([stream]), connect([request]), connect([stream])]
  formerPoll.ends[0]?.()
  kid.workDeadline = clock.now + 2 * pollMs
  clock.advance(pollMs)
  t.equal(tunnels.closeCount, 0)
  clock.advance(pollMs)
  t.equal(tunnels.closeCount, 1)
  t.strictSame([poll.isOpen, busy.isOpen, formerPoll.isOpen], [false, true, true])
})

t.test(
  'session drain: the grace period of a stream counts from the start of the drain',
  async (t) => {
    const { clock, connect, startDrain } = setUp(t)
    const events = connect([{ ...stream, graceMs: 5_000 }])
    startDrain()
    clock.advance(4_999)
    t.ok(events.isOpen)
    clock.advance(1)
    t.notOk(events.isOpen)
  },
)

t.test('session drain: a program closes its own streams, and relayed ones get 1 s', async (t) => {
  const { clock, kid, connect } = setUp(t, { isDraining: true, programClosesConnections: true })
  const [own, relayed] = [connect([stream]), connect([stream, { ...stream, isRelayed: true }])]
  const idle = connect([], { isIdle: true })
  clock.advance(pollMs + 999)
  t.strictSame([own, idle].map(kid.connections.isStream), [true, false])
  t.ok(relayed.isOpen)
  clock.advance(1)
  t.strictSame([own.isOpen, relayed.isOpen, idle.isOpen], [true, false, true])
})
