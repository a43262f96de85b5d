/** Tests unanswered orders: other kids are ordered, twice as many each time. */

import { testScripts } from './scripts.js'

testScripts({
  'late orders: each further delay doubles the number of other kids that are ordered': [
    { startKids: 9 },
    `
      come 1: unwatch, order 9 x 1; pass 5: order 8 x 1; pass 5: order 7 x 1, order 6 x 1;
      pass 5: order 5 x 1, order 4 x 1, order 3 x 1, order 2 x 1;
      pass 5: order 1 x 1 (as far as there are kids)`,
  ],
  'late orders: one answer resets the number of extra orders to one': [
    { startKids: 9 },
    `
      come 1: unwatch, order 9 x 1; pass 5: order 8 x 1; pass 5: order 7 x 1, order 6 x 1;
      9 accepts 1; come 1; pass 5: order 5 x 1 (the next step begins with one again)`,
  ],
  'late orders: a late kid is not ordered again until it has answered': [
    { startKids: 1, slots: 8, maxKids: 1 },
    'come 1: unwatch, order 1 x 1; pass 5; come 3; 1 accepts 0; turn: order 1 x 4',
  ],
  'late orders: a late answer of 0 is not a fault, and is counted as late': [
    { startKids: 2 },
    `
      come 1: unwatch, order 2 x 1; pass 5: order 1 x 1; 1 accepts 1; 2 accepts 0;
      count late empty accepted: 1, 1, 1; come 1: order 2 x 1;
      kids: busy, ordered (and the kid is ordered like any other)`,
  ],
  'late orders: a late kid that accepts after all keeps its connection': [
    { startKids: 2 },
    `
      come 1: unwatch, order 2 x 1; pass 5: order 1 x 1; 2 accepts 1; 1 accepts 0;
      count late accepted empty: 1, 1, 1; turn: watch`,
  ],
  'late orders: a listener with an empty backlog is watched again while a late order is open': [
    { startKids: 2 },
    `
      come 1: unwatch, order 2 x 1; pass 5: order 1 x 1; 1 accepts 1; turn: watch;
      kids: busy, late`,
  ],
  'late orders: a kid that never answers is killed after acceptTimeout and replaced': [
    { startKids: 2, maxKids: 2 },
    `
      come 1: unwatch, order 2 x 1; pass 5: order 1 x 1; 1 accepts 1;
      pass 995: watch, kill 2 for accept timeout, spawn 3`,
  ],
  'late orders: if all kids are late, another is spawned within maxKids': [
    { startKids: 2, maxKids: 3 },
    `
      come 1: unwatch, order 2 x 1; pass 5: order 1 x 1; pass 5: spawn 3; 3 says idle 1: up 3;
      turn: order 3 x 1`,
  ],
})
