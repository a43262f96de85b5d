/** Tests that the parent wakes up by itself for each timed action, without any other event. */

import { testScripts } from './scripts.js'

const single = { startKids: 1, maxKids: 1 }

testScripts({
  "core timer: is set for a kid's maxAge": [
    { ...single, maxAge: 5_000 },
    'runFor 1000ms; nextTurnIn: 4000ms',
  ],
  "core timer: is set for the switch to the new kids with reloadStep 'all'": [
    { ...single, reloadStep: 'all' },
    `
      reload; turn: spawn kid2; runFor 100ms; kid2 sends idle slots=1;
      turn: send closeAfterResponses to kid1; runFor 950ms; nextTurnIn: 50ms`,
  ],
  'core timer: is set for the end of the grace period in a stop': [
    single,
    `
      kid1 sends adopted count=1; gracefulStop: unwatch listener0;
      turn: send leave to kid1, close listener0; nextTurnIn: 1000ms`,
  ],
  'core timer: is set for shutting down a listener that its app has closed': [
    { ...single, appsCallListen: true, isBacklogLengthKnown: [true, true] },
    `
      startWithoutKids; turn: watch listener0, watch listener1, spawn kid1;
      kid1 startsServing listener1; kid1 listensAndSendsIdle: up kid1; runFor 5000ms;
      kid1 stopsServing listener0; turn; nextTurnIn: 1000ms; kid1 startsServing listener0; turn;
      nextTurnIn: never`,
  ],
  'core timer: is set for the verdict on a canary': [
    single,
    `
      reloadWithCanary 60000ms: canaryBegan; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2, canaryUp kid2; runFor 1000ms; nextTurnIn: 2000ms;
      runFor 2000ms; nextTurnIn: 7000ms; runFor 7000ms; nextTurnIn: 50000ms`,
  ],
  'core timer: is set for the restart of a crashed canary': [
    single,
    `
      reloadWithCanary 60000ms: canaryBegan; turn: spawn kid2;
      kid2 sends idle slots=1: up kid2, canaryUp kid2; kid1 dies: gone kid1; turn: spawn kid3;
      kid2 dies: gone kid2; turn: spawn kid4; runFor 1000ms; kid4 dies: gone kid4; turn;
      nextTurnIn: 1000ms`,
  ],
})
