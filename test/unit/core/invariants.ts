/**
 * The invariants of the core's state and of every step. Each check returns a list of violations.
 */

import { isDeepStrictEqual } from 'node:util'
import type { Effect, Event } from '../../../src/core/events.js'
import { compensateForSuspend } from '../../../src/core/kids/deadline-clock.js'
import { isFull, isWithheldFromOrders, type Kid } from '../../../src/core/kids/kid-record.js'
import { getKidState, isExiting, isIdle, type KidState } from '../../../src/core/kids/kid-states.js'
import { isPoolMember } from '../../../src/core/kids/pool-indexes.js'
import { takePoolSnapshot } from '../../../src/core/pool-snapshot.js'
import { rolloutChangingPool } from '../../../src/core/rollout/rollout-record.js'
import { needsBacklogLength, type State } from '../../../src/core/state.js'
import { cloneState } from './clone.js'
import { drainTermsViolations } from './drain-terms-invariants.js'
import { keepAliveViolations } from './keep-alive-invariants.js'
import { predrainViolations } from './predrain-invariants.js'
import { isAllowedStatus } from './protocol-oracle.js'
import { recyclingViolations } from './recycling-invariants.js'

const never = Number.POSITIVE_INFINITY
/** A lazily built message, because an exploration runs a million checks. */
type LazyMessage = () => string

/** The invariants that a state violates. */
export function stateViolations(state: State): string[] {
  const violations: string[] = []
  const expect = (holds: boolean, message: LazyMessage) => {
    if (!holds) violations.push(message())
  }
  const { counters, listeners, settings } = state
  const { orders } = takePoolSnapshot(state)
  const indexes = new Set<number>()
  let heldCount = 0
  for (const [number, kid] of state.kids) {
    if (isPoolMember(kid)) indexes.add(kid.index)
    heldCount += kid.held + kid.parked + kid.detached
    expect(kid.number === number, () => `kid ${number} is stored under its own number`)
    for (const message of kidViolations(kid)) violations.push(`kid ${number} ${message}`)
  }
  expect(indexes.size === countPoolMembers(state), () => 'no two pool members share an index')
  const { accepted, done, cut, skipped, lost, lostIdle } = counters
  expect(
    accepted === done + cut + skipped + heldCount + lost,
    () => 'accepted = done + cut + skipped + held + lost',
  )
  expect(lostIdle <= lost, () => 'lostIdle is a part of lost')
  expect(
    counters.spawns - counters.deaths === state.kids.size,
    () => 'spawns - deaths = number of kids',
  )
  const isClosed = state.phase === 'leaving' || state.phase === 'stopped'
  listeners.forEach((listener, number) => {
    const inFlight = orders[number]?.openOrderCount ?? never
    expect(
      inFlight <= settings.maxOrders,
      () => `listener ${number} has at most maxOrders open orders`,
    )
    expect(
      !(listener.watched && inFlight > 0),
      () => `watched listener ${number} has no open order`,
    )
    expect(
      !listener.watched || state.phase === 'running',
      () => `${number} is watched only when running`,
    )
    expect(
      // A program may close its listener earlier.
      listener.open === !isClosed || (!listener.open && settings.appsCallListen),
      () => `listener ${number} is open until the kids are drained`,
    )
  })
  expect(state.phase !== 'stopped' || state.kids.size === 0, () => 'a stopped server has no kids')
  return violations
}

/** The invariants that a kid's record violates. */
export function kidViolations(kid: Kid): string[] {
  const violations: string[] = []
  const expect = (holds: boolean, message: LazyMessage) => {
    if (!holds) violations.push(message())
  }
  const { activeBatches, order, slots, stage, canOvercommit } = kid
  const sum = activeBatches.reduce((total, hold) => total + hold.count, 0)
  expect(kid.held === sum, () => 'holds the sum of its holds')
  expect(
    activeBatches.every(({ count }) => count > 0),
    () => 'has no empty hold',
  )
  // The open order is not included, because parked connections may resume while it is in transit.
  expect(canOvercommit || kid.held <= slots, () => 'has slots for what it holds')
  expect(kid.waiting <= kid.parked, () => 'has requests waiting of parked connections only')
  expect(
    order === undefined ||
      order.isEmptyAnswerExcused ||
      order.isForRequestQueue ||
      canOvercommit ||
      kid.held < slots,
    () => 'is excused for an order that finds it full',
  )
  expect(
    kid.acceptedCount + (order?.isForRequestQueue === false ? order.count : 0) <=
      kid.connectionLimit,
    () => 'is never ordered more than it may take',
  )
  expect((stage === 'pending') <= (slots === 0), () => 'is pending until it reports its slots')
  if (order?.isStanding) {
    expect(order.isEmptyAnswerExcused && !order.isLate, () => 'is excused for its standing order')
    expect(
      (order.timeoutStartedAt === never) === (isFull(kid) && !canOvercommit),
      () => 'has time to answer a standing order from when a slot is free',
    )
  }
  return violations
}

