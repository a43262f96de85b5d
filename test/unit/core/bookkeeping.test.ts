/** Tests the functions that keep the records of stages, orders, slots and backoffs. */

import { test } from 'tap'
import { InternalError } from '../../../src/common/errors.js'
import {
  extendDeadlinesForCpuWait,
  postponeDeadlines,
} from '../../../src/core/kids/deadline-clock.js'
import { newKid, type Order } from '../../../src/core/kids/kid-record.js'
import {
  newMisbehaviorBudget,
  newRestartBudget,
  recordMisbehavior,
  resetBudget,
} from '../../../src/core/kids/restart-budget.js'
import { freeSlots, occupySlots } from '../../../src/core/kids/slot-accounting.js'
import { addKid, enterStage } from '../../../src/core/kids/stages.js'
import { beginAcceptAttempt, scheduleAcceptRetry } from '../../../src/core/listeners/backoff.js'
import {
  allowEmptyAnswer,
  consumeStandingOrder,
  countUnansweredByKid,
  markOrderLate,
  sendAcceptOrder,
} from '../../../src/core/orders/orders.js'
import { freezePool } from '../../../src/core/pool/freeze.js'
import { settingsForKid } from '../../../src/core/rollout/canary-kids.js'
import { updateTrafficShare } from '../../../src/core/rollout/traffic-share.js'
import { getKid, getListener } from '../../../src/core/state.js'
import { newStep } from '../../../src/core/step.js'
import { unitReadyTime } from '../../../src/core/units/readiness.js'
import { newClusterUnit } from '../../../src/core/units/unit-record.js'
import { kidWith, settings, stateWith } from './records.js'
import { setCanary } from './rollouts.js'

const never = Number.POSITIVE_INFINITY

test('enterStage: records when a kid changes its stage, and throws if it would move back', async (t) => {
  const state = stateWith()
  state.settings = { ...settings, startsFirstKidAlone: false }
  const kid = addKid(newStep(state, 10))
  enterStage(newStep(state, 20), kid, 'leaving')
  t.strictSame([state.pool.lastSpawnAt, kid.since, kid.isPrimary], [10, 20, false])
  t.throws(() => enterStage(newStep(state, 30), kid, 'up'), InternalError)
})

test('newKid: starts without capabilities, and is not recycled before its first connection', async (t) => {
  const kid = newKid(1, 0, 1, { ...settings, maxConnections: 1 }, 0)
  const flags = Object.entries(kid).filter(([, value]) => value === true)
  t.strictSame(flags, [])
  t.equal(kid.recycleThreshold, 1)
})

test('newState: a new server reports no stop, overload or failure', async (t) => {
  const { shutdown, overload, pool, hasUnits, isNewestFirst } = stateWith()
  const flags = { ...shutdown, ...overload, ...pool, ...pool.finished, hasUnits, isNewestFirst }
  t.strictSame(
    Object.entries(flags).filter(([, value]) => value === true),
    [['hadFreeSlot', true]],
  )
})

test("orders: a serving kid's state timestamp is reset when it gets an order, and when that is late", async (t) => {
  for (const [stage, expected] of [
    ['up', [10, 20]],
    ['leaving', [0, 0]],
  ] as const) {
    const [state, kid] = [stateWith(), kidWith({ stage })]
    sendAcceptOrder(newStep(state, 10), kid, 0, 1)
    const orderedAt = kid.since
    markOrderLate(state, kid, kid.order as Order, 20)
    t.strictSame([orderedAt, kid.since], expected, stage)
    t.equal(state.counters.standing, 0)
  }
})

test('orders: the accept timeout of a full kid starts at once, unless the order waits for a slot', async (t) => {
  for (const [kind, canOvercommit, startsAt, unanswered] of [
    ['standing', false, never, 1],
    ['standing', true, 10, 1],
    ['queue', false, 10, 4],
  ] as const) {
    const kid = kidWith({ held: 1, canOvercommit })
    sendAcceptOrder(newStep(stateWith(), 10), kid, 0, 4, kind)
    t.strictSame(
      [kid.order?.timeoutStartedAt, countUnansweredByKid(kid)],
      [startsAt, unanswered],
      kind,
    )
    allowEmptyAnswer(kid)
    t.equal(kid.order?.timeoutStartedAt, startsAt)
  }
})

test('orders: an answer to a standing order restarts its timeout, and resets empty-answer counts', async (t) => {
  const state = stateWith({}, { emptyAnswers: [2] })
  const [kid, listener] = [getKid(state, 1), getListener(state, 0)]
  t.strictSame([listener.hasSuspects, listener.findings.hasLateOrder], [false, false])
  listener.hasSuspects = true
  sendAcceptOrder(newStep(state, 10), kid, 0, 4, 'standing')
  consumeStandingOrder(state, kid, kid.order as Order, 1, 20)
  t.strictSame([kid.order?.count, kid.order?.timeoutStartedAt], [3, 20])
  t.strictSame([getKid(state, 2).emptyAnswers, listener.hasSuspects], [[0], false])
})

