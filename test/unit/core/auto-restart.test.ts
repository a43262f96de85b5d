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
      kid1 dies: gone kid1; turn; runFor 60000ms; kidStates: idle; kid2 succeeds;
      kid2 dies exitCode=0: gone kid2; turn: allKidsFinished failureCount=1; turn`,
  ],
  'autoRestart off: a kid is not replaced between closing its pipes and its exit': [
    pool(1),
    `
      kid1 hangsUp; turn; kid1 succeeds; kid1 dies exitCode=0: gone kid1;
      turn: allKidsFinished failureCount=0`,
  ],
  'autoRestart off: a kid that an operator recycles is replaced': [
    pool(1),
    `
      kid1 recycleRequested; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2, leaving kid1 reason="asked", send leave to kid1;
      kid1 dies: gone kid1; turn; kidStates: idle`,
  ],
  'autoRestart off: a kid that exits by itself at maxConnections is replaced': [
    { ...pool(1), maxConnections: 1 },
    `
      kid1 acceptsNewClient; kid1 finishesConnection: done kid1 count=1; kid1 hangsUp;
      kid1 dies exitCode=0: gone kid1; turn: watch listener0, spawn kid2`,
  ],
  'autoRestart off: a kid that exits by itself before maxConnections is not replaced': [
    { ...pool(1), maxConnections: 100 },
    `
      kid1 acceptsNewClient; turn: watch listener0; kid1 finishesConnection: done kid1 count=1;
      kid1 dies exitCode=0: gone kid1; turn: allKidsFinished failureCount=0`,
  ],
  'autoRestart off: restartDelay announces no restart': [
    { ...pool(1), restartDelay: 1_000 },
    'kid1 dies: gone kid1; turn: allKidsFinished failureCount=1',
  ],
  'autoRestart off: a new kid that exits after it was up is not replaced by its reload': [
    { ...pool(2), reloadStep: 2 },
    `
      reload; turn: spawn kid3; turn: spawn kid4;
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="reload", send leave to kid1;
      kid3 dies: gone kid3; turn`,
  ],
  'autoRestart off: a reload fills the pool again': [
    { ...pool(2), reloadStep: 2 },
    'kid1 dies: gone kid1; turn; reload; turn: spawn kid3; turn: spawn kid4',
  ],
  'autoRestart off: a failed reload leaves the old kid serving': [
    pool(1),
    `
      reload; turn: spawn kid2; kid2 dies: gone kid2, reloadFailed kid2; turn; runFor 5000ms;
      kidStates: idle`,
  ],
  'autoRestart off: a job that exits with 0 while loading counts as started and finished': [
    job(1),
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 succeeds: up kid1;
      kid1 dies exitCode=0: gone kid1; turn: allKidsFinished failureCount=0`,
  ],
  'autoRestart off: a server that exits with 0 before it listens has failed, and is tried once': [
    { ...pool(1), startsFirstKidAlone: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 succeeds;
      kid1 dies exitCode=0: gone kid1; turn: unwatch listener0, close listener0, serverStopped`,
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
    'kid1 killRequested: kill kid1 reason="asked"; turn: spawn kid2',
  ],
  'autoRestart off: a job that exits with 0 after readyTimeout does not count as started': [
    { ...job(1), drainsOnReadyTimeout: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1;
      runFor 10000ms: send leave to kid1, exceededReadyTimeout kid1; kid1 succeeds`,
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
    `
      reload; turn: spawn kid2; kid2 dies: gone kid2, reloadFailed kid2; kid1 recycleRequested;
      turn: spawn kid3`,
  ],
  'autoRestart off: a kid that fails to start outside a reload shrinks the pool': [
    pool(1),
    `
      kid1 killRequested: kill kid1 reason="asked"; turn: spawn kid2; kid1 dies: gone kid1;
      kid2 dies: gone kid2; turn: allKidsFinished failureCount=1`,
  ],
})
