/** Tests what a running server reports in its log, its events and its status, with fake kids. */

import { test } from 'tap'
import type { Effect } from '../../../../src/core/events.js'
import type { Kid } from '../../../../src/core/kids/kid-record.js'
import type { KidExit } from '../../../../src/parent/kids/kid-process.js'
import { LineWriter } from '../../../../src/parent/reporting/line-writer.js'
import { pollUntil } from '../../../support/harness/fake-clock.js'
import { useRealTimeScale } from '../../../support/harness/time-scale.js'
import { connectClient } from '../../system/observe.js'
import { createFakeServer, outcomeOf, settle } from './fake-server.js'

useRealTimeScale()

test('log: each notification from the core is logged with the expected line, or not at all', async (t) => {
  const fake = createFakeServer(t)
  await fake.start()
  const address = fake.server.url
  const cases: [Effect, line?: string][] = [
    [{ type: 'unpark', kid: 1, reason: 'stop' }],
    [{ type: 'unpark', kid: 1, reason: 'too many' }, 'info: kid 1 ends its idle connections'],
    [{ type: 'unserved', listener: 0 }],
    [
      { type: 'unitFailed', kid: 1, worker: 2 },
      'warn: kid 1 is asked to end: its worker kid 2 has',
    ],
    [{ type: 'unitFailed', kid: 1, worker: undefined }, 'warn: kid 1 is asked to end: all its'],
    [
      { type: 'listenerBackoff', listener: 0, code: 'EAGAIN' },
      `warn: connections wait at ${address},`,
    ],
    [
      { type: 'listenerBackoff', listener: 0, code: 'ENFILE' },
      `warn: accepting at ${address} fails`,
    ],
    [{ type: 'distrustDepth', listener: 0 }, `warn: ignoring the backlog length of ${address}`],
    [
      { type: 'spawnBackoff', backoffMs: 500, diedBeforeUp: true },
      'error: kids die before they are up',
    ],
    [{ type: 'spawnBackoff', backoffMs: 500, diedBeforeUp: false }, 'error: kids misbehave or die'],
    [{ type: 'lost', kid: 1, lost: 1, idle: 0, unanswered: 0, label: '' }, 'error: kid 1 died'],
  ]
  for (const [effect, line] of cases) {
    fake.parent.actions.performEffect(effect)
    const logged = fake.lines.splice(0).map((text) => text.slice(0, line?.length))
    t.strictSame(logged, line === undefined ? [] : [line], JSON.stringify(effect))
  }
  fake.server.log.level = 'debug'
  for (const on of [true, false]) fake.parent.actions.performEffect({ type: 'newestFirst', on })
  t.match(fake.lines, [/the newest request first/, /the oldest request first/])
})

test('log: shed and cut connections are logged as totals, at the latest when the server stops', async (t) => {
  const fake = createFakeServer(t)
  await fake.start()
  for (const count of [1, 2]) {
    fake.parent.actions.performEffect({ type: 'shed', listener: 0, count })
    fake.parent.actions.performEffect({ type: 'cut', kid: 1, count: 2 * count })
  }
  await fake.server.stop()
  t.strictSame(fake.lines.slice(-3), [
    'warn: shed 3 connections, because every slot was taken',
    'info: closed 6 connections for exceeding a timeout or another limit',
    'info: stopped',
  ])
})

test('events: an overload is announced at its beginning and its end', async (t) => {
  const fake = createFakeServer(t)
  await fake.start()
  const events: unknown[] = []
  fake.server.on('overload', (event) => events.push(event))
  fake.parent.actions.performEffect({ type: 'overloadBegan', held: [] })
  fake.parent.actions.performEffect({ type: 'overloadEnded', lasted: 1 })
  t.strictSame(events, [{ on: true }, { on: false }])
})

test('kid exit: only a SIGKILL that the parent did not send is attributed to the OOM killer', async (t) => {
  const exits: KidExit[] = []
  const sampledKids: number[] = []
  const fake = createFakeServer(
    t,
    { kids: 4 },
    {
      hook: { onKidExit: (_, exit) => void exits.push(exit) },
      memory: {
        readMemory: () => undefined,
        checkReload: () => ({ drainsFirst: false }),
        wasOutOfMemory: () => exits.length < 3,
      },
      processActivity: { sampleKid: (kid) => void sampledKids.push(kid) },
    },
  )
  await fake.start()
  fake.parent.killKid(1)
  for (const [kid, signal] of [
    [2, 'SIGSEGV'],
    [3, 'SIGKILL'],
    [4, 'SIGKILL'],
  ] as const) {
    await settle()
    fake.kid(kid).exit({ signal })
  }
  await settle()
  t.strictSame(
    exits.map(({ outOfMemory }) => outOfMemory),
    [false, false, true, false],
  )
  t.strictSame(sampledKids, [1])
  t.strictSame([fake.parent.signalKid(1, 'SIGHUP'), fake.parent.processOf(1)], [false, undefined])
})

