/** Tests the attempts of a server's first start, with and without `retryStart`. */

import t from 'tap'
import { ofType, Scenario } from './scenario.js'
import { formatEffect } from './script-effects.js'
import { testScripts } from './scripts.js'

const oneApp = { startKids: 1, maxKids: 1, minKids: 1, startsFirstKidAlone: true }

testScripts({
  'first start: an app with one kid is tried three times': [
    oneApp,
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 dies: gone kid1; turn: spawn kid2;
      kid2 dies: gone kid2; turn: spawn kid3; kid3 dies: gone kid3;
      turn: unwatch listener0, close listener0, serverStopped`,
  ],
  'first start: after a failed attempt, an autoscaling pool still starts all of startKids': [
    { startKids: 2, minKids: 0, startsFirstKidAlone: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 dies: gone kid1; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2; turn: spawn kid3; turn; kidStates: idle, pending`,
  ],
  'retryStart: retryDelay is the pause after every attempt': [
    { ...oneApp, retriesStart: true, retryDelay: 3_000 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 dies: gone kid1;
      turn: startFailed retryIn=3000ms; runFor 2999ms; runFor 1ms: spawn kid2;
      kid2 dies: gone kid2; turn: startFailed retryIn=3000ms; runFor 3000ms: spawn kid3;
      kid3 sends idle slots=1: up kid3; turn; kidStates: idle`,
  ],
  'retryStart: kids that start together fail as one attempt, and are retried together': [
    { startKids: 2, retriesStart: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn: spawn kid2; kid1 dies: gone kid1;
      turn; kid2 dies: gone kid2; turn: startFailed retryIn=1000ms; runFor 1000ms: spawn kid3;
      turn: spawn kid4; turn; kidStates: pending, pending`,
  ],
  'first start: restartDelay does not apply to its attempts': [
    { ...oneApp, restartDelay: 5_000, hasClients: false },
    'startWithoutKids; turn: watch listener0, spawn kid1; kid1 dies: gone kid1; turn: spawn kid2',
  ],
  'retryStart: a stop ends the pause': [
    { ...oneApp, retriesStart: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 dies: gone kid1;
      turn: startFailed retryIn=1000ms; gracefulStop: unwatch listener0;
      turn: close listener0, serverStopped`,
  ],
  'retryStart: a reload ends the pause, and the retries continue if it fails': [
    { ...oneApp, retriesStart: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 dies: gone kid1;
      turn: startFailed retryIn=1000ms; reload; turn: spawn kid2;
      kid2 dies: gone kid2, reloadFailed kid2; turn: startFailed retryIn=2000ms; reload;
      turn: spawn kid3; kid3 sends idle slots=1: up kid3, reloaded`,
  ],
})

t.test('retryStart: the pauses double from 1 s to 30 s, and never end', async (t) => {
  const scenario = new Scenario({ ...oneApp, retriesStart: true })
  const pausesMs: number[] = []
  scenario.turn()
  for (let kid = 1; kid <= 8; kid++) {
    scenario.reap(kid)
    const [{ retryInMs } = { retryInMs: 0 }] = ofType(scenario.turn(), 'startFailed')
    pausesMs.push(retryInMs)
    t.same(scenario.advance(retryInMs - 1), [])
    scenario.advance(1)
  }
  t.same(pausesMs, [1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000, 30_000])
})

t.test('retryStart: a retryDelay of 10 ms rises to 1 s after 15 attempts', async (t) => {
  const scenario = new Scenario({ ...oneApp, retriesStart: true, retryDelay: 10 })
  const pausesMs: number[] = []
  scenario.turn()
  for (let kid = 1; kid <= 17; kid++) {
    scenario.reap(kid)
    const [{ retryInMs } = { retryInMs: 0 }] = ofType(scenario.turn(), 'startFailed')
    pausesMs.push(retryInMs)
    scenario.advance(retryInMs)
  }
  t.same(pausesMs, [...Array(15).fill(10), 1_000, 1_000])
})

t.test(
  'retryStart: a retryDelay of 2 s stays the only pause, however often it fails',
  async (t) => {
    const scenario = new Scenario({ ...oneApp, retriesStart: true, retryDelay: 2_000 })
    for (let kid = 1; kid <= 17; kid++) {
      scenario.advance(2_000)
      const effects = [...scenario.reap(kid), ...scenario.turn()]
      t.strictSame(effects.map(formatEffect), [`gone kid${kid}`, 'startFailed retryIn=2000ms'])
    }
  },
)

const bot = { ...oneApp, runsApp: true, appsCallListen: true, isBacklogLengthKnown: [] }
const noTimeout = { readyTimeout: Number.POSITIVE_INFINITY }

for (const [title, settings, firstRunSeconds, expectedRuns] of [
  ['a bot that has run for 10 s is never given up', { ...bot, ...noTimeout }, 10, 6],
  ['an app that fails within 10 s is given up', { ...bot, ...noTimeout }, 9, 3],
  ['an app with a readyTimeout is given up', { ...bot, readyTimeout: 60_000 }, 10, 3],
  ['an app with a port is given up', { ...bot, ...noTimeout, isBacklogLengthKnown: [true] }, 10, 3],
  [
    'a bot is given up if retryStart is set to off',
    { ...bot, ...noTimeout, retriesPortlessApp: false },
    10,
    3,
  ],
  [
    'a bot is not restarted without autoRestart',
    { ...bot, ...noTimeout, autoRestart: 'off' },
    10,
    1,
  ],
] as const)
  t.test(`first start: ${title}`, async (t) => {
    const scenario = new Scenario(settings)
    scenario.turn()
    scenario.advanceSeconds(firstRunSeconds)
    let runs = 0
    while (runs < 6 && scenario.state.kids.size > 0) {
      scenario.reap(++runs)
      const [retry] = ofType(scenario.turn(), 'startFailed')
      if (retry !== undefined) scenario.advance(retry.retryInMs)
    }
    t.equal(runs, expectedRuns)
  })
