/** Tests a pool that cannot spawn now: when it tries again, and whether it is overloaded meanwhile. */

import { test } from 'tap'
import { ofType, Scenario } from './scenario.js'
import { clusterApp, testScripts, unitIsUp } from './scripts.js'

const oneKid = { startKids: 1, maxKids: 1 }
const twoKids = { startKids: 2, maxKids: 2 }
const elastic = { minKids: 0, minSpare: 1, maxSpare: 4 }
const abrupt = { overload: 'abrupt' } as const

testScripts({
  'minimum spawn interval: the next kid starts as soon as it is over': [
    { ...twoKids, minSpawnIntervalMs: 300 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; turn; nextTurnIn: 300ms; runFor 299ms;
      runFor 1ms: spawn kid2`,
  ],
  'spawn: the pool is sized again when the current second ends': [
    oneKid,
    'runFor 400ms; kid1 dies: gone kid1; turn: spawn kid2; nextTurnIn: 600ms',
  ],
  'spawn: a kid that waits for the first one of its generation is retried each second': [
    { ...twoKids, startsFirstKidAlone: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 sends idle slots=1: up kid1;
      turn: spawn kid2; kid2 sends idle slots=1: up kid2; reload; turn: spawn kid3; turn;
      nextTurnIn: 1000ms`,
  ],
  'task limit: a successor waits for a draining kid, and clients are shed meanwhile': [
    { ...twoKids, ...abrupt },
    `
      kid2 acceptsNewClient; turn: watch listener0; kid1 acceptsNewClient; turn: watch listener0;
      taskLimit kidsThatFit=2; kid2 sends leaving reason="tired": leaving kid2 reason="tired"; turn;
      nextTurnIn: 1000ms;
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1;
      kid2 finishesConnection: done kid2 count=1; kid2 dies: gone kid2; turn: spawn kid3`,
  ],
  'recycling: the pool is sized each second while a kid waits for its successor': [
    oneKid,
    'kid1 recycleRequested; turn: spawn kid2; turn; nextTurnIn: 1000ms',
  ],
  'idleTimeout: does not wake the parent of a pool at its minimum': [
    { ...twoKids, idleTimeout: 5_000 },
    'nextTurnIn: never',
  ],
  'idleTimeout: does not wake the parent of a pool that keeps spares': [
    { ...elastic, idleTimeout: 5_000 },
    'nextTurnIn: never',
  ],
  'idleTimeout: a pool at its minimum keeps its idle kids': [
    { ...twoKids, idleTimeout: 1_000 },
    'runFor 5000ms',
  ],
  'on-demand pool: does not wake the parent while it is empty': [
    { startKids: 0 },
    'nextTurnIn: never',
  ],
  'resize: a full pool without index 0 replaces a kid, without another event': [
    twoKids,
    `
      kid1 dies: gone kid1; resize by=-1: resized maxKids=1; turn; nextTurnIn: 1000ms;
      runFor 1000ms; turn: spawn kid3`,
  ],
  'restartDelay: the parent wakes up for the restart': [
    { ...oneKid, restartDelay: 300 },
    'kid1 dies: gone kid1, restartDelayed kid1 300ms; turn; nextTurnIn: 300ms',
  ],
  'on-demand pool: replaces no kid to get index 0 back': [
    { ...twoKids, minKids: 0 },
    `
      kid1 dies: gone kid1; resize by=-1: resized maxKids=1; runFor 1000ms; turn;
      nextTurnIn: never`,
  ],
  'canary: a kid that does not fit hides no overload': [
    { ...twoKids, ...abrupt },
    `
      kid2 acceptsNewClient; turn: watch listener0; kid1 acceptsNewClient; turn: watch listener0;
      taskLimit kidsThatFit=2; kid2 sends leaving reason="tired": leaving kid2 reason="tired";
      reloadWithCanary 60000ms: canaryBegan;
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1`,
  ],
  'canary: its kid is the only spawn of that turn': [
    twoKids,
    `
      kid2 dies: gone kid2; reloadWithCanary 60000ms: canaryBegan; turn: spawn kid3;
      turn: spawn kid4`,
  ],
  'first start: clients are shed while the only kid is being killed': [
    { ...oneKid, ...abrupt },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      kid1 violatesProtocol: kill kid1 reason="protocol";
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1`,
  ],
  'poolFull: is never reported for a cluster unit': [
    { ...clusterApp, ...abrupt, minKids: 0, maxKids: 1 },
    `
      ${unitIsUp}; kid2 acceptsNewClient; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1;
      turn: shedConnections count=1`,
  ],
  'memory: a reload whose next kid does not fit reports that, although it is throttled': [
    { ...elastic, reloadStep: 1 },
    `
      memoryReading limit=200MB perKid=100MB; reload; turn: spawn kid3;
      turn: memoryShort poolSize=1`,
  ],
  'frozen pool: is overloaded below maxKids': [
    { startKids: 1, ...abrupt },
    `
      freezePool; kid1 acceptsNewClient; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1`,
  ],
  'frozen pool after a failed start: the parent wakes up for the next attempt': [
    twoKids,
    `
      freezePool thawsOnStart; kid2 dies: gone kid2; runFor 300ms; nextTurnIn: 700ms;
      runFor 700ms: spawn kid3`,
  ],
  'frozen pool after a failed start: makes no attempt of its own beside a canary': [
    twoKids,
    `
      freezePool thawsOnStart; reloadWithCanary 60000ms: canaryBegan; turn: spawn kid3;
      kid3 sends idle slots=1: up kid3, canaryUp kid3; kid2 dies: gone kid2; runFor 3000ms`,
  ],
  'frozen pool after a failed start: tries a successor even if it has enough spares': [
    elastic,
    'freezePool thawsOnStart; kid2 recycleRequested; runFor 1000ms: spawn kid3',
  ],
  'frozen pool after a failed start: tries no successor beyond maxKids': [
    { ...elastic, ...twoKids },
    `
      freezePool thawsOnStart; kid2 recycleRequested; resize by=-1: resized maxKids=1;
      runFor 3000ms`,
  ],
  'cluster unit: is overloaded below maxKids, because the app decides its size': [
    { ...clusterApp, ...abrupt },
    `
      ${unitIsUp}; kid2 acceptsNewClient; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1`,
  ],
  'cluster unit: does not retire after idleTimeout': [
    { ...clusterApp, minKids: 0, idleTimeout: 1_000 },
    `${unitIsUp}; runFor 5000ms; nextTurnIn: never`,
  ],
  'reloadStep 0: a full pool is overloaded during a reload, as long as a kid serves': [
    { ...twoKids, ...abrupt, reloadStep: 0 },
    `
      kid2 acceptsNewClient; turn: watch listener0; kid1 acceptsNewClient; turn: watch listener0;
      reload; turn: leaving kid1 reason="reload", send leave to kid1;
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1`,
  ],
  'reloadStep 0: the next old kid drains only when the previous successor is up': [
    { ...twoKids, reloadStep: 0 },
    `
      reload; turn: leaving kid1 reason="reload", send leave to kid1; runFor 2000ms;
      kid1 dies: gone kid1; turn: spawn kid3; runFor 2000ms; kid3 sends idle slots=1: up kid3;
      turn: leaving kid2 reason="reload", send leave to kid2`,
  ],
  'poolFull event: is reported again once the pool was below half of maxKids': [
    { startKids: 2, minKids: 0, maxKids: 2, ...abrupt },
    `
      kid2 acceptsNewClient; turn: watch listener0; kid1 acceptsNewClient; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1;
      parentHasShed count=1: shed count=1; turn: watch listener0, poolFull poolSize=2;
      resize by=1: resized maxKids=3; resize by=1: resized maxKids=4; turn (at half);
      resize by=-1: resized maxKids=3; resize by=-1: resized maxKids=2; turn;
      resize by=1: resized maxKids=3; resize by=1: resized maxKids=4;
      resize by=1: resized maxKids=5; turn (below half); resize by=-1: resized maxKids=4;
      resize by=-1: resized maxKids=3; resize by=-1: resized maxKids=2; turn: poolFull poolSize=2`,
  ],
  'resize: a reload ends at once if the smaller pool needs no further kid': [
    { ...twoKids, reloadStep: 1 },
    `
      reload; turn: spawn kid3;
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="reload", send leave to kid1;
      kid2 dies: gone kid2; resize by=-1: resized maxKids=1; turn: reloaded`,
  ],
  'canary: a kid that does not fit is retried each second': [
    oneKid,
    `
      kid1 recycleRequested; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2, leaving kid1 reason="asked", send leave to kid1;
      taskLimit kidsThatFit=2; reloadWithCanary 60000ms: canaryBegan; turn; nextTurnIn: 1000ms`,
  ],
  'canary: an on-demand pool keeps one old kid to compare with, and replaces it': [
    { minKids: 0, idleTimeout: 1_000 },
    `
      reloadWithCanary 60000ms: canaryBegan; turn: spawn kid3;
      kid3 sends idle slots=1: up kid3, canaryUp kid3;
      runFor 1000ms: leaving kid1 reason="retire", send leave to kid1; runFor 5000ms;
      kid2 dies: gone kid2; turn: spawn kid4`,
  ],
})

test('spawn: another turn follows at once only if the next kid may start', async (t) => {
  const memory = { limit: 2e8, used: 0, kidsTotalBytes: 0, kidAverageBytes: 0 }
  for (const [title, settings, reading, expected] of [
    ['it may', twoKids, undefined, 1],
    ['none is needed', oneKid, undefined, 0],
    ['the first starts alone', { ...twoKids, startsFirstKidAlone: true }, undefined, 0],
    ['it may not fit', twoKids, memory, 0],
  ] as const) {
    const scenario = new Scenario(settings)
    scenario.dispatch({ type: 'memory', memory: reading })
    t.equal(ofType(scenario.turn(), 'again').length, expected, title)
    t.strictSame(ofType(scenario.turn(), 'memoryShort'), [], 'a guessed shortage is not reported')
  }
})

test('resize: the new size outlasts the promotion of a canary', async (t) => {
  const scenario = Scenario.ready(twoKids)
  scenario.dispatch({
    type: 'reload',
    settings: scenario.state.settings,
    check: { durationMs: 60_000 },
  })
  scenario.turn()
  scenario.receiveLine(3, 'idle 1')
  scenario.dispatch({ type: 'resize', by: 1 })
  scenario.dispatch({ type: 'promote' })
  scenario.turn()
  t.has(scenario.state, { generations: { current: 2 }, settings: { maxKids: 3 } })
})

test('reload: an old kid stays while it is unknown whether its successor fits', async (t) => {
  const scenario = Scenario.ready({ ...elastic, reloadStep: 1 })
  scenario.dispatch({ type: 'reload', settings: scenario.state.settings })
  scenario.turn()
  scenario.receiveLine(3, 'idle 1')
  scenario.dispatch({
    type: 'memory',
    memory: { limit: 2e8, used: 0, kidsTotalBytes: 0, kidAverageBytes: 0 },
  })
  scenario.advance(2_000)
  t.strictSame(scenario.states(), ['leaving', 'idle', 'idle'])
})
