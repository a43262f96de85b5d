/** The reload check of a server whose clients stay connected, in simulated time. */

import { test } from 'tap'
import type { Event } from '../../../src/core/events.js'
import {
  judgeMovedClients,
  type MoveCounts,
  type MoveVerdictInput,
} from '../../../src/core/rollout/moved-clients-verdict.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { describeCheck } from '../../../src/parent/server/canary-lines.js'
import { broken, type Handler, PooledSimulation } from './pooled-simulation.js'
import { ofType } from './scenario.js'

const elastic = { minKids: 0, minSpare: 1, maxSpare: 9, maxKids: 9 }

/** A server in the first second after its check has moved clients to a release. */
function duringMove(handler: Handler, changes: Partial<CoreSettings> = {}): PooledSimulation {
  const server = new PooledSimulation(6, changes)
  server.reload(handler)
  server.advance(1_000, () => server.state.rollout === undefined)
  return server
}

test('judgeMovedClients: a release fails only if it serves nobody and the old one does', async (t) => {
  const counts = (connections: number, failed = 0, crashes = 0): MoveCounts => ({
    connections,
    failed,
    crashes,
  })
  const rejected: MoveVerdictInput = {
    candidate: counts(5, 5),
    old: counts(1),
    ageMs: 5_000,
    hasServedClient: false,
    hasNoTraffic: true,
    areOldKidsFull: false,
    isRestarting: false,
  }
  const [none, busy, late] = [counts(0), { hasNoTraffic: false }, { ageMs: 30_000 }]
  const served = { hasServedClient: true }
  // biome-ignore format: a table
  const table: [string, Partial<MoveVerdictInput>, string][] = [
    ['five failures, and the client rests on the old release', {}, 'failures'],
    ['four failures', { candidate: counts(4, 4) }, 'wait'],
    ['four failures in 30 s', { candidate: counts(4, 4), ...late }, 'deploy'],
    ['the old connection is still young', busy, 'wait'],
    ['the traffic never pauses', { ...busy, ...late }, 'failures'],
    ['served after a warm-up', served, 'deploy'],
    ['served, but the failures may go on', { ...served, ...busy }, 'wait'],
    ['no failure before 3 s', { candidate: counts(5), ...busy, ageMs: 2_999 }, 'wait'],
    ['no failure in 3 s', { candidate: counts(5), ...busy, ageMs: 3_000 }, 'deploy'],
    ['one failure in ten', { candidate: counts(10, 1), ...served, ...busy }, 'deploy'],
    ['nobody reconnects', { candidate: none, old: none, ageMs: 2_000 }, 'deploy'],
    ['the old release is not tested yet', { old: none }, 'wait'],
    ['the old release is never tested', { old: none, ...late }, 'deploy'],
    ['a full pool', { old: none, areOldKidsFull: true }, 'wait'],
    ['a full pool after 30 s', { old: none, areOldKidsFull: true, ...late }, 'failures'],
    ['an outage', { old: counts(5, 5), ...busy }, 'deploy'],
    ['the first old connection fails', { old: counts(1, 1) }, 'wait'],
    ['the old release fails half', { old: counts(10, 5), ...late }, 'deploy'],
    ['an outage that has ended meanwhile', { old: counts(11, 5) }, 'deploy'],
    ['the old release fails now and then', { old: counts(100, 2) }, 'failures'],
    ['one crash under clients', { candidate: counts(3, 0, 1) }, 'crashes'],
    ['one crash without clients', { candidate: counts(0, 0, 1) }, 'deploy'],
    ['one crash, and the next kid serves', { candidate: counts(6, 0, 1), ...served }, 'deploy'],
    ['the next kid is starting', { candidate: counts(0, 0, 1), isRestarting: true, ...late }, 'wait'],
    ['two crashes', { candidate: counts(6, 0, 2), ...served, ...busy }, 'crashes'],
    ['both releases crash', { candidate: counts(6, 0, 2), old: counts(1, 0, 1), isRestarting: true }, 'deploy'],
  ]
  for (const [title, changes, expected] of table)
    t.equal(judgeMovedClients({ ...rejected, ...changes }), expected, title)
})

