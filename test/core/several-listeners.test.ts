/** Several listeners take turns, and none suffers for another; run with the other tests. */

import { testRules } from './rules.js'

testRules({
  'one kid serves two busy listeners in turn': [
    { startKids: 1, maxKids: 1, depthKnown: [true, true] },
    `
      arrive 3: unwatch; arrive 3 at 1: unwatch 1; turn: order 1 x 1; 1 accepts 1;
      1 finishes: done 1 1; turn: order 1 x 1 of 1; 1 accepts 1; 1 finishes: done 1 1;
      turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1; turn: order 1 x 1 of 1;
      1 accepts 1; 1 finishes: done 1 1; turn: order 1 x 1; 1 accepts 1; 1 finishes: done 1 1;
      turn: order 1 x 1 of 1, watch; 1 accepts 1; 1 finishes: done 1 1`,
  ],
  'a kid has one order at a time, whichever listener it is for': [
    { startKids: 1, maxKids: 1, depthKnown: [true, true], slots: 8 },
    `
      arrive 1: unwatch; arrive 1 at 1: unwatch 1; turn: order 1 x 1; 1 accepts 1;
      turn: order 1 x 1 of 1, watch`,
  ],
  'a turn that orders nobody takes no turn away': [
    { startKids: 1, maxKids: 1, depthKnown: [true, true] },
    'turn; turn; arrive 1: unwatch; arrive 1 at 1: unwatch 1; turn: order 1 x 1',
  ],
  'a listener that rests does not hold up another': [
    { startKids: 1, maxKids: 1, depthKnown: [true, true] },
    `
      come 1: unwatch, order 1 x 1; 1 fails ENFILE: listenerRests ENFILE;
      come 1 at 1: unwatch 1, order 1 x 1 of 1`,
  ],
  'a kid that answers 0 for one listener is asked for the other': [
    { startKids: 1, maxKids: 1, depthKnown: [true, true] },
    `
      arrive 1: unwatch; arrive 1 at 1: unwatch 1; turn: order 1 x 1; 1 accepts 0;
      turn: order 1 x 1 of 1`,
  ],
  'emptyAnswers are counted for each listener by itself': [
    { startKids: 2, maxKids: 2, depthKnown: [true, true] },
    `
      come 1: unwatch, order 2 x 1; 2 accepts 0; turn: order 1 x 1; 1 accepts 1;
      1 finishes: done 1 1; come 1 at 1: unwatch 1, watch, order 1 x 1 of 1`,
  ],
  'each is watched when its own queue is dry': [
    { startKids: 1, maxKids: 1, depthKnown: [true, true] },
    'come 1: unwatch, order 1 x 1 (the other one all the while); 1 accepts 1; turn: watch',
  ],
  'a graceful stop waits for both queues': [
    { startKids: 1, maxKids: 1, depthKnown: [true, true] },
    `
      arrive 1: unwatch; arrive 1 at 1: unwatch 1; stop; turn: order 1 x 1; 1 accepts 1;
      1 finishes: done 1 1; turn: order 1 x 1 of 1; 1 accepts 1;
      turn: leave 1, closeListener, closeListener 1`,
  ],
  'abrupt overload sheds of both what nobody can take': [
    { startKids: 1, maxKids: 1, depthKnown: [true, true], overload: 'abrupt' },
    `
      1 serves; arrive 2: unwatch; arrive 3 at 1: unwatch 1;
      turn: overloadBegan, turnAway 2, turnAway 1 3`,
  ],
})
