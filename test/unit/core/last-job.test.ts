/** A kid with one slot is recycled when its job is done. `Scenario` also checks the invariants. */

import { testScripts } from './scripts.js'

const oneKid = { startKids: 1, minKids: 1, maxKids: 1 }
const freshKid = { ...oneKid, maxConnections: 1 }
const agingKid = { ...oneKid, maxAge: 60_000 }
const parks = { sendsPressureNotices: true }

/** Kid 1 runs its only job, and its successor is up. */
const lastJobRuns = '1 takes; turn: watch, spawn 2; 2 says idle 1: up 2; turn'
/** The same with a connection that is parked before its first request. */
const lastIsParked = `
  come 1: unwatch, finish 1, order 1 x 1; 1 accepts 1; 1 says park 1 1;
  turn: retire 1, watch, spawn 2`

testScripts({
  'maxConnections: the last job has no deadline, and its kid drains when it is done': [
    freshKid,
    `
      ${lastJobRuns}; pass 3600000; kids: busy, idle; 1 finishes: done 1 1;
      turn: leaving 1 maxConnections, leave 1`,
  ],
  'maxConnections: the successor takes no job beyond maxKids': [
    freshKid,
    `
      ${lastJobRuns}; come 1: unwatch; pass 100: overloadBegan; 1 finishes: done 1 1;
      turn: leaving 1 maxConnections, leave 1, order 2 x 1`,
  ],
  'maxConnections: the successor serves at once if maxKids has room': [
    { ...freshKid, maxKids: 2 },
    `${lastJobRuns}; come 1: unwatch, order 2 x 1`,
  ],
  'maxConnections: the successor serves if the last job crashes its kid': [
    freshKid,
    `${lastJobRuns}; come 1: unwatch; 1 dies: lost 1 and 0 of 1, gone 1; turn: order 2 x 1`,
  ],
  'maxConnections: a kid with several slots drains at its limit': [
    { ...freshKid, slots: 2 },
    'come 1: unwatch, order 1 x 1; 1 accepts 1: leaving 1 maxConnections, leave 1',
  ],
  'maxConnections: with leaveTimeout, the job has that long, and is signalled after half of it': [
    { ...freshKid, leaveTimeout: 10_000, hasExplicitLeaveTimeout: true },
    `
      ${lastJobRuns}; pass 4999; pass 1: leaving 1 maxConnections, leave 1; come 1: unwatch;
      pass 4999: overloadBegan; pass 1: kill 1 for stop timeout, order 2 x 1`,
  ],
  'maxConnections: hangTimeout applies to the last job': [
    { ...freshKid, hangTimeout: 2_000 },
    `up pings; ${lastJobRuns}; seconds 4 blocked 1: ping 1, kill 1 for hangs`,
  ],
  'maxConnections: maxRss gives the last job a deadline': [
    freshKid,
    `${lastJobRuns}; 1 fat; pass 1000: leaving 1 maxRss: 300 MB, leave 1`,
  ],
  'maxConnections: a reload drains a kid that is on its last job': [
    freshKid,
    `
      ${lastJobRuns}; reload; turn: spawn 3;
      3 says idle 1: up 3, leaving 2 reload, leave 2, leaving 1 reload, leave 1, reloaded`,
  ],
  'maxConnections: after a failed reload, the last job still has no deadline': [
    freshKid,
    `
      ${lastJobRuns}; reload; turn: spawn 3; 3 dies: gone 3, reloadFailed 3; pass 60000;
      1 finishes: done 1 1; turn: leaving 1 maxConnections, leave 1`,
  ],
  'maxConnections: a reload that sets leaveTimeout does not shorten the last job': [
    freshKid,
    `${lastJobRuns}; pass 60000; reloadWithTimeout 16000; turn: spawn 3; pass 1000`,
  ],
  'maxConnections: a stop serves the backlog with the successor': [
    freshKid,
    `
      ${lastJobRuns}; come 1: unwatch; stop; turn; 1 finishes: done 1 1;
      turn: leaving 1 maxConnections, leave 1, order 2 x 1`,
  ],
  'maxConnections: a detached connection does not delay the drain': [
    freshKid,
    `${lastJobRuns}; 1 says detach 1 1; turn: leaving 1 maxConnections, leave 1`,
  ],
  'maxConnections: a request that follows its connection is the last job': [
    { ...freshKid, ...parks },
    `
      ${lastIsParked}; turn; 1 says resume 1 1; 2 says idle 1: up 2; pass 60000;
      1 says park 1 1; turn: leaving 1 maxConnections, leave 1`,
  ],
  'maxConnections: a kid whose parked connections are idle drains when it says so': [
    { ...freshKid, ...parks },
    `${lastIsParked}; 1 says leaving retire: leaving 1 maxConnections, leave 1`,
  ],
  'maxConnections: a silent client delays the drain by 2 s': [
    { ...freshKid, ...parks },
    `${lastIsParked}; pass 1999; pass 1: leaving 1 maxConnections, leave 1`,
  ],
  'maxConnections: a reload is checked while all old kids are between jobs': [
    freshKid,
    `
      1 takes; 1 finishes: done 1 1; turn: leaving 1 maxConnections, leave 1, watch, spawn 2;
      check: canaryBegan`,
  ],
  'maxAge: a busy kid is signalled, is reported once, and drains after its job': [
    agingKid,
    `
      1 serves; pass 60000: spawn 2; 2 says idle 1: up 2, expire 1; pass 29999;
      pass 1: overdue 1 30000; pass 20000; 1 finishes: done 1 1; turn: leaving 1 maxAge, leave 1`,
  ],
  'maxAge: also reaches a kid that is on its last job for maxConnections': [
    { ...freshKid, maxAge: 60_000 },
    `${lastJobRuns}; pass 60000: expire 1, spawn 3; 3 says idle 1: up 3, leaving 2 maxAge, leave 2`,
  ],
  'maxAge: with leaveTimeout, a busy kid drains at once': [
    { ...agingKid, hasExplicitLeaveTimeout: true },
    '1 serves; pass 60000: spawn 2; 2 says idle 1: up 2, leaving 1 maxAge, leave 1',
  ],
  'maxAge: with reloadStep 0, the successor starts after the job': [
    { ...agingKid, reloadStep: 0 },
    `
      1 serves; pass 60000: expire 1; pass 20000; 1 finishes: done 1 1;
      turn: leaving 1 maxAge, leave 1; 1 dies: gone 1; turn: spawn 2`,
  ],
  'maxAge: a kid that is starting does not age': [
    { ...oneKid, maxAge: 100 },
    `
      pass 100: spawn 2; pass 5000; 2 says idle 1: up 2, leaving 1 maxAge, leave 1; 1 dies: gone 1;
      pass 99; pass 1: spawn 3`,
  ],
})
