/** Tests the attempts of a server's first start, with and without `retryStart`. */

import t from 'tap'
import { ofType, Scenario } from './scenario.js'
import { formatEffect, testScripts } from './scripts.js'

const oneApp = { startKids: 1, maxKids: 1, minKids: 1, startsFirstKidAlone: true }

testScripts({
  'first start: an app with one kid is tried three times': [
    oneApp,
    `
      begin; turn: watch, spawn 1; 1 dies: gone 1; turn: spawn 2; 2 dies: gone 2; turn: spawn 3;
      3 dies: gone 3; turn: unwatch, closeListener, stopped`,
  ],
  'first start: after a failed attempt, an autoscaling pool still starts all of startKids': [
    { startKids: 2, minKids: 0, startsFirstKidAlone: true },
    `
      begin; turn: watch, spawn 1; 1 dies: gone 1; turn: spawn 2; 2 says idle 1: up 2;
      turn: spawn 3; turn; kids: idle, pending`,
  ],
  'retryStart: retryDelay is the pause after every attempt': [
    { ...oneApp, retriesStart: true, retryDelay: 3_000 },
    `
      begin; turn: watch, spawn 1; 1 dies: gone 1; turn: startFailed 3000; pass 2999;
      pass 1: spawn 2; 2 dies: gone 2; turn: startFailed 3000; pass 3000: spawn 3;
      3 says idle 1: up 3; turn; kids: idle`,
  ],
  'retryStart: kids that start together fail as one attempt, and are retried together': [
    { startKids: 2, retriesStart: true },
    `
      begin; turn: watch, spawn 1; turn: spawn 2; 1 dies: gone 1; turn; 2 dies: gone 2;
      turn: startFailed 1000; pass 1000: spawn 3; turn: spawn 4; turn; kids: pending, pending`,
  ],
  'first start: restartDelay does not apply to its attempts': [
    { ...oneApp, restartDelay: 5_000, hasClients: false },
    'begin; turn: watch, spawn 1; 1 dies: gone 1; turn: spawn 2',
  ],
  'retryStart: a stop ends the pause': [
    { ...oneApp, retriesStart: true },
    `
      begin; turn: watch, spawn 1; 1 dies: gone 1; turn: startFailed 1000; stop: unwatch;
      turn: closeListener, stopped`,
  ],
  'retryStart: a reload ends the pause, and the retries continue if it fails': [
    { ...oneApp, retriesStart: true },
    `
      begin; turn: watch, spawn 1; 1 dies: gone 1; turn: startFailed 1000; reload; turn: spawn 2;
      2 dies: gone 2, reloadFailed 2; turn: startFailed 2000; reload; turn: spawn 3;
      3 says idle 1: up 3, reloaded`,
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
      t.strictSame(effects.map(formatEffect), [`gone ${kid}`, 'startFailed 2000'])
    }
  },
)