test('parent timer: features and memory are polled once a second, and a pause is logged', async (t) => {
  const counts = { ticks: 0, readings: 0 }
  const memory = { limit: 1e10, used: 0, kidsTotalBytes: 0, kidAverageBytes: 1 }
  const readMemory = () => {
    counts.readings++
    return memory
  }
  const fake = createFakeServer(
    t,
    {},
    {
      hook: { onTick: () => void counts.ticks++ },
      memory: {
        readMemory,
        checkReload: () => ({ drainsFirst: false }),
        wasOutOfMemory: () => false,
      },
    },
  )
  await fake.start()
  await fake.advance(2_000)
  t.strictSame([counts, fake.lines], [{ ticks: 2, readings: 3 }, []])
  memory.kidAverageBytes = 0
  for (const durationMs of [1_000, 1]) await fake.advance(durationMs)
  t.ok(counts.readings > 4, 'in every turn while the size of a kid is unknown')
  fake.clock.now += 2_999
  fake.parent.tick()
  t.match(fake.lines, [/^warn: the parent was paused for 2.0 s/])
})

test('an exception in a feature, or a rejection in a listener, is logged and serving goes on', async (t) => {
  const fail = () => {
    throw new Error('broken')
  }
  const hook = { onTick: fail, onEvent: fail, onKidExit: fail, getKidActivity: fail }
  const fake = createFakeServer(t, {}, { hook })
  fake.server.on('gone', async () => fail())
  await fake.start()
  fake.kid(1).exit({ code: 1 })
  await fake.advance(11_000)
  t.has(fake.server.status().kids, [{ number: 2, label: '' }])
  t.strictSame(fake.lines.filter((line) => line.includes(' failed')).sort(), [
    "error: a feature's getKidActivity failed",
    "error: a feature's getKidActivity failed, and 2 more times since the last report",
    "error: a feature's onKidExit failed",
    "error: a feature's onTick failed",
    "error: a feature's onTick failed, and 9 more times since the last report",
    "error: a listener of 'gone' failed",
  ])
})

test("status: shows a kid's label, queue and blocked event loop", async (t) => {
  const hook = { getKidActivity: () => ({ label: 'activity' }) }
  const accessLog = {
    lostLines: Object.assign(new LineWriter(-1), { droppedLines: 3 }),
    reopen: () => t.pass('reopenLog reaches the access log'),
  }
  t.plan(7)
  const fake = createFakeServer(t, {}, { hook, accessLog })
  await fake.start()
  fake.server.reopenLog()
  t.has(fake.server.status(), { counters: { logDropped: 3 }, listeners: [{ waiting: 0 }] })
  const record = fake.parent.state.kids.get(1) as Kid
  const statusWith = (changes: object) => {
    fake.parent.state.kids.set(1, { ...record, ...changes })
    const [status] = fake.server.status().kids
    fake.parent.state.kids.set(1, record)
    return status
  }
  t.hasStrict(statusWith({ ping: { isLate: false, timeoutStartedAt: 0 } }), {
    state: 'idle',
    label: 'activity',
    blockedSince: undefined,
  })
  t.has(statusWith({ queued: 2, waiting: 1 }), { state: 'busy', booked: false, waiting: 3 })
  t.has(
    statusWith({ queued: 2, stage: 'leaving', activeBatches: [{ label: '' }, { label: 'job' }] }),
    {
      state: 'leaving',
      label: 'job',
    },
  )
  t.has(statusWith({ order: { isStanding: true } }), { state: 'busy', booked: true })
  const blocked = statusWith({ ping: { isLate: true, timeoutStartedAt: record.since + 500 } })
  t.equal(Number(blocked?.blockedSince) - Number(blocked?.since), 500)
})

test("server.detached(): lists a kid's detached connections, and does not wait for a kid that dies", async (t) => {
  const fake = createFakeServer(t)
  const { server } = fake
  await fake.start()
  const client = await connectClient({ path: `${fake.directory}/s` })
  t.teardown(() => client.destroy())
  const kid = fake.kid(1)
  await pollUntil(() => kid.received.length > 0)
  kid.send('accepted 1 1', 'detach 1 1')
  await settle()
  const listed = server.detached()
  kid.send('detached 4 streaming', 'reported 1')
  t.equal(await outcomeOf(listed), 'resolved')
  t.strictSame(await listed, [{ kid: 1, id: 4, status: 'streaming' }])
  t.equal(await server.requestConnectionReport(2, 1), undefined)
  t.equal(fake.parent.shedConnections(0), 1, 'the fake kid has left the connection in the backlog')
  t.equal(fake.parent.shedConnections(0), 0)
  const unanswered = server.requestConnectionReport(1, 60_000)
  kid.exit({ code: 1 })
  t.equal(await outcomeOf(unanswered), 'resolved')
  t.throws(() => server.broadcast('hello'), /this build of preforkd has no messages/)
})

test('log: a kill for connectionTimeout names the extension, if there was one', async (t) => {
  const fake = createFakeServer(t, { connectionTimeout: 2_000 })
  await fake.start()
  const { activeBatches } = fake.parent.state.kids.get(1) as Kid
  for (const [dueAt, expected] of [
    [2_000, undefined],
    [13_000, '11000'],
  ] as const) {
    activeBatches.push({ seq: 1, count: 1, startedAt: 0, dueAt, label: '' })
    fake.parent.actions.performEffect({
      type: 'kill',
      kid: 1,
      reason: 'connection timeout',
      detail: '',
    })
    activeBatches.pop()
    t.equal(
      /connectionTimeout was extended by (\S+) ms/.exec(fake.lines.splice(0).join())?.[1],
      expected,
    )
  }
})
