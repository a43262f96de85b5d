/** Tests unanswered orders: other kids are ordered, twice as many each time. */

import { testScripts } from './scripts.js'

testScripts({
  'late orders: each further delay doubles the number of other kids that are ordered': [
    { startKids: 9 },
    `
      connect 1 client + turn: unwatch listener0, order kid9 to accept 1;
      runFor 5ms: order kid8 to accept 1;
      runFor 5ms: order kid7 to accept 1, order kid6 to accept 1;
      runFor 5ms: order kid5 to accept 1, order kid4 to accept 1, order kid3 to accept 1,
        order kid2 to accept 1;
      runFor 5ms: order kid1 to accept 1 (as far as there are kids)`,
  ],
  'late orders: one answer resets the number of extra orders to one': [
    { startKids: 9 },
    `
      connect 1 client + turn: unwatch listener0, order kid9 to accept 1;
      runFor 5ms: order kid8 to accept 1;
      runFor 5ms: order kid7 to accept 1, order kid6 to accept 1; kid9 accepts 1;
      connect 1 client + turn;
      runFor 5ms: order kid5 to accept 1 (the next step begins with one again)`,
  ],
  'late orders: a late kid is not ordered again until it has answered': [
    { startKids: 1, slots: 8, maxKids: 1 },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1; runFor 5ms;
      connect 3 clients + turn; kid1 accepts 0; turn: order kid1 to accept 4`,
  ],
  'late orders: a late answer of 0 is not a fault, and is counted as late': [
    { startKids: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      runFor 5ms: order kid1 to accept 1; kid1 accepts 1; kid2 accepts 0;
      counters: late=1, empty=1, accepted=1; connect 1 client + turn: order kid2 to accept 1;
      kidStates: busy, ordered (and the kid is ordered like any other)`,
  ],
  'late orders: a late kid that accepts after all keeps its connection': [
    { startKids: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      runFor 5ms: order kid1 to accept 1; kid2 accepts 1; kid1 accepts 0;
      counters: late=1, accepted=1, empty=1; turn: watch listener0`,
  ],
  'late orders: a listener with an empty backlog is watched again while a late order is open': [
    { startKids: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      runFor 5ms: order kid1 to accept 1; kid1 accepts 1; turn: watch listener0;
      kidStates: busy, late`,
  ],
  'late orders: a kid that never answers is killed after acceptTimeout and replaced': [
    { startKids: 2, maxKids: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      runFor 5ms: order kid1 to accept 1; kid1 accepts 1;
      runFor 995ms: watch listener0, kill kid2 reason="accept timeout", spawn kid3`,
  ],
  'late orders: if all kids are late, another is spawned within maxKids': [
    { startKids: 2, maxKids: 3 },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1;
      runFor 5ms: order kid1 to accept 1; runFor 5ms: spawn kid3;
      kid3 sends idle slots=1: up kid3; turn: order kid3 to accept 1`,
  ],
})
