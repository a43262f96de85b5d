/** A kid with one slot is recycled when its job is done. `Scenario` also checks the invariants. */

import { testScripts } from './scripts.js'

const oneKid = { startKids: 1, minKids: 1, maxKids: 1 }
const freshKid = { ...oneKid, maxConnections: 1 }
const agingKid = { ...oneKid, maxAge: 60_000 }
const parks = { sendsPressureNotices: true }

/** Kid 1 runs its only job, and its successor is up. */
const lastJobRuns =
  'kid1 acceptsNewClient; turn: watch listener0, spawn kid2; kid2 sends idle slots=1: up kid2; turn'
/** The same with a connection that is parked before its first request. */
const lastIsParked = `
  connect 1 client + turn: unwatch listener0, send finishBeforeRecycling to kid1,
    order kid1 to accept 1;
  kid1 accepts 1; kid1 sends park seq=1 count=1;
  turn: send retireIfIdle to kid1, watch listener0, spawn kid2`

testScripts({
  'maxConnections: the last job has no deadline, and its kid drains when it is done': [
    freshKid,
    `
      ${lastJobRuns}; runFor 3600000ms; kidStates: busy, idle;
      kid1 finishesConnection: done kid1 count=1;
      turn: leaving kid1 reason="maxConnections", send leave to kid1`,
  ],
  'maxConnections: the successor takes no job beyond maxKids': [
    freshKid,
    `
      ${lastJobRuns}; connect 1 client + turn: unwatch listener0; runFor 100ms: overloadBegan;
      kid1 finishesConnection: done kid1 count=1;
      turn: leaving kid1 reason="maxConnections", send leave to kid1, order kid2 to accept 1`,
  ],
  'maxConnections: the successor serves at once if maxKids has room': [
    { ...freshKid, maxKids: 2 },
    `${lastJobRuns}; connect 1 client + turn: unwatch listener0, order kid2 to accept 1`,
  ],
  'maxConnections: the successor serves if the last job crashes its kid': [
    freshKid,
    `
      ${lastJobRuns}; connect 1 client + turn: unwatch listener0;
      kid1 dies: lost kid1 connections=1 unanswered=0, gone kid1; turn: order kid2 to accept 1`,
  ],
  'maxConnections: a kid with several slots drains at its limit': [
    { ...freshKid, slots: 2 },
    `
      connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
      kid1 accepts 1: leaving kid1 reason="maxConnections", send leave to kid1`,
  ],
  'maxConnections: with leaveTimeout, the job has that long, and is signalled after half of it': [
    { ...freshKid, leaveTimeout: 10_000, limitsLastJob: true },
    `
      ${lastJobRuns}; runFor 4999ms;
      runFor 1ms: leaving kid1 reason="maxConnections", send leave to kid1;
      connect 1 client + turn: unwatch listener0; runFor 4999ms: overloadBegan;
      runFor 1ms: kill kid1 reason="stop timeout", order kid2 to accept 1`,
  ],
  'maxConnections: hangTimeout applies to the last job': [
    { ...freshKid, hangTimeout: 2_000 },
    `
      kidsSupport pings; ${lastJobRuns};
      runWithTicksFor 4000ms blockedKid=1: send ping to kid1, kill kid1 reason="hangs"`,
  ],
  'maxConnections: maxRss gives the last job a deadline': [
    freshKid,
    `
      ${lastJobRuns}; kid1 exceedsMaxRss;
      runFor 1000ms: leaving kid1 reason="maxRss: 300 MB", send leave to kid1`,
  ],
  'maxConnections: a reload drains a kid that is on its last job': [
    freshKid,
    `
      ${lastJobRuns}; reload; turn: spawn kid3;
      kid3 sends idle slots=1: up kid3, leaving kid2 reason="reload", send leave to kid2,
        leaving kid1 reason="reload", send leave to kid1, reloaded`,
  ],
  'maxConnections: after a failed reload, the last job still has no deadline': [
    freshKid,
    `
      ${lastJobRuns}; reload; turn: spawn kid3; kid3 dies: gone kid3, reloadFailed kid3;
      runFor 60000ms; kid1 finishesConnection: done kid1 count=1;
      turn: leaving kid1 reason="maxConnections", send leave to kid1`,
  ],
  'maxConnections: a reload that sets leaveTimeout does not shorten the last job': [
    freshKid,
    `
      ${lastJobRuns}; runFor 60000ms; reloadWithLeaveTimeout 16000ms; turn: spawn kid3;
      runFor 1000ms`,
  ],
  'maxConnections: a stop serves the backlog with the successor': [
    freshKid,
    `
      ${lastJobRuns}; connect 1 client + turn: unwatch listener0; gracefulStop; turn;
      kid1 finishesConnection: done kid1 count=1;
      turn: leaving kid1 reason="maxConnections", send leave to kid1, order kid2 to accept 1`,
  ],
  'maxConnections: a detached connection does not delay the drain': [
    freshKid,
    `
      ${lastJobRuns}; kid1 sends detach seq=1 count=1;
      turn: leaving kid1 reason="maxConnections", send leave to kid1`,
  ],
  'maxConnections: a request that follows its connection is the last job': [
    { ...freshKid, ...parks },
    `
      ${lastIsParked}; turn; kid1 sends resume seq=1 count=1; kid2 sends idle slots=1: up kid2;
      runFor 60000ms; kid1 sends park seq=1 count=1;
      turn: leaving kid1 reason="maxConnections", send leave to kid1`,
  ],
  'maxConnections: a kid whose parked connections are idle drains when it says so': [
    { ...freshKid, ...parks },
    `
      ${lastIsParked};
      kid1 sends leaving reason="retire": leaving kid1 reason="maxConnections", send leave to kid1`,
  ],
  'maxConnections: a silent client delays the drain by 2 s': [
    { ...freshKid, ...parks },
    `
      ${lastIsParked}; runFor 1999ms;
      runFor 1ms: leaving kid1 reason="maxConnections", send leave to kid1`,
  ],
  'maxConnections: a reload is checked while all old kids are between jobs': [
    freshKid,
    `
      kid1 acceptsNewClient; kid1 finishesConnection: done kid1 count=1;
      turn: leaving kid1 reason="maxConnections", send leave to kid1, watch listener0, spawn kid2;
      reloadWithCheck: canaryBegan`,
  ],
  'maxAge: a busy kid is signalled, is reported once, and drains after its job': [
    agingKid,
    `
      kid1 acceptsNewClient; turn: watch listener0; runFor 60000ms: spawn kid2;
      kid2 sends idle slots=1: up kid2, send maxAgeExpired to kid1; runFor 29999ms;
      runFor 1ms: exceededMaxAge kid1 lasted=30000ms; runFor 20000ms;
      kid1 finishesConnection: done kid1 count=1;
      turn: leaving kid1 reason="maxAge", send leave to kid1`,
  ],
  'maxAge: also reaches a kid that is on its last job for maxConnections': [
    { ...freshKid, maxAge: 60_000 },
    `
      ${lastJobRuns}; runFor 60000ms: send maxAgeExpired to kid1, spawn kid3;
      kid3 sends idle slots=1: up kid3, leaving kid2 reason="maxAge", send leave to kid2`,
  ],
  'maxAge: with leaveTimeout, a busy kid drains at once': [
    { ...agingKid, limitsLastJob: true },
    `
      kid1 acceptsNewClient; turn: watch listener0; runFor 60000ms: spawn kid2;
      kid2 sends idle slots=1: up kid2, leaving kid1 reason="maxAge", send leave to kid1`,
  ],
  'maxAge: with reloadStep 0, the successor starts after the job': [
    { ...agingKid, reloadStep: 0 },
    `
      kid1 acceptsNewClient; turn: watch listener0; runFor 60000ms: send maxAgeExpired to kid1;
      runFor 20000ms; kid1 finishesConnection: done kid1 count=1;
      turn: leaving kid1 reason="maxAge", send leave to kid1; kid1 dies: gone kid1;
      turn: spawn kid2`,
  ],
  'maxAge: a kid that is starting does not age': [
    { ...oneKid, maxAge: 100 },
    `
      runFor 100ms: spawn kid2; runFor 5000ms;
      kid2 sends idle slots=1: up kid2, leaving kid1 reason="maxAge", send leave to kid1;
      kid1 dies: gone kid1; runFor 99ms; runFor 1ms: spawn kid3`,
  ],
})
