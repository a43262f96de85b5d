/** Tests which kid drains or waits when the machine has no room for another. */

import { clusterApp, testScripts, unitIsUp } from './scripts.js'

const kids = (count: number) => ({ startKids: count, maxKids: count, minSpare: count })
const drains = (kid: number) =>
  `leaving kid${kid} reason="reload, whose new kid does not fit into memory beside it",
  send leave to kid${kid}`
const drainsFirst = 'kid2 leaksAndMustDrainFirst: leaving kid2 reason="leak", send leave to kid2'

testScripts({
  'drain first: the successor starts only when the kid has exited': [
    kids(2),
    `${drainsFirst}; runFor 2000ms; kid2 dies: gone kid2; turn: spawn kid3`,
  ],
  'drain first: a successor starts at once if no other kid is left': [
    kids(2),
    `${drainsFirst}; kid1 dies: gone kid1; turn: spawn kid3`,
  ],
  'drain first: spares the only kid': [kids(1), 'kid1 leaksAndMustDrainFirst; turn'],
  'drain first: spares a kid while the other is starting': [
    kids(2),
    'kid1 dies: gone kid1; turn: spawn kid3; kid2 leaksAndMustDrainFirst',
  ],
  'drain first: spares a kid while the other is being replaced': [
    kids(2),
    'kid1 recycleRequested; kid2 leaksAndMustDrainFirst',
  ],
  'drain first: spares the kids of a frozen pool': [
    kids(2),
    'freezePool thawsOnStart; kid2 leaksAndMustDrainFirst',
  ],
  'drain first: spares a cluster worker': [
    clusterApp,
    `
      ${unitIsUp}; kid1 forksWorker: spawn kid3; kid3 listensAndSendsIdle: up kid3;
      kid2 leaksAndMustDrainFirst`,
  ],
  'task limit: an empty pool does not wait for its draining kid': [
    kids(1),
    `
      taskLimit kidsThatFit=1; kid1 sends leaving reason="tired": leaving kid1 reason="tired";
      turn: spawn kid2`,
  ],
  'full memory: outside a reload, a successor starts if there is no exit to wait for': [
    kids(2),
    'memoryReading limit=100MB perKid=100MB isFull; kid2 recycleRequested; turn: spawn kid3',
  ],
  'reload with full memory: the least loaded kid drains, and its exit is awaited': [
    { ...kids(3), slots: 4 },
    `
      kid3 acceptsNewClient; turn: watch listener0; kid2 acceptsNewClient; turn: watch listener0;
      kid3 finishesConnection: done kid3 count=1; memoryReading limit=100MB perKid=100MB isFull;
      reload;
      turn: ${drains(3)}; memoryReading limit=900MB perKid=100MB; turn; kid3 dies: gone kid3;
      turn: spawn kid4`,
  ],
  'reload with full memory: drains no kid while another is draining': [
    kids(3),
    `
      kid3 sends leaving reason="tired": leaving kid3 reason="tired";
      memoryReading limit=100MB perKid=100MB isFull; reload; turn`,
  ],
  'reload with full memory: never drains a new kid': [
    kids(3),
    `
      reload; turn: spawn kid4;
      kid4 sends idle slots=1: up kid4, leaving kid1 reason="reload", send leave to kid1;
      kid1 dies: gone kid1; turn: spawn kid5;
      kid5 sends idle slots=1: up kid5, leaving kid2 reason="reload", send leave to kid2;
      kid2 dies: gone kid2; kid3 sends adopted count=1;
      memoryReading limit=100MB perKid=100MB isFull;
      turn: ${drains(3)}`,
  ],
  'reload with full memory: the only kid serves until its successor is up': [
    kids(1),
    'memoryReading limit=100MB perKid=100MB isFull; reload; turn: spawn kid2',
  ],
  'reload with full memory: a cluster unit serves until its successor is up': [
    clusterApp,
    `${unitIsUp}; memoryReading limit=100MB perKid=100MB isFull; reload; turn: spawn kid3`,
  ],
  'reload with full memory: an empty pool does not wait for its draining kid': [
    kids(1),
    `
      kid1 sends leaving reason="tired": leaving kid1 reason="tired";
      memoryReading limit=100MB perKid=100MB isFull; reload; turn: spawn kid2`,
  ],
  'reload with full memory: reloadStep 0 drains no second kid': [
    { ...kids(3), reloadStep: 0 },
    `
      memoryReading limit=100MB perKid=100MB isFull; reload;
      turn: leaving kid1 reason="reload", send leave to kid1; kid1 dies: gone kid1;
      turn: spawn kid4`,
  ],
  'canary with full memory: an old kid is not replaced': [
    kids(2),
    `
      reloadWithCanary 60000ms: canaryBegan; turn: spawn kid3;
      kid3 sends idle slots=1: up kid3, canaryUp kid3;
      memoryReading limit=100MB perKid=100MB isFull;
      kid2 dies: gone kid2; turn`,
  ],
  "reloadStep 'all': the new kids start together, because their memory was checked before": [
    { ...kids(2), reloadStep: 'all' },
    'memoryReading limit=100MB perKid=100MB; reload; turn: spawn kid3; turn: spawn kid4',
  ],
})
