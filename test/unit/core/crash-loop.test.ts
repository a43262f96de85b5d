/** Tests which exits count toward a crash loop or a backoff, and how long a loop lasts. */

import { test } from 'tap'
import { isInCrashLoop, newCrashLoop, recordCrash } from '../../../src/core/pool/crash-loop.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ofType, Scenario } from './scenario.js'
import { clusterApp, forKids, testScripts, unitIsUp } from './scripts.js'

const server = { startKids: 1, maxKids: 1, readyTimeout: Number.POSITIVE_INFINITY }
const worker = { ...server, hasClients: false }
const delayed = { ...server, restartDelay: 1_000 }

const restart = 'turn: spawn kidN+1; kidN+1 sends idle slots=1: up kidN+1'
const crash = `kidN dies: gone kidN; ${restart}`
const refork = 'kid1 forksWorker: spawn kidN+1; kidN+1 listensAndSendsIdle: up kidN+1'
const timeOut = `
  kidN acceptsNewClient; turn: watch listener0;
  runFor 100ms: kill kidN reason="connection timeout", spawn kidN+1;
  kidN dies: lost kidN connections=1 unanswered=0, gone kidN; kidN+1 sends idle slots=1: up kidN+1`

testScripts({
  'crash loop: a kill for connectionTimeout does not count': [
    { ...server, connectionTimeout: 100, kidEnforcesConnectionTimeout: false },
    `
      ${forKids(1, 4, timeOut)};
      isInCrashLoop: false`,
  ],
  'crash loop: kids that were up together count once, even if they serve in between': [
    { startKids: 3 },
    `
      runFor 100ms; kid3 dies: gone kid3; turn: spawn kid4; kid2 acceptsNewClient;
      turn: watch listener0; kid2 dies: lost kid2 connections=1 unanswered=0, gone kid2;
      turn: spawn kid5; kid1 acceptsNewClient; turn: watch listener0;
      kid1 dies: lost kid1 connections=1 unanswered=0, gone kid1; isInCrashLoop: false`,
  ],
  'crash loop: the third crash of a worker is reported as a backoff': [
    worker,
    `${forKids(1, 2, crash)}; kid3 dies: gone kid3, spawnBackoff 1000ms`,
  ],
  'crash loop: a worker that exits with 0 ends the series, and its crashes are no early exits': [
    worker,
    `
      ${forKids(1, 2, crash)}; ${forKids(3, 3, `kidN dies exitCode=0: gone kidN; ${restart}`)};
      ${forKids(4, 5, crash)}; isInCrashLoop: false`,
  ],
  'crash loop: the exit of a server with 0 does not make the next crash an early one': [
    server,
    `
      ${forKids(1, 2, crash)}; runFor 61000ms;
      ${forKids(3, 3, `kidN dies exitCode=0: gone kidN; ${restart}`)}; kid4 dies: gone kid4;
      isInCrashLoop: false`,
  ],
  'crash loop: cluster workers count, but their app decides when it forks again': [
    { ...clusterApp, restartDelay: 5_000 },
    `
      ${unitIsUp}; ${forKids(2, 3, `kidN dies: gone kidN; ${refork}`)};
      ${forKids(4, 4, `kidN dies: gone kidN, crashLoop; ${refork}`)};
      ${forKids(5, 7, `kidN dies: gone kidN; ${refork}`)}; runFor 9999ms; isInCrashLoop: true;
      runFor 1ms; isInCrashLoop: false`,
  ],
  'crash loop: cluster workers that exit with 0 do not count': [
    clusterApp,
    `
      ${unitIsUp}; ${forKids(2, 4, `kidN dies exitCode=0: gone kidN; ${refork}`)};
      isInCrashLoop: false`,
  ],
  'crash loop: the workers of a unit that is still starting do not count': [
    clusterApp,
    `
      ${unitIsUp}; kid1 recycleRequested; turn: spawn kid3;
      ${forKids(4, 6, 'kid3 forksWorker: spawn kidN; kidN dies: gone kidN')}; isInCrashLoop: false`,
  ],
  'restart backoff: a server that calls accept() itself may exit without a known connection': [
    { ...server, takesOrders: false },
    forKids(1, 6, `kidN dies exitCode=0: gone kidN; ${restart}`),
  ],
  'restart backoff: is not reported if it is over already': [
    server,
    forKids(1, 6, `runFor 1000ms; kidN dies exitCode=0: gone kidN; ${restart}`),
  ],
  'restart backoff: the successor of a kid that has served does not wait until that is reaped': [
    server,
    `
      ${forKids(1, 4, `kidN dies exitCode=0: gone kidN; ${restart}`)}; kid5 acceptsNewClient;
      turn: watch listener0; kid5 hangsUp; turn: spawn kid6`,
  ],
  'restartDelay: does not apply to a kid that fails while it drains': [
    delayed,
    `
      kid1 recycleRequested; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2, leaving kid1 reason="asked", send leave to kid1;
      kid1 dies exitCode=1: gone kid1`,
  ],
  'restartDelay: does not apply to a kid that an operator kills': [
    delayed,
    'kid1 killRequested: kill kid1 reason="asked"; turn: spawn kid2',
  ],
  'restartDelay: applies to a kid that is killed for a fault': [
    delayed,
    `
      kid1 violatesProtocol: kill kid1 reason="protocol"; turn;
      kid1 dies: gone kid1, restartDelayed kid1 1000ms; runFor 1000ms: spawn kid2`,
  ],
  'restartDelay: applies while the predecessor with the same index still drains': [
    delayed,
    `
      kid1 recycleRequested; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2, leaving kid1 reason="asked", send leave to kid1;
      kid2 dies: gone kid2, restartDelayed kid2 1000ms; runFor 999ms; runFor 1ms: spawn kid3`,
  ],
  'restartDelay: a dying cluster worker does not delay the successor of its unit': [
    { ...clusterApp, restartDelay: 1_000 },
    `${unitIsUp}; kid2 hangsUp; kid1 recycleRequested; turn: spawn kid3`,
  ],
})

