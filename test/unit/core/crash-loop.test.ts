/** Tests which exits count toward a crash loop or a backoff, and how long a loop lasts. */

import { test } from 'tap'
import { isInCrashLoop, newCrashLoop, recordCrash } from '../../../src/core/pool/crash-loop.js'
import type { CoreSettings } from '../../../src/core/settings.js'
import { ofType, Scenario } from './scenario.js'
import { forKids, forking, testScripts, unitIsUp } from './scripts.js'

const server = { startKids: 1, maxKids: 1, readyTimeout: Number.POSITIVE_INFINITY }
const worker = { ...server, hasClients: false }
const delayed = { ...server, restartDelay: 1_000 }

const restart = 'turn: spawn M; M says idle 1: up M'
const crash = `N dies: gone N; ${restart}`
const refork = '1 forks: spawn M; M opens: up M'
const timeOut = 'N serves; pass 100: kill N for connection timeout, spawn M'

testScripts({
  'crash loop: a kill for connectionTimeout does not count': [
    { ...server, connectionTimeout: 100, kidEnforcesConnectionTimeout: false },
    `
      ${forKids(1, 4, `${timeOut}; N dies: lost 1 and 0 of N, gone N; M says idle 1: up M`)};
      crashing: false`,
  ],
  'crash loop: kids that were up together count once, even if they serve in between': [
    { startKids: 3 },
    `
      pass 100; 3 dies: gone 3; turn: spawn 4; 2 serves; 2 dies: lost 1 and 0 of 2, gone 2;
      turn: spawn 5; 1 serves; 1 dies: lost 1 and 0 of 1, gone 1; crashing: false`,
  ],
  'crash loop: the third crash of a worker is reported as a backoff': [
    worker,
    `${forKids(1, 2, crash)}; 3 dies: gone 3, spawnBackoff 1000`,
  ],
  'crash loop: a worker that exits with 0 ends the series, and its crashes are no early exits': [
    worker,
    `
      ${forKids(1, 2, crash)}; ${forKids(3, 3, `N dies with 0: gone N; ${restart}`)};
      ${forKids(4, 5, crash)}; crashing: false`,
  ],
  'crash loop: the exit of a server with 0 does not make the next crash an early one': [
    server,
    `
      ${forKids(1, 2, crash)}; pass 61000; ${forKids(3, 3, `N dies with 0: gone N; ${restart}`)};
      4 dies: gone 4; crashing: false`,
  ],
  'crash loop: cluster workers count, but their app decides when it forks again': [
    { ...forking, restartDelay: 5_000 },
    `
      ${unitIsUp}; ${forKids(2, 3, `N dies: gone N; ${refork}`)};
      ${forKids(4, 4, `N dies: gone N, crashLoop; ${refork}`)};
      ${forKids(5, 7, `N dies: gone N; ${refork}`)};
      pass 9999; crashing: true; pass 1; crashing: false`,
  ],
  'crash loop: cluster workers that exit with 0 do not count': [
    forking,
    `${unitIsUp}; ${forKids(2, 4, `N dies with 0: gone N; ${refork}`)}; crashing: false`,
  ],
  'crash loop: the workers of a unit that is still starting do not count': [
    forking,
    `
      ${unitIsUp}; 1 recycle; turn: spawn 3; ${forKids(4, 6, '3 forks: spawn N; N dies: gone N')};
      crashing: false`,
  ],
  'restart backoff: a server that calls accept() itself may exit without a known connection': [
    { ...server, takesOrders: false },
    forKids(1, 6, `N dies with 0: gone N; ${restart}`),
  ],
  'restart backoff: is not reported if it is over already': [
    server,
    forKids(1, 6, `pass 1000; N dies with 0: gone N; ${restart}`),
  ],
  'restart backoff: the successor of a kid that has served does not wait until that is reaped': [
    server,
    `${forKids(1, 4, `N dies with 0: gone N; ${restart}`)}; 5 serves; 5 hangup; turn: spawn 6`,
  ],
  'restartDelay: does not apply to a kid that fails while it drains': [
    delayed,
    '1 recycle; turn: spawn 2; 2 says idle 1: up 2, leaving 1 asked, leave 1; 1 dies with 1: gone 1',
  ],
  'restartDelay: does not apply to a kid that an operator kills': [
    delayed,
    '1 kill: kill 1 for asked; turn: spawn 2',
  ],
  'restartDelay: applies to a kid that is killed for a fault': [
    delayed,
    '1 broke: kill 1 for protocol; turn; 1 dies: gone 1, restartDelayed 1 1000; pass 1000: spawn 2',
  ],
  'restartDelay: applies while the predecessor with the same index still drains': [
    delayed,
    `
      1 recycle; turn: spawn 2; 2 says idle 1: up 2, leaving 1 asked, leave 1;
      2 dies: gone 2, restartDelayed 2 1000; pass 999; pass 1: spawn 3`,
  ],
  'restartDelay: a dying cluster worker does not delay the successor of its unit': [
    { ...forking, restartDelay: 1_000 },
    `${unitIsUp}; 2 hangup; 1 recycle; turn: spawn 3`,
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
