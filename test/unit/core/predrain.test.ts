/** Tests the wait before the drain of an app that runs as one copy. */

import { clusterApp, type ScriptCase, testScripts, unitIsUp } from './scripts.js'

const oneCopy = {
  runsApp: true,
  reloadStep: 0,
  startKids: 1,
  minKids: 1,
  maxKids: 1,
  leaveTimeout: 8_000,
  lateAfter: Number.POSITIVE_INFINITY,
}
const oneUnit = { ...clusterApp, ...oneCopy }

const isUp = 'kidsSupport pings extraConnections'
const isAsked = (kid: string) => `send predrain to ${kid} timeout=8000ms, send ping to ${kid}`
const drains = (reason: string) => `leaving kid1 reason="${reason}", send leave to kid1`
const reloadWaits = `${isUp}; reload + turn: ${isAsked('kid1')}; kid1 sends pong`
const upgradeWaits = `${isUp}; upgradeBegins + upgradeNeedsExit: ${isAsked('kid1')}; kid1 sends pong`
const parks = 'unwatch listener0, serverParked'

/** Kid 1 is the primary, and the kids 2 and 3 are its workers. */
const twoWorkersAreUp = `${unitIsUp};
  kid1 forksWorker: spawn kid3; kid3 startsServing listener0;
  kid3 sends idle slots=1 supports=pings: up kid3`
const unitWaits = `${twoWorkersAreUp};
  reload + turn: ${isAsked('kid1')}, ${isAsked('kid2')}, ${isAsked('kid3')};
  kid1 sends pong; kid2 sends pong`
const unitDrains = (reason: string) =>
  `leaving kid1 reason="${reason}", send leave to kid2, send leave to kid3, send leave to kid1`

function drainsAtOnce(changes: ScriptCase[0]): ScriptCase {
  return [{ ...oneCopy, ...changes }, `${isUp}; reload + turn: ${drains('reload')}`]
}

