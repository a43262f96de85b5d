/** The decisions of `leakGuard`, with scripted kids and a scripted /proc, against the real core. */

import { type Test, test } from 'tap'
import type { Effect, Event } from '../../../../../src/core/events.js'
import type { CoreSettings } from '../../../../../src/core/settings.js'
import { limitMemory } from '../../../../../src/features/monitoring/memory/in-parent.js'
import type { Options } from '../../../../../src/options/registry.js'
import type { HeapReport } from '../../../../../src/protocol/heap-reports.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { fakeCalls, fakeFiles } from '../../../system/fakes.js'
import { ScriptedServer } from '../../scripted-server.js'

const mb = 1e6

/** Kids with a heap limit of 100 MB, on a machine with 1,000 MB. Each starts with 50 MB. */
function setUp(
  t: Test,
  kids: number,
  options: Partial<Options> = {},
  more: Partial<CoreSettings> = {},
) {
  const clock = new FakeClock(t)
  const server = new ScriptedServer(options, { startKids: kids, maxKids: kids, ...more })
  const { scenario } = server
  const commands: string[] = []
  const feature = limitMemory(server.view)
  const sizes = new Map<number, number>()
  const setMemory = (othersMb: number, kid = 1, kidMb = sizes.get(kid) ?? 0) => {
    sizes.set(kid, kidMb)
    const free = 1_000 - [...sizes.values()].reduce((sum, size) => sum + size, othersMb)
    fakeFiles(t, {
      '/proc/meminfo': `MemTotal: 976562 kB\nMemAvailable: ${Math.round(free * 976.562)} kB\n`,
      '/proc/self/cgroup': '',
      ...Object.fromEntries(
        [...sizes].map(([n, size]) => [`/proc/${100 + n}/statm`, `0 ${size} 0`]),
      ),
    })
  }
  const emit = (effects: readonly Effect[]) => {
    for (const effect of effects) feature.onEvent?.(effect as never)
  }
  const onUp = (kid: number) => {
    server.pids.set(kid, 100 + kid)
    server.setKid(kid, { upAt: clock.now })
    setMemory(0, kid, 50)
    emit([{ type: 'up', kid }])
  }
  Object.assign(server.parent ?? {}, {
    options: server.options,
    optionsOfGeneration: () => server.options,
    sendCommand: (command: string, kid: number) => commands.push(`${command} ${kid}`),
    dispatch: (event: Event) => scenario.dispatch(event),
  })
  fakeCalls(t, { pageSize: () => mb })
  for (const kid of scenario.state.kids.keys()) onUp(kid)
  const send = (number: number, report: HeapReport) => {
    const spec = { options: server.options, identifiers: { number } }
    const resource = feature.createKidResource?.(
      spec as never,
      undefined as never,
      undefined as never,
    )
    resource?.notificationHandlers?.[report.type]?.(report as never)
  }
  /** The kids on their reserve, each with the limit that free memory has set for it. */
  const maxReserves = new Map<number, number>()
  const pages = { unusedMb: 0 }
  const reading = (kid: number, usedMb: number) =>
    ({
      type: 'heapReading',
      used: usedMb * mb,
      committed: (usedMb + pages.unusedMb) * mb,
      limit: 100 * mb,
      isOnReserve: maxReserves.has(kid),
      maxReserve: maxReserves.get(kid),
    }) as const
  const readOnReserve = (kid: number, usedMb = 97, maxReserveMb = 500) => {
    maxReserves.set(kid, maxReserveMb * mb)
    send(kid, reading(kid, usedMb))
  }
  const tick = (ms = 1_000) => {
    clock.advance(ms)
    feature.onTick?.()
  }
  /** Answers the kid's `profile` command, if it has one. */
  const answer = (kid: number, usedMb: number, heapMb: number, buffersMb = 0, nativeMb = 0) => {
    if (!commands.includes(`profile ${kid}`)) return
    commands.splice(commands.indexOf(`profile ${kid}`), 1)
    const [heap, buffers] = [heapMb * mb, buffersMb * mb]
    const sites = [{ bytes: heap, frame: 'leak (/app.js:4:1)' }]
    send(kid, {
      type: 'heapProfile',
      reading: reading(kid, usedMb),
      durationMs: 5_000,
      heap,
      buffers,
      native: nativeMb * mb,
      sites,
    })
  }
  return {
    server,
    scenario,
    feature,
    commands,
    tick,
    setMemory,
    answer,
    /** Sends readings, and answers each profile with a leak of 35 MB. */
    grow(kid: number, readingsMb: readonly number[], intervalMs = 20_000) {
      for (const usedMb of readingsMb) {
        tick(intervalMs)
        send(kid, reading(kid, usedMb))
        answer(kid, usedMb, 35)
      }
      tick()
      answer(kid, 0, 35)
    },
    readOnReserve,
    onUp,
    pages,
    /** V8 would have aborted the kid, and its first profile finds a leak of 35 MB. */
    runOut(kid: number) {
      readOnReserve(kid)
      tick()
      answer(kid, 97, 35)
    },
    exit: (kid: number) => emit(scenario.reap(kid)),
    marked: () =>
      [...scenario.state.kids.values()]
        .filter((kid) => kid.replaceReason !== '')
        .map(({ number }) => number),
    /** Starts a successor, and returns its number. Draining kids exit. */
    startSuccessor(): number {
      scenario.advanceSeconds(31)
      const [kid = 0] = scenario.kidsInState('pending')
      scenario.receiveLine(kid, 'idle 1')
      clock.advance(100)
      onUp(kid)
      for (const old of scenario.kidsInState('leaving')) emit(scenario.reap(old))
      return kid
    },
  }
}

