/** Tests how soon kids are replaced: in an outage, after a long run, and with `restartDelay`. */

import t from 'tap'
import { classifyEnding } from '../../../src/core/kids/ending.js'
import { isInCrashLoop } from '../../../src/core/pool/crash-loop.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const poolOf = (size: number) => ({
  startKids: size,
  maxKids: size,
  readyTimeout: Number.POSITIVE_INFINITY,
})
const worker = { ...poolOf(1), hasClients: false }
const delayed = { ...poolOf(3), restartDelay: 5_000 }

const newestKid = ({ state }: Scenario): number => state.numbers.nextKid - 1

/** Ends a kid, and returns the seconds until the next spawn. */
function measurePause(scenario: Scenario, kid = newestKid(scenario), code = 1): number {
  const { now } = scenario
  scenario.reap(kid, code)
  let effects = scenario.turn()
  while (ofType(effects, 'spawn').length === 0 && scenario.now < now + 60_000)
    effects = scenario.advance(scenario.state.nextTurnAt - scenario.now)
  return (scenario.now - now) / 1_000
}

function measurePauses(scenario: Scenario, count: number): string {
  return Array.from({ length: count }, () => measurePause(scenario)).join(' ')
}

t.test('outage: a server without visitors pauses for at most 2 s, in each outage', async (t) => {
  const scenario = Scenario.ready(poolOf(1))
  for (const outage of ['first', 'second']) {
    t.equal(measurePauses(scenario, 10), '0 0 0 0 0 1 2 2 2 2', outage)
    scenario.receiveLine(newestKid(scenario), 'idle 1')
    scenario.advance(1_000)
  }
})

t.test('outage: workers that cannot start keep their full backoff', async (t) => {
  const scenario = Scenario.ready({ ...worker, ...poolOf(2) })
  measurePauses(scenario, 10)
  scenario.reap(newestKid(scenario))
  t.equal(measurePause(scenario, 1), 30)
})

t.test('outage: a long backoff is cut to 2 s when the last kid of a server dies', async (t) => {
  const scenario = Scenario.ready(poolOf(2))
  t.equal(measurePauses(scenario, 10), '0 0 0 0 0 1 2 4 8 16')
  scenario.reap(newestKid(scenario))
  t.equal(measurePause(scenario, 1), 2)
})

for (const [title, settings, runSeconds, expected] of [
  ['backs off before that', {}, [9.9, 9.9, 9.9, 9.9], '0 0 1 2'],
  ['restarts at once', {}, [10, 10, 10, 10], '0 0 0 0'],
  ['ends the backoff', {}, [1, 1, 1, 1, 10, 1, 1, 10], '0 0 1 2 0 0 1 0'],
  ['waits for restartDelay', { restartDelay: 500 }, [10, 10, 10], '0.5 0.5 0.5'],
] as const) {
  t.test(`a worker that crashes after 10 s ${title}, and counts as crashing`, async (t) => {
    const scenario = Scenario.ready({ ...worker, ...settings })
    const pauses = runSeconds.map((seconds, index) => {
      scenario.advance(seconds * 1_000)
      // A worker that loops at the top level works long before it is up.
      if (index > 0) scenario.receiveLine(newestKid(scenario), 'idle 1')
      return measurePause(scenario)
    })
    t.equal(pauses.join(' '), expected)
    t.ok(isInCrashLoop(scenario.state.pool.crashLoop, scenario.now))
  })
}

for (const [title, settings, runMs, backoffMs] of [
  ['at once back off', {}, 0, 1_000],
  ['after 10 s do not back off', {}, 10_000, 0],
  ['only wait for restartDelay, with always', { autoRestart: 'always', restartDelay: 1_000 }, 0, 0],
] as const) {
  t.test(`workers that all exit with code 0 ${title}`, async (t) => {
    const scenario = Scenario.ready({ ...worker, ...poolOf(5), ...settings })
    scenario.advance(runMs)
    for (const kid of [1, 2, 3, 4, 5]) scenario.reap(kid, 0)
    t.equal(scenario.state.pool.misbehaviorBudget.backoffMs, backoffMs)
  })
}