test('moved clients: the result and the duration of a reload, by release and clients', async (t) => {
  interface Situation {
    readonly clients?: number
    readonly retryMs?: number
    readonly isOutage?: boolean
    readonly portCheckMs?: number
    readonly settings?: Partial<CoreSettings>
  }
  const fullPool = { clients: 3, settings: { slots: 1 } }
  const oneSlot = { slots: 1, ...elastic }
  const slowlyBroken = { ...broken, failsAfterMs: 950 }
  // biome-ignore format: a table
  const table: [string, Handler, Situation, result: string, seconds: number][] = [
    ['good',                        {},                                   {},                                  'reloaded', 2],
    ['good, with port checks',      {},                                   { portCheckMs: 500 },                'reloaded', 6],
    ['good, in a full pool',        {},                                   fullPool,                            'reloaded', 2],
    ['warms up for 2.5 s',          { failsForMs: 2_500 },                {},                                  'reloaded', 5],
    ['warms up, and detaches',      { failsForMs: 1_000, detaches: true },{},                                  'reloaded', 3],
    ['warms up for slow clients',   { failsForMs: 5_000 },                { clients: 2, retryMs: 1_500 },      'reloaded', 8],
    ['an outage',                   {},                                   { isOutage: true },                  'reloaded', 3],
    ['an outage, and slow clients', {},                                   { isOutage: true, retryMs: 1_900 },  'reloaded', 10],
    ['broken',                      broken,                               {},                                  'failures', 5],
    ['broken, with one client',     broken,                               { clients: 1 },                      'failures', 5],
    ['broken, with slow clients',   broken,                               { clients: 2, retryMs: 1_900 },      'failures', 13],
    ['broken, with port checks',    broken,                               { portCheckMs: 1_000 },              'failures', 33],
    ['broken and late',             { ...broken, isLateForMs: 500 },      {},                                  'failures', 5],
    ['fails after a while',         slowlyBroken,                         {},                                  'failures', 6],
    ['fails after it has detached', { ...slowlyBroken, detaches: true },  {},                                  'failures', 6],
    ['fails after a while, full',   slowlyBroken,                         fullPool,                            'failures', 30],
    ['broken, with one slot',       broken,                               { clients: 6, settings: oneSlot }, 'failures', 5],
    ['crashes',                     { ...broken, crashes: true },         {},                                  'crashes',  0],
    ['broken, but nobody returns',  broken,                               { retryMs: 2_001 },                  'reloaded', 2],
  ]
  for (const [title, handler, situation, result, seconds] of table) {
    const { clients = 12, retryMs = 100, isOutage = false, portCheckMs, settings } = situation
    const server = Object.assign(new PooledSimulation(clients, settings), { retryMs, isOutage })
    if (portCheckMs !== undefined) server.schedulePortChecks(portCheckMs)
    server.advance(100)
    server.reload(handler)
    const tookSeconds = Math.round(server.finishReload() / 1_000)
    t.strictSame(
      [server.results, tookSeconds, server.movedKids.length],
      [[result], seconds, 1],
      title,
    )
    if (result === 'reloaded') continue
    server.advance(5_000)
    t.ok(server.countClientsOf(1) >= clients, `${title}: the old release serves every client`)
  }
})

test('moved clients: a broken release that is deployed has never passed', async (t) => {
  // biome-ignore format: a table
  const table: [string, retryMs: number, outageMs: number, verdict: string][] = [
    ['no client reconnects in time',            5_000, 0,      'not checked'],
    ['the old release fails some that return',  1_000, 3_500,  'did worse'],
    ['the old release fails all that return',   100,   60_000, 'not checked'],
  ]
  for (const [title, retryMs, outageMs, verdict] of table) {
    const server = Object.assign(new PooledSimulation(12), { retryMs, isOutage: true })
    server.reload(broken)
    server.advance(outageMs, () => server.state.rollout === undefined)
    server.isOutage = false
    server.finishReload()
    const verdicts = ofType(server.effects, 'reloaded').map(({ check }) => describeCheck(check))
    t.match(verdicts, [{ verdict }], title)
  }
})