const pastMark = [90, 91, 92, 93, 94, 95]

for (const [title, kids, readings, intervalMs, isReplaced] of [
  ['a heap that rises past 90 %', 2, pastMark, 20_000, true],
  ['a leak after a spike', 2, [95, 50, 70, ...pastMark], 20_000, true],
  ['a heap that levels off at 85 %', 2, [45, 62, 75, 85, 88, 85, 91, 86, 85], 20_000, false],
  ['a heap that jumps past the mark and stays', 2, [45, 45, 45, 93, 93, 94, 93, 93], 20_000, false],
  ['a heap that goes up and down', 2, [90, 94, 97, 60, 92, 95, 98, 60], 20_000, false],
  ['a heap that fills fast', 2, [42, 55, 69, 80, 85], 50, false],
  ['the only kid, past the mark of a pool', 1, pastMark, 20_000, false],
] as const) {
  test(`leakGuard: ${title} is ${isReplaced ? 'replaced' : 'left alone'}`, async (t) => {
    const { grow, marked } = setUp(t, kids)
    grow(1, readings, intervalMs)
    t.strictSame(marked(), isReplaced ? [1] : [])
  })
}

const growth = 'allocated in the last 5 s and still alive: 35 MB from leak (/app.js:4:1)'
const rising = (usedMb: number) =>
  `warn: the heap of kid 1 keeps rising (${usedMb} MB of 100 MB in use); `
const runningOut = 'warn: kid 1 is running out of heap (97 MB of 100 MB in use); '
const unsampled = 'it was not sampled: see preforkd ctl leaks 1'

for (const [title, readings, intervalMs, isSampled, lines] of [
  ['a slow leak is named', [40, 45, 50, 55, 60, 65], 20_000, true, [rising(65) + growth]],
  ['a short job is not sampled', [40, 45, 50, 55, 60, 65, 70], 2_000, false, []],
  [
    'a tight heap is not sampled',
    [70, 74, 78, 82, 86, 88],
    20_000,
    false,
    [rising(88) + unsampled],
  ],
  [
    'sampling ends when the heap is tight',
    [50, 55, 60, 65, 70, 80],
    20_000,
    true,
    [rising(80) + unsampled],
  ],
  [
    'sampling ends when the heap is level',
    [40, 45, 50, 50, ...Array(7).fill(50)],
    20_000,
    true,
    [],
  ],
] as const) {
  test(`leakGuard below the mark: ${title}`, async (t) => {
    const { grow, commands, server, marked } = setUp(t, 2)
    grow(1, readings, intervalMs)
    t.strictSame(commands, isSampled ? ['sample 1', 'unsample 1'] : [])
    t.strictSame(server.lines, lines)
    t.strictSame(marked(), [])
  })
}

