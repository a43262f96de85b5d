/** The decisions of `leakGuard`, with scripted kids and a scripted /proc, against the real core. */

import { type Test, test } from 'tap'
import type { Effect, Event } from '../../../src/core/events.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { limitMemory } from '../../../src/features/memory/in-parent.js'
import { isHeapNearLimit } from '../../../src/features/memory/leaks/rules.js'
import { type HeapMessage, splitMessage } from '../../../src/features/memory/protocol.js'
import type { Options } from '../../../src/options/registry.js'
import { FakeClock } from '../../harness/fake-clock.js'
import { fakeCalls, fakeFiles } from '../../system/fakes.js'
import { ScriptedServer } from '../scripted-server.js'

const mb = 1e6

/**
 * Kids with a heap limit of 100 MB, on a machine with 1,000 MB. Each starts with 50 MB in 100 ms.
 */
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
    processOf: (kid: number) => ({ pid: 100 + kid, spawnedAt: clock.now - 100 }),
    sendCommand: (command: string, kid: number) => commands.push(`${command} ${kid}`),
    dispatch: (event: Event) => scenario.dispatch(event),
  })
  fakeCalls(t, { pageSize: () => mb })
  for (const kid of scenario.state.kids.keys()) onUp(kid)
  const send = (kid: number, message: HeapMessage) => {
    for (const text of splitMessage(message)) emit(scenario.receiveLine(kid, `heap ${text}`))
  }
  const reading = (usedMb: number) =>
    ({
      type: 'reading',
      used: usedMb * mb,
      limit: 100 * mb,
      committed: usedMb * mb,
      large: 0,
      initial: 10 * mb,
    }) as const
  const tick = (ms = 1_000) => {
    clock.advance(ms)
    feature.onTick?.()
  }
  /** Answers the kid's `profile` command, if it has one. */
  const answer = (kid: number, usedMb: number, heapMb: number, buffersMb = 0) => {
    if (!commands.includes(`profile ${kid}`)) return
    commands.splice(commands.indexOf(`profile ${kid}`), 1)
    const [heap, buffers] = [heapMb * mb, buffersMb * mb]
    const sites = [{ bytes: heap, frame: 'leak (/app.js:4:1)' }]
    send(kid, {
      type: 'profile',
      reading: reading(usedMb),
      durationMs: 5_000,
      heap,
      buffers,
      native: 0,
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
    /** Sends readings that a forced collection confirms. */
    grow(kid: number, readingsMb: readonly number[], intervalMs = 20_000) {
      for (const usedMb of readingsMb) {
        tick(intervalMs)
        send(kid, reading(usedMb))
        answer(kid, usedMb, usedMb - Math.min(...readingsMb))
      }
    },
    read: (kid: number, usedMb: number) => send(kid, reading(usedMb)),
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

for (const [title, kids, readings, intervalMs, isReplaced] of [
  ['a heap that grows past 70 %', 2, [45, 62, 71], 20_000, true],
  ['a heap that grows in small steps', 2, [67, 68, 69, 70, 71, 72], 20_000, true],
  ['a heap that levels off below 70 %', 2, [45, 62, 68, 69, 68, 69], 20_000, false],
  ['a large heap that stays level', 2, [90, 91, 89, 91, 90], 20_000, false],
  ['a leak after a spike', 2, [95, 50, 70, 82], 20_000, true],
  ['the only kid at 85 %', 1, [45, 70, 85], 20_000, false],
  ['the only kid at 89 %', 1, [45, 70, 89], 20_000, true],
  ['a heap that would be full before a successor is up', 1, [45, 70], 200, true],
  ['a fast leak whose next reading would be too late', 2, [45, 69], 2_500, true],
  ['the only kid with such a leak', 1, [45, 69], 2_500, false],
  ['fast growth of a heap that is half empty', 1, [42, 55], 50, false],
] as const) {
  test(`leakGuard: ${title} is ${isReplaced ? 'replaced' : 'left alone'}`, async (t) => {
    const { grow, marked } = setUp(t, kids)
    grow(1, readings, intervalMs)
    t.strictSame(marked(), isReplaced ? [1] : [])
  })
}

test('isHeapNearLimit: allows for fragmentation, and for the next resize of a large Map', async (t) => {
  const situation = { kidCount: 2, startupMs: 100, ageMs: 60_000 }
  const isNear = (used: number, committed: number, large = 0) =>
    isHeapNearLimit({ type: 'reading', used, committed, large, limit: 100, initial: 10 }, situation)
  t.strictSame([isNear(68, 85), isNear(68, 91), isNear(40, 91)], [false, true, false])
  t.strictSame([isNear(68, 68, 5), isNear(68, 68, 15), isNear(68, 68, 60)], [false, true, false])
})

test('leakGuard: growth that a forced collection frees is no leak', async (t) => {
  const { read, answer, tick, marked, commands } = setUp(t, 2)
  tick(60_000)
  read(1, 50)
  read(1, 85)
  t.strictSame(commands, ['sample 1', 'profile 1'])
  answer(1, 55, 5)
  t.strictSame(marked(), [])
})

test('leakGuard: stops sampling once the heap stops growing', async (t) => {
  const { grow, tick, commands } = setUp(t, 2)
  grow(1, [50, 50, 51])
  t.strictSame(commands, ['sample 1'])
  tick(20_000)
  t.strictSame(commands, ['sample 1', 'unsample 1'])
})

test('leakGuard: replaces one kid at a time, and reports the leak until a reload', async (t) => {
  const { grow, marked, startSuccessor, server, scenario, feature, tick } = setUp(t, 3)
  for (const kid of [1, 2]) grow(kid, [50, 85])
  t.strictSame(marked(), [1])
  const growth = 'allocated in the last 5 s and still alive: 35 MB from leak (/app.js:4:1)'
  t.equal(server.lines[0], `warn: kid 1 is running out of heap (85 MB of 100 MB in use); ${growth}`)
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
      const { grow, marked, scenario } = setUp(t, 2, options, settings)
      scenario.state.isNewestFirst = true
      grow(1, [50, 85])
      t.strictSame(marked(), expected)
    })
  }
})

test('leakGuard: backs off after three early replacements, until a kid crashes during the backoff', async (t) => {
  const { grow, marked, startSuccessor, server, scenario, feature } = setUp(t, 1)
  let kid = 1
  for (let i = 0; i < 3; i++) {
    grow(kid, [50, 90], 1_000)
    t.strictSame(marked(), [kid])
    kid = startSuccessor()
  }
  t.match(server.lines.at(-1), /^warn: kids keep running out of heap .* first 10 s, /)
  grow(kid, [50, 90], 1_000)
  t.strictSame(marked(), [])
  feature.onKidExit?.(kid, { code: null, signal: 'SIGABRT' })
  scenario.reap(kid)
  kid = startSuccessor()
  grow(kid, [50, 90], 1_000)
  t.strictSame(marked(), [kid])
})

for (const [title, kids, othersMb, kidMb, aliveMb, outcome] of [
  ['below the limit', 2, 100, 700, 200, 'idle'],
  ['with room for a successor', 2, 100, 760, 200, 'marked'],
  ['without room', 2, 100, 800, 200, 'leaving'],
  ['with garbage only', 2, 100, 800, 0, 'idle'],
  ['when other programs fill the memory', 2, 800, 65, 200, 'idle'],
  ['the only kid, while its successor fits', 1, 100, 800, 200, 'marked'],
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
