/** The lines that an overload leaves in the log, from its start to its summary. */

import { type Test, test } from 'tap'
import type { ReportedEffect } from '../../../../../src/core/events.js'
import { advanceEpisode } from '../../../../../src/features/monitoring/logs/overload/episode.js'
import {
  overloadEndLine,
  overloadStartLine,
} from '../../../../../src/features/monitoring/logs/overload/overload-lines.js'
import { OverloadLog } from '../../../../../src/features/monitoring/logs/overload/overload-log.js'
import { Histogram } from '../../../../../src/features/monitoring/metrics/histogram.js'
import type { Options } from '../../../../../src/options/registry.js'
import { FakeClock } from '../../../../support/harness/fake-clock.js'
import { policiesWith } from '../../../../support/harness/policies.js'
import { ScriptedServer } from '../../scripted-server.js'

const begins = 'warn: overload begins: all kids are busy and connections are waiting'
const pool = { overload: 'graceful', isSingleByDefault: false } as const

/** By default `slots` counts as set, so that the lines have no hint about it. */
function setUp(
  t: Test,
  readBusyMs: () => number | undefined = () => undefined,
  options: Partial<Options> = { policies: policiesWith({ slots: 1 }) },
) {
  const clock = new FakeClock(t)
  const server = new ScriptedServer(options)
  const waits = new Histogram()
  const log = new OverloadLog(server.view, () => [...waits.counts], readBusyMs)
  const { state } = server.scenario
  const tickAfter = (ms: number) => {
    clock.advance(ms)
    log.onTick()
    return server.takeLines()
  }
  const begin = () => {
    Object.assign(state.overload, {
      beganAt: clock.now,
      reportedSince: clock.now,
      lastSeenAt: clock.now,
    })
    log.onEvent({ type: 'overloadBegan' } as ReportedEffect)
  }
  const end = () => Object.assign(state.overload, { beganAt: undefined, reportedSince: undefined })
  const hold = (kid: number, label: string) =>
    server.setKid(kid, { held: 1, activeBatches: [{ startedAt: clock.now, label }] })
  return { server, state, waits, log, tickAfter, begin, end, hold }
}

test('OverloadLog: each episode is logged once, and summarized with its own figures', async (t) => {
  const { server, state, waits, log, tickAfter, begin, end, hold } = setUp(t)
  for (const path of ['/first', '/second']) {
    hold(1, `GET ${path}?page=1`)
    state.counters.shed += 5
    begin()
    t.strictSame([tickAfter(999), log.loggedEpisode], [[], undefined])
    t.strictSame(tickAfter(1), [
      `${begins}; the oldest connection is in kid 1, 1000 ms old (GET ${path}?page=1)`,
    ])
    state.isNewestFirst = true
    log.onEvent({ type: 'newestFirst' } as ReportedEffect)
    t.match(server.takeLines(), [/^warn: overload goes on: clients are giving up/])
    t.strictSame(tickAfter(1_000), [])

    waits.add(40, 3)
    state.counters.gaveUp += 2
    state.isNewestFirst = false
    end()
    hold(1, 'GET /after')
    t.strictSame(tickAfter(9_999), [])
    t.strictSame(tickAfter(1), [
      `warn: overload is over, after 2000 ms: 3 waited, 99 % of them for at most 50 ms; clients gave up on 2 of their requests; kids spent 100 % on GET ${path}`,
    ])
  }
})

test('OverloadLog: a short overload is logged only if clients are shed or give up', async (t) => {
  const { state, tickAfter, begin, end } = setUp(t)
  const linesOf = (harm: () => void) => {
    begin()
    harm()
    const lines = tickAfter(10)
    end()
    return [...lines, ...tickAfter(10_000)].map((line) => line.slice(6, 22))
  }
  const [began, goesOn, isOver] = ['overload begins:', 'overload goes on', 'overload is over']
  const unharmed = linesOf(() => {})
  const shedding = linesOf(() => state.counters.shed++)
  const givingUp = linesOf(() => Object.assign(state, { isNewestFirst: true }))
  t.strictSame([unharmed, shedding, givingUp], [[], [began, isOver], [began, goesOn, isOver]])
})

test('OverloadLog: an overload caused by write requests suggests queueOrder adaptive-all, once', async (t) => {
  const { server, tickAfter, begin } = setUp(t)
  begin()
  server.setKid(1, { overload: 'writes' })
  t.match(tickAfter(10), [begins, /^warn: overload goes on: .* POST .* 'adaptive-all'$/])
  t.strictSame(tickAfter(1_000), [])
})

test('OverloadLog: a stop logs one summary of the ongoing overload, with its requests', async (t) => {
  const { server, state, log, tickAfter, begin, hold } = setUp(t)
  hold(1, 'a label')
  hold(2, '')
  server.activities.set(1, { tasks: [{ text: 'GET /task', startedAt: 0 }] } as never)
  begin()
  tickAfter(1_000)
  state.phase = 'draining'
  tickAfter(500)
  state.overload.lastSeenAt = 2_200
  log.onEvent({ type: 'overloadEnded', lasted: 1_200 })
  log.onEvent({ type: 'stopped' })
  t.strictSame(server.takeLines(), [
    'warn: overload is over, after 1200 ms; kids spent 100 % on GET /task',
  ])
  t.equal(log.loggedEpisode, undefined)
})

