/** The timing with which a draining kid terminates or drops its detached connections. */

import t from 'tap'
import type { ServedConnection } from '../../../../src/kid/runtime/contract.js'
import { DetachedConnections } from '../../../../src/kid/runtime/loop/detached.js'
import { realWorld } from '../../../../src/kid/runtime/loop/world.js'

/** Creates connections that stay open, and record when each was terminated or dropped. */
function createConnections(count: number) {
  const startedAt = performance.now()
  const terminations: { at: number; reason: string }[] = []
  const dropTimes: number[] = []
  let wake = () => {}
  const now = () => performance.now() - startedAt
  const detachedConnections = new DetachedConnections(
    realWorld,
    () => {},
    10_000,
    () => {},
    () => {},
  )
  const addConnection = () => {
    const destroy = () => {
      dropTimes.push(now())
      wake()
    }
    const terminate = (reason: string) => {
      terminations.push({ at: now(), reason })
      wake()
    }
    return detachedConnections.add({ destroy } as Partial<ServedConnection> as ServedConnection, {
      status: () => '',
      terminate,
    })
  }
  const ends = Array.from({ length: count }, addConnection)
  const waitFor = async (isTrue: () => boolean) => {
    // The timers under test are unref'd.
    const keepAlive = setInterval(() => {}, 1_000)
    while (!isTrue()) await new Promise<void>((resolve) => (wake = resolve))
    clearInterval(keepAlive)
  }
  return {
    all: detachedConnections,
    add: addConnection,
    ends,
    terminated: terminations,
    dropped: dropTimes,
    until: waitFor,
    now,
  }
}

for (const [count, within, gap] of [
  [4, 60_000, 100],
  [50, 500, 10],
  [2_000, 400, 0.2],
] as const) {
  t.test(
    `terminateAll: ${count} connections within ${within} ms are spaced ${gap} ms apart`,
    async (t) => {
      const { all, terminated, until, now } = createConnections(count)
      // Read before the call, because the process may be preempted before the first termination.
      const startedAt = now()
      all.terminateAll('drain', within)
      if (gap > 1) t.equal(terminated.length, 1, 'the first is terminated immediately')
      await until(() => terminated.length === count)
      // A loaded machine may be late, but never early.
      const earlyTerminations = terminated.filter(({ at }, i) => at - startedAt < i * gap - 1)
      t.same(earlyTerminations, [])
    },
  )
}

t.test('terminateAll: skips connections that have already ended', async (t) => {
  const { all, ends, terminated } = createConnections(100)
  all.terminateAll('drain', 60_000)
  for (const end of ends) end()
  t.equal(terminated.length, 1)
  t.equal(all.count, 0)
})

t.test('terminateAll: a second call without time terminates the rest immediately', async (t) => {
  const { all, terminated } = createConnections(10)
  all.terminateAll('drain', 60_000)
  all.terminateAll('quit', 0)
  t.same(
    terminated.map(({ reason }) => reason),
    ['drain', ...new Array(9).fill('quit')],
  )
})

t.test(
  'dropAll: staggers the drops, and also drops a connection that is added later',
  async (t) => {
    const { all, add, dropped, until } = createConnections(5)
    all.terminateAll('drain', 50)
    all.dropAll()
    all.dropAll()
    t.equal(dropped.length, 1)
    add()
    await until(() => dropped.length === 6)
  },
)

t.test('terminateAll: a call without time finishes a dropAll immediately', async (t) => {
  const { all, dropped } = createConnections(5)
  all.terminateAll('drain', 60_000)
  all.dropAll()
  all.terminateAll('drain', 0)
  t.equal(dropped.length, 5)
})

t.test('endAllWithJitter: calls back only once', async (t) => {
  const { all } = createConnections(3)
  all.terminateAll('drain', 60_000)
  const keepAlive = setInterval(() => {}, 1_000)
  let times = 0
  await new Promise<void>((resolve) => {
    const end = () => {
      times++
      resolve()
    }
    all.endAllWithJitter(end)
    all.endAllWithJitter(end)
  })
  clearInterval(keepAlive)
  t.equal(times, 1)
})
