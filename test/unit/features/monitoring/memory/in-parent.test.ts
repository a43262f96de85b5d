/** What the parent does about memory, on a machine whose /proc is scripted. */

import childProcess from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { limitMemory } from '../../../../../src/features/monitoring/memory/in-parent.js'
import { measureKidMemory } from '../../../../../src/features/monitoring/memory/max-rss.js'
import { measureMemory } from '../../../../../src/features/monitoring/memory/memory.js'
import {
  heapWarning,
  memoryAdvice,
  probeHeapLimit,
} from '../../../../../src/features/monitoring/memory/memory-warnings.js'
import { parseOptions } from '../../../../../src/options/parse.js'
import type { Options } from '../../../../../src/options/registry.js'
import type { ReloadKind } from '../../../../../src/parent/loop/features.js'
import { privateBytes } from '../../../../../src/system/processes/process-memory.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { policiesWith } from '../../../../support/harness/policies.js'
import { replaceProperties } from '../../../../support/harness/replace.js'
import { fakeCalls, fakeFiles, throwsErrno } from '../../../system/fakes.js'
import { ScriptedServer } from '../../scripted-server.js'

const fixedPool = { fixed: true, policies: policiesWith({ kids: 2 }) }

/**
 * A machine on which a page has 1 MB, and on which only the processes 101 and 102 use memory. Each
 * has 120 MB resident, of which 100 MB are anonymous and 51.2 MB private.
 */
function fakeMachine(t: Test, totalMb: number, files: Record<string, string> = {}): void {
  const kib = (mb: number) => Math.ceil((mb * 1e6) / 1_024)
  const filesOf = (pid: number) => ({
    [`/proc/${pid}/stat`]: `${pid} (node) S ${'0 '.repeat(20)}120`,
    [`/proc/${pid}/statm`]: '900 120 20 0',
    [`/proc/${pid}/smaps_rollup`]: 'Rss: 9 kB\nPrivate_Clean: 10000 kB\nPrivate_Dirty: 40000 kB\n',
  })
  fakeCalls(t, { pageSize: () => 1e6 })
  fakeFiles(t, {
    '/proc/meminfo': `MemTotal: ${kib(totalMb)} kB\nMemAvailable: ${kib(totalMb - 100)} kB\n`,
    '/proc/self/cgroup': '',
    '/proc/103/stat': '',
    '/proc/103/statm': '',
    '/proc/103/smaps_rollup': '',
    ...filesOf(101),
    ...filesOf(102),
    ...files,
  })
}

function setUp(t: Test, totalMb: number, options: Partial<Options> = {}) {
  fakeMachine(t, totalMb)
  const [clock, server] = [new FakeClock(t), new ScriptedServer(options, { stopTimeout: 500 })]
  Object.assign(server.parent ?? {}, {
    options: server.options,
    optionsOfGeneration: () => server.options,
  })
  server.pids.set(1, 101).set(2, 102)
  const feature = limitMemory(server.view)
  const tick = () => {
    feature.onTick?.()
    return server.dispatched.splice(0)
  }
  return { clock, server, feature, tick }
}

test('measureKidMemory: reads private memory only if RSS exceeds the limit and /proc provides it', async (t) => {
  fakeMachine(t, 1_000, { '/proc/102/smaps_rollup': '' })
  t.strictSame(
    [measureKidMemory(101, false, 1), measureKidMemory(101, true, 120e6)],
    [120e6, 120e6],
  )
  t.strictSame(
    [101, 102, 103].map((pid) => measureKidMemory(pid, true, 120e6 - 1)),
    [51.2e6, 100e6, undefined],
  )
  t.equal(privateBytes(103), undefined)
})

test('measureMemory: a kid that is starting or gone does not change the average', async (t) => {
  fakeMachine(t, 1_000, { '/proc/102/statm': '900 30 20 0' })
  const kids = [101, 102, 103].map((pid) => ({ pid, isUp: pid !== 102 }))
  t.match(measureMemory(kids, 5), { kidsTotalBytes: 110e6, kidAverageBytes: 100e6 })
  fakeFiles(t, { '/proc/meminfo': '' })
  t.equal(measureMemory(kids), undefined)
})

test("limitMemory: a kid's size includes only the descendants that it came up with", async (t) => {
  const { feature } = setUp(t, 5_000, parseOptions({ handler: 'h.js' }))
  const processWith = (pid: number, children: string, kib: number) => ({
    [`/proc/${pid}/task`]: [`${pid}`],
    [`/proc/${pid}/task/${pid}/children`]: children,
    [`/proc/${pid}/smaps_rollup`]: `Pss_Anon: ${kib} kB\nAnonymous: 900000 kB\n`,
  })
  // The process 102 is a kid too, like a worker of node:cluster.
  fakeFiles(t, {
    ...processWith(101, '102 201', 1),
    ...processWith(102, '', 1),
    ...processWith(201, '202', 40_000),
    ...processWith(202, '', 60_000),
  })
  const expected = { kidsTotalBytes: 302.4e6, kidAverageBytes: 151.2e6 }
  t.match(feature.readMemory(), expected)
  fakeFiles(t, { ...processWith(102, '203', 1), ...processWith(203, '', 550_000) })
  t.match(feature.readMemory(), expected, 'a later job does not count')
})

