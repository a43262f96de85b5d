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
  `
  startWithoutKids; turn: watch listener0, spawn kid1; kid1 forksWorker ${rules}: spawn kid2;
  kid1 forksWorker: spawn kid3; kid1 sends idle slots=1 supports=pings`.replace(' :', ':')
/** That unit is up. */
const running = `
  ${forked()}; kid2 listensAndSendsIdle; kid3 listensAndSendsIdle;
  runFor 100ms: up kid2, up kid3, up kid1`

testScripts({
  "cluster unit with waitReady: is up once the primary has sent 'ready'": [
    program,
    `
      ${forked('waitReady')}; kid2 listensAndSendsIdle; kid3 listensAndSendsIdle; runFor 60000ms;
      kid1 sendsAppReady; runFor 99ms; kid1 sendsAppReady (ignored);
      runFor 1ms: up kid2, up kid3, up kid1`,
  ],
  "cluster unit with waitReady: without the primary's 'ready', it waits for each worker's": [
    program,
    `
      ${forked('waitReady')}; kid2 listensAndSendsIdle; kid3 listensAndSendsIdle;
      kid2 sendsAppReady; runFor 999ms; kid3 sendsAppReady; runFor 99ms;
      runFor 1ms: up kid2, up kid3, up kid1`,
  ],
  'cluster unit: is not up before its primary has loaded': [
    program,
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 sendsAppReady (not a unit yet);
      kid1 forksWorker: spawn kid2; kid2 listensAndSendsIdle; runFor 60000ms;
      kid1 sends idle slots=1; turn: up kid2, up kid1`,
  ],
  'cluster unit: a worker that is still loading after 10 s comes up later by itself': [
    program,
    `
      ${forked()}; kid2 listensAndSendsIdle; kid3 startsServing listener0; runFor 9999ms;
      runFor 1ms: up kid2, up kid1; kid3 sends idle slots=1: up kid3`,
  ],
  'cluster unit: fails 5 s after its last worker has crashed during the start': [
    program,
    `
      ${forked()}; kid2 exitsAsWorker crashed: gone kid2; kid3 exitsAsWorker crashed: gone kid3;
      runFor 4999ms; runFor 1ms: unitFailed kid1, send leave to kid1;
      kid1 forksWorker: spawn kid4, send leave to kid4; kid4 exitsAsWorker crashed: gone kid4;
      kid1 dies: gone kid1;
      turn: unwatch listener0, close listener0, serverStopped (one attempt only)`,
  ],
  'cluster unit: a crash does not count if the primary has already forked a replacement': [
    program,
    `
      ${running}; kid3 exitsAsWorker crashed replaced: gone kid3; runFor 60000ms;
      kidStates: idle, idle`,
  ],
  'cluster unit: waits for restartDelay, whatever the option kids says': [
    { ...program, minKids: 2, maxKids: 2, restartDelay: 5_000 },
    `
      ${running};
      kid1 dies: send leave to kid2, send leave to kid3, gone kid1, restartDelayed kid1 5000ms;
      kid2 exitsAsWorker: gone kid2; kid3 exitsAsWorker: gone kid3; runFor 4999ms;
      runFor 1ms: spawn kid4`,
  ],
  'cluster unit: workers may exit after their primary': [
    program,
    `
      ${running}; kid1 dies: send leave to kid2, send leave to kid3, gone kid1; kid2 sendsAppReady;
      kid2 exitsAsWorker crashed: gone kid2`,
  ],
  'cluster unit: is replaced when a worker drains by itself, but not when it gets SIGTERM': [
    program,
    `
      ${running}; kid2 sends leaving reason="SIGTERM": leaving kid2 reason="SIGTERM"; turn;
      kid3 sends leaving reason="tired": leaving kid3 reason="tired"; turn: spawn kid4`,
  ],
  'cluster unit: a primary at maxConnections keeps serving until its successor is up': [
    { ...program, maxConnections: 1 },
    `
      ${running}; kid1 startsServing listener0; kid2 stopsServing listener0;
      kid3 stopsServing listener0; kid1 acceptsNewClient; turn: watch listener0, spawn kid4;
      kid4 forksWorker: spawn kid5; kid4 sends idle slots=1; kid5 listensAndSendsIdle;
      runFor 1000ms: up kid5, up kid4, leaving kid1 reason="maxConnections of its unit",
        send leave to kid2, send leave to kid3, send leave to kid1`,
  ],
  'cluster unit: a first cluster.fork() after startup drains the other kids': [
    { ...program, startKids: 2, maxKids: 2, startsFirstKidAlone: false },
    `
      kid1 forksWorker: leaving kid2 reason="the app forks its own workers", send leave to kid2,
        spawn kid3;
      kid2 dies: gone kid2; turn`,
  ],
  'cluster unit: a first cluster.fork() by a new kid that is up drains all old kids': [
    { ...program, startKids: 2, maxKids: 2, startsFirstKidAlone: false },
    `
      reload; turn: spawn kid3;
      kid3 sends idle slots=1: up kid3, leaving kid1 reason="reload", send leave to kid1;
      kid3 forksWorker: leaving kid2 reason="reload", send leave to kid2, reloaded, spawn kid4`,
  ],
  'cluster unit: a first cluster.fork() by an old kid does not affect the new generation': [
    program,
    'reload; turn: spawn kid2; kid1 forksWorker: spawn kid3; kidStates: idle, pending, pending',
  ],
  'cluster unit with autoRestart off: only the exit of the primary ends the server': [
    { ...program, maxKids: 2, autoRestart: 'off' },
    `
      ${running}; kid2 exitsAsWorker crashed replaced: gone kid2; kid3 exitsAsWorker: gone kid3;
      kid1 succeeds; kid1 dies exitCode=0: gone kid1; turn: allKidsFinished failureCount=0`,
  ],
  'cluster unit with reloadStep 0: its successor starts when its last process has exited': [
    { ...program, reloadStep: 0 },
    `
      ${running}; reload;
      turn: leaving kid1 reason="reload", send leave to kid2, send leave to kid3,
        send leave to kid1;
      kid1 dies: gone kid1; kid2 exitsAsWorker: gone kid2; turn; kid3 exitsAsWorker: gone kid3;
      turn: spawn kid4`,
  ],
  "cluster unit with reloadStep 'all': clients switch only when the whole new unit is ready": [
    { ...program, reloadStep: 'all' },
    `
      ${running}; reload; turn: spawn kid4; kid4 forksWorker: spawn kid5;
      kid4 forksWorker: spawn kid6; kid4 sends idle slots=1; kid5 listensAndSendsIdle; turn;
      kid6 listensAndSendsIdle;
      runFor 100ms: send closeAfterResponses to kid1, send closeAfterResponses to kid2,
        send closeAfterResponses to kid3;
      runFor 1000ms: up kid5, up kid6, up kid4, leaving kid1 reason="reload", send leave to kid2,
        send leave to kid3, send leave to kid1, reloaded`,
  ],
  'cluster unit: a queued reload times out the start of the primary, not of each worker': [
    program,
    `
      ${forked()}; reloadQueued;
      runFor 10000ms: send leave to kid1, send leave to kid2, send leave to kid3,
        exceededReadyTimeout kid1`,
  ],
  'cluster unit: a frozen pool restarts when no process serves any more': [
    program,
    `
      ${running}; freezePool; kid2 exitsAsWorker crashed: gone kid2; runFor 5000ms;
      kid3 exitsAsWorker crashed: gone kid3; turn: spawn kid4`,
  ],
  'cluster unit: a blocked primary without listeners is logged, not killed': [
    { ...program, slots: 2 },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 forksWorker: spawn kid2;
      kid1 sends idle slots=2 supports=pings; kid2 startsServing listener0; kid2 sends idle slots=2;
      runFor 100ms: up kid2, up kid1;
      runWithTicksFor 41000ms blockedKid=1: send ping to kid1, blocked kid1 lasted=30000ms`,
  ],
  'cluster unit: a port that its workers close stays open for 10 s, for another worker': [
    { ...program, appsCallListen: true },
    `
      ${running}; runFor 60000ms; kid2 stopsServing listener0; kid3 stopsServing listener0;
      runFor 9999ms; runFor 1ms: unwatch listener0, shut listener0, unserved listener0`,
  ],
  'cluster unit: a port that only the primary served is shut 1 s after it closes it': [
    { ...program, appsCallListen: true },
    `
      startWithoutKids; turn: watch listener0, spawn kid1; kid1 listensAndSendsIdle: up kid1;
      kid1 forksWorker: spawn kid2; runFor 1000ms (so it is no probe); kid1 stopsServing listener0;
      runFor 999ms; runFor 1ms: unwatch listener0, shut listener0, unserved listener0`,
  ],
  'cluster unit as a canary: a worker that dies early does not count as a failed start': [
    program,
    `
      ${running}; traffic responses=100; reloadWithCheck: canaryBegan; turn: spawn kid4;
      kid4 forksWorker: spawn kid5; kid5 exitsAsWorker: gone kid5; kid4 forksWorker: spawn kid6;
      kid6 dies: gone kid6; kid4 dies: gone kid4, reloadFailed kid4`,
  ],
  'cluster unit as a timed canary: has its own primary, and the pool stays one unit afterwards': [
    { ...program, maxKids: 2 },
    `
      ${running}; reloadWithCanary 1000ms: canaryBegan; turn: spawn kid4;
      kid4 forksWorker: spawn kid5; kid4 forksWorker: spawn kid6; kid4 sends idle slots=1;
      kid5 listensAndSendsIdle; kid6 listensAndSendsIdle;
      runFor 100ms: up kid5, up kid6, up kid4, canaryUp kid4;
      runFor 1000ms: canaryAccepted, spawn kid7; turn`,
  ],
  'cluster unit: a worker has neither a start timeout nor a connection limit': [
    { ...program, readyTimeout: 5_000, maxConnections: 1 },
    `
      ${running}; kid3 stopsServing listener0; kid1 forksWorker: spawn kid4; runFor 6000ms;
      kid2 acceptsNewClient; kidStates: idle, busy, idle, pending`,
  ],
  'cluster unit: the port of workers that have exited stays open for 10 s, for another worker': [
    { ...program, appsCallListen: true },
    `
      ${running}; runFor 60000ms; kid2 exitsAsWorker: gone kid2; kid3 exitsAsWorker: gone kid3;
      runFor 9999ms; runFor 1ms: unwatch listener0, shut listener0, unserved listener0`,
  ],
  'cluster unit: a replacement fails at its first worker crash while the old unit still serves': [
    program,
    `
      ${running}; kid1 recycleRequested; turn: spawn kid4; kid4 forksWorker: spawn kid5;
      kid5 exitsAsWorker crashed: unitFailed kid4, send leave to kid4, send leave to kid5,
        gone kid5`,
  ],
})
