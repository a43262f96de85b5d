/** Tests how kids end, the pauses in a crash loop, and shedding while no kid can start. */

import t from 'tap'
import type { KidEnding } from '../../../src/core/events.js'
import { classifyEnding } from '../../../src/core/kids/ending.js'
import type { Kid } from '../../../src/core/kids/kid-record.js'
import { isInCrashLoop } from '../../../src/core/pool/crash-loop.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { effectTypes, ofType, Scenario } from './scenario.js'

const server = { startKids: 1, maxKids: 1, readyTimeout: Number.POSITIVE_INFINITY }
const worker = { ...server, hasClients: false }
const always = { autoRestart: 'always', restartDelay: 1_000 } as const

t.test('classifyEnding: decides from what the kid was asked to do and how it exited', async (t) => {
  const cases: [Partial<Kid>, code: number | null, KidEnding][] = [
    [{}, 0, 'finished'],
    [{}, 1, 'crashed'],
    [{}, null, 'crashed'],
    [{ slots: 0 }, 0, 'startFailed'],
    [{ slots: 0, wasAskedToExit: true }, 0, 'startFailed'],
    [{ slots: 0, isExitExpected: true }, 0, 'requested'],
    [{ slots: 0, killReason: 'ready timeout' }, null, 'startFailed'],
    [{ slots: 0, killReason: 'failed reload' }, null, 'requested'],
    [{ isExitExpected: true }, 0, 'requested'],
    [{ isExitExpected: true }, 1, 'crashed'],
    [{ isExitExpected: true, killReason: 'stop timeout' }, null, 'requested'],
    [{ announcedLeaving: true }, 0, 'finished'],
    [{ wasAskedToExit: true, isExitExpected: true }, 0, 'requested'],
    [{ slots: 0, wasAskedToExit: true, isExitExpected: true }, 0, 'startFailed'],
    [{ killReason: 'hangs' }, null, 'crashed'],
  ]
  const scenario = Scenario.ready(server)
  for (const [facts, code, ending] of cases) {
    const kid = { ...scenario.kid(1), ...facts }
    t.equal(classifyEnding(scenario.state, kid, { code }), ending, JSON.stringify([facts, code]))
  }
})

t.test('classifyEnding: a signal that was sent on purpose is no crash', async (t) => {
  const scenario = Scenario.ready(server)
  const exit = { code: null, wasRequested: true }
  t.equal(classifyEnding(scenario.state, scenario.kid(1), exit), 'requested')
})

t.test('classifyEnding: a stop wants the exit of a kid that was already draining', async (t) => {
  const scenario = Scenario.ready()
  scenario.receiveLine(1, 'leaving tired')
  scenario.stop()
  const endings = [1, 2].map((kid) =>
    classifyEnding(scenario.state, scenario.kid(kid), { code: 0 }),
  )
  t.strictSame(endings, ['requested', 'finished'])
})

t.test(
  'classifyEnding: a worker may finish while it loads, once any kid has been up',
  async (t) => {
    const scenario = new Scenario({ startKids: 2, hasClients: false })
    scenario.turn()
    scenario.turn()
    t.equal(classifyEnding(scenario.state, scenario.kid(2), { code: 0 }), 'startFailed')
    scenario.receiveLine(1, 'idle 1')
    t.equal(classifyEnding(scenario.state, scenario.kid(2), { code: 0 }), 'finished')
  },
)

/** What each kid does before it exits. */
interface KidRun {
  readonly ms: number
  readonly code?: number
  readonly neverStarts?: boolean
  readonly accepts?: boolean
}

// biome-ignore format: a table
const loops: [title: string, Partial<CoreSettings>, KidRun, pausesInSeconds: string, isLoop: boolean][] = [
  ['a worker that crashes at once', worker, { ms: 300 }, '0 0 1 2 4 8 16 30 30', true],
  ['a worker that is replaced in place', { ...worker, reloadStep: 0 }, { ms: 3_000 }, '0 0 1 2 4 8', true],
  ['a worker that fails while it loads', { ...worker, reloadStep: 0 }, { ms: 3_000, neverStarts: true }, '0 0 1 2 4 8', true],
  ['a worker that crashes rarely', worker, { ms: 61_000 }, '0 0 0 0', false],
  ['a worker that exits with 0', { ...worker, restartDelay: 5_000 }, { ms: 300, code: 0 }, '0 0 0 0 0.7', false],
  ['a worker with restartDelay', { ...worker, restartDelay: 3_000 }, { ms: 300 }, '3 3 3 3 4 8', true],
  ['a worker that exits with 0, with always', { ...worker, ...always }, { ms: 300, code: 0 }, '1 1 1 1 1 1', false],
  ['a server that exits with 0, with always', { ...server, ...always }, { ms: 300, code: 0, accepts: true }, '1 1', false],
  ['a server that clients crash', server, { ms: 300, accepts: true }, '0 0 0 0 0 0 0', true],
  ['a server that crashes after 3 s', server, { ms: 3_000 }, '0 0 0 0 0 0 0', true],
  ['a server that crashes at once', server, { ms: 300 }, '0 0 0 0 0.7 0.7', true],
  ['a server with restartDelay', { ...server, restartDelay: 2_000 }, { ms: 300, accepts: true }, '2 2', false],
]