test("limitMemory: rejects reloadStep 'all' unless there is memory for the whole new pool", async (t) => {
  // Beside the two kids there is room for three.
  const { server, feature } = setUp(t, 550)
  const check =
    (changes: Partial<Options>, kind: ReloadKind = 'normal') =>
    () =>
      feature.checkReload(
        {
          ...server.options,
          reloadStep: 'all',
          maxKids: 9,
          startKids: 4,
          ...changes,
        },
        kind,
      ).drainsFirst
  t.throws(check({}), /needs memory for 4 more kids, but there is only room for 3.* --force/)
  t.strictSame([check({}, 'forced')(), check({}, 'rollback')()], [true, false])
  for (const changes of [{ startKids: 3 }, { maxKids: 3 }, { reloadStep: 4 }]) {
    t.strictSame(check(changes)(), false, JSON.stringify(changes))
  }
  fakeMachine(t, 350)
  t.throws(check({ startKids: 1 }), /needs memory for 2 more kids/, 'the pool keeps its size')
  server.parent = undefined
  t.strictSame(
    [check({})(), feature.readMemory(), feature.onTick?.()],
    [false, undefined, undefined],
  )
})

test('limitMemory: a long drain is cut short only if there is no memory for another kid', async (t) => {
  const { clock, server, tick } = setUp(t, 250)
  server.setKid(2, { stage: 'leaving', since: clock.now })
  t.strictSame(tick(), [])
  clock.advance(500)
  t.strictSame(tick(), [{ type: 'noMemoryForKid' }])
  fakeMachine(t, 350)
  t.strictSame(tick(), [])
})

test('limitMemory: reports the figures of the pool and of each kid', async (t) => {
  const { server, feature } = setUp(t, 250)
  server.pids.delete(2)
  const memory = feature.readMemory()
  t.match(memory, { kidsTotalBytes: 100e6, kidAverageBytes: 100e6 })
  t.strictSame(
    [101, 103, undefined].map((pid) => feature.kidDetails?.({ pid } as never)),
    [{ ownMemory: 51.2e6 }, { ownMemory: 0 }, { ownMemory: 0 }],
  )
  for (const type of ['overloadBegan', 'memoryShort']) {
    feature.onEvent?.({ type, kids: 1, memory } as never)
  }
  t.strictSame(server.takeLines(), [
    'warn: memory allows no more than 1 kid: other processes use 0 MB of 250 MB, and each kid may need 125 MB; maxKids overrides this',
  ])
})

test('maxRss: recycles a serving kid above the limit, counting only private memory with preload', async (t) => {
  for (const [options, kid, isRecycled] of [
    [{}, {}, false],
    [{ maxRss: 120e6 }, {}, false],
    [{ maxRss: 120e6 - 1 }, {}, true],
    [{ maxRss: 60e6, preload: 'on' }, {}, false],
    [{ maxRss: 60e6 }, { slots: 0 }, false],
    [{ maxRss: 60e6 }, { replaceReason: 'reload' }, false],
  ] as const) {
    const { server, tick } = setUp(t, 1_000, { preload: 'off', ...options } as Partial<Options>)
    server.pids.delete(2)
    server.setKid(1, kid)
    const expected = isRecycled ? [{ type: 'recycle', kid: 1, reason: 'maxRss: 120 MB' }] : []
    t.strictSame([tick(), server.lines], [expected, []], JSON.stringify([options, kid]))
  }
})

test('maxRss: a canary runs under the limit of its own generation', async (t) => {
  for (const [oldLimit, canaryLimit, recycledKids] of [
    [60e6, 200e6, [1]],
    [200e6, 60e6, [2]],
  ] as const) {
    const { server, tick } = setUp(t, 1_000, { maxRss: oldLimit, preload: 'off' })
    const canaryOptions = { ...server.options, maxRss: canaryLimit }
    Object.assign(server.parent ?? {}, {
      optionsOfGeneration: (generation: number) =>
        generation === 2 ? canaryOptions : server.options,
    })
    server.setKid(2, { generation: 2 })
    t.strictSame(
      tick(),
      recycledKids.map((kid) => ({ type: 'recycle', kid, reason: 'maxRss: 120 MB' })),
    )
  }
})