test("slots: only connections beyond a kid's slots count as excess, and `done` frees them by order", async (t) => {
  const [state, kid] = [stateWith(), kidWith({ slots: 2, fullThreshold: 2, canOvercommit: true })]
  const step = newStep(state, 10)
  const excesses = [1, 2, 1].map((count, seq) => {
    occupySlots(step, kid, seq, count)
    return state.pool.excess
  })
  t.strictSame([excesses, state.traffic.lastAt], [[0, 1, 2], 10])
  freeSlots(step, kid, { type: 'done', seq: 1, count: 2 })
  t.strictSame([kid.activeBatches.map(({ seq }) => seq), kid.lastUsedAt], [[0, 2], 0], 'still full')
  sendAcceptOrder(step, kid, 0, 1)
  freeSlots(step, kid, { type: 'done', seq: 2, count: 1 })
  t.equal(kid.lastUsedAt, 0, 'an ordered kid is not idle')
})

test('fault budget: records the first kid spawned after a backoff, which is all that a reset keeps', async (t) => {
  const faults = newMisbehaviorBudget()
  const firstNewKids = [1, 2, 3, 4, 5, 6].map((kid) => {
    recordMisbehavior(faults, kid, 0)
    return faults.firstNewKid
  })
  t.strictSame(firstNewKids, [0, 0, 0, 0, 5, 5])
  resetBudget(faults)
  t.strictSame(faults, { ...newRestartBudget(), firstNewKid: 5 })
})

test('listener backoff: doubles from attempt to attempt, until a kid accepts', async (t) => {
  const state = stateWith()
  const listener = getListener(state, 0)
  const delays = [false, false, false, true].map((hasRecovered) => {
    beginAcceptAttempt(listener, hasRecovered)
    scheduleAcceptRetry(newStep(state, 0), listener)
    return listener.retryAt
  })
  t.strictSame(delays, [1, 2, 4, 1])
})

test('extendDeadlinesForCpuWait: does not extend a deadline again for a pause that was already credited', async (t) => {
  const [state, kid] = [stateWith(), kidWith({ deadline: 1_000 })]
  postponeDeadlines(state, kid, 30, 100)
  extendDeadlinesForCpuWait(state, kid, 50, 100)
  t.equal(kid.deadline, 1_050)
})

test('freezePool: removes the recycling limits of all kids, and changes maxConnections to recycled', async (t) => {
  const limits = { expiresAt: 1, recycleThreshold: 9, connectionLimit: 10 }
  const state = stateWith(limits, { ...limits, replaceReason: 'maxConnections' })
  freezePool(newStep(state, 0))
  const kids = [...state.kids.values()]
  t.strictSame(
    kids.map(({ replaceReason }) => replaceReason),
    ['', 'recycled'],
  )
  for (const name of Object.keys(limits)) t.equal(Reflect.get(getKid(state, 1), name), never, name)
})

test("canary: runs with the new settings, and is preferred until it has had an old kid's share", async (t) => {
  const ownSettings = { ...settings, slots: 9 }
  const idlePrimary = { workerOf: 9, servedListeners: new Set<number>() }
  for (const oldKids of [[], [{}], [{}, { stage: 'leaving' }, idlePrimary]] as const) {
    const state = stateWith({ generation: 2 }, ...oldKids)
    const canary = setCanary(state, 1, { settings: ownSettings })
    t.equal(settingsForKid(state, getKid(state, 1)), ownSettings)
    t.equal(settingsForKid(state, kidWith()), settings)
    canary.old.requests = 4
    const results = [2, 6].map((requests) => {
      canary.candidate.requests = requests
      updateTrafficShare(newStep(state, 0), canary)
      return canary.needsMoreTraffic
    })
    t.strictSame(results, [true, false])
  }
})

test('unitReadyTime: counts from the last listen or load, and waits longer for a missing old port', async (t) => {
  const rules = {
    hasClients: true,
    awaitsReadyMessage: false,
    isTrialRun: false,
    oldParentWorkerCount: 0,
  }
  const starting = { stage: 'pending', readySlots: 1, deadline: never } as const
  const serving = { ...starting, workerOf: 1, servedListeners: new Set([0]) }
  const elsewhere = { ...serving, servedListeners: new Set([1]) }
  const oldUnit = {
    unit: { ...newClusterUnit(rules, 0), startupMs: 7 },
    servedListeners: new Set([0]),
  }
  const cases: [string, Parameters<typeof stateWith>, number, deadline?: number][] = [
    ['all listen', [serving], 130],
    ['a close deadline', [serving], 50, 100],
    ['a worker still loads', [serving, { ...serving, readySlots: 0 }], 10_000],
    ['an old port is missing', [elsewhere, oldUnit], 10_007],
    ['a port of a draining kid is missing', [elsewhere, { ...oldUnit, stage: 'leaving' }], 130],
  ]
  for (const [title, others, expected, deadline = never] of cases) {
    const unit = { ...newClusterUnit(rules, 0), loadedAt: 30 }
    const state = stateWith({ ...starting, unit, deadline, servedListeners: new Set() }, ...others)
    t.equal(unitReadyTime(state, getKid(state, 1), unit), expected, title)
  }
})