test('leakGuard: a slow leak on its reserve is sampled for longer, and then replaced', async (t) => {
  const { readOnReserve, tick, answer, marked } = setUp(t, 1)
  readOnReserve(1)
  for (const ms of [1_000, 4_000, 25_000]) {
    t.strictSame(marked(), [])
    tick(ms)
    answer(1, 97, 1)
  }
  t.strictSame(marked(), [1])
})

test('leakGuard: a kid whose reserve is low is not sampled any longer', async (t) => {
  const { readOnReserve, answer, marked } = setUp(t, 1)
  readOnReserve(1)
  readOnReserve(1, 140)
  answer(1, 140, 0)
  t.strictSame(marked(), [1])
})

const reserveUsed = `warn: kid 1 has needed its heap reserve (82 MB of 100 MB in use), so raise --max-old-space-size unless it leaks; ${growth}`

for (const [title, kids, profilesMb, maxReserveMb, isReplaced] of [
  ['a level heap', 2, [82, 82, 82], 500, false],
  ['the level heap of the only kid', 1, [82, 82, 82], 500, false],
  ['a spike', 1, [82, 93, 10], 500, false],
  ['a leak', 1, [82, 94], 500, true],
  ['a level heap with a part of its reserve', 1, [82], 127, true],
] as const) {
  test(`leakGuard after V8 gave up at 82 %: ${title} is ${isReplaced ? 'replaced' : 'left alone'}`, async (t) => {
    const { readOnReserve, tick, answer, marked } = setUp(t, kids)
    readOnReserve(1, 82, maxReserveMb)
    for (const usedMb of profilesMb) {
      t.strictSame(marked(), [])
      tick(30_000)
      // A cache that renews its entries has live allocations too.
      answer(1, usedMb, 35)
    }
    t.strictSame(marked(), isReplaced ? [1] : [])
  })
}

test('leakGuard: a kid whose pages are full is replaced, however little of them is used', async (t) => {
  const { readOnReserve, pages, tick, answer, marked } = setUp(t, 1)
  pages.unusedMb = 30
  readOnReserve(1, 70)
  tick()
  answer(1, 70, 35)
  t.strictSame(marked(), [1])
})

test('leakGuard: the pages of a kid that stays may fill 75 % of the raised limit', async (t) => {
  const { readOnReserve, pages, tick, answer, marked } = setUp(t, 1)
  for (const unusedMb of [0, 20, 92, 94]) {
    t.strictSame(marked(), [])
    pages.unusedMb = unusedMb
    readOnReserve(1, 82)
    tick(4_000)
    answer(1, 82, 35)
  }
  t.strictSame(marked(), [1])
})

test('leakGuard: the line about the reserve does not blame native code', async (t) => {
  const { readOnReserve, tick, answer, server } = setUp(t, 1)
  readOnReserve(1, 82)
  tick()
  answer(1, 82, 35, 0, 200)
  t.strictSame(server.lines, [reserveUsed])
})

test('leakGuard: a leak on the reserve is reported with its last size', async (t) => {
  const { readOnReserve, tick, answer, server } = setUp(t, 1)
  readOnReserve(1, 80)
  for (const usedMb of [82, 97]) {
    tick(4_000)
    answer(1, usedMb, 35)
  }
  t.strictSame(server.lines, [reserveUsed, runningOut + growth])
})

