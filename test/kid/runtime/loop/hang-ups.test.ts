/** How often a kid polls its clients for hang-ups, and what it concludes from them. */

import t from 'tap'
import { Work } from '../../../../src/kid/runtime/contract.js'
import { HangUps } from '../../../../src/kid/runtime/loop/hang-ups.js'
import { FakeWorld } from './fake-world.js'
import { repeat } from './test-kid.js'

function createHangUps(hasQueue = true) {
  const world = new FakeWorld()
  const seen = { hangUps: 0, overloads: 0 }
  const hangUps = new HangUps(world, {
    hasQueue: () => hasQueue,
    onHangUp: () => seen.hangUps++,
    onOverload: () => seen.overloads++,
  })
  return { world, hangUps, seen }
}

/** A connection with a running request that has no response yet. */
function createClient(fields: Partial<Work> = {}, hasGivenUp = true) {
  const work = new Work(Boolean, Boolean)
  return {
    hasGivenUp,
    lastWork: Object.assign(work, { state: 'runs', hasResponse: false }, fields),
  }
}

for (const method of ['isCheckDue', 'isAcceptCheckDue'] as const) {
  t.test(`${method}: once per 10 ms, and always for a second after a hang-up`, async (t) => {
    const { world, hangUps } = createHangUps()
    const dueAt = (...offsets: number[]) =>
      offsets.filter((offset) => hangUps[method](world.now() + offset))
    t.strictSame(dueAt(0, 9.5, 10, 10.5), [0, 10])
    hangUps.add()
    t.strictSame(dueAt(12, 12, 999.75, 1_000, 1_000.25), [12, 12, 999.75, 1_000])
  })
}

t.test('HangUps: counts a request once, and an unread one as a request too', async (t) => {
  const { hangUps, seen } = createHangUps()
  const { lastWork } = createClient()
  repeat(2, () => hangUps.add(lastWork))
  t.strictSame([hangUps.count, hangUps.requests, seen.hangUps], [1, 0, 1])
  hangUps.add()
  t.strictSame([hangUps.count, hangUps.requests, seen.hangUps], [2, 1, 2])
})

t.test('HangUps: only recent requests and hang-ups decide on an overload', async (t) => {
  const healthy = createHangUps()
  for (const requestCount of [1_000, 40]) {
    healthy.hangUps.requests += requestCount
    healthy.world.advance(200)
    healthy.hangUps.isCheckDue(healthy.world.now())
  }
  repeat(14, () => {
    healthy.hangUps.add()
    healthy.world.advance(20)
  })
  t.equal(healthy.seen.overloads, 1, '14 of the last 54 requests, after 1,000 good ones')

  const sparse = createHangUps()
  repeat(10, () => {
    sparse.world.advance(10_000)
    sparse.hangUps.add()
  })
  t.equal(sparse.seen.overloads, 0, 'one hang-up every 10 s')
})

t.test('HangUps: dead connections are an overload only while others are waiting', async (t) => {
  for (const [hasGivenUp, hasQueue, overloads] of [
    [true, true, 1],
    [true, false, 0],
    [false, true, 0],
  ] as const) {
    const { world, hangUps, seen } = createHangUps(hasQueue)
    repeat(5, () => {
      hangUps.recordAccepted(hasGivenUp)
      world.advance(50)
    })
    t.equal(seen.overloads, overloads, JSON.stringify({ hasGivenUp, hasQueue }))
  }
})

t.test('sweep: runs after 200 ms of a saturated event loop', async (t) => {
  const { world, hangUps } = createHangUps()
  const countAfter = (how: 'block' | 'advance', durationMs: number) => {
    world[how](durationMs)
    hangUps.sweep([createClient()])
    return hangUps.count
  }
  const before = countAfter('advance', 0)
  const counts = [
    countAfter('advance', 200),
    countAfter('block', 199),
    countAfter('block', 1),
    countAfter('block', 1),
  ]
  t.strictSame(
    counts.map((count) => count - before),
    [0, 0, 1, 1],
  )
})

t.test('sweep: polls up to 256 clients whose requests run without a response', async (t) => {
  const { hangUps } = createHangUps()
  const ignoredClients = [
    { hasGivenUp: true, lastWork: undefined },
    createClient({ state: 'waits' }),
    createClient({ isAbandoned: true }),
    createClient({ hasResponse: true }),
    createClient({ hasResponse: undefined as never }),
  ]
  const clients = [createClient({}, false), ...repeat(300, () => createClient())]
  hangUps.sweep([...ignoredClients, ...clients])
  t.equal(hangUps.count, 255)
  t.equal(clients.filter(({ lastWork }) => lastWork.isAbandoned).length, 255)
})
