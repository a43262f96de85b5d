/** Tests `autoRestart: 'off'`: kids that exit by themselves are not replaced. */

import t from 'tap'
import { STOPPED_LISTENING } from '../../../src/protocol/statuses.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const pool = (kids: number) =>
  ({ startKids: kids, minKids: kids, maxKids: kids, autoRestart: 'off' }) as const
const job = (kids: number) => ({ ...pool(kids), startsFirstKidAlone: true, hasClients: false })

testScripts({
  'autoRestart off: the pool shrinks with each exit, and the last one is reported once': [
    pool(2),
    `
      1 dies: gone 1; turn; pass 60000; kids: idle; 2 succeeded; 2 dies with 0: gone 2;
      turn: finished 1; turn`,
  ],
  'autoRestart off: a kid is not replaced between closing its pipes and its exit': [
    pool(1),
    '1 hangup; turn; 1 succeeded; 1 dies with 0: gone 1; turn: finished 0',
  ],
  'autoRestart off: a kid that an operator recycles is replaced': [
    pool(1),
    `
      1 recycle; turn: spawn 2; 2 says idle 1: up 2, leaving 1 asked, leave 1; 1 dies: gone 1;
      turn; kids: idle`,
  ],
  'autoRestart off: a kid that exits by itself at maxConnections is replaced': [
    { ...pool(1), maxConnections: 1 },
    '1 takes; 1 finishes: done 1 1; 1 hangup; 1 dies with 0: gone 1; turn: watch, spawn 2',
  ],
  'autoRestart off: a kid that exits by itself before maxConnections is not replaced': [
    { ...pool(1), maxConnections: 100 },
    '1 serves; 1 finishes: done 1 1; 1 dies with 0: gone 1; turn: finished 0',
  ],
  'autoRestart off: restartDelay announces no restart': [
    { ...pool(1), restartDelay: 1_000 },
    '1 dies: gone 1; turn: finished 1',
  ],
  'autoRestart off: a new kid that exits after it was up is not replaced by its reload': [
    { ...pool(2), reloadStep: 2 },
    `
      reload; turn: spawn 3; turn: spawn 4; 3 says idle 1: up 3, leaving 1 reload, leave 1;
      3 dies: gone 3; turn`,
  ],
  'autoRestart off: a reload fills the pool again': [
    { ...pool(2), reloadStep: 2 },
    '1 dies: gone 1; turn; reload; turn: spawn 3; turn: spawn 4',
  ],
  'autoRestart off: a failed reload leaves the old kid serving': [
    pool(1),
    'reload; turn: spawn 2; 2 dies: gone 2, reloadFailed 2; turn; pass 5000; kids: idle',
  ],
  'autoRestart off: a job that exits with 0 while loading counts as started and finished': [
    job(1),
    'begin; turn: watch, spawn 1; 1 succeeded: up 1; 1 dies with 0: gone 1; turn: finished 0',
  ],
  'autoRestart off: a server that exits with 0 before it listens has failed, and is tried once': [
    { ...pool(1), startsFirstKidAlone: true },
    `
      begin; turn: watch, spawn 1; 1 succeeded; 1 dies with 0: gone 1;
      turn: unwatch, closeListener, stopped`,
  ],
})

t.test('autoRestart off: a job runs exactly once for each kid index', async (t) => {
  const scenario = new Scenario(job(3))
  const indexes: number[] = []
  for (let turn = 0; turn < 6; turn++) {
    for (const { kid, index } of ofType(scenario.turn(), 'spawn')) {
      indexes.push(index)
      scenario.dispatch({ type: 'succeeded', kid })
      scenario.reap(kid, 0)
    }
  }
  t.same(indexes, [0, 1, 2])
})

testScripts({
  'autoRestart off: a kid that an operator kills is replaced, even before it has exited': [
    pool(1),
    '1 kill: kill 1 for asked; turn: spawn 2',
  ],
  'autoRestart off: a job that exits with 0 after readyTimeout does not count as started': [
    { ...job(1), drainsOnReadyTimeout: true },
    'begin; turn: watch, spawn 1; pass 10000: leave 1, tooSlow 1; 1 succeeded',
  ],
})

t.test('autoRestart off: a kid whose app has closed its server is not replaced', async (t) => {
  const scenario = Scenario.ready(pool(1))
  scenario.receiveLine(1, `leaving ${STOPPED_LISTENING}`)
  t.strictSame(scenario.turn(), [])
})

testScripts({
  'autoRestart off: a kid that fails to start in a reload does not shrink the pool': [
    pool(1),
    'reload; turn: spawn 2; 2 dies: gone 2, reloadFailed 2; 1 recycle; turn: spawn 3',
  ],
  'autoRestart off: a kid that fails to start outside a reload shrinks the pool': [
    pool(1),
    '1 kill: kill 1 for asked; turn: spawn 2; 1 dies: gone 1; 2 dies: gone 2; turn: finished 1',
  ],
})