testScripts({
  'predrain: in a reload, one copy serves until it sends predrained, and drains in that step': [
    oneCopy,
    `${reloadWaits}; kid1 acceptsNewClient; kid1 finishesConnection: done kid1 count=1;
    kid1 sends predrained: ${drains('reload')}; turn: watch listener0;
    kid1 dies exitCode=0: gone kid1; turn: spawn kid2`,
  ],
  'predrain: an order that crosses predrained is answered with 0, and waits for the successor': [
    oneCopy,
    `${reloadWaits}; connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
    kid1 sends predrained: ${drains('reload')}; kid1 accepts 0; runFor 2000ms;
    kid1 dies exitCode=0: gone kid1; turn: spawn kid2`,
  ],
  'predrain: the wait ends after leaveTimeout, and the drain has that time again': [
    oneCopy,
    `${reloadWaits}; runFor 7999ms; runFor 1ms: ${drains('reload')};
    kid1 sends awaits "a timer"; kid1 sends predrained (both were in transit);
    runFor 7999ms; runFor 1ms: kill kid1 reason="stop timeout"`,
  ],
  'predrain: the wait has the leaveTimeout of the new release': [
    oneCopy,
    `${isUp}; reloadWithLeaveTimeout 500ms + turn: send predrain to kid1 timeout=500ms, send ping to kid1;
    runFor 499ms; runFor 1ms: ${drains('reload')}`,
  ],
  'predrain: the wait is reported once the kid has named its cause, and then only every 5 s': [
    oneCopy,
    `${reloadWaits}; runFor 1500ms; kid1 sends awaits "a request" + turn: predraining kid1;
    kid1 sends awaits "a timer" + turn; runFor 4999ms; nextTurnIn: 1ms;
    runFor 1ms: predraining kid1`,
  ],
  'predrain: the lines of a kid that was not asked change nothing': [
    oneCopy,
    `${isUp}; kid1 sends awaits "a request" + turn; kid1 sends predrained + turn; kidStates: idle`,
  ],

  'predrain: ctl recycle waits': [
    oneCopy,
    `${isUp}; kid1 recycleRequested + turn: ${isAsked('kid1')};
    kid1 sends predrained: ${drains('asked')}`,
  ],
  'predrain: maxAge waits, and a reload joins that wait without extending it': [
    { ...oneCopy, maxAge: 3_000 },
    `${isUp}; runFor 3000ms: ${isAsked('kid1')}; runFor 4000ms; reload + turn;
    runFor 3999ms; runFor 1ms: ${drains('maxAge')}`,
  ],
  'predrain: a reload that has no memory for two kids waits': [
    { ...oneCopy, reloadStep: 1 },
    `${isUp}; reloadThatDrainsFirst + turn: ${isAsked('kid1')}`,
  ],

  'predrain: a handler drains at once': drainsAtOnce({ runsApp: false }),
  'predrain: a job without clients drains at once': drainsAtOnce({ hasClients: false }),
  'predrain: a kid drains at once if another one serves': drainsAtOnce({
    startKids: 2,
    minKids: 2,
    maxKids: 2,
  }),
  'predrain: in a reload from a pool to one copy, only the last kid waits': [
    { ...oneCopy, startKids: 2, minKids: 2, maxKids: 2 },
    `${isUp}; reloadAsOneCopy + turn: ${drains('reload')};
    kid1 dies exitCode=0: gone kid1; turn: ${isAsked('kid2')}`,
  ],
  'predrain: a kid on its last job takes no clients, and drains at once': [
    { ...oneCopy, maxConnections: 1 },
    `kidsSupport pings; turn; connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
    kid1 accepts 1; reload + turn: watch listener0; runFor 2000ms: ${drains('reload')}`,
  ],
  'predrain: a kid over maxRss drains at once': [
    oneCopy,
    `${isUp}; kid1 exceedsMaxRss + turn: ${drains('maxRss: 300 MB')}`,
  ],
  'predrain: an urgent reload drains at once, but the next reload waits again': [
    oneCopy,
    `${isUp}; changeIsUrgent + reload + turn: ${drains('reload')};
    kid1 dies exitCode=0: gone kid1; turn: spawn kid2;
    kid2 sends idle slots=1 supports=pings: up kid2, reloaded; reload + turn: ${isAsked('kid2')}`,
  ],
  'predrain: a kid that has survived a failed urgent change waits again': [
    oneCopy,
    `${isUp}; changeIsUrgent + changeEnds + reload + turn: ${isAsked('kid1')}`,
  ],
  'predrain: a kid that is paused by an inspection drains at once': [
    oneCopy,
    `${isUp}; kid1 inspectionBegins; reload + turn: ${drains('reload')}`,
  ],

  'predrain: an urgent change ends the wait': [
    oneCopy,
    `${reloadWaits}; changeIsUrgent + turn: ${drains('reload')}`,
  ],
  'predrain: the wait ends when the kid is found to be blocked': [
    oneCopy,
    `${isUp}; reload + turn: ${isAsked('kid1')}; runFor 500ms; tick + turn: ${drains('reload')}`,
  ],
  'predrain: maxConnections still holds, and ends the wait': [
    { ...oneCopy, maxConnections: 1 },
    `${reloadWaits}; connect 1 client + turn: unwatch listener0, order kid1 to accept 1;
    kid1 accepts 1: ${drains('reload')}; turn: watch listener0`,
  ],
  'predrain: a stop ends the wait once the backlog is served': [
    oneCopy,
    `${reloadWaits}; connect 1 client + gracefulStop + turn: unwatch listener0, order kid1 to accept 1;
    kid1 accepts 1 + turn: send leave to kid1, close listener0; turn`,
  ],
  'predrain: a park ends the wait': [
    oneCopy,
    `${reloadWaits}; parkServer: send leave to kid1, ${parks}; turn`,
  ],
  'predrain: a kid that crashes in the wait of a reload is replaced at once': [
    oneCopy,
    `${reloadWaits}; kid1 dies: gone kid1; turn: spawn kid2`,
  ],

  'predrain: an upgrade parks the server when the wait ends': [
    oneCopy,
    `${upgradeWaits}; kid1 acceptsNewClient; turn: watch listener0;
    kid1 sends predrained: ${drains('upgrade')}; turn: ${parks}`,
  ],
  'predrain: an upgrade joins the wait of a recycled kid': [
    oneCopy,
    `${isUp}; kid1 recycleRequested + turn: ${isAsked('kid1')}; upgradeBegins + upgradeNeedsExit;
    kid1 sends predrained: ${drains('asked')}; turn: ${parks}`,
  ],
  'predrain: a forced upgrade parks at once': [
    oneCopy,
    `${isUp}; upgradeBegins + changeIsUrgent + upgradeNeedsExit: send leave to kid1, ${parks}`,
  ],
  'predrain: a kid that crashes in the wait of an upgrade is left to the new parent': [
    oneCopy,
    `${upgradeWaits}; kid1 dies: gone kid1; turn: ${parks}; runFor 2000ms`,
  ],
  'predrain: a stop in the wait of an upgrade starts no kid for its backlog': [
    oneCopy,
    `${upgradeWaits}; kid1 dies: gone kid1; connect 1 client + gracefulStop + turn:
    unwatch listener0, backlogReset count=1, close listener0, serverStopped`,
  ],
  'predrain: after a failed upgrade, the kid still drains, and this parent replaces it': [
    oneCopy,
    `${upgradeWaits}; upgradeFails + turn; kid1 sends predrained: ${drains('upgrade')};
    kid1 dies exitCode=0: gone kid1; turn: spawn kid2`,
  ],

  'predrain: a unit drains when all its processes have sent predrained': [
    oneUnit,
    `${unitWaits}; kid1 sends predrained + turn; kid3 sends predrained + turn;
    kid2 sends predrained: ${unitDrains('reload')}`,
  ],
  'predrain: a unit does not wait for a worker that has exited, or was forked later': [
    oneUnit,
    `${unitWaits}; kid1 sends predrained; kid2 sends predrained;
    kid3 exitsAsWorker crashed: gone kid3; kid1 forksWorker: spawn kid4;
    turn: leaving kid1 reason="reload", send leave to kid2, send leave to kid4, send leave to kid1`,
  ],
  'predrain: a unit waits for a blocked worker while another one serves': [
    oneUnit,
    `${unitWaits}; kid1 sends predrained; kid2 sends predrained; runFor 500ms; tick + turn;
    kidStates: idle, idle, late; kid2 inspectionBegins + turn: ${unitDrains('reload')}`,
  ],
  'predrain: a unit drains at once if a worker is over maxRss': [
    oneUnit,
    `${twoWorkersAreUp}; kid3 exceedsMaxRss; kid1 recycleRequested + turn: ${unitDrains('asked')}`,
  ],
})
