/**
 * Tests detached connections: how they are counted and reported, and that they keep their kid from
 * retiring.
 */

import { test } from 'tap'
import { MAX_REPORTED_CONNECTIONS } from '../../../src/protocol/limits.js'
import { effectTypes, Scenario } from './scenario.js'
import { testScripts } from './scripts.js'

/** A one-slot kid that has detached its only connection. */
function withDetachedConnection(changes: ConstructorParameters<typeof Scenario>[0] = {}): Scenario {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1, ...changes })
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  scenario.turn()
  scenario.receiveLine(1, 'detach 1 1')
  return scenario
}

for (const [line, detail] of [
  ['detach 9 1', 'reported detached for order 9, but holds no connection from it'],
  ['detach 1 1', 'reported detached for order 1, but holds no connection from it'],
  ['ended 2', 'reported 2 ended, but has only 1 detached'],
  ['detached 1 chat', 'sent detached without a report request'],
  ['reported 1', 'sent reported without a report request'],
] as const) {
  test(`detached connections: the line "${line}" is a protocol violation`, async (t) => {
    const scenario = withDetachedConnection()
    t.match(scenario.receiveLine(1, line), [{ type: 'kill', kid: 1, reason: 'protocol', detail }])
  })
}

test('`report` command: a kid that can list its clients gets it only while it has clients', async (t) => {
  const scenario = Scenario.ready({ startKids: 1, maxKids: 1 }, ' clients')
  t.strictSame(
    effectTypes(scenario.dispatch({ type: 'ask', kid: 1 })),
    [],
    'no report without clients',
  )
  scenario.arriveAndTurn()
  scenario.answerOrder(1, 1)
  t.strictSame(effectTypes(scenario.dispatch({ type: 'ask', kid: 1 })), ['report'])
  t.strictSame(scenario.receiveLine(1, 'client 1 10.0.0.2:5'), [
    { type: 'client', kid: 1, seq: 1, text: '10.0.0.2:5' },
  ])
  scenario.receiveLine(1, 'reported 0')
  const plainScenario = Scenario.ready({ startKids: 1, maxKids: 1 })
  plainScenario.arriveAndTurn()
  plainScenario.answerOrder(1, 1)
  t.strictSame(
    effectTypes(plainScenario.dispatch({ type: 'ask', kid: 1 })),
    [],
    'no report from a kid without the capability',
  )
})

test('`report` command: a kid that lists more than MAX_REPORTED connections is killed', async (t) => {
  const scenario = withDetachedConnection()
  scenario.dispatch({ type: 'ask', kid: 1 })
  for (let i = 0; i < MAX_REPORTED_CONNECTIONS; i++)
    t.same(scenario.receiveLine(1, `detached ${i} x`).length, 1)
  t.match(scenario.receiveLine(1, 'detached 0 x'), [{ type: 'kill', reason: 'protocol' }])
})

testScripts({
  'detach: frees the slot immediately, but the connection still counts as held': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; 1 says detach 1 1; kids: idle; count accepted done detached: 1, 0, 1; 1 takes;
      1 says ended 1: done 1 1; count accepted done lost: 2, 1, 0`,
  ],
  'detach: the detached connections of a dead kid count as lost': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; 1 says detach 1 1; 1 dies: lost 1 and 0 of 1, gone 1;
      count accepted done lost: 1, 0, 1`,
  ],
  '`report` command: is requested one at a time, and only from a kid with detached connections': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; 1 says detach 1 1; 1 ask: report 1; 1 ask;
      1 says detached 7 talks with ann: detached 1; 1 says reported 1: reported 1 1;
      1 says ended 1: done 1 1; 1 ask; 99 ask (a kid that is gone)`,
  ],
  'detach: a surplus kid is not retired while it has detached connections': [
    { startKids: 1, maxKids: 4, minKids: 0, maxSpare: 0, minSpare: 0, idleTimeout: 100 },
    `
      1 serves; 1 says detach 1 1; pass 5000; 1 says ended 1: done 1 1;
      pass 5000: leaving 1 retire, leave 1`,
  ],
  'detach: of two surplus kids, the one without detached connections retires': [
    { startKids: 3, maxKids: 4, minKids: 0, minSpare: 1, maxSpare: 2 },
    '3 takes; 3 says detach 1 1; pass 21000: watch, leaving 2 retire, leave 2',
  ],
  'detach: a draining kid stays until its detached connections end or its timeout expires': [
    { startKids: 1, maxKids: 1 },
    `
      1 serves; 1 says detach 1 1; stop: unwatch; turn: leave 1, closeListener;
      pass 30000: kill 1 for stop timeout`,
  ],
})
