/** Tests that several listeners are served fairly and independently. */

import { testScripts } from './scripts.js'

testScripts({
  'several listeners: one kid alternates between two busy listeners': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      connect 3 clients: unwatch listener0; connect 3 clients to listener1: unwatch listener1;
      turn: order kid1 to accept 1; kid1 accepts 1; kid1 finishesConnection: done kid1 count=1;
      turn: order kid1 to accept 1 from listener1; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1 from listener1;
      kid1 accepts 1; kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1;
      kid1 accepts 1; kid1 finishesConnection: done kid1 count=1;
      turn: order kid1 to accept 1 from listener1, watch listener0; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1`,
  ],
  'several listeners: a kid has only one open order across all of them': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true], slots: 8 },
    `
      connect 1 client: unwatch listener0; connect 1 client to listener1: unwatch listener1;
      turn: order kid1 to accept 1; kid1 accepts 1;
      turn: order kid1 to accept 1 from listener1, watch listener0`,
  ],
  'several listeners: a turn without orders does not rotate their priority': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      turn; turn; connect 1 client: unwatch listener0;
      connect 1 client to listener1: unwatch listener1; turn: order kid1 to accept 1`,
  ],
  'several listeners: one that is backing off does not delay another': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 failsToAccept code=ENFILE: listenerBackoff code=ENFILE;
      connect 1 client to listener1 + turn: unwatch listener1,
        order kid1 to accept 1 from listener1`,
  ],
  'several listeners: a kid that answers 0 for one is still ordered for the other': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      connect 1 client: unwatch listener0; connect 1 client to listener1: unwatch listener1;
      turn: order kid1 to accept 1; kid1 accepts 0; turn: order kid1 to accept 1 from listener1`,
  ],
  'several listeners: empty answers are counted per listener': [
    { startKids: 2, maxKids: 2, isBacklogLengthKnown: [true, true] },
    `
      connect 1 client + turn: unwatch listener0, order kid2 to accept 1; kid2 accepts 0;
      turn: order kid1 to accept 1; kid1 accepts 1; kid1 finishesConnection: done kid1 count=1;
      connect 1 client to listener1 + turn: unwatch listener1, watch listener0,
        order kid1 to accept 1 from listener1`,
  ],
  'several listeners: each is watched when its own backlog is empty': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1
        (the other one all the while);
      kid1 accepts 1; turn: watch listener0`,
  ],
  'several listeners: a graceful stop serves both backlogs': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true] },
    `
      connect 1 client: unwatch listener0; connect 1 client to listener1: unwatch listener1;
      gracefulStop; turn: order kid1 to accept 1; kid1 accepts 1;
      kid1 finishesConnection: done kid1 count=1; turn: order kid1 to accept 1 from listener1;
      kid1 accepts 1; turn: send leave to kid1, close listener0, close listener1`,
  ],
  'several listeners: abrupt overload sheds from both': [
    { startKids: 1, maxKids: 1, isBacklogLengthKnown: [true, true], overload: 'abrupt' },
    `
      kid1 acceptsNewClient; turn: watch listener0; connect 2 clients: unwatch listener0;
      connect 3 clients to listener1: unwatch listener1;
      turn: overloadBegan, shedConnections count=2, shedConnections listener1 count=3`,
  ],
})
