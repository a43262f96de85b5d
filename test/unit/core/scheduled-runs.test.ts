/** Tests the pool of a scheduled job: one kid for each run, and none in between. */

import { test } from 'tap'
import { settingsWith } from '../../support/harness/core-settings.js'
import { ofType, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

const job = {
  isScheduled: true,
  hasClients: false,
  autoRestart: 'off',
  reloadStep: 0,
  isBacklogLengthKnown: [],
  startKids: 0,
  minKids: 0,
  minSpare: 0,
  maxKids: 1,
} as const
const running = 'startWithoutKids; turn; scheduledRun: spawn kid1; kid1 sends idle slots=1: up kid1'

testScripts({
  'schedule: a kid is spawned only for a run, however the last one ended': [
    job,
    `
      ${running}; kid1 dies: gone kid1; turn; runFor 60000ms; scheduledRun: spawn kid2;
      kid2 dies: gone kid2; turn; runFor 60000ms; scheduledRun: spawn kid3`,
  ],
  'schedule: no run begins while the kid of the last one exists': [
    job,
    `
      ${running}; scheduledRun; kid1 hangsUp; scheduledRun; kid1 dies: gone kid1;
      scheduledRun: spawn kid2`,
  ],
  'schedule: a reload neither ends a run nor begins one': [
    job,
    `
      ${running}; reload: reloaded; turn; runFor 60000ms; scheduledRun; kidStates: idle;
      kid1 dies: gone kid1; turn; reload: reloaded; turn; runFor 60000ms`,
  ],
  'schedule: a run that exceeds maxRss ends, and is not repeated': [
    job,
    `
      ${running}; kid1 recycleRequested; turn: leaving kid1 reason="asked", send leave to kid1;
      kid1 dies: gone kid1; turn; runFor 60000ms`,
  ],
  'schedule: a run that an operator kills is not repeated': [
    job,
    `
      ${running}; kid1 killRequested: kill kid1 reason="asked"; turn; kid1 dies: gone kid1; turn;
      runFor 60000ms`,
  ],
  'schedule: a server without one begins no run': [
    { startKids: 0 },
    'startWithoutKids; scheduledRun',
  ],
  'schedule: a stopping server is not reloaded': [job, `${running}; gracefulStop; reload`],
  'schedule: a parked server begins no run until it is reloaded': [
    job,
    `
      startWithoutKids; parkServer: serverParked; scheduledRun; reload: reloaded; turn;
      scheduledRun: spawn kid1`,
  ],
})

test('schedule: the run after a reload has the new generation and settings', async (t) => {
  const scenario = new Scenario(job)
  scenario.dispatch({ type: 'reload', settings: settingsWith({ ...job, readyTimeout: 500 }) })
  t.equal(ofType(scenario.dispatch({ type: 'run' }), 'spawn')[0]?.generation, 2)
  t.equal(scenario.nextDeadline(), scenario.now + 500)
})