/** The number of pool members: kids that are neither exiting nor marked for replacement. */
export function countPoolMembers(state: State): number {
  return [...state.kids.values()].filter(isPoolMember).length
}

/** The earliest deadline, computed independently of the core. */
function earliestDeadline(state: State, now: number): number {
  const { settings } = state
  const deadlines: number[] = []
  for (const kid of state.kids.values()) {
    if (kid.stage === 'killed') continue
    deadlines.push(kid.deadline)
    if (kid.inspectedAt !== undefined) continue
    if (kid.order !== undefined) {
      deadlines.push(kid.order.dueAt)
      const { isLate, isStanding } = kid.order
      if (!isLate && !isStanding) deadlines.push(kid.order.timeoutStartedAt + settings.lateAfter)
    }
    for (const hold of kid.activeBatches) deadlines.push(hold.dueAt)
  }
  const addIfFuture = (at: number) => deadlines.push(at > now ? at : never)
  for (const listener of state.listeners) {
    // No kid accepts while the server is parked.
    if (!listener.open || state.phase === 'parked') continue
    addIfFuture(listener.backoffUntil)
    addIfFuture(listener.retryAt)
  }
  if (state.phase === 'running') {
    const { reportedSince, beganAt, hadFreeSlot, lastSeenAt } = state.overload
    if (beganAt !== undefined && reportedSince === undefined) addIfFuture(beganAt + 100)
    if (beganAt === undefined && reportedSince !== undefined && hadFreeSlot)
      addIfFuture(lastSeenAt + 1_000)
  }
  if (state.phase === 'draining') deadlines.push(state.shutdown.stopBy)
  return Math.min(never, ...deadlines)
}

