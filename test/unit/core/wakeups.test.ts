/** Tests that the parent wakes up by itself for each timed action, without any other event. */

import { testScripts } from './scripts.js'

const single = { startKids: 1, maxKids: 1 }

testScripts({
  "core timer: is set for a kid's maxAge": [{ ...single, maxAge: 5_000 }, 'pass 1000; due: 4000'],
  "core timer: is set for the switch to the new kids with reloadStep 'all'": [
    { ...single, reloadStep: 'all' },
    'reload; turn: spawn 2; pass 100; 2 says idle 1; turn: closing 1; pass 950; due: 50',
  ],
  'core timer: is set for the end of the grace period in a stop': [
    single,
    '1 says adopted 1; stop: unwatch; turn: leave 1, closeListener; due: 1000',
  ],
  'core timer: is set for shutting down a listener that its app has closed': [
    { ...single, appsCallListen: true, isBacklogLengthKnown: [true, true] },
    `
      begin; turn: watch, watch 1, spawn 1; 1 listens 1; 1 opens: up 1; pass 5000; 1 closes; turn;
      due: 1000; 1 listens; turn; due: Infinity`,
  ],
  'core timer: is set for the verdict on a canary': [
    single,
    `
      check 60000: canaryBegan; turn: spawn 2; 2 says idle 1: up 2, canaryUp 2; pass 1000; due: 2000;
      pass 2000; due: 7000; pass 7000; due: 50000`,
  ],
  'core timer: is set for the restart of a crashed canary': [
    single,
    `
      check 60000: canaryBegan; turn: spawn 2; 2 says idle 1: up 2, canaryUp 2; 1 dies: gone 1;
      turn: spawn 3; 2 dies: gone 2; turn: spawn 4; pass 1000; 4 dies: gone 4; turn; due: 1000`,
  ],
})