test('leakGuard: a kid that stays on its reserve is not paused again until it leaks', async (t) => {
  const { readOnReserve, tick, answer, marked, commands, server } = setUp(t, 1)
  const profiledSeconds: number[] = []
  for (let second = 1; second <= 100; second++) {
    readOnReserve(1, 82)
    tick()
    if (commands.includes('profile 1')) profiledSeconds.push(second)
    answer(1, 82, 35)
  }
  t.strictSame(profiledSeconds, [1, 5, 30])
  t.strictSame(commands, ['sample 1'])
  t.strictSame(server.lines, [reserveUsed])
  readOnReserve(1)
  tick(1)
  answer(1, 97, 35)
  t.strictSame(server.lines, [reserveUsed, runningOut + growth])
  t.strictSame(marked(), [1])
})

for (const ending of ['exits', 'is blocked'])
  test(`leakGuard: a kid with room on its reserve that ${ending} is not reported as a leak`, async (t) => {
    const { readOnReserve, tick, answer, exit, server } = setUp(t, 1)
    readOnReserve(1, 82)
    tick()
    answer(1, 82, 35)
    if (ending === 'exits') exit(1)
    for (let second = 0; second < 60; second++) tick()
    t.strictSame(server.lines, [reserveUsed])
  })

test('leakGuard: a kid that exits before its profile is still reported', async (t) => {
  const { readOnReserve, exit, server } = setUp(t, 1)
  readOnReserve(1)
  exit(1)
  t.strictSame(server.lines, [`${runningOut}it has exited or is blocked`])
})

test('leakGuard: kids on their reserve do not wait for each other', async (t) => {
  const { runOut, marked } = setUp(t, 3)
  for (const kid of [1, 2]) runOut(kid)
  t.strictSame(marked(), [1, 2])
})

test('leakGuard with single: a kid with a long request serves on until its reserve is low', async (t) => {
  const { runOut, readOnReserve, marked, server } = setUp(t, 1, {}, { reloadStep: 0 })
  const request = { seq: 1, count: 1, startedAt: performance.now() - 5_000, dueAt: 1e9, label: '' }
  server.scenario.state.counters.accepted++
  server.setKid(1, { held: 1, activeBatches: [request] })
  runOut(1)
  t.strictSame(marked(), [])
  readOnReserve(1, 140)
  t.strictSame(marked(), [1])
})

test('ctl leaks: each call starts with no samples, and the last one ends the sampling', async (t) => {
  const { feature, commands, tick, answer } = setUp(t, 1)
  const calls = [1_000, 3_000].map((ms) => feature.sampleLeaks(1, ms))
  for (const [index, call] of calls.entries()) {
    t.strictSame(commands, ['sample 1', 'sample 1'])
    tick(1_000 + 1_000 * index)
    await new Promise(setImmediate)
    answer(1, 50, 35)
    t.strictSame((await call)[0]?.sample?.growth, ['35 MB from leak (/app.js:4:1)'])
  }
  t.strictSame(commands, ['sample 1', 'sample 1', 'unsample 1'])
})

test('leakGuard: replaces one kid at a time, and reports the leak until a reload', async (t) => {
  const { grow, marked, startSuccessor, server, scenario, feature, tick } = setUp(t, 3)
  for (const kid of [1, 2]) grow(kid, pastMark, 1_000)
  t.strictSame(marked(), [1])
  t.equal(server.lines[0], `warn: kid 1 is running out of heap (94 MB of 100 MB in use); ${growth}`)
  startSuccessor()
  t.strictSame(marked(), [2])
  t.match(feature.serverStats?.().leak, { kid: 2, growth })
  scenario.state.generations.current++
  tick()
  t.equal(feature.serverStats?.().leak, undefined)
})

