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
const running = 'begin; turn; run: spawn 1; 1 says idle 1: up 1'

testScripts({
  'schedule: a kid is spawned only for a run, however the last one ended': [
    job,
    `${running}; 1 dies: gone 1; turn; pass 60000; run: spawn 2; 2 dies: gone 2; turn; pass 60000;
     run: spawn 3`,
  ],
  'schedule: no run begins while the kid of the last one exists': [
    job,
    `${running}; run; 1 hangup; run; 1 dies: gone 1; run: spawn 2`,
  ],
  'schedule: a reload neither ends a run nor begins one': [
    job,
    `${running}; reload: reloaded; turn; pass 60000; run; kids: idle; 1 dies: gone 1; turn;
     reload: reloaded; turn; pass 60000`,
  ],
  'schedule: a run that exceeds maxRss ends, and is not repeated': [
    job,
    `${running}; 1 recycle; turn: leaving 1 asked, leave 1; 1 dies: gone 1; turn; pass 60000`,
  ],
  'schedule: a run that an operator kills is not repeated': [
    job,
    `${running}; 1 kill: kill 1 for asked; turn; 1 dies: gone 1; turn; pass 60000`,
  ],
  'schedule: a server without one begins no run': [{ startKids: 0 }, 'begin; run'],
  'schedule: a stopping server is not reloaded': [job, `${running}; stop; reload`],
  'schedule: a parked server begins no run until it is reloaded': [
    job,
    'begin; park: parked; run; reload: reloaded; turn; run: spawn 1',
  ],
})

test('schedule: the run after a reload has the new generation and settings', async (t) => {
  const scenario = new Scenario(job)
  scenario.dispatch({ type: 'reload', settings: settingsWith({ ...job, readyTimeout: 500 }) })
  t.equal(ofType(scenario.dispatch({ type: 'run' }), 'spawn')[0]?.generation, 2)
  t.equal(scenario.nextDeadline(), scenario.now + 500)
})
