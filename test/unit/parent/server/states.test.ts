/** Tests how a server's state follows from its stage and from what it is doing. */

import { test } from 'tap'
import {
  advanceStage,
  isRunning,
  isStopping,
  type ServerActivity,
  serverStateOf,
  serverStates,
} from '../../../../src/parent/server/states.js'

test("advanceStage: a server's stage never moves backwards", async (t) => {
  t.equal(advanceStage('serving', 'quitting'), 'quitting')
  t.equal(advanceStage('quitting', 'draining'), 'quitting')
})

test('server states: while serving, parked overrides canary, which overrides reloading and upgrading', async (t) => {
  const idle: ServerActivity = { change: undefined, hasCanary: false, isParked: false }
  const cases: [Partial<ServerActivity>, string][] = [
    [{}, 'running'],
    [{ change: 'reload' }, 'reloading'],
    [{ change: 'rollback' }, 'reloading'],
    [{ change: 'upgrade' }, 'upgrading'],
    [{ change: 'reload', hasCanary: true }, 'canary'],
    [{ change: 'upgrade', hasCanary: true, isParked: true }, 'parked'],
  ]
  for (const [activity, state] of cases) {
    t.equal(serverStateOf('serving', { ...idle, ...activity }), state)
    t.equal(serverStateOf('draining', { ...idle, ...activity }), 'draining')
  }
})

test('server states: a parked server is neither running nor stopping', async (t) => {
  t.strictSame(serverStates.filter(isRunning), ['running', 'reloading', 'canary', 'upgrading'])
  t.strictSame(serverStates.filter(isStopping), ['stopDelay', 'draining', 'quitting', 'stopped'])
})
