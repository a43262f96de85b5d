/** How a kid counts and reports its detached connections, and closes them when it drains. */

import { test } from 'tap'
import type { ServedConnection } from '../../../../../src/kid/runtime/contract.js'
import type { Detached } from '../../../../../src/kid/runtime/handler/handler.js'
import { DetachedConnections } from '../../../../../src/kid/runtime/loop/detached.js'
import { MAX_REPORTED_CONNECTIONS } from '../../../../../src/protocol/limits.js'
import { formatStatus } from '../../../../../src/protocol/statuses.js'
import { FakeWorld } from './fake-world.js'
import { repeat } from './test-kid.js'

/** Creates connections that stay open, and logs what happens to each of them and when. */
function createConnections(count: number, maxCount = 10_000) {
  const world = new FakeWorld()
  const startedAt = world.now()
  const log: string[] = []
  const record = (event: string) => void log.push(`${event} at ${world.now() - startedAt}`)
  const all = new DetachedConnections(
    world,
    (status) => log.push(formatStatus(status).trim()),
    maxCount,
    () => log.push('empty'),
    (_, message, error) => log.push(`${message}: ${error}`),
  )
  const add = (name: number | string, callbacks: Partial<Detached> = {}) =>
    all.add({ destroy: () => record(`drop ${name}`) } as Partial<ServedConnection> as never, {
      status: () => `status ${name}`,
      terminate: (reason) => record(`${reason} ${name}`),
      ...callbacks,
    })
  const logAfter = (durationMs: number) => {
    world.advance(durationMs)
    return log.splice(0)
  }
  return { io: world, all, add, log, logAfter, ends: repeat(count, add) }
}

function fail(): never {
  throw 'a bug'
}

test('detached connections: maxDetached limits their number, and each end is reported', async (t) => {
  const { all, add, ends, log } = createConnections(2, 2)
  t.throws(() => add('excess'), /already has 2 detached connections, the limit set by maxDetached/)
  ends.shift()?.()
  for (const end of [...ends, add('replacement')]) end()
  t.strictSame([log, all.count], [['ended 1', 'ended 1', 'ended 1', 'empty'], 0])
})

test('detached connections: a report lists statuses up to the limit, and survives one that throws', async (t) => {
  const { all, add, logAfter } = createConnections(2)
  add('broken', { status: fail })
  all.reportStatuses(MAX_REPORTED_CONNECTIONS - 2)
  t.strictSame(logAfter(0), ['detached 1 status 0', 'detached 2 status 1', 'reported 3'])
  all.reportStatuses(0)
  t.match(logAfter(0).slice(2), [/^status .* failed: a bug$/, /^detached 3/, 'reported 3'])
})

test('terminateAll: spreads closing detached connections over the given time, at most 100 ms apart', async (t) => {
  for (const [withinMs, gapMs] of [
    [60_000, 100],
    [40, 10],
    [1, 0.25],
    [0, 0],
    [-5, 0],
  ] as const) {
    const { io: world, all, logAfter } = createConnections(4)
    all.terminateAll('drain', withinMs)
    const expected = repeat(4, (index) => `drain ${index} at ${index * gapMs}`)
    t.strictSame([logAfter(3 * gapMs), world.timers.size], [expected, 0], `within ${withinMs} ms`)
  }
})

test('terminateAll: catches up after a late timer, and skips ended connections', async (t) => {
  const { io: world, all, ends, logAfter } = createConnections(5)
  all.terminateAll('drain', 60_000)
  ends[1]?.()
  world.block(250)
  t.strictSame(logAfter(100), [
    'drain 0 at 0',
    'ended 1',
    'drain 2 at 250',
    'drain 3 at 250',
    'drain 4 at 350',
  ])
})

test('terminateAll: a second call reschedules only connections that were not yet terminated', async (t) => {
  const { all, logAfter } = createConnections(4)
  all.terminateAll('drain', 60_000)
  all.terminateAll('quit', 300)
  logAfter(0)
  t.strictSame(logAfter(1_000), ['quit 2 at 100', 'quit 3 at 200'])
})

test('terminateAll: a connection that detaches later is terminated in the next turn, if still open', async (t) => {
  const { all, add, log, logAfter } = createConnections(0)
  all.terminateAll('drain', 60_000)
  add('late')
  add('brief')()
  add('broken', { terminate: fail })
  t.strictSame(log.splice(0), ['ended 1'])
  t.strictSame(logAfter(0), [
    'drain late at 0',
    'terminate of a detached connection failed; it is closed: a bug',
    'drop broken at 0',
  ])
})

test('detached connections: an async callback that rejects costs at most its connection', async (t) => {
  const { all, add, logAfter } = createConnections(1)
  const reject = async () => fail()
  add('broken', { terminate: reject, status: reject as never })
  all.reportStatuses(0)
  all.terminateAll('drain', 0)
  await Promise.resolve()
  t.strictSame(logAfter(0), [
    'detached 1 status 0',
    'detached 2 -',
    'reported 2',
    'drain 0 at 0',
    'status of a detached connection failed: a bug',
    'terminate of a detached connection failed; it is closed: a bug',
    'drop broken at 0',
  ])
})

test('destroyAll: drops all detached connections at once', async (t) => {
  const { all, log } = createConnections(2)
  all.destroyAll()
  t.strictSame(log, ['drop 0 at 0', 'drop 1 at 0'])
})
