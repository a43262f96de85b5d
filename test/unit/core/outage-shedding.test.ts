/** Tests what counts as an outage, and how many connections it sheds. */

import { forKids, forking, testScripts, unitIsUp } from './scripts.js'

const server = { startKids: 1, maxKids: 1, readyTimeout: Number.POSITIVE_INFINITY }
const onDemand = { ...server, minKids: 0 }
const abrupt = { ...server, overload: 'abrupt' } as const

/** The only kid has died, its successor has failed to start, and kid 3 is starting. */
const failedStart = '1 dies: gone 1; turn: spawn 2; 2 dies: gone 2; turn: spawn 3'
/** Four more starts have failed, so no kid is spawned for a second. */
const backoff = `
  3 dies: gone 3; turn: spawn 4; 4 dies: gone 4; turn: spawn 5; 5 dies: gone 5; turn: spawn 6;
  6 dies: gone 6, spawnBackoff 1000`
/** The same as `failedStart`, for a client that is shed after 10 s. */
const failedOnDemand = `
  1 dies: gone 1; come 1: unwatch, spawn 2; 2 dies: gone 2; turn: spawn 3;
  pass 10000: shedConnections 1`
/** A unit has lost its only worker, and has forked kid 3, which has loaded. */
const reforked = `
  ${unitIsUp}; 2 exits crashed: gone 2; 1 forks: spawn 3; turn; 3 says idle 1 pings: up 3`
const nextClient = '1 forks: spawn 4; pass 10000; come 1: unwatch'

testScripts({
  'outage: the parent wakes up after 10 s, and sheds at most 64 connections per turn': [
    server,
    `
      ${failedStart}; come 70: unwatch; due: 10000; pass 10000: shedConnections 64;
      shed 64: shed 64; turn: shedConnections 6; shed 6: shed 6; turn: watch`,
  ],
  'outage: an abrupt overload sheds before the 10 s are over': [
    abrupt,
    `${failedStart}; ${backoff}; come 1: unwatch, overloadBegan, shedConnections 1`,
  ],
  'outage: an abrupt overload does not shed the same connection again': [
    abrupt,
    `
      ${failedStart}; pass 10000; ${forKids(3, 6, 'N dies: gone N; turn: spawn M')};
      7 dies: gone 7, spawnBackoff 1000; come 1: unwatch, overloadBegan, shedConnections 1`,
  ],
  'outage: shedAfter applies in its place': [
    { ...server, shedAfter: 500 },
    `${failedStart}; ${backoff}; come 1: unwatch; pass 500: overloadBegan, shedConnections 1`,
  ],
  'outage: an abrupt overload still sheds during an upgrade': [
    abrupt,
    `${failedStart}; ${backoff}; upgrading; come 1: unwatch, overloadBegan, shedConnections 1`,
  ],
  'outage: a kid that crashes after it was up is no failed start': [
    server,
    '1 hangup; turn: spawn 2; 1 dies: gone 1; come 1: unwatch; pass 20000',
  ],
  'outage: lasts while the kid of an on-demand pool is starting, even without a client': [
    onDemand,
    `${failedOnDemand}; shed 1: shed 1; turn: watch; come 1: unwatch, shedConnections 1`,
  ],
  'outage: lasts while an on-demand pool backs off, and ends with the backoff': [
    onDemand,
    `
      ${failedOnDemand}; shed 1: shed 1;
      ${forKids(3, 6, 'N dies: gone N; come 1: spawn M, shedConnections 1; shed 1: shed 1')};
      7 dies: gone 7, spawnBackoff 1000; turn: watch; come 1: unwatch, shedConnections 1;
      shed 1: shed 1; pass 1000: watch; come 1: unwatch, spawn 8`,
  ],
  'outage: lasts while an empty pool waits for the minimum spawn interval': [
    { ...server, minSpawnIntervalMs: 20_000 },
    '1 dies: gone 1; turn; pass 20000: spawn 2; 2 dies: gone 2; turn; come 1: unwatch, shedConnections 1',
  ],
  'outage: lasts while the client of an on-demand pool waits for the minimum spawn interval': [
    { ...onDemand, minSpawnIntervalMs: 20_000 },
    `
      1 dies: gone 1; come 1: unwatch; pass 20000: overloadBegan, spawn 2; 2 dies: gone 2;
      turn: shedConnections 1`,
  ],
  'outage: a cluster worker that crashes before it listens is a failed start': [
    forking,
    `${reforked}; 3 exits crashed: gone 3; ${nextClient}, shedConnections 1`,
  ],
  'outage: a cluster worker that exits with 0 before it listens is no failed start': [
    forking,
    `${reforked}; 3 dies with 0: gone 3; ${nextClient}`,
  ],
  'outage: a cluster worker that crashes while it listens is no failed start': [
    forking,
    `${unitIsUp}; 2 hangup; 1 forks: spawn 3; turn; 2 dies: gone 2; ${nextClient}`,
  ],
  'outage: a cluster worker that has served and closed its server is no failed start': [
    forking,
    `
      ${unitIsUp}; 2 serves; 2 finishes: done 2 1; 1 forks: spawn 3; 2 closes; turn;
      2 dies: gone 2; ${nextClient}`,
  ],
})