test('moved clients: the busiest old kid drains, and index 0 is the last choice', async (t) => {
  for (const [clientCounts, expected] of [
    [[1, 2, 3], 3],
    [[1, 3, 2], 2],
    [[3, 1, 0], 2],
    [[3, 0, 0], 1],
  ] as const) {
    const server = new PooledSimulation(0)
    const kids = [...server.state.kids.values()]
    for (const [index, count] of clientCounts.entries()) {
      for (const kid of kids) kid.isOnStandby = kid.index !== index
      server.connect(count)
      server.advance(3_000)
    }
    for (const kid of kids) kid.isOnStandby = false
    server.reload({})
    t.strictSame(server.movedKids, [expected], `${clientCounts} clients`)
  }
})

test('moved clients: a reload that cannot gain from a move takes no time for one', async (t) => {
  const check = { durationMs: 0 }
  const http = { runsTcpHandler: false }
  // biome-ignore format: a table
  const table: [string, number, Partial<CoreSettings>, Parameters<PooledSimulation['reload']>, string][] = [
    ['no clients',        0, {},                    [{}],                               'reloaded'],
    ['the last kid',      6, { startKids: 1 },      [{}],                               'reloaded'],
    ['not a TCP handler', 6, http,                  [{}, check, { runsTcpHandler: true }], 'reloaded'],
    ['no longer one',     6, {},                    [{}, check, http],                  'reloaded'],
    ['one at a time',     6, { reloadStep: 0 },     [{}],                               'reloaded'],
    ['forced',            6, {},                    [{}, 'force'],                      'reloaded'],
    ['strict',            6, {},                    [{}, { ...check, isStrict: true }], 'reloadRefused'],
  ]
  for (const [title, clients, settings, reload, result] of table) {
    const server = new PooledSimulation(clients, settings)
    server.reload(...reload)
    t.strictSame([server.results, ofType(server.effects, 'canaryBegan')], [[result], []], title)
  }
})

test('moved clients: no kid drains early for a strict check, or once a client is served', async (t) => {
  for (const isStrict of [true, false]) {
    const server = new PooledSimulation(12)
    server.schedulePortChecks(1_000)
    server.advance(100)
    server.reload({}, { durationMs: 0, isStrict })
    if (!isStrict) server.connect(2)
    server.finishReload()
    t.strictSame(
      [server.results, server.movedKids],
      [[isStrict ? 'reloadRefused' : 'reloaded'], []],
    )
  }
})

test('moved clients: a handler that ignores the drain delays its reload by 2 s', async (t) => {
  const server = new PooledSimulation(6)
  server.handlers.set(1, { ignoresDrain: true })
  server.reload({})
  t.strictSame([server.finishReload(), server.results], [2_000, ['reloaded']])
})

test('moved clients: a good release takes over without a dip in the size of the pool', async (t) => {
  for (const settings of [{}, elastic]) {
    for (const durationMs of [0, 60_000]) {
      const server = new PooledSimulation(6, { ...settings, startKids: 3 })
      // An elastic pool may have grown beyond the size at which it starts.
      server.reload({}, { durationMs }, { startKids: settings === elastic ? 1 : 3 })
      server.finishReload()
      const changes = server.effects.map(({ type }) => ({ up: 1, leave: -1 })[type as string] ?? 0)
      const sizes = changes.map((_, end) => changes.slice(0, end + 1).reduce((a, b) => a + b))
      t.equal(Math.min(...sizes.slice(sizes.indexOf(3))), 3, 'the smallest size')
      t.strictSame(server.generations, [2, 2, 2])
    }
  }
})