/** The invariants that a step from `before` to `after` violates. */
export function stepViolations(
  before: State,
  event: Event,
  now: number,
  effects: readonly Effect[],
  after: State,
): string[] {
  const violations: string[] = []
  const expect = (holds: boolean, message: LazyMessage) => {
    if (!holds) violations.push(message())
  }
  // Programs fork their workers when they like.
  const spawnCount =
    event.type === 'fork' ? 0 : effects.filter(({ type }) => type === 'spawn').length
  const maySpawn = event.type === 'turn' || event.type === 'run'
  expect(spawnCount <= (maySpawn ? 1 : 0), () => 'at most one spawn, and in a turn or for a run')
  const hasBacklog = event.type === 'turn' && event.backlogLengths.some((length) => length > 0)
  expect(
    spawnCount === 0 || before.phase === 'running' || (after.phase === 'draining' && hasBacklog),
    () => 'a stop spawns only for its backlog',
  )
  // A pool that was shrunk may be too large for a while, but it never grows beyond maxKids.
  const isCanarySpawned = effects.some(
    (effect) => effect.type === 'spawn' && after.kids.get(effect.kid)?.isCanary,
  )
  expect(
    spawnCount === 0 || isCanarySpawned || countPoolMembers(after) <= after.settings.maxKids,
    () => 'no spawn beyond maxKids',
  )
  const reload = rolloutChangingPool(after)
  if (spawnCount > 0 && reload !== undefined) {
    const { memberCounts, stayingCount } = takePoolSnapshot(after)
    expect(
      memberCounts.startingCount <= reload.maxStartingKids ||
        stayingCount <= after.settings.maxKids,
      () => 'a reload starts no more kids at once than it may',
    )
  }
  if (after.settings.reloadStep === 'all') violations.push(...switchoverViolations(effects, after))
  if (after.settings.reloadStep === 0)
    violations.push(...inPlaceViolations(before, event, effects, after))
  if (event.type === 'turn' && before.phase === 'running' && after.phase === 'running') {
    const poolGrowth = countPoolMembers(after) - countPoolMembers(before)
    expect(poolGrowth <= spawnCount, () => 'the pool grows by spawns only')
  }
  if (effects.some(({ type }) => type === 'reloaded')) {
    const oldKids = [...after.kids.values()].filter(
      (kid) => kid.generation !== after.generations.current && !isExiting(kid),
    )
    // The run of a scheduled job goes on to its end.
    const maxOldKids = after.settings.isScheduled ? 1 : 0
    expect(oldKids.length <= maxOldKids, () => 'a reload that has succeeded leaves no older kid')
    expect(after.phase === 'running', () => 'a reload succeeds only while the server runs')
  }
  const ordered = new Set<number>()
  for (const effect of effects) {
    if (effect.type === 'order' && effect.forQueue) {
      const queuedCounts = [...after.kids.values()].map(
        ({ queued, order }) => queued + (order?.isForRequestQueue ? order.count : 0),
      )
      expect(after.isNewestFirst, () => 'orders for queues go out only while clients give up')
      expect(before.kids.get(effect.kid)?.order === undefined, () => 'a kid has one order')
      expect(
        queuedCounts.reduce((sum, count) => sum + count) <= after.settings.backlog,
        () => 'all queues together stay within the backlog',
      )
    } else if (effect.type === 'order') {
      const { isStanding } = effect
      expect(event.type === 'turn', () => 'orders go out in a turn')
      const previousState = stateOfKid(before, effect.kid)
      const kid = after.kids.get(effect.kid)
      const isOvercommitting = kid?.canOvercommit === true && previousState === 'busy'
      // A switchover brings ready kids up and orders them in the same turn.
      const isSwitched =
        (before.kids.get(effect.kid)?.readySlots ?? 0) > 0 && previousState === 'pending'
      expect(
        previousState === 'idle' ||
          isSwitched ||
          isOvercommitting ||
          (isStanding && previousState === 'busy'),
        () => `kid ${effect.kid} was ${previousState}`,
      )
      expect(
        !isOvercommitting || ![...after.kids.values()].some(isAvailable),
        () => 'a kid stretches while no kid is idle',
      )
      // A standing order is for the next free slots, so it may be for more connections than slots.
      const freeSlots = isOvercommitting ? 1 : (kid?.slots ?? 0) - (kid?.held ?? 0)
      const maxStandingCount = after.settings.runsHandler && kid?.slots === 1 ? 64 : 8
      const maxCount = isStanding ? Math.max(maxStandingCount, kid?.slots ?? 0) : freeSlots
      expect(effect.count <= maxCount, () => `kid ${effect.kid} has slots for what it is ordered`)
      if (isStanding) violations.push(...standingOrderViolations(after, effect.kid, previousState))
      expect(!ordered.has(effect.kid), () => `kid ${effect.kid} got one order`)
      ordered.add(effect.kid)
      expect(
        !before.listeners[effect.listener]?.watched,
        () => 'no order while the poller is asked',
      )
    }
    if (effect.type === 'kill') {
      expect(stateOfKid(before, effect.kid) !== 'killed', () => `kid ${effect.kid} is killed once`)
      expect(stateOfKid(after, effect.kid) === 'killed', () => `kid ${effect.kid} is killed`)
    }
  }
  if (event.type === 'turn')
    violations.push(...turnViolations(before, event.backlogLengths, now, effects, after))
  if (event.type === 'turn') violations.push(...retirementViolations(before, effects, after))
  violations.push(...movedClientsViolations(before, effects, after))
  violations.push(...recyclingViolations(before, effects, after))
  violations.push(...drainTermsViolations(before, event, effects, after))
  violations.push(...predrainViolations(before, event, now, effects, after))
  violations.push(...keepAliveViolations(before, event, now, effects, after))
  if (event.type === 'status') violations.push(...statusViolations(before, event, effects, after))
  return violations
}

/** Checks that a pool within its limit disconnects nobody when it shrinks. */
function retirementViolations(before: State, effects: readonly Effect[], after: State): string[] {
  if (countPoolMembers(before) > after.settings.maxKids) return []
  return effects.flatMap((effect) => {
    const isDrained = effect.type === 'leaving' && effect.reason === 'retire'
    if (!isDrained && effect.type !== 'retire') return []
    const kid = after.kids.get(effect.kid) as Kid
    // A kid that is recycled is asked too, and its detached connections do not keep it.
    if (kid.lastJob !== undefined) return []
    const { held, detached, waiting, parked, order, hasSessions } = kid
    // Only the kid can tell what its parked connections are.
    const clientCount = held + detached + (isDrained ? parked : waiting) + (order?.count ?? 0)
    return clientCount > 0 || hasSessions ? [`kid ${effect.kid} is retired with clients`] : []
  })
}