t.test('the backoff of one worker does not delay another that has run for 10 s', async (t) => {
  const scenario = Scenario.ready({ ...worker, ...poolOf(2) })
  scenario.advance(10_000)
  t.equal(measurePauses(scenario, 3), '0 0 1')
  scenario.reap(newestKid(scenario))
  t.equal(measurePause(scenario, 1), 0)
})

t.test('restartDelay: a kid keeps its index and the role of primary while it waits', async (t) => {
  const scenario = Scenario.ready(delayed)
  scenario.state.settings = { ...scenario.state.settings, startsFirstKidAlone: true }
  Object.assign(scenario.kid(1), { isPrimary: true })
  scenario.reap(3)
  scenario.advance(1_000)
  scenario.reap(1)
  t.match(ofType(scenario.advance(4_000), 'spawn'), [{ index: 2, isPrimary: false }])
  t.match(ofType(scenario.advance(1_000), 'spawn'), [{ index: 0, isPrimary: true }])
})

t.test(
  'autoRestart always: a first kid that exits with 0 while it loads has finished',
  async (t) => {
    const scenario = new Scenario({ ...worker, autoRestart: 'always' })
    scenario.turn()
    t.equal(classifyEnding(scenario.state, scenario.kid(1), { code: 0 }), 'finished')
  },
)

const twoCrashes = `
  kid2 dies: gone kid2, restartDelayed kid2 5000ms; runFor 4000ms;
  kid1 dies: gone kid1, restartDelayed kid1 5000ms; runFor 999ms; runFor 1ms: spawn kid4;
  kid4 sends idle slots=1: up kid4; runFor 3999ms; runFor 1ms: spawn kid5`

testScripts({
  'restartDelay: each kid of a fixed pool waits for its own delay': [delayed, twoCrashes],
  'restartDelay: an autoscaling pool does not grow around the kids that wait': [
    { ...delayed, minKids: 0, minSpare: 3, maxSpare: 8, maxKids: 8 },
    twoCrashes,
  ],
  'restartDelay: a requested exit waits neither for a delay nor for another kid': [
    { ...delayed, autoRestart: 'always' },
    `
      kid1 dies exitCode=0: gone kid1, restartDelayed kid1 5000ms;
      kid2 killRequested: kill kid2 reason="asked"; kid2 dies: gone kid2; turn: spawn kid4; turn;
      runFor 5000ms: spawn kid5`,
  ],
  'restartDelay: a kid that waits makes no room for an overlap with reloadStep 0': [
    { ...delayed, reloadStep: 0 },
    `
      kid1 dies: gone kid1, restartDelayed kid1 5000ms; kid2 exceedsMaxRss;
      turn: leaving kid2 reason="maxRss: 300 MB", send leave to kid2; turn;
      kid2 dies exitCode=0: gone kid2; turn: spawn kid4; turn`,
  ],
  'restartDelay: a kid that has its successor already delays no other': [
    delayed,
    `
      kid1 sends leaving reason="SIGTERM": leaving kid1 reason="SIGTERM"; turn: spawn kid4;
      kid1 dies: gone kid1, restartDelayed kid1 5000ms; kid2 dies exitCode=0: gone kid2;
      turn: spawn kid5`,
  ],
  'restartDelay: a resize neither waits for the delay nor ends it': [
    delayed,
    `
      kid1 dies: gone kid1, restartDelayed kid1 5000ms; resize by=-1: resized maxKids=2;
      kid3 dies exitCode=0: gone kid3; turn; resize by=1: resized maxKids=3; turn: spawn kid4;
      resize by=1: resized maxKids=4; turn: spawn kid5; turn`,
  ],
  'restartDelay: a reload does not wait': [
    { ...delayed, ...poolOf(1) },
    'kid1 dies: gone kid1, restartDelayed kid1 5000ms; reload; turn: spawn kid2',
  ],
  'autoRestart always: the first kid of an app is tried again': [
    { ...poolOf(1), startsFirstKidAlone: true, autoRestart: 'always' },
    'startWithoutKids; turn: watch listener0, spawn kid1; kid1 dies: gone kid1; turn: spawn kid2',
  ],
})
