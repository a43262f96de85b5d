/** The parent's side of the scoreboard: the kids' files, and the figures that come from them. */

import { fstatSync, writeSync } from 'node:fs'
import { type Test, test } from 'tap'
import type { ReportedEffect } from '../../../../../src/core/events.js'
import {
  entrySizeBytes,
  recordsRequests,
} from '../../../../../src/features/monitoring/scoreboard/entry.js'
import {
  layoutChecksum,
  partOffset,
} from '../../../../../src/features/monitoring/scoreboard/file-layout.js'
import { trackRequests } from '../../../../../src/features/monitoring/scoreboard/in-parent.js'
import { resetRequestCounts } from '../../../../../src/features/monitoring/scoreboard/kid/entry-writer.js'
import { countResponses } from '../../../../../src/features/monitoring/scoreboard/parent/request-totals.js'
import type { Scoreboard } from '../../../../../src/features/monitoring/scoreboard/parent/scoreboard.js'
import type { KidProcess } from '../../../../../src/parent/kids/kid-process.js'
import type { KidSpec } from '../../../../../src/parent/kids/spawn/kid-spec.js'
import { formatMetrics } from '../../../../../src/parent/reporting/metric-rows.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { fakeFiles } from '../../../system/fakes.js'
import { ScriptedServer } from '../../scripted-server.js'
import { beginRequest, KidEntry } from './kid-entry.js'

function setUp(t: Test, limits: string | Error = 'Max file size  unlimited  unlimited  bytes') {
  fakeFiles(t, { '/proc/self/limits': limits })
  const clock = new FakeClock(t)
  const server = new ScriptedServer()
  const { hooks, stats } = trackRequests(server.view)
  const scoreboard = hooks[0] as Scoreboard
  const exit = (kid: number) => scoreboard.onEvent({ type: 'gone', kid } as ReportedEffect)
  const spawn = (number: number, numbers = {}, options: object = server.options) => {
    const spec = { options, identifiers: { number, ...numbers } } as KidSpec
    const process = { pipes: {} } as KidProcess
    const part = scoreboard.createKidResource(spec, process)
    t.teardown(() => exit(number))
    const settings = (part?.settings as (() => { scoreboardOffset?: number }) | undefined)?.()
    return { fd: part?.fds?.scoreboardFd as number, settings, journal: process.pipes?.journal }
  }
  const sampleAfter = (ms: number) => {
    clock.advance(ms)
    stats.takeSample(() => undefined)
  }
  return { clock, server, scoreboard, stats, spawn, exit, sampleAfter }
}

const publish = (fd: number, { memory }: KidEntry, offset = 0) =>
  writeSync(fd, Buffer.from(memory), 0, entrySizeBytes, offset)
const identity = (number: number) => ({ number, index: number - 1, pid: 100 + number })

test("Scoreboard: cluster workers share their primary's file, which closes when the last one exits", async (t) => {
  const { scoreboard, spawn, exit } = setUp(t)
  const { fd, settings } = spawn(1, { isPrimary: true })
  t.strictSame(settings, {
    scoreboardSize: 2 ** 20,
    scoreboardLayout: layoutChecksum,
    sharedWithWorkers: ['scoreboardFd'],
  })
  t.strictSame(spawn(8).settings, { scoreboardSize: 2 ** 20, scoreboardLayout: layoutChecksum })
  t.equal(spawn(9, {}, { serves: { kind: 'server' } }).fd, undefined, 'a foreign kid has no file')
  t.equal(spawn(10, { workerOf: 9 }).settings, undefined)
  const spawnWorker = (number: number) => spawn(number, { workerOf: 1 }).settings?.scoreboardOffset
  t.strictSame([spawnWorker(2), spawnWorker(3)], [2 ** 20, 2 ** 21])
  t.equal(scoreboard.readTotals(), undefined)

  publish(fd, new KidEntry().respond(200).respond(200), 2 ** 20)
  const entries = [...(scoreboard.readTotals()?.entryByKid ?? [])]
  t.strictSame(
    entries.map(([kid, entry]) => [kid, countResponses(entry)]),
    [[2, 2]],
  )
  exit(2)
  t.equal(spawnWorker(4), 2 ** 20, 'the free entry is reused')
  t.equal(scoreboard.readEntry(4), undefined, 'and cleared')
  t.strictSame(
    scoreboard.readTotals()?.sums.countsByStatusClass,
    [0, 2, 0, 0, 0],
    'totals include exited kids',
  )
  exit(1)
  exit(3)
  t.doesNotThrow(() => fstatSync(fd))
  exit(4)
  t.throws(() => fstatSync(fd), { code: 'EBADF' })
})

for (const [name, limits, size] of [
  ['a limit of 256 MiB', `Max file size  ${2 ** 28}  unlimited  bytes`, 2 ** 20],
  ['a lower limit', `Max file size  ${2 ** 28 - 1}  unlimited  bytes`, 2 ** 16],
  ['no /proc', new Error('ENOENT'), 2 ** 16],
] as const) {
  test(`Scoreboard: with ${name}, a kid's file has ${size} bytes`, async (t) => {
    t.equal(fstatSync(setUp(t, limits).spawn(1).fd).size, size)
  })
}