/** Checks that a check which moves clients keeps the old release, and adds no new code to it. */
function movedClientsViolations(before: State, effects: readonly Effect[], after: State): string[] {
  const violations: string[] = []
  const [earlierMove, move] = [before, after].map(({ rollout }) => rollout?.canary?.move)
  const isRejected = effects.some(({ type }) => type === 'canaryFailed')
  if (move === undefined && !isRejected) return violations
  const oldKids = [...after.kids.values()].filter((kid) => isPoolMember(kid) && kid.stage === 'up')
  const hasPoolSpawn = effects.some(
    (effect) => effect.type === 'spawn' && !after.kids.get(effect.kid)?.isCanary,
  )
  if (hasPoolSpawn && (isRejected || !oldKids.every(isFull)))
    violations.push('no kid joins the pool before it can be frozen')
  if (move !== undefined && earlierMove === undefined && oldKids.length === 0)
    violations.push('a check never drains the last old kid')
  if (move !== undefined && earlierMove !== undefined && move.kid !== earlierMove.kid)
    violations.push('a check drains only one kid')
  return violations
}

/** Checks that two releases never serve at the same time (`reloadStep: 'all'`). */
function switchoverViolations(effects: readonly Effect[], after: State): string[] {
  const { current } = after.generations
  const orderedKids = effects.flatMap((effect) => (effect.type === 'order' ? [effect.kid] : []))
  const generations = orderedKids.map((kid) => after.kids.get(kid)?.generation ?? current)
  const isMixed = new Set(generations).size > 1
  // With no old kid alive, the old release cannot be served anyway.
  const isEarly = rolloutChangingPool(after)?.phase === 'starting' && generations.includes(current)
  return isMixed || isEarly ? ['clients go to one release'] : []
}

/** Checks that no kid runs at the same time as its successor (`reloadStep: 0`). */
function inPlaceViolations(
  before: State,
  event: Event,
  effects: readonly Effect[],
  after: State,
): string[] {
  const violations: string[] = []
  const processCount = after.kids.size
  const hasSpawn = event.type !== 'fork' && effects.some(({ type }) => type === 'spawn')
  if (hasSpawn && processCount > after.settings.maxKids) {
    violations.push('a kid has its successor beside it')
  }
  const leavingCount = effects.filter(({ type }) => type === 'leaving').length
  const wasLeaving = [...before.kids.values()].some(isExiting)
  // Other pools may drain surplus kids, which get no successor.
  const isFixed =
    after.settings.minKids >= Math.max(countPoolMembers(before), countPoolMembers(after))
  if (isFixed && event.type === 'turn' && leavingCount > (wasLeaving ? 0 : 1)) {
    violations.push('kids are replaced one at a time')
  }
  return violations
}

function isAvailable(kid: Kid): boolean {
  return isIdle(kid) && !isWithheldFromOrders(kid)
}

function stateOfKid({ kids }: State, number: number): KidState | undefined {
  const kid = kids.get(number)
  return kid && getKidState(kid)
}

/** Checks a standing order that was given in a turn. */
function standingOrderViolations(
  { phase, settings, kids }: State,
  number: number,
  before: KidState | undefined,
): string[] {
  const violations: string[] = []
  const expect = (holds: boolean, message: LazyMessage) => {
    if (!holds) violations.push(message())
  }
  const kid = kids.get(number)
  expect(phase === 'running', () => 'a standing order is given while the server runs')
  expect(
    before === 'idle' || ![...kids.values()].some(isAvailable),
    () => 'a busy kid gets a standing order while no kid is idle',
  )
  expect(kid?.supportsStandingOrders === true, () => `kid ${number} takes standing orders`)
  expect(kid?.waiting === 0, () => `no request waits in kid ${number}`)
  const isClassic = settings.maxOrders === 1
  const canShed = settings.overload === 'abrupt' || settings.shedAfter !== never
  expect(settings.standingOrders === 'on', () => 'standing orders are on')
  expect(!isClassic && !canShed, () => 'no standing orders in the classic round, nor with shedding')
  return violations
}

