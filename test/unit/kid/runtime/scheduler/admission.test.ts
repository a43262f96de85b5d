/** The admission decision: from a kid's load to its queue order, its pace and its accepts. */

import { test } from 'tap'
import {
  decideAdmission,
  type LoadSample,
  unrestrictedAdmission,
} from '../../../../../src/kid/runtime/scheduler/admission.js'

const busy: LoadSample = {
  now: 5_000,
  hasSlotLimit: true,
  utilization: 1,
  earlierUtilization: 0,
  cpuWaitShare: 0,
  busyMsPerRequest: 22,
  turnMs: 10,
  peakTurnMs: 10,
  sinceLongTurnMs: 0,
  isCatchingUp: false,
  acceptedSinceLongTurn: 0,
  runningAboveAverage: 0,
  consecutiveLongTurns: 0,
  queueWaitMs: 0,
  queuedWrites: 0,
  queueNonEmptyMs: 0,
  hangUpCount: 0,
  consecutiveDeadClients: 0,
  hangUpShare: 0,
  writeShare: 0,
}
const givingUp = { queueNonEmptyMs: 200, hangUpCount: 5, hangUpShare: 0.25 }

const decide = (
  load: Partial<LoadSample>,
  previous = unrestrictedAdmission,
  isLifoRequested = false,
) => decideAdmission({ ...busy, ...load }, previous, isLifoRequested)

test('decideAdmission: an overload needs both a persistent queue and clients that disconnect', async (t) => {
  const table: [string, Partial<LoadSample>, string][] = [
    ['both', givingUp, 'grow'],
    [
      'a short queue',
      { ...givingUp, queueNonEmptyMs: 199, hangUpCount: 99, hangUpShare: 1 },
      'off',
    ],
    [
      'catching up after a stall',
      { ...givingUp, hasSlotLimit: false, queueNonEmptyMs: 699 },
      'off',
    ],
    ['no slot limit', { ...givingUp, hasSlotLimit: false, queueNonEmptyMs: 700 }, 'grow'],
    ['few hang-ups', { ...givingUp, hangUpCount: 4 }, 'off'],
    ['a small share', { ...givingUp, hangUpShare: 0.24 }, 'off'],
    ['patient clients', { queueNonEmptyMs: 60_000, queueWaitMs: 60_000 }, 'off'],
    ['a dead backlog', { queueNonEmptyMs: 200, consecutiveDeadClients: 5 }, 'grow'],
    ['few dead connections', { queueNonEmptyMs: 200, consecutiveDeadClients: 4 }, 'off'],
    ['no CPU for another kid', { ...givingUp, cpuWaitShare: 0.1 }, 'on'],
    ['half are writes', { ...givingUp, writeShare: 0.5, queuedWrites: 64 }, 'grow'],
    ['most are writes', { ...givingUp, writeShare: 0.51 }, 'writes'],
    ['writes pile up', { ...givingUp, queuedWrites: 65 }, 'writes'],
  ]
  for (const [title, load, level] of table)
    t.match(decide(load), { level, isNewestFirst: level === 'on' || level === 'grow' }, title)
})

test('decideAdmission: an overload ends a second after its last symptom', async (t) => {
  const overloaded = decide(givingUp)
  const queued = decide({ now: 5_500, queueWaitMs: 200 }, overloaded)
  const levels = [
    decide({ now: 5_999 }, overloaded),
    decide({ now: 6_000, queueWaitMs: 199 }, overloaded),
    decide({ now: 6_499 }, queued),
  ].map(({ level }) => level)
  t.strictSame(levels, ['grow', 'off', 'grow'])
  t.match(
    decide({}, unrestrictedAdmission, true),
    { level: 'off', isNewestFirst: true },
    'another kid',
  )
})

test('decideAdmission: delays the start of requests only if the event loop is saturated', async (t) => {
  const table: [string, Partial<LoadSample>, number][] = [
    ['busy', { utilization: 0.5, turnMs: 49 }, 20],
    ['after a long turn', { turnMs: 50, consecutiveLongTurns: 7 }, 31],
    ['after a very long turn', { turnMs: 150, consecutiveLongTurns: 1 }, Number.POSITIVE_INFINITY],
    ['after many long turns', { turnMs: 50, consecutiveLongTurns: 24 }, Number.POSITIVE_INFINITY],
    ['short turns that never idle', { utilization: 0.9, sinceLongTurnMs: 500 }, 7],
    ['short turns with idle time', { utilization: 0.89, sinceLongTurnMs: 500 }, 20],
    ['idle only since a pause', { utilization: 0.4, earlierUtilization: 0.5 }, 20],
    ['room', { utilization: 0.49, turnMs: 50 }, 0],
    ['a pause that does not help', { turnMs: 50, consecutiveLongTurns: 25 }, 0],
  ]
  for (const [title, load, intervalMs] of table)
    t.equal(Math.round(decide(load).startIntervalMs), intervalMs, title)
})

test('decideAdmission: the longer the event loop turns, the fewer connections a kid accepts', async (t) => {
  const table: [Partial<LoadSample>, number][] = [
    [{ isCatchingUp: false, peakTurnMs: 5_000 }, Number.POSITIVE_INFINITY],
    [{ peakTurnMs: 100, queueNonEmptyMs: 199 }, 100],
    [{ peakTurnMs: 100, queueNonEmptyMs: 200, busyMsPerRequest: 30 }, 25],
    [
      {
        isCatchingUp: false,
        queueNonEmptyMs: 200,
        runningAboveAverage: 99,
        acceptedSinceLongTurn: 9,
      },
      1,
    ],
    [{ isCatchingUp: false, queueNonEmptyMs: 200, utilization: 0.49 }, Number.POSITIVE_INFINITY],
    [{ peakTurnMs: 1_000, runningAboveAverage: 4, acceptedSinceLongTurn: 4 }, 6],
    [{ peakTurnMs: 1_000, runningAboveAverage: 50 }, 1],
    [{ peakTurnMs: 1_000, runningAboveAverage: 50, acceptedSinceLongTurn: 1 }, 0],
  ]
  for (const [load, count] of table)
    t.equal(decide({ isCatchingUp: true, ...load }).acceptCount, count, JSON.stringify(load))
})
