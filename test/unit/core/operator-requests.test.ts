/** Tests operator requests: recycling or killing one kid, and shedding a backlog. */

import { testScripts } from './scripts.js'

testScripts({
  'ctl recycle: the kid drains only when its successor is up': [
    { startKids: 2, maxKids: 2, minKids: 2 },
    `
      kid1 recycleRequested; turn: spawn kid3;
      kidStates: idle, idle, pending (it serves until then);
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="asked", send leave to kid1;
      kid1 dies: gone kid1; kid1 recycleRequested (it has gone meanwhile)`,
  ],
  'ctl kill: the kid is killed immediately, only once, and replaced': [
    { startKids: 2, maxKids: 2, minKids: 2 },
    `
      kid2 acceptsNewClient; kid2 killRequested: kill kid2 reason="asked"; kid2 killRequested;
      kid2 dies: lost kid2 connections=1 unanswered=0, gone kid2; turn: watch listener0, spawn kid3;
      kid2 killRequested (it has gone meanwhile)`,
  ],
  'shedConnections: waiting connections are shed, unless the listener is closed': [
    {},
    `
      operatorSheds count=5: shedConnections count=5; gracefulStop: unwatch listener0;
      turn: send leave to kid1, send leave to kid2, close listener0; operatorSheds count=5`,
  ],
})
