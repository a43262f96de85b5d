/** Tests which kid drains or waits when the machine has no room for another. */

import { forking, testScripts, unitIsUp } from './scripts.js'

const kids = (count: number) => ({ startKids: count, maxKids: count, minSpare: count })
const drains = (kid: number) =>
  `leaving ${kid} reload, whose new kid does not fit into memory beside it, leave ${kid}`
const drainsFirst = '2 drainsFirst: leaving 2 leak, leave 2'

testScripts({
  'drain first: the successor starts only when the kid has exited': [
    kids(2),
    `${drainsFirst}; pass 2000; 2 dies: gone 2; turn: spawn 3`,
  ],
  'drain first: a successor starts at once if no other kid is left': [
    kids(2),
    `${drainsFirst}; 1 dies: gone 1; turn: spawn 3`,
  ],
  'drain first: spares the only kid': [kids(1), '1 drainsFirst; turn'],
  'drain first: spares a kid while the other is starting': [
    kids(2),
    '1 dies: gone 1; turn: spawn 3; 2 drainsFirst',
  ],
  'drain first: spares a kid while the other is being replaced': [
    kids(2),
    '1 recycle; 2 drainsFirst',
  ],
  'drain first: spares the kids of a frozen pool': [kids(2), 'freeze thawsOnStart; 2 drainsFirst'],
  'drain first: spares a cluster worker': [
    forking,
    `${unitIsUp}; 1 forks: spawn 3; 3 opens: up 3; 2 drainsFirst`,
  ],
  'task limit: an empty pool does not wait for its draining kid': [
    kids(1),
    'tasks 1; 1 says leaving tired: leaving 1 tired; turn: spawn 2',
  ],
  'full memory: outside a reload, a successor starts if there is no exit to wait for': [
    kids(2),
    'memory 1 full; 2 recycle; turn: spawn 3',
  ],
  'reload with full memory: the least loaded kid drains, and its exit is awaited': [
    { ...kids(3), slots: 4 },
    `
      3 serves; 2 serves; 3 finishes: done 3 1; memory 1 full; reload; turn: ${drains(3)};
      memory 9; turn; 3 dies: gone 3; turn: spawn 4`,
  ],
  'reload with full memory: drains no kid while another is draining': [
    kids(3),
    '3 says leaving tired: leaving 3 tired; memory 1 full; reload; turn',
  ],
  'reload with full memory: never drains a new kid': [
    kids(3),
    `
      reload; turn: spawn 4; 4 says idle 1: up 4, leaving 1 reload, leave 1; 1 dies: gone 1;
      turn: spawn 5; 5 says idle 1: up 5, leaving 2 reload, leave 2; 2 dies: gone 2;
      3 says adopted 1; memory 1 full; turn: ${drains(3)}`,
  ],
  'reload with full memory: the only kid serves until its successor is up': [
    kids(1),
    'memory 1 full; reload; turn: spawn 2',
  ],
  'reload with full memory: a cluster unit serves until its successor is up': [
    forking,
    `${unitIsUp}; memory 1 full; reload; turn: spawn 3`,
  ],
  'reload with full memory: an empty pool does not wait for its draining kid': [
    kids(1),
    '1 says leaving tired: leaving 1 tired; memory 1 full; reload; turn: spawn 2',
  ],
  'reload with full memory: reloadStep 0 drains no second kid': [
    { ...kids(3), reloadStep: 0 },
    'memory 1 full; reload; turn: leaving 1 reload, leave 1; 1 dies: gone 1; turn: spawn 4',
  ],
  'canary with full memory: an old kid is not replaced': [
    kids(2),
    `
      check 60000: canaryBegan; turn: spawn 3; 3 says idle 1: up 3, canaryUp 3; memory 1 full;
      2 dies: gone 2; turn`,
  ],
  "reloadStep 'all': the new kids start together, because their memory was checked before": [
    { ...kids(2), reloadStep: 'all' },
    'memory 1; reload; turn: spawn 3; turn: spawn 4',
  ],
})
