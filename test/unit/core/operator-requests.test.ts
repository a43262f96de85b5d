/** Tests operator requests: recycling or killing one kid, and shedding a backlog. */

import { testScripts } from './scripts.js'

testScripts({
  'ctl recycle: the kid drains only when its successor is up': [
    { startKids: 2, maxKids: 2, minKids: 2 },
    `
      1 recycle; turn: spawn 3; kids: idle, idle, pending (it serves until then);
      3 says idle 1: up 3, leaving 1 asked, leave 1; 1 dies: gone 1;
      1 recycle (it has gone meanwhile)`,
  ],
  'ctl kill: the kid is killed immediately, only once, and replaced': [
    { startKids: 2, maxKids: 2, minKids: 2 },
    `
      2 takes; 2 kill: kill 2 for asked; 2 kill; 2 dies: lost 1 and 0 of 2, gone 2;
      turn: watch, spawn 3; 2 kill (it has gone meanwhile)`,
  ],
  'shedConnections: waiting connections are shed, unless the listener is closed': [
    {},
    'shedConnections 5: shedConnections 5; stop: unwatch; turn: leave 1, leave 2, closeListener; shedConnections 5',
  ],
})
