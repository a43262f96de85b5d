/** Tests what counts as an outage, and how many connections it sheds. */

import { clusterApp, forKids, testScripts, unitIsUp } from './scripts.js'

const server = { startKids: 1, maxKids: 1, readyTimeout: Number.POSITIVE_INFINITY }
const onDemand = { ...server, minKids: 0 }
const abrupt = { ...server, overload: 'abrupt' } as const

/** The only kid has died, its successor has failed to start, and kid 3 is starting. */
const failedStart = 'kid1 dies: gone kid1; turn: spawn kid2; kid2 dies: gone kid2; turn: spawn kid3'
/** Four more starts have failed, so no kid is spawned for a second. */
const backoff = `
  kid3 dies: gone kid3; turn: spawn kid4; kid4 dies: gone kid4; turn: spawn kid5;
  kid5 dies: gone kid5; turn: spawn kid6; kid6 dies: gone kid6, spawnBackoff 1000ms`
/** The same as `failedStart`, for a client that is shed after 10 s. */
const failedOnDemand = `
  kid1 dies: gone kid1; connect 1 client + turn: unwatch listener0, spawn kid2;
  kid2 dies: gone kid2; turn: spawn kid3; runFor 10000ms: shedConnections count=1`
/** A unit has lost its only worker, and has forked kid 3, which has loaded. */
const reforked = `
  ${unitIsUp}; kid2 exitsAsWorker crashed: gone kid2; kid1 forksWorker: spawn kid3; turn;
  kid3 sends idle slots=1 supports=pings: up kid3`
const failAndShed = `
  kidN dies: gone kidN; connect 1 client + turn: spawn kidN+1, shedConnections count=1;
  parentHasShed count=1: shed count=1`
const nextClient =
  'kid1 forksWorker: spawn kid4; runFor 10000ms; connect 1 client + turn: unwatch listener0'

testScripts({
  'outage: the parent wakes up after 10 s, and sheds at most 64 connections per turn': [
    server,
    `
      ${failedStart}; connect 70 clients + turn: unwatch listener0; nextTurnIn: 10000ms;
      runFor 10000ms: shedConnections count=64; parentHasShed count=64: shed count=64;
      turn: shedConnections count=6; parentHasShed count=6: shed count=6; turn: watch listener0`,
  ],
  'outage: an abrupt overload sheds before the 10 s are over': [
    abrupt,
    `
      ${failedStart}; ${backoff};
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1`,
  ],
  'outage: an abrupt overload does not shed the same connection again': [
    abrupt,
    `
      ${failedStart}; runFor 10000ms; ${forKids(3, 6, 'kidN dies: gone kidN; turn: spawn kidN+1')};
      kid7 dies: gone kid7, spawnBackoff 1000ms;
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1`,
  ],
  'outage: shedAfter applies in its place': [
    { ...server, shedAfter: 500 },
    `
      ${failedStart}; ${backoff}; connect 1 client + turn: unwatch listener0;
      runFor 500ms: overloadBegan, shedConnections count=1`,
  ],
  'outage: an abrupt overload still sheds during an upgrade': [
    abrupt,
    `
      ${failedStart}; ${backoff}; upgradeBegins;
      connect 1 client + turn: unwatch listener0, overloadBegan, shedConnections count=1`,
  ],
  'outage: a kid that crashes after it was up is no failed start': [
    server,
    `
      kid1 hangsUp; turn: spawn kid2; kid1 dies: gone kid1;
      connect 1 client + turn: unwatch listener0; runFor 20000ms`,
  ],
  'outage: lasts while the kid of an on-demand pool is starting, even without a client': [
    onDemand,
    `
      ${failedOnDemand}; parentHasShed count=1: shed count=1; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, shedConnections count=1`,
  ],
  'outage: lasts while an on-demand pool backs off, and ends with the backoff': [
    onDemand,
    `
      ${failedOnDemand}; parentHasShed count=1: shed count=1;
      ${forKids(3, 6, failAndShed)};
      kid7 dies: gone kid7, spawnBackoff 1000ms; turn: watch listener0;
      connect 1 client + turn: unwatch listener0, shedConnections count=1;
      parentHasShed count=1: shed count=1; runFor 1000ms: watch listener0;
      connect 1 client + turn: unwatch listener0, spawn kid8`,
  ],
  'outage: lasts while an empty pool waits for the minimum spawn interval': [
    { ...server, minSpawnIntervalMs: 20_000 },
    `
      kid1 dies: gone kid1; turn; runFor 20000ms: spawn kid2; kid2 dies: gone kid2; turn;
      connect 1 client + turn: unwatch listener0, shedConnections count=1`,
  ],
  'outage: lasts while the client of an on-demand pool waits for the minimum spawn interval': [
    { ...onDemand, minSpawnIntervalMs: 20_000 },
    `
      kid1 dies: gone kid1; connect 1 client + turn: unwatch listener0;
      runFor 20000ms: overloadBegan, spawn kid2; kid2 dies: gone kid2;
      turn: shedConnections count=1`,
  ],
  'outage: a cluster worker that crashes before it listens is a failed start': [
    clusterApp,
    `${reforked}; kid3 exitsAsWorker crashed: gone kid3; ${nextClient}, shedConnections count=1`,
  ],
  'outage: a cluster worker that exits with 0 before it listens is no failed start': [
    clusterApp,
    `${reforked}; kid3 dies exitCode=0: gone kid3; ${nextClient}`,
  ],
  'outage: a cluster worker that crashes while it listens is no failed start': [
    clusterApp,
    `
      ${unitIsUp}; kid2 hangsUp; kid1 forksWorker: spawn kid3; turn; kid2 dies: gone kid2;
      ${nextClient}`,
  ],
  'outage: a cluster worker that has served and closed its server is no failed start': [
    clusterApp,
    `
      ${unitIsUp}; kid2 acceptsNewClient; turn: watch listener0;
      kid2 finishesConnection: done kid2 count=1; kid1 forksWorker: spawn kid3;
      kid2 stopsServing listener0; turn; kid2 dies: gone kid2; ${nextClient}`,
  ],
})
