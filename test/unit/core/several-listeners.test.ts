/** Tests that several listeners are served fairly and independently. */

import { testScripts } from './scripts.js'

testScripts({
  'several listeners: one kid alternates between two busy listeners': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      arrive 3: unwatch; arrive 3 at 1: unwatch 1; turn: order 1 x 1; 1 accepts 1;
      1 finishes: done 1 1; turn: order 1 x 1 of 1; 1 accepts 1; 1 finishes: done 1 1;
      turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; turn: order 1 x 1 of 1;
      1 accepts 1; 1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1;
      turn: order 1 x 1 of 1, watch; 1 accepts 1; 1 finishes: done 1 1`,
  ],
  'several listeners: a kid has only one open order across all of them': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true], slots: 8 },
    `
      arrive 1: unwatch; arrive 1 at 1: unwatch 1; turn: order 1 x 1; 1 accepts 1;
      turn: order 1 x 1 of 1, watch`,
  ],
  'several listeners: a turn without orders does not rotate their priority': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    'turn; turn; arrive 1: unwatch; arrive 1 at 1: unwatch 1; turn: order 1 x 1',
  ],
  'several listeners: one that is backing off does not delay another': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      come 1: unwatch, order 1 x 1; 1 fails ENFILE: listenerBackoff ENFILE;
      come 1 at 1: unwatch 1, order 1 x 1 of 1`,
  ],
  'several listeners: a kid that answers 0 for one is still ordered for the other': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      arrive 1: unwatch; arrive 1 at 1: unwatch 1; turn: order 1 x 1; 1 accepts 0;
      turn: order 1 x 1 of 1`,
  ],
  'several listeners: empty answers are counted per listener': [
    { startKids: 2, maxKids: 2, isBacklogLengthKnown: [true, true] },
    `
      come 1: unwatch, order 2 x 1; 2 accepts 0; turn: order 1 x 1; 1 accepts 1;
      1 finishes: done 1 1; come 1 at 1: unwatch 1, watch, order 1 x 1 of 1`,
  ],
  'several listeners: each is watched when its own backlog is empty': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    'come 1: unwatch, order 1 x 1 (the other one all the while); 1 accepts 1; turn: watch',
  ],
  'several listeners: a graceful stop serves both backlogs': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      arrive 1: unwatch; arrive 1 at 1: unwatch 1; stop; turn: order 1 x 1; 1 accepts 1;
      1 finishes: done 1 1; turn: order 1 x 1 of 1; 1 accepts 1;
      turn: leave 1, closeListener, closeListener 1`,
  ],
  'several listeners: abrupt overload sheds from both': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true], overload: 'abrupt' },
    `
      1 serves; arrive 2: unwatch; arrive 3 at 1: unwatch 1;
      turn: overloadBegan, shedConnections 2, shedConnections 1 3`,
  ],
})