for (const [title, settings, run, expected, isLoop] of loops) {
  for (const order of ['is reaped first', 'closes its pipe first']) {
    t.test(`restart pauses: ${title} and ${order}`, async (t) => {
      const scenario = Scenario.ready(settings)
      const pauses = expected.split(' ').map((_, index) => {
        const kid = index + 1
        if (kid > 1 && !run.neverStarts) scenario.receiveLine(kid, 'idle 1')
        if (run.accepts) {
          scenario.arriveAndTurn()
          scenario.answerOrder(kid, 1)
        }
        scenario.advance(run.ms)
        if (order === 'closes its pipe first') {
          scenario.dispatch({ type: 'hangup', kid })
          scenario.turn()
        }
        const [announced] = scenario.reap(kid, run.code).filter((effect) => 'backoffMs' in effect)
        const pauseMs = announced?.backoffMs ?? 0
        scenario.turn()
        if (pauseMs > 0) {
          scenario.advance(pauseMs - 1)
          t.equal(scenario.state.kids.size, 0, 'the announced pause is kept')
          scenario.advance(1)
        }
        t.equal(scenario.state.kids.size, 1, 'and not exceeded')
        return pauseMs / 1_000
      })
      t.equal(pauses.join(' '), expected)
      const { crashLoop } = scenario.state.pool
      t.equal(isInCrashLoop(crashLoop, scenario.now + 9_000), isLoop)
      t.notOk(isInCrashLoop(crashLoop, scenario.now + 10_000))
    })
  }
}

t.test('crash loop: kids that crash together count once', async (t) => {
  const scenario = Scenario.ready({ ...worker, startKids: 4, maxKids: 4 })
  scenario.advance(100)
  for (const kid of [1, 2, 3, 4]) t.strictSame(effectTypes(scenario.reap(kid)), ['gone'])
  t.equal(scenario.state.pool.crashLoop.count, 1)
})

function failStart(scenario: Scenario): void {
  scenario.reap(2)
  scenario.turn()
}

// biome-ignore format: a table
const outages: [title: string, Partial<CoreSettings>, steps: ((scenario: Scenario) => unknown)[], sheds: boolean][] = [
  ['after a failed start', {}, [failStart], true],
  ['on a Unix socket', { isBacklogLengthKnown: [false] }, [failStart], true],
  ['with in-place replacement', { reloadStep: 0 }, [failStart], true],
  ['in a slow start', {}, [], false],
  ['with shedAfter off', { shedsInOutage: false }, [failStart], false],
  ['in a reload', {}, [failStart, (s) => s.dispatch({ type: 'reload', settings: s.state.settings })], false],
  ['in an upgrade', {}, [failStart, (s) => s.dispatch({ type: 'upgrading', on: true })], false],
  ['while parked', {}, [failStart, (s) => s.dispatch({ type: 'park' })], false],
]

for (const [title, settings, steps, sheds] of outages) {
  t.test(`outage: clients ${sheds ? 'are shed at 10 s' : 'keep waiting'} ${title}`, async (t) => {
    const scenario = Scenario.ready({ ...server, ...settings })
    scenario.reap(1)
    scenario.arriveAndTurn(3)
    for (const step of steps) step(scenario)
    t.equal(ofType(scenario.advance(9_999), 'shedConnections').length, 0)
    t.equal(ofType(scenario.advance(1), 'shedConnections').length, Number(sheds))
  })
}

t.test('outage: clients keep waiting during the retries of the first start', async (t) => {
  const scenario = new Scenario({ ...server, retriesStart: true })
  scenario.arriveAndTurn()
  scenario.reap(1)
  t.strictSame(ofType(scenario.advance(20_000), 'shedConnections'), [])
})

t.test(
  'outage: a failed start long ago does not shed the next client of an on-demand pool',
  async (t) => {
    const scenario = Scenario.ready({ ...server, minKids: 0 })
    scenario.reap(1)
    scenario.arriveAndTurn()
    scenario.backlogs[0] = 0
    failStart(scenario)
    scenario.advance(60_000)
    t.strictSame(effectTypes(scenario.arriveAndTurn()), ['unwatch', 'spawn'])
  },
)

t.test('outage: the pauses stay short while clients are being shed', async (t) => {
  const scenario = Scenario.ready(server)
  scenario.reap(1)
  scenario.arrive()
  const pauses = Array.from({ length: 9 }, (_, attempt) => {
    scenario.advance(attempt < 5 ? 1 : 30_000)
    return ofType(scenario.reap(attempt + 2), 'spawnBackoff').map(({ backoffMs }) => backoffMs)
  })
  t.strictSame(pauses.flat(), [1_000, 2_000, 2_000, 2_000, 2_000])
})