function turnViolations(
  before: State,
  depths: readonly number[],
  now: number,
  effects: readonly Effect[],
  after: State,
): string[] {
  const violations: string[] = []
  const { idleCount, orders } = takePoolSnapshot(after)
  if (after.nextTurnAt > earliestDeadline(after, now))
    violations.push('the next turn is too late for what is due')
  after.listeners.forEach((listener, number) => {
    const { openOrderCount, reservedConnections, standingConnections } = orders[number] ?? {
      openOrderCount: 0,
      reservedConnections: 0,
      standingConnections: 0,
    }
    const previousListener = before.listeners[number]
    const depth = depths[number] ?? 0
    const sentOrders = effects.filter(
      (effect) =>
        effect.type === 'order' &&
        effect.listener === number &&
        (!effect.isStanding || after.kids.get(effect.kid)?.order?.isStanding === false),
    )
    const hasLateOrder = [...after.kids.values()].some(
      ({ number: kid, order }) =>
        order?.listener === number && order.isLate && before.kids.get(kid)?.order?.isLate === false,
    )
    const isDue = previousListener?.findings.hasLateOrder === true || hasLateOrder
    if (sentOrders.length > 0 && !isDue && reservedConnections > depth && !after.isNewestFirst) {
      violations.push(`listener ${number} has promised ${reservedConnections} of ${depth}`)
    }
    const hasStandingOrder = effects.some(
      (effect) => effect.type === 'order' && effect.listener === number && effect.isStanding,
    )
    // A long order is also for connections that have yet to arrive.
    const hasLongOrder =
      after.settings.runsHandler &&
      effects.some((effect) => effect.type === 'order' && effect.count === 64)
    if (hasStandingOrder && !hasLongOrder && reservedConnections + standingConnections > depth) {
      violations.push(`listener ${number} has more standing orders than connections`)
    }
    const isWatched = effects.some(
      (effect) => effect.type === 'watch' && effect.listener === number,
    )
    if (isWatched && depth !== 0) violations.push(`listener ${number} is watched and not dry`)
    // No starvation: waiting connections are ordered if a kid is idle and the listener is not
    // backing off.
    const hasWaiting = Math.min(depth, listener.remainingToAccept) > 0
    const wasPolled =
      previousListener !== undefined &&
      needsBacklogLength(before, number, now) &&
      now >= previousListener.backoffUntil
    const isBackingOff = listener.retryAt > now && listener.retryAt !== never
    const awaitsNewKid = [...after.kids.values()].some(
      (kid) => kid.isCanary && kid.order !== undefined && after.rollout?.canary?.move !== undefined,
    )
    if (
      hasWaiting &&
      !awaitsNewKid &&
      wasPolled &&
      listener.open &&
      idleCount > 0 &&
      openOrderCount === 0 &&
      !isBackingOff &&
      !after.isNewestFirst
    ) {
      violations.push(`listener ${number} starves while a kid is idle`)
    }
  })
  return violations
}

/**
 * Checks that an invalid status only kills its kid, and that a killed kid's status changes nothing.
 */
function statusViolations(
  before: State,
  { kid: number, status }: Extract<Event, { type: 'status' }>,
  effects: readonly Effect[],
  after: State,
): string[] {
  const kid = before.kids.get(number)
  if (kid === undefined) return [`kid ${number} is not in the table`]
  const expected = cloneState(before)
  // Every step advances the clock and may detect a suspension, whatever the status is.
  compensateForSuspend(expected, after.lastStepAt)
  expected.lastStepAt = after.lastStepAt
  if (kid.stage === 'killed') {
    const isUnchanged = effects.length === 0 && isDeepStrictEqual(expected, after)
    return isUnchanged ? [] : [`killed kid ${number} was listened to`]
  }
  if (isAllowedStatus(kid, status)) return []
  const deadKid = expected.kids.get(number)
  if (deadKid !== undefined) {
    deadKid.stage = 'killed'
    deadKid.deadline = never
    deadKid.killReason = 'protocol'
    deadKid.since = after.kids.get(number)?.since ?? deadKid.since
    expected.counters.kills.protocol = (expected.counters.kills.protocol ?? 0) + 1
  }
  const isOnlyKill = effects.length === 1 && effects[0]?.type === 'kill'
  return isOnlyKill && isDeepStrictEqual(expected, after)
    ? []
    : [`a wrong line of kid ${number} changed more than its life`]
}