test('maxRss: each generation has its own backoff, which is logged', async (t) => {
  const { clock, server, tick } = setUp(t, 1_000, { maxRss: 60e6, preload: 'off' })
  server.pids.delete(2)
  const isNewKidRecycled = () => {
    server.setKid(1, { upAt: clock.now + 1 })
    clock.advance(1_000)
    return tick().length > 0
  }
  for (const current of [1, 2]) {
    server.scenario.state.generations.current = current
    t.strictSame(Array.from({ length: 4 }, isNewKidRecycled), [true, true, true, false])
    t.match(server.takeLines().join('\n'), /^warn: kids keep exceeding maxRss .* first 10 s, .*$/)
  }
})

test('killRss: reports a kid above its own limit in any stage, and polls only while one has a limit', async (t) => {
  for (const [options, kid, isKilled, timerCount] of [
    [{}, {}, false, 0],
    [{ killRss: 120e6 }, {}, false, 1],
    [{ killRss: 110e6 }, {}, true, 1],
    [{ killRss: 110e6, preload: 'on' }, {}, false, 1],
    [{ killRss: 110e6 }, { stage: 'pending' }, true, 1],
    [{ killRss: 110e6 }, { stage: 'leaving' }, true, 1],
    [{ killRss: 110e6 }, { stage: 'killed' }, false, 0],
  ] as const) {
    const { clock, server, feature } = setUp(t, 1_000)
    const oldOptions = { ...server.options, preload: 'off', ...options }
    Object.assign(server.parent ?? {}, {
      optionsOfGeneration: (generation: number) => (generation === 1 ? oldOptions : server.options),
    })
    server.setKid(1, kid)
    server.setKid(2, { generation: 2 })
    feature.createKidResource?.({ options: oldOptions } as never, {} as never, {} as never)
    clock.advance(50)
    const detail = 'it uses 120 MB, and killRss is 110MB'
    t.strictSame(
      [server.dispatched, clock.timerCount],
      [isKilled ? [{ type: 'overMemoryLimit', kid: 1, detail }] : [], timerCount],
      JSON.stringify([options, kid]),
    )
  }
})

test('heapWarning: recommends a heap size, unless that is too small to work', async (t) => {
  const memoryFor = (oldSpaceMib: number) => {
    return {
      limit: 2 * (100e6 + oldSpaceMib * 2 ** 20),
      used: 0,
      kidsTotalBytes: 0,
      kidAverageBytes: 0,
    }
  }
  t.match(heapWarning(memoryFor(32), 2, 1e9), /each grow to 1000 MB, .*-old-space-size=32, or/)
  t.match(heapWarning(memoryFor(31), 2, 1e9), /: start fewer kids, or/)
  t.equal(heapWarning(memoryFor(32), 2, 1e6), '')
  t.equal(heapWarning(memoryFor(32), 2, undefined), '')
})

test('memoryAdvice: reports how many kids fit in memory, compared with maxKids', async (t) => {
  fakeMachine(t, 550)
  replaceProperties(t, childProcess, { execFileSync: () => '1000000000' })
  const advise = (options: object, pid = 101) =>
    memoryAdvice(pid, parseOptions({ handler: 'h.js', ...options }))
  t.match(advise({ maxKids: 4 }), /^memory is enough for 4 kids: .*\nthe heaps of 4 kids /)
  t.match(advise({ maxKids: 5 }), /^memory is enough for 4 kids, fewer than maxKids \(5\): /)
  t.match(advise({ startKids: 2, minSpare: 1 }), /\nthe heaps of 2 kids /)
  t.equal(advise({}, 103), '')
})

test("probeHeapLimit: runs Node.js with the kids' heap flags, and no others", async (t) => {
  const env = { NODE_OPTIONS: ' --require ./a.js  --max-old-space-size=64' }
  const options = parseOptions({ handler: 'h.js', env })
  const calls: [program: string, args: string[], options: { env: object }][] = []
  const execFileSync = (...call: (typeof calls)[number]) => {
    calls.push(call)
    return '123'
  }
  replaceProperties(t, childProcess, { execFileSync })
  t.equal(probeHeapLimit(options), 123)
  const [, args = [], spawnOptions] = calls[0] ?? []
  t.ok(args.includes('--max-old-space-size=64') && !args.includes('--require'))
  t.hasStrict(spawnOptions, { env: { NODE_OPTIONS: undefined } })
  t.equal(probeHeapLimit(parseOptions({ kid: ['python3', 'kid.py'] })), undefined)
  for (const execFileSync of [() => '', throwsErrno('ETIMEDOUT')]) {
    replaceProperties(t, childProcess, { execFileSync })
    t.equal(probeHeapLimit(options), undefined)
  }
})

