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
      kid1 acceptsNewClient; turn: watch listener0; kid1 sends detach seq=1 count=1;
      kidStates: idle; counters: accepted=1, done=0, detached=1; kid1 acceptsNewClient;
      kid1 sends ended count=1: done kid1 count=1; counters: accepted=2, done=1, lost=0`,
  ],
  'detach: the detached connections of a dead kid count as lost': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsNewClient; turn: watch listener0; kid1 sends detach seq=1 count=1;
      kid1 dies: lost kid1 connections=1 unanswered=0, gone kid1;
      counters: accepted=1, done=0, lost=1`,
  ],
  '`report` command: is requested one at a time, and only from a kid with detached connections': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsNewClient; turn: watch listener0; kid1 sends detach seq=1 count=1;
      kid1 reportRequested: send reportRequest to kid1; kid1 reportRequested;
      kid1 sends detached id=7 text="talks with ann": detached kid1;
      kid1 sends reported count=1: reported kid1 count=1;
      kid1 sends ended count=1: done kid1 count=1; kid1 reportRequested;
      kid99 reportRequested (a kid that is gone)`,
  ],
  'detach: a surplus kid is not retired while it has detached connections': [
    { startKids: 1, maxKids: 4, minKids: 0, maxSpare: 0, minSpare: 0, idleTimeout: 100 },
    `
      kid1 acceptsNewClient; turn: watch listener0; kid1 sends detach seq=1 count=1; runFor 5000ms;
      kid1 sends ended count=1: done kid1 count=1;
      runFor 5000ms: leaving kid1 reason="retire", send leave to kid1`,
  ],
  'detach: of two surplus kids, the one without detached connections retires': [
    { startKids: 3, maxKids: 4, minKids: 0, minSpare: 1, maxSpare: 2 },
    `
      kid3 acceptsNewClient; kid3 sends detach seq=1 count=1;
      runFor 21000ms: watch listener0, leaving kid2 reason="retire", send leave to kid2`,
  ],
  'detach: a draining kid stays until its detached connections end or its timeout expires': [
    { startKids: 1, maxKids: 1 },
    `
      kid1 acceptsNewClient; turn: watch listener0; kid1 sends detach seq=1 count=1;
      gracefulStop: unwatch listener0; turn: send leave to kid1, close listener0;
      runFor 30000ms: kill kid1 reason="stop timeout"`,
  ],
})