test('restartDelay: with `always`, exit code 0 counts as restarting, unless requested', async (t) => {
  for (const ending of ['finished', 'requested'] as const) {
    const scenario = Scenario.ready({ ...delayed, autoRestart: 'always' })
    scenario.dispatch({ type: 'reaped', kid: 1, ending })
    t.equal(scenario.now < scenario.state.pool.crashLoop.restartAt, ending === 'finished', ending)
  }
})

/** Lets the newest kid die `count` times, each as soon as it can. Returns the backoffs. */
function failRepeatedly(scenario: Scenario, count: number, comesUp: boolean) {
  return Array.from({ length: count }).flatMap(() => {
    const effects = scenario.reap(scenario.state.numbers.nextKid - 1)
    const backoffs = ofType(effects, 'spawnBackoff')
    for (const { kid } of ofType(scenario.advance(backoffs[0]?.backoffMs ?? 0), 'spawn'))
      if (comesUp) scenario.receiveLine(kid, 'idle 1')
    return backoffs
  })
}

test('restart backoff: only one for misbehavior beside other kids ends with the last kid', async (t) => {
  for (const [startKids, comesUp, expected] of [
    [2, true, true],
    [1, true, false],
    [2, false, false],
  ] as const) {
    const [backoff] = failRepeatedly(Scenario.ready({ startKids }), 6, comesUp)
    t.equal(backoff?.endsWithLastKid, expected, `${startKids} kids, come up: ${comesUp}`)
  }
})

test('restart backoff: with reloadStep 0, it stays at 1 s only if no kid is left', async (t) => {
  const pausesWith = (settings: Partial<CoreSettings>) =>
    failRepeatedly(Scenario.ready(settings), 8, false).map(({ backoffMs }) => backoffMs)
  t.strictSame(pausesWith({ startKids: 1, reloadStep: 0 }), [1_000, 1_000, 1_000])
  t.strictSame(pausesWith({ startKids: 2, reloadStep: 0 }), [1_000, 2_000, 4_000])
})

test('recordCrash: a loop lasts twice as long as the last run, if that was at most 60 s', async (t) => {
  const loop = newCrashLoop()
  const crashAt = (now: number) =>
    recordCrash(loop, { index: 0, kidStartedAt: now, minPauseMs: 0, backsOff: false }, now)
  for (const now of [0, 60_000, 120_000]) crashAt(now)
  t.strictSame([isInCrashLoop(loop, 239_999), isInCrashLoop(loop, 240_000)], [true, false])
  crashAt(121_000)
  t.ok(isInCrashLoop(loop, 239_999), 'a quick crash does not shorten it')
})

test('recordCrash: a crash without a pause does not end the pause of another kid', async (t) => {
  const loop = newCrashLoop()
  for (const minPauseMs of [5_000, 0])
    recordCrash(loop, { index: 0, kidStartedAt: 0, minPauseMs, backsOff: false }, 0)
  t.equal(loop.restartAt, 5_000)
})

test('recordCrash: kids that crash in turn each have their own backoff', async (t) => {
  const loop = newCrashLoop()
  let now = 0
  const crash = (index: number) =>
    recordCrash(loop, { index, kidStartedAt: now, minPauseMs: 0, backsOff: true }, ++now)
  for (const pauseMs of [0, 0, 1_000, 2_000, 4_000, 8_000])
    t.strictSame([0, 1, 2].map(crash), [pauseMs, pauseMs, pauseMs])
})