test('moved clients: a rejection restores the pool, unless the deploy was in place', async (t) => {
  for (const [isInPlace, expected] of [
    [false, [1, 1, 1]],
    [true, [1, 1]],
  ] as const) {
    const server = Object.assign(new PooledSimulation(6), { isInPlace })
    server.reload(broken)
    server.finishReload()
    t.strictSame(server.generations, expected)
    t.match(ofType(server.effects, 'canaryFailed'), [{ drainedKid: server.movedKids[0] }])
    server.reload({})
    server.finishReload()
    t.strictSame(server.generations, [3, 3, 3], 'the next good release fills the pool')
  }
})

test('moved clients: a long canary moves them at its end, and judges only what follows', async (t) => {
  for (const [handler, result] of [
    [broken, 'failures'],
    [{}, 'reloaded'],
  ] as const) {
    const server = new PooledSimulation(6)
    server.reload(handler, { durationMs: 60_000 })
    server.crash(4)
    server.advance(59_999)
    t.strictSame(server.movedKids, [])
    server.finishReload()
    t.strictSame([server.results, server.movedKids.length], [[result], 1])
  }
})

test('moved clients: what an operator does during the move', async (t) => {
  const stop: Event = { type: 'stop', graceful: true, backlogLengths: [0] }
  const table: [Event, string[], number[]][] = [
    [{ type: 'promote' }, ['reloaded'], [2, 2, 2]],
    [{ type: 'abortCanary', reason: 'of a rollback' }, ['canaryAborted'], [1, 1, 1]],
    [{ type: 'reloadQueued' }, ['failures'], [1, 1, 1]],
    [{ type: 'resize', by: 1 }, ['failures'], [1, 1, 1, 1]],
    [{ type: 'resize', by: -1 }, ['failures'], [1, 1]],
    [{ type: 'park' }, [], []],
    [stop, [], []],
  ]
  for (const [event, results, generations] of table) {
    const server = duringMove(broken)
    server.dispatch(event)
    server.advance(6_000)
    t.strictSame([server.results, server.generations], [results, generations], event.type)
  }
})

test('moved clients: promoting a canary before its end drains no kid early', async (t) => {
  const server = new PooledSimulation(6)
  server.reload({}, { durationMs: 60_000 })
  server.dispatch({ type: 'promote' })
  t.strictSame([server.results, server.movedKids], [['reloaded'], []])
})

test('moved clients: old kids that die are replaced only once none is left', async (t) => {
  const server = duringMove(broken)
  const [first = 0, second = 0] = [1, 2, 3].filter((kid) => !server.movedKids.includes(kid))
  server.crash(first)
  t.strictSame(server.generations, [1, 2])
  server.crash(second)
  t.strictSame(server.generations, [2, 1])
})

test('moved clients: a new kid that dies once is replaced, and its release may still serve', async (t) => {
  const server = duringMove({})
  server.crash(4)
  server.finishReload()
  t.strictSame([server.results, server.generations], [['reloaded'], [2, 2, 2]])
})

test('moved clients: old kids take the clients that the new kid has no slot for', async (t) => {
  const server = duringMove({}, { slots: 3 })
  server.connect(3)
  server.advance(10)
  t.strictSame([server.countClientsOf(2), server.countClientsOf(1)], [3, 6])
})

test('moved clients: a full pool grows for waiting clients once the new kid keeps its own', async (t) => {
  const server = duringMove({}, { slots: 1, ...elastic, minSpare: 0, maxKids: 12 })
  server.connect(3)
  server.advance(1_000)
  t.ok(server.state.rollout?.canary?.move, 'the check still runs')
  t.equal(server.countClientsOf(1) + server.countClientsOf(2), 9)
})

test('moved clients: clients wait for a late new kid for 3 s, which is no fault of the listener', async (t) => {
  const server = duringMove({ isLateForMs: 10_000 }, { acceptTimeout: 60_000 })
  server.advance(1_999)
  t.equal(server.countClientsOf(1), 4)
  server.advance(1)
  t.equal(server.countClientsOf(1), 6)
  t.strictSame(ofType(server.effects, 'listenerBackoff'), [])
})
