/** Tests the pure questions that the core asks about kids' records. */

import { test } from 'tap'
import { InternalError } from '../../../src/common/errors.js'
import type { Kid } from '../../../src/core/kids/kid-record.js'
import { compareLoad } from '../../../src/core/kids/load-comparison.js'
import { lowestFreeIndex } from '../../../src/core/kids/pool-indexes.js'
import { findPrimaryKid, needsPrimaryKid } from '../../../src/core/kids/primary.js'
import { markForReplacement, remainingCapacity } from '../../../src/core/kids/recycling.js'
import { assignToKidQueues } from '../../../src/core/listeners/newest-first.js'
import { recordTraffic } from '../../../src/core/rollout/canary-kids.js'
import {
  canRequestReport,
  getKid,
  getListener,
  hasClosedListeners,
  type State,
} from '../../../src/core/state.js'
import { newStep } from '../../../src/core/step.js'
import { kidWith, stateWith } from './records.js'
import { setCanary } from './rollouts.js'

test('findPrimaryKid: returns the newest cluster primary that has been up', async (t) => {
  for (const [second, expected] of [
    [{}, 2],
    [{ isPrimary: false }, 1],
    [{ stage: 'pending', slots: 0 }, 1],
    [{ stage: 'leaving' }, 2],
    [{ stage: 'leaving', slots: 0 }, 1],
    [{ stage: 'killed' }, 1],
    [{ isCanary: true }, 1],
  ] as const) {
    const state = stateWith({ isPrimary: true }, { isPrimary: true, ...second })
    t.equal(findPrimaryKid(state)?.number, expected, JSON.stringify(second))
    t.equal(findPrimaryKid(state, true)?.number, 'isCanary' in second ? 2 : undefined)
  }
})

test('needsPrimaryKid: is true unless the pool has a cluster primary that is not being replaced', async (t) => {
  const kids = [{ isPrimary: true }, {}, { isPrimary: true, replaceReason: 'reload' }]
  t.strictSame(
    kids.map((kid) => needsPrimaryKid(stateWith(kid))),
    [false, true, true],
  )
})

test("lowestFreeIndex: skips a canary's index only if that is its own and it is not draining", async (t) => {
  const canary = { isCanary: true, index: 4 }
  t.equal(lowestFreeIndex([kidWith(canary)], 4), 5)
  t.equal(lowestFreeIndex([kidWith({ ...canary, stage: 'leaving' })], 4), 4)
  t.equal(lowestFreeIndex([kidWith({ ...canary, index: 0 })]), 0)
})

test('compareLoad: sorts kids by active, then detached, then parked connections', async (t) => {
  const ascending = [
    {},
    { parked: 1 },
    { parked: 2 },
    { parked: 100 },
    { detached: 1 },
    { held: 1 },
  ].map((each) => kidWith(each))
  t.strictSame(
    [...ascending]
      .reverse()
      .sort(compareLoad)
      .map((kid) => ascending.indexOf(kid)),
    [0, 1, 2, 3, 4, 5],
  )
  t.equal(compareLoad(kidWith({ parked: 100 }), kidWith({ parked: 101 })), 0)
  t.equal(compareLoad(kidWith(), kidWith()), 0)
})

test('markForReplacement: keeps the first reason, unless that is maxConnections', async (t) => {
  const kid = kidWith({ slots: 4, held: 1, connectionLimit: 10 })
  const reasons = ['maxConnections', 'maxAge', 'reload'].map((reason) => {
    markForReplacement(kid, reason)
    return kid.replaceReason
  })
  t.strictSame(reasons, ['maxConnections', 'maxAge', 'maxAge'])
  t.strictSame([kid, { ...kid, acceptedCount: 8 }].map(remainingCapacity), [3, 2])
})

test('canRequestReport: is true only for a reachable kid with connections that it can list', async (t) => {
  const reportable = [{ detached: 1 }, { held: 1, reportsClients: true }]
  const others = [
    { held: 1 },
    { reportsClients: true },
    { detached: 1, hasClosedPipe: true },
    { detached: 1, stage: 'killed' },
  ] as const
  t.strictSame(
    [...reportable, ...others].filter((each) => canRequestReport(kidWith(each))),
    reportable,
  )
})

test('core state: an unknown kid or listener throws, and listeners count as closed late in a stop', async (t) => {
  t.throws(() => getKid(stateWith(), 1), InternalError)
  t.throws(() => getListener(stateWith(), 1), InternalError)
  const phases = ['running', 'parked', 'draining', 'leaving', 'stopped'] as const
  t.strictSame(
    phases.filter((phase) => hasClosedListeners({ phase })),
    ['leaving', 'stopped'],
  )
})

const queueing = { lifoSentFor: 1, queueingListeners: [0] }
const stuck = { held: 1, activeBatches: [{ seq: 1, count: 1, startedAt: 0, dueAt: 0, label: '' }] }

/** The shares for `waiting` connections at 500 ms, each as `KID x COUNT`. */
function queueShares(state: State, waiting: number, minKids = 0, maxKids = 9): string[] {
  const shares = assignToKidQueues(
    newStep(state, 500),
    getListener(state, 0),
    waiting,
    minKids,
    maxKids,
  )
  return shares.map(({ kid, count }) => `${kid.number} x ${count}`)
}

test('assignToKidQueues: orders as many kids as the backlog needs, within the given bounds', async (t) => {
  const state = stateWith({ ...queueing, queued: 1 }, queueing, { ...queueing, queued: 2 })
  const kidCounts = [
    queueShares(state, 64),
    queueShares(state, 65),
    queueShares(state, 1, 2),
    queueShares(state, 999, 0, 1),
  ]
  t.strictSame(kidCounts, [['2 x 64'], ['2 x 64', '1 x 64'], ['2 x 64', '1 x 64'], ['2 x 64']])
})

test('assignToKidQueues: a kid gets a batch of connections only if it can queue them now', async (t) => {
  const cases: [string, Partial<Kid>, string | undefined][] = [
    ['not sent lifo', { lifoSentFor: undefined }, '2 x 1'],
    ['no queue', { queueingListeners: [] }, '2 x 1'],
    ['no queue, and full', { queueingListeners: [], held: 1 }, undefined],
    ['another listener', { servedListeners: new Set([1]) }, undefined],
    ['draining', { stage: 'leaving' }, undefined],
    ['inspected', { inspectedAt: 0 }, undefined],
    ['stuck', stuck, undefined],
    ['full, but can overcommit', { ...stuck, canOvercommit: true }, '2 x 64'],
  ]
  for (const [title, changes, share] of cases) {
    t.equal(queueShares(stateWith(queueing, { ...queueing, ...changes }), 999)[1], share, title)
  }
})

test('assignToKidQueues: a canary with too little traffic is preferred to kids with shorter queues', async (t) => {
  const state = stateWith(queueing, { ...queueing, queued: 5, generation: 2 })
  const canary = setCanary(state)
  t.strictSame(queueShares(state, 1), ['2 x 64'])
  canary.needsMoreTraffic = false
  t.strictSame(queueShares(state, 1), ['1 x 64'])
})

test("recordTraffic: counts connections for the kid's release, unless responses are counted", async (t) => {
  const state = stateWith()
  const canary = setCanary(state)
  recordTraffic(state, kidWith(), 1, 10)
  recordTraffic(state, kidWith({ generation: 2 }), 2, 20)
  canary.hasResponseCounts = true
  recordTraffic(state, kidWith(), 4, 30)
  t.strictSame([canary.old.requests, canary.candidate.requests, state.traffic.lastAt], [1, 2, 30])
})
