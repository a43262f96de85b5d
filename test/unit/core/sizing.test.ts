/** Tests a pool that cannot spawn now: when it tries again, and whether it is overloaded meanwhile. */

import { test } from 'tap'
import { ofType, Scenario } from './scenario.js'
import { forking, testScripts, unitIsUp } from './scripts.js'

const oneKid = { startKids: 1, maxKids: 1 }
const twoKids = { startKids: 2, maxKids: 2 }
const elastic = { minKids: 0, minSpare: 1, maxSpare: 4 }
const abrupt = { overload: 'abrupt' } as const

testScripts({
  'minimum spawn interval: the next kid starts as soon as it is over': [
    { ...twoKids, minSpawnIntervalMs: 300 },
    'begin; turn: watch, spawn 1; turn; due: 300; pass 299; pass 1: spawn 2',
  ],
  'spawn: the pool is sized again when the current second ends': [
    oneKid,
    'pass 400; 1 dies: gone 1; turn: spawn 2; due: 600',
  ],
  'spawn: a kid that waits for the first one of its generation is retried each second': [
    { ...twoKids, startsFirstKidAlone: true },
    `
      begin; turn: watch, spawn 1; 1 says idle 1: up 1; turn: spawn 2; 2 says idle 1: up 2;
      reload; turn: spawn 3; turn; due: 1000`,
  ],
  'task limit: a successor waits for a draining kid, and clients are shed meanwhile': [
    { ...twoKids, ...abrupt },
    `
      2 serves; 1 serves; tasks 2; 2 says leaving tired: leaving 2 tired; turn; due: 1000;
      come 1: unwatch, overloadBegan, shedConnections 1; 2 finishes: done 2 1; 2 dies: gone 2;
      turn: spawn 3`,
  ],
  'recycling: the pool is sized each second while a kid waits for its successor': [
    oneKid,
    '1 recycle; turn: spawn 2; turn; due: 1000',
  ],
  'idleTimeout: does not wake the parent of a pool at its minimum': [
    { ...twoKids, idleTimeout: 5_000 },
    'due: Infinity',
  ],
  'idleTimeout: does not wake the parent of a pool that keeps spares': [
    { ...elastic, idleTimeout: 5_000 },
    'due: Infinity',
  ],
  'idleTimeout: a pool at its minimum keeps its idle kids': [
    { ...twoKids, idleTimeout: 1_000 },
    'pass 5000',
  ],
  'on-demand pool: does not wake the parent while it is empty': [{ startKids: 0 }, 'due: Infinity'],
  'resize: a full pool without index 0 replaces a kid, without another event': [
    twoKids,
    '1 dies: gone 1; resize -1: resized 1; turn; due: 1000; pass 1000; turn: spawn 3',
  ],
  'restartDelay: the parent wakes up for the restart': [
    { ...oneKid, restartDelay: 300 },
    '1 dies: gone 1, restartDelayed 1 300; turn; due: 300',
  ],
  'on-demand pool: replaces no kid to get index 0 back': [
    { ...twoKids, minKids: 0 },
    '1 dies: gone 1; resize -1: resized 1; pass 1000; turn; due: Infinity',
  ],
  'canary: a kid that does not fit hides no overload': [
    { ...twoKids, ...abrupt },
    `
      2 serves; 1 serves; tasks 2; 2 says leaving tired: leaving 2 tired; check 60000: canaryBegan;
      come 1: unwatch, overloadBegan, shedConnections 1`,
  ],
  'canary: its kid is the only spawn of that turn': [
    twoKids,
    '2 dies: gone 2; check 60000: canaryBegan; turn: spawn 3; turn: spawn 4',
  ],
  'first start: clients are shed while the only kid is being killed': [
    { ...oneKid, ...abrupt },
    `
      begin; turn: watch, spawn 1; 1 broke: kill 1 for protocol;
      come 1: unwatch, overloadBegan, shedConnections 1`,
  ],
  'poolFull: is never reported for a cluster unit': [
    { ...forking, ...abrupt, minKids: 0, maxKids: 1 },
    `
      ${unitIsUp}; 2 serves; come 1: unwatch, overloadBegan, shedConnections 1;
      turn: shedConnections 1`,
  ],
  'memory: a reload whose next kid does not fit reports that, although it is throttled': [
    { ...elastic, reloadStep: 1 },
    'memory 2; reload; turn: spawn 3; turn: memoryShort 1',
  ],
  'frozen pool: is overloaded below maxKids': [
    { startKids: 1, ...abrupt },
    'freeze; 1 serves; come 1: unwatch, overloadBegan, shedConnections 1',
  ],
  'frozen pool after a failed start: the parent wakes up for the next attempt': [
    twoKids,
    'freeze thawsOnStart; 2 dies: gone 2; pass 300; due: 700; pass 700: spawn 3',
  ],
  'frozen pool after a failed start: makes no attempt of its own beside a canary': [
    twoKids,
    `
      freeze thawsOnStart; check 60000: canaryBegan; turn: spawn 3; 3 says idle 1: up 3, canaryUp 3;
      2 dies: gone 2; pass 3000`,
  ],
  'frozen pool after a failed start: tries a successor even if it has enough spares': [
    elastic,
    'freeze thawsOnStart; 2 recycle; pass 1000: spawn 3',
  ],
  'frozen pool after a failed start: tries no successor beyond maxKids': [
    { ...elastic, ...twoKids },
    'freeze thawsOnStart; 2 recycle; resize -1: resized 1; pass 3000',
  ],
  'cluster unit: is overloaded below maxKids, because the app decides its size': [
    { ...forking, ...abrupt },
    `${unitIsUp}; 2 serves; come 1: unwatch, overloadBegan, shedConnections 1`,
  ],
  'cluster unit: does not retire after idleTimeout': [
    { ...forking, minKids: 0, idleTimeout: 1_000 },
    `${unitIsUp}; pass 5000; due: Infinity`,
  ],
  'reloadStep 0: a full pool is overloaded during a reload, as long as a kid serves': [
    { ...twoKids, ...abrupt, reloadStep: 0 },
    `
      2 serves; 1 serves; reload; turn: leaving 1 reload, leave 1;
      come 1: unwatch, overloadBegan, shedConnections 1`,
  ],
  'reloadStep 0: the next old kid drains only when the previous successor is up': [
    { ...twoKids, reloadStep: 0 },
    `
      reload; turn: leaving 1 reload, leave 1; pass 2000; 1 dies: gone 1; turn: spawn 3; pass 2000;
      3 says idle 1: up 3; turn: leaving 2 reload, leave 2`,
  ],
  'poolFull event: is reported again once the pool was below half of maxKids': [
    { startKids: 2, minKids: 0, maxKids: 2, ...abrupt },
    `
      2 serves; 1 serves; come 1: unwatch, overloadBegan, shedConnections 1; shed 1: shed 1;
      turn: watch, poolFull 2;
      resize 1: resized 3; resize 1: resized 4; turn (at half);
      resize -1: resized 3; resize -1: resized 2; turn;
      resize 1: resized 3; resize 1: resized 4; resize 1: resized 5; turn (below half);
      resize -1: resized 4; resize -1: resized 3; resize -1: resized 2; turn: poolFull 2`,
  ],
  'resize: a reload ends at once if the smaller pool needs no further kid': [
    { ...twoKids, reloadStep: 1 },
    `
      reload; turn: spawn 3; 3 says idle 1: up 3, leaving 1 reload, leave 1; 2 dies: gone 2;
      resize -1: resized 1; turn: reloaded`,
  ],
  'canary: a kid that does not fit is retried each second': [
    oneKid,
    `
      1 recycle; turn: spawn 2; 2 says idle 1: up 2, leaving 1 asked, leave 1; tasks 2;
      check 60000: canaryBegan; turn; due: 1000`,
  ],
  'canary: an on-demand pool keeps one old kid to compare with, and replaces it': [
    { minKids: 0, idleTimeout: 1_000 },
    `
      check 60000: canaryBegan; turn: spawn 3; 3 says idle 1: up 3, canaryUp 3;
      pass 1000: leaving 1 retire, leave 1; pass 5000; 2 dies: gone 2; turn: spawn 4`,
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
