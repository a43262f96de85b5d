/** Tests units with readiness messages, crashes, late forks and other features of the pool. */

import { testScripts } from './scripts.js'

const never = Number.POSITIVE_INFINITY
const program = {
  startKids: 1,
  maxKids: 1,
  startsFirstKidAlone: true,
  drainsOnReadyTimeout: true,
  readyTimeout: never,
}

/** Kid 1 forks the workers 2 and 3, and has loaded. */
const forked = (rules = '') =>
  `begin; turn: watch, spawn 1; 1 forks ${rules}: spawn 2; 1 forks: spawn 3; 1 says idle 1 pings`.replace(
    ' :',
    ':',
  )
/** That unit is up. */
const running = `${forked()}; 2 opens; 3 opens; pass 100: up 2, up 3, up 1`

testScripts({
  "cluster unit with waitReady: is up once the primary has sent 'ready'": [
    program,
    `
      ${forked('waitReady')}; 2 opens; 3 opens; pass 60000; 1 ready; pass 99; 1 ready (ignored);
      pass 1: up 2, up 3, up 1`,
  ],
  "cluster unit with waitReady: without the primary's 'ready', it waits for each worker's": [
    program,
    `
      ${forked('waitReady')}; 2 opens; 3 opens; 2 ready; pass 999; 3 ready; pass 99;
      pass 1: up 2, up 3, up 1`,
  ],
  'cluster unit: is not up before its primary has loaded': [
    program,
    `
      begin; turn: watch, spawn 1; 1 ready (not a unit yet); 1 forks: spawn 2; 2 opens; pass 60000;
      1 says idle 1; turn: up 2, up 1`,
  ],
  'cluster unit: a worker that is still loading after 10 s comes up later by itself': [
    program,
    `${forked()}; 2 opens; 3 listens; pass 9999; pass 1: up 2, up 1; 3 says idle 1: up 3`,
  ],
  'cluster unit: fails 5 s after its last worker has crashed during the start': [
    program,
    `
      ${forked()}; 2 exits crashed: gone 2; 3 exits crashed: gone 3; pass 4999;
      pass 1: unitFailed 1, leave 1; 1 forks: spawn 4, leave 4; 4 exits crashed: gone 4;
      1 dies: gone 1; turn: unwatch, closeListener, stopped (one attempt only)`,
  ],
  'cluster unit: a crash does not count if the primary has already forked a replacement': [
    program,
    `${running}; 3 exits crashed replaced: gone 3; pass 60000; kids: idle, idle`,
  ],
  'cluster unit: waits for restartDelay, whatever the option kids says': [
    { ...program, minKids: 2, maxKids: 2, restartDelay: 5_000 },
    `
      ${running}; 1 dies: leave 2, leave 3, gone 1, restartDelayed 1 5000; 2 exits: gone 2;
      3 exits: gone 3; pass 4999; pass 1: spawn 4`,
  ],
  'cluster unit: workers may exit after their primary': [
    program,
    `${running}; 1 dies: leave 2, leave 3, gone 1; 2 ready; 2 exits crashed: gone 2`,
  ],
  'cluster unit: is replaced when a worker drains by itself, but not when it gets SIGTERM': [
    program,
    `
      ${running}; 2 says leaving SIGTERM: leaving 2 SIGTERM; turn;
      3 says leaving tired: leaving 3 tired; turn: spawn 4`,
  ],
  'cluster unit: a primary at maxConnections keeps serving until its successor is up': [
    { ...program, maxConnections: 1 },
    `
      ${running}; 1 listens; 2 closes; 3 closes; 1 takes; turn: watch, spawn 4; 4 forks: spawn 5;
      4 says idle 1; 5 opens; pass 1000: up 5, up 4, leaving 1 maxConnections of its unit, leave 2, leave 3, leave 1`,
  ],
  'cluster unit: a first cluster.fork() after startup drains the other kids': [
    { ...program, startKids: 2, maxKids: 2, startsFirstKidAlone: false },
    '1 forks: leaving 2 the app forks its own workers, leave 2, spawn 3; 2 dies: gone 2; turn',
  ],
  'cluster unit: a first cluster.fork() by a new kid that is up drains all old kids': [
    { ...program, startKids: 2, maxKids: 2, startsFirstKidAlone: false },
    `
      reload; turn: spawn 3; 3 says idle 1: up 3, leaving 1 reload, leave 1;
      3 forks: leaving 2 reload, leave 2, reloaded, spawn 4`,
  ],
  'cluster unit: a first cluster.fork() by an old kid does not affect the new generation': [
    program,
    'reload; turn: spawn 2; 1 forks: spawn 3; kids: idle, pending, pending',
  ],
  'cluster unit with autoRestart off: only the exit of the primary ends the server': [
    { ...program, maxKids: 2, autoRestart: 'off' },
    `
      ${running}; 2 exits crashed replaced: gone 2; 3 exits: gone 3; 1 succeeded; 1 dies with 0: gone 1;
      turn: finished 0`,
  ],
  'cluster unit with reloadStep 0: its successor starts when its last process has exited': [
    { ...program, reloadStep: 0 },
    `
      ${running}; reload; turn: leaving 1 reload, leave 2, leave 3, leave 1; 1 dies: gone 1;
      2 exits: gone 2; turn; 3 exits: gone 3; turn: spawn 4`,
  ],
  "cluster unit with reloadStep 'all': clients switch only when the whole new unit is ready": [
    { ...program, reloadStep: 'all' },
    `
      ${running}; reload; turn: spawn 4; 4 forks: spawn 5; 4 forks: spawn 6; 4 says idle 1; 5 opens;
      turn; 6 opens; pass 100: closing 1, closing 2, closing 3;
      pass 1000: up 5, up 6, up 4, leaving 1 reload, leave 2, leave 3, leave 1, reloaded`,
  ],
  'cluster unit: a hurried start times out for the primary, not for each worker': [
    program,
    `${forked()}; hurry; pass 10000: leave 1, leave 2, leave 3, tooSlow 1`,
  ],
  'cluster unit: a frozen pool restarts when no process serves any more': [
    program,
    `
      ${running}; freeze; 2 exits crashed: gone 2; pass 5000; 3 exits crashed: gone 3;
      turn: spawn 4`,
  ],
  'cluster unit: a blocked primary without listeners is logged, not killed': [
    { ...program, slots: 2 },
    `
      begin; turn: watch, spawn 1; 1 forks: spawn 2; 1 says idle 2 pings; 2 listens; 2 says idle 2;
      pass 100: up 2, up 1; seconds 41 but 1: ping 1, blocked 1 30000`,
  ],
  'cluster unit: a port that its workers close stays open for 10 s, for another worker': [
    { ...program, appsCallListen: true },
    `
      ${running}; pass 60000; 2 closes; 3 closes; pass 9999;
      pass 1: unwatch, shutListener, unserved`,
  ],
  'cluster unit: a port that only the primary served is shut 1 s after it closes it': [
    { ...program, appsCallListen: true },
    `
      begin; turn: watch, spawn 1; 1 opens: up 1; 1 forks: spawn 2; pass 1000 (so it is no probe);
      1 closes; pass 999; pass 1: unwatch, shutListener, unserved`,
  ],
  'cluster unit as a canary: a worker that dies early does not count as a failed start': [
    program,
    `
      ${running}; traffic; check: canaryBegan; turn: spawn 4; 4 forks: spawn 5; 5 exits: gone 5;
      4 forks: spawn 6; 6 dies: gone 6; 4 dies: gone 4, reloadFailed 4`,
  ],
  'cluster unit as a timed canary: has its own primary, and the pool stays one unit afterwards': [
    { ...program, maxKids: 2 },
    `
      ${running}; check 1000: canaryBegan; turn: spawn 4; 4 forks: spawn 5; 4 forks: spawn 6;
      4 says idle 1; 5 opens; 6 opens; pass 100: up 5, up 6, up 4, canaryUp 4;
      pass 1000: canaryAccepted, spawn 7; turn`,
  ],
  'cluster unit: a worker has neither a start timeout nor a connection limit': [
    { ...program, readyTimeout: 5_000, maxConnections: 1 },
    `
      ${running}; 3 closes; 1 forks: spawn 4; pass 6000; 2 takes; kids: idle, busy, idle, pending`,
  ],
  'cluster unit: the port of workers that have exited stays open for 10 s, for another worker': [
    { ...program, appsCallListen: true },
    `
      ${running}; pass 60000; 2 exits: gone 2; 3 exits: gone 3; pass 9999;
      pass 1: unwatch, shutListener, unserved`,
  ],
  'cluster unit: a replacement fails at its first worker crash while the old unit still serves': [
    program,
    `
      ${running}; 1 recycle; turn: spawn 4; 4 forks: spawn 5;
      5 exits crashed: unitFailed 4, leave 4, leave 5, gone 5`,
  ],
})