test('OverloadLog: an overload that was not logged before a stop is not logged after it', async (t) => {
  const { server, state, log, tickAfter, begin } = setUp(t)
  begin()
  tickAfter(500)
  state.phase = 'draining'
  state.overload.lastSeenAt += 1_400
  t.strictSame(tickAfter(1_000), [])
  log.onEvent({ type: 'stopped' })
  t.strictSame(server.takeLines(), [])
})

test('OverloadLog: an abrupt overload is logged with the first shed client, and nobody waited', async (t) => {
  const { server, state, waits, log, tickAfter, begin, end } = setUp(t)
  state.settings = { ...state.settings, overload: 'abrupt' }
  begin()
  state.counters.shed += 2
  log.onEvent({ type: 'shed', listener: 0, count: 2 })
  t.strictSame(server.takeLines(), [
    'warn: overload begins: all kids are busy and new connections are closed',
  ])
  end()
  waits.add(40)
  t.strictSame(tickAfter(10_000), ['warn: overload is over, after 0 ms; 2 were shed'])
})

test('advanceEpisode: an overload that continues without a gap does not count as recurring', async (t) => {
  const isLogged = (beganAt: number) =>
    advanceEpisode(
      { beganAt: 0, lastSeenAt: 50, isLogged: false },
      { currentOverload: { beganAt, lastSeenAt: 60 }, isLosingClients: false },
      60,
    )?.isLogged
  t.strictSame([isLogged(50), isLogged(51)], [false, true])
})

test('overload log lines: name --kids if the app runs as one copy by default', async (t) => {
  t.match(
    overloadStartLine([], { ...pool, isSingleByDefault: true })[2],
    /one copy; .* --kids auto/,
  )
})

test('overload log lines: omit unknown figures, and requests that took under 10 % of the time', async (t) => {
  t.equal(`warn: ${overloadStartLine([], pool)[2]}`, begins)
  t.match(overloadStartLine([{ kid: 2, age: 7.4, label: '' }], pool)[2], /in kid 2, 7 ms old$/)
  const sampleCountByRequest = new Map(Object.entries({ rare: 9, tenth: 10, most: 81 }))
  const waits = new Histogram()
  waits.add(10, 5)
  waits.add(400_000)
  const doing = [
    { text: 'most', share: 0.81 },
    { text: 'tenth', share: 0.1 },
  ]
  t.strictSame(
    overloadEndLine({ durationMs: 5, waitHistogram: [...waits.counts], sampleCountByRequest }),
    [
      'warn',
      { event: 'overload.ended', lasted: 5, waited: 1, p99: undefined, doing },
      'overload is over, after 5 ms: 1 waited; kids spent 81 % on most, 10 % on tenth',
    ],
  )
})

for (const [title, utilization, changes, expectedCount] of [
  ['kids that wait for I/O', 0.1, {}, 1],
  ['kids that compute', 0.5, {}, 0],
  ['kids that are blocked in one iteration', 0, { lastStatusAt: -1 }, 0],
  ['kids that do not record their event loops', undefined, {}, 0],
  ['kids without a limit on slots', 0.1, { canOvercommit: true }, 0],
  ['kids that are all draining', 0.1, { stage: 'leaving' }, 0],
] as const) {
  test(`OverloadLog: names slots ${expectedCount} times for ${title}`, async (t) => {
    const readBusyMs = () => utilization && utilization * performance.now()
    const { state, begin, tickAfter } = setUp(t, readBusyMs)
    begin()
    const lines = Array.from({ length: 10 }, () => {
      for (const kid of state.kids.values())
        Object.assign(kid, { lastStatusAt: performance.now() }, changes)
      return tickAfter(1_000)
    })
    t.equal(
      lines.flat().filter((line) => /raise slots.*, unless .* threads/.test(line)).length,
      expectedCount,
    )
  })
}

test('OverloadLog: suggests slots from the first line of an overload to its end', async (t) => {
  const { server, log, begin, tickAfter, hold } = setUp(t, () => 0, {})
  const answerAndTickAfter = (ms: number) => {
    for (const kid of [1, 2]) server.setKid(kid, { lastStatusAt: performance.now() + 1 })
    return tickAfter(ms)
  }
  hold(1, '')
  hold(2, '')
  begin()
  t.strictSame([answerAndTickAfter(999), log.suggestedSlots], [[], undefined])
  const [first, ...others] = answerAndTickAfter(1)
  t.match(first, /^warn: overload begins: .*; by default, .* use --slots 100 \(slots: 100\)$/)
  t.strictSame([others, log.suggestedSlots], [[], 100], 'a provisional verdict is not logged')
  t.match(answerAndTickAfter(2_000), [/every slot is taken/])
  log.onEvent({ type: 'overloadEnded', lasted: 3_000 })
  t.equal(log.suggestedSlots, undefined)
})

test('OverloadLog: names slots in an abrupt overload, in which nobody waits', async (t) => {
  const { server, state, begin, tickAfter } = setUp(t, () => 0)
  state.settings = { ...state.settings, overload: 'abrupt' }
  begin()
  state.overload.beganAt = undefined
  state.counters.shed++
  for (const kid of [1, 2]) server.setKid(kid, { lastStatusAt: performance.now() + 1 })
  t.match(tickAfter(3_000), [/overload begins/, /every slot is taken/])
})