test('probeHeapLimit: reads NODE_OPTIONS as a kid gets it, with quotes or from an env file', async (t) => {
  const envFile = join(shortTempDirectory(t), '.env')
  writeFileSync(envFile, 'NODE_OPTIONS=--max-old-space-size=64')
  replaceProperties(t, process, { env: {} })
  replaceProperties(t, childProcess, {
    execFileSync: (_: string, args: string[]) =>
      /^--max-old-space-size=(\d+)$/.exec(`${args[0]}`)?.[1],
  })
  for (const [options, limit] of [
    [{ envFile }, 64],
    [{ envFileIfExists: envFile }, 64],
    [{ envFile, env: { NODE_OPTIONS: '--max-old-space-size="96"' } }, 96],
  ] as const) {
    t.equal(probeHeapLimit(parseOptions({ handler: 'h.js', ...options })), limit)
  }
})

test('limitMemory: a reload is refused only if a new kid cannot fit beside the last old one', async (t) => {
  const { server, feature } = setUp(t, 150)
  for (const kid of [1, 2]) feature.onEvent?.({ type: 'up', kid })
  const check =
    (changes: Partial<Options> = {}, kind: ReloadKind = 'normal') =>
    () =>
      feature.checkReload({ ...server.options, ...changes }, kind).drainsFirst
  t.doesNotThrow(check(), 'one of two kids can drain first')
  server.setKid(2, { stage: 'leaving' })
  t.doesNotThrow(check(), 'a draining kid will free its memory')
  server.scenario.state.kids.delete(2)
  t.throws(check(), /memory is short .* needs 100 MB, but only 50 MB is free; .* --reload-step 0/)
  t.throws(check(), /reload --force$/)
  for (const kind of ['forced', 'rollback'] as const) {
    t.equal(check({}, kind)(), true, `${kind}: the old kid drains first`)
    t.match(server.takeLines(), [/^warn: memory is short .* drain first/])
  }
  t.doesNotThrow(check({ reloadStep: 0 }))
  t.doesNotThrow(check({ schedule: {} as never }), 'the reload of a scheduled job starts no kid')
  t.strictSame(server.takeLines(), [])
  check(fixedPool)()
  t.match(server.takeLines(), [/^warn: memory is short/], 'an explicit size wins')
  fakeMachine(t, 250, { '/proc/101/statm': '900 800 20 0' })
  t.doesNotThrow(check(), 'what the old kid has leaked does not count')
  t.equal(check({}, 'forced')(), false, 'force alone makes no client wait')
  fakeMachine(t, 0, { '/proc/meminfo': 'MemTotal: 9 kB\nMemAvailable: 1 kB\nSwapFree: 99000 kB' })
  t.doesNotThrow(check(), 'swap counts')
})

test('limitMemory: a reload that would pass memory.high warns once, and is not refused', async (t) => {
  const slow = /^warn: memory is short for a reload: .* slow the kids down.*reloadStep/
  const rows: [title: string, kids: number, Partial<Options>, highMb: number, RegExp[]][] = [
    ['the only kid', 1, {}, 250, [slow]],
    ['enough room', 1, {}, 300, []],
    ['one of two kids drains first', 2, {}, 250, []],
    ['no kid of a fixed pool drains first', 2, fixedPool, 250, [slow]],
    ['reloadStep 0', 1, { reloadStep: 0 }, 250, []],
    ['reloadStep all', 2, { reloadStep: 'all', startKids: 2, maxKids: 2 }, 350, [slow]],
  ]
  for (const [title, kids, changes, highMb, lines] of rows) {
    await t.test(title, async (t) => {
      const { server, feature } = setUp(t, 2_000)
      fakeMachine(t, 2_000, {
        '/proc/self/cgroup': '0::/',
        '/sys/fs/cgroup/memory.max': 'max',
        '/sys/fs/cgroup/memory.high': `${highMb * 1e6}`,
        '/sys/fs/cgroup/memory.current': '200000000',
        '/sys/fs/cgroup/memory.stat': '',
      })
      if (kids === 1) server.scenario.state.kids.delete(2)
      for (const kid of server.scenario.state.kids.keys()) feature.onEvent?.({ type: 'up', kid })
      for (const kind of ['normal', 'forced'] as const) {
        const plan = feature.checkReload({ ...server.options, ...changes }, kind)
        const logged = server.takeLines()
        t.strictSame([plan, logged.length], [{ drainsFirst: false }, lines.length], kind)
        for (const line of lines) t.match(logged[0], line)
      }
    })
  }
})

test('limitMemory: a forced reload first ends a starting kid that is about to fill the memory', async (t) => {
  for (const [totalMb, drainsFirst] of [
    [150, true],
    [250, false],
  ] as const) {
    const { server, feature } = setUp(t, totalMb)
    server.scenario.state.kids.delete(2)
    server.scenario.state.pool.memory = feature.readMemory()
    server.setKid(1, { stage: 'pending' })
    t.strictSame(feature.checkReload(server.options, 'forced'), { drainsFirst })
  }
})