test('Scoreboard: warm-up requests never enter the totals', async (t) => {
  const { server, scoreboard, spawn, exit } = setUp(t)
  const options = { ...server.options, preload: 'on' }
  const total = () => scoreboard.readTotals()?.sums.countsByStatusClass[1]
  publish(spawn(1).fd, new KidEntry().respond(200))
  const [{ fd }, kid] = [spawn(2, {}, options), new KidEntry()]
  publish(fd, kid.respond(200).respond(200))
  publish(spawn(3, {}, options).fd, kid)
  exit(3)
  t.equal(total(), 1, 'one kid warms up, and one has died in its warm-up')
  resetRequestCounts(kid.memory)
  scoreboard.onEvent({ type: 'up', kid: 2 })
  publish(fd, kid.respond(200))
  t.equal(total(), 2)
})

test("Scoreboard: a request's times do not depend on when the system's time was set", async (t) => {
  const { clock, scoreboard, spawn } = setUp(t)
  const [{ fd }, kid] = [spawn(1), new KidEntry()]
  beginRequest(kid.writer, clock.now - 300, 'GET', '/open')
  publish(fd, kid.respond(500, { ended: clock.now - 200 }))
  t.equal(scoreboard.readEntry(1)?.lastEndedAt, performance.timeOrigin + clock.now - 200)
  scoreboard.readTotals()
  const [task] = scoreboard.getKidActivity(1)?.tasks ?? []
  const [failed] = scoreboard.failedAndSlowRequests.records.failed
  const ageOf = (time = 0) => Math.round((Date.now() - time) / 10) * 10
  t.strictSame([ageOf(task?.startedAt), ageOf(failed?.at)], [300, 200])
})

test('ScoreboardStats: rates, latencies and errors cover the requested window', async (t) => {
  const { clock, stats: figures, spawn, sampleAfter } = setUp(t)
  const [{ fd }, kid] = [spawn(1), new KidEntry()]
  sampleAfter(0)
  figures.repeatLastSample()
  t.equal(figures.requestStatsOver(1), undefined)
  t.notMatch(formatMetrics(figures.metrics({}, [])), /http_|event_loop|connections_failed/)

  publish(fd, kid.respond(200, { durationMs: 10 }))
  sampleAfter(0)
  t.has(figures.requestStatsOver(1), { total: 1, perSecond: 0 }, 'no time has passed')
  t.strictSame(figures.kidStats(identity(1)).requests, { total: 1, perSecond: 0 })
  for (const status of [200, 200, 404, 500]) kid.respond(status, { url: '/a', durationMs: 50 })
  publish(fd, kid)
  sampleAfter(2_000)
  const busy = { total: 5, perSecond: 2, p50: 46.9, p99: 49.9, errors5xx: 1, shareOf5xx: 0.25 }
  t.strictSame(figures.requestStatsOver(1), busy)
  t.strictSame(figures.kidStats(identity(1)).requests, { total: 5, perSecond: 2 })
  t.has(figures.serverStats().requests, { perSecond: 2.5, failed: [{ path: 'GET /a' }] })

  const page = formatMetrics(figures.metrics({}, [identity(1)]))
  t.match(page, /total\{code="2xx"\} 3\n.*"3xx"\} 0\n.*"4xx"\} 1\n.*"5xx"\} 1\n/)
  t.match(page, /le="0.005"\} 0\n.*le="0.01"\} 1\n.*le="0.025"\} 1\n.*le="0.05"\} 5\n/)
  t.notMatch(page, 'event_loop')

  const idle = { ...busy, perSecond: 0, p50: null, p99: null, shareOf5xx: 0 }
  const idleFor = (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000)
      figures.repeatLastSample()
    }
  }
  idleFor(59)
  t.strictSame(figures.requestStatsOver(59), idle)
  t.equal(figures.requestStatsOver(60)?.shareOf5xx, 0.25)
  idleFor(1)
  t.strictSame(figures.requestStatsOver(600), idle, 'only a minute is retained')
})

test("ScoreboardStats: a late ping counts as the kid's event loop delay", async (t) => {
  const { server, stats: figures, spawn, sampleAfter } = setUp(t)
  const [{ fd }] = [spawn(1), spawn(2)]
  const delayWith = (ping: object | undefined) => {
    server.setKid(1, { ping })
    sampleAfter(1_000)
    return figures.kidStats(identity(1)).eventLoop?.delay
  }
  t.equal(delayWith(undefined), undefined, 'the kid has recorded nothing yet')
  writeSync(fd, new Float64Array([500]), 0, 8, partOffset.eventLoop)
  t.equal(delayWith({ timeoutStartedAt: 2_000, isLate: false }), 0)
  t.equal(delayWith({ timeoutStartedAt: 2_000, isLate: true }), 2_000)
  const kids = [1, 2].map(identity).map((kid) => ({ ...kid, ...figures.kidStats(kid) }))
  const values = formatMetrics(figures.metrics({}, kids)).match(/(?<=event_loop.*\} ).*/g)
  t.strictSame(values, ['1', '2', '2.5'], 'utilization, delay and busy time of kid 1')
  server.scenario.state.kids.delete(1)
  sampleAfter(1_000)
  t.equal(figures.kidStats(identity(1)).eventLoop, undefined, 'an exited kid is forgotten')
})

test('recordsRequests: is true for apps, and for non-blocking HTTP and SCGI handlers', async (t) => {
  for (const [serves, blocking, expected] of [
    [{ kind: 'app' }, 'off', true],
    [{ kind: 'handler', protocol: 'http' }, 'off', true],
    [{ kind: 'handler', protocol: 'scgi' }, 'off', true],
    [{ kind: 'handler', protocol: 'http' }, 'on', false],
    [{ kind: 'handler', protocol: 'tcp' }, 'off', false],
    [{ kind: 'program' }, 'off', false],
  ] as const) {
    t.equal(recordsRequests({ serves, blocking } as never), expected, JSON.stringify(serves))
  }
})