test('leakGuard: replaces a kid even in an overload, but not with autoRestart or leakGuard off', async (t) => {
  for (const [options, settings, expected] of [
    [{}, {}, [1]],
    [{}, { autoRestart: 'off' }, []],
    [{ leakGuard: 'off' }, {}, []],
  ] as const) {
    await t.test(JSON.stringify([options, settings]), async (t) => {
      const { runOut, marked, scenario, server } = setUp(t, 2, options, settings)
      scenario.state.isNewestFirst = true
      runOut(1)
      t.strictSame(server.lines, 'leakGuard' in options ? [] : [runningOut + growth])
      t.strictSame(marked(), expected)
    })
  }
})

test('leakGuard: backs off after three early replacements, until a kid crashes during the backoff', async (t) => {
  const { grow, marked, startSuccessor, server, scenario, feature } = setUp(t, 2)
  let kid = 1
  for (let i = 0; i < 3; i++) {
    grow(kid, pastMark, 100)
    t.strictSame(marked(), [kid])
    kid = startSuccessor()
  }
  t.match(server.lines.at(-1), /^warn: kids keep running out of heap .* first 10 s, /)
  grow(kid, pastMark, 100)
  t.strictSame(marked(), [])
  feature.onKidExit?.(kid, { code: null, signal: 'SIGABRT' }, 'crashed')
  scenario.reap(kid)
  kid = startSuccessor()
  grow(kid, pastMark, 100)
  t.strictSame(marked(), [kid])
})

for (const [title, kids, othersMb, kidMb, aliveMb, outcome] of [
  ['below the limit', 2, 100, 700, 200, 'idle'],
  ['with room for a successor', 2, 100, 760, 200, 'marked'],
  ['without room', 2, 100, 800, 200, 'leaving'],
  ['with garbage only', 2, 100, 800, 0, 'idle'],
  ['when other programs fill the memory', 2, 800, 65, 200, 'idle'],
  ['the only kid, below its mark', 1, 100, 800, 200, 'idle'],
  ['the only kid, without room', 1, 100, 880, 200, 'idle'],
  ['in a frozen pool, without room', 2, 100, 800, 200, 'idle'],
] as const) {
  test(`leakGuard near the memory limit: ${title}`, async (t) => {
    const { setMemory, tick, answer, marked, scenario, server } = setUp(t, kids)
    if (title.includes('frozen')) scenario.dispatch({ type: 'freeze', thawsOnStart: true })
    for (const share of [0.7, 1]) {
      setMemory(othersMb, 1, Math.round(share * kidMb))
      tick(50_000)
    }
    answer(1, 10, 0, aliveMb)
    const state = scenario.kidState(1)
    t.equal(state === 'idle' && marked().includes(1) ? 'marked' : state, outcome)
    for (let i = 0; i < 5; i++) tick()
    const isRefused = outcome === 'idle' && title.includes('without room')
    t.equal(
      server.lines.filter((line) => line.includes('is not replaced')).length,
      Number(isRefused),
    )
    if (outcome !== 'leaving') return
    t.match(
      server.lines[0],
      /out of memory \(950 MB of 1000 MB .* 200 MB outside the heap, in Buffers$/,
    )
    scenario.advanceSeconds(2)
    t.strictSame(scenario.kidsInState('pending'), [], 'no kid starts beside the draining one')
    scenario.reap(1)
    scenario.advanceSeconds(1)
    t.strictSame(scenario.kidsInState('pending'), [3])
  })
}

test('leakGuard: a reading that overtakes the status idle counts once the kid is up', async (t) => {
  const { scenario, commands, readOnReserve, onUp, exit } = setUp(t, 1)
  exit(1)
  scenario.advanceSeconds(31)
  const [kid = 0] = scenario.kidsInState('pending')
  readOnReserve(kid)
  t.strictSame(commands, [])
  scenario.receiveLine(kid, 'idle 1')
  onUp(kid)
  t.strictSame(commands, [`sample ${kid}`])
})

test('leakGuard: the readings of a killed kid are ignored', async (t) => {
  const { server, commands, readOnReserve } = setUp(t, 2)
  server.setKid(1, { stage: 'killed' })
  readOnReserve(1)
  readOnReserve(2)
  t.strictSame(commands, ['sample 2'])
})
