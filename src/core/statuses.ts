/**
 * Handles the status lines from kids. Each line is validated first, so an invalid one changes
 * nothing.
 */

import { MAX_REPORTED_CONNECTIONS, PARKED_SEQ } from '../protocol/limits.js'
import { RETIRING, STOPPED_LISTENING, type Status } from '../protocol/statuses.js'
import { hasBeenUp } from './kids/ending.js'
import {
  countOpenConnections,
  hasSlotsFor,
  isFull,
  type Kid,
  type Order,
} from './kids/kid-record.js'
import { endKidAtConnectionLimit, putOnStandbyIfRecycling } from './kids/last-job.js'
import { onAwaits, onPredrained } from './kids/predrain.js'
import { markForConnectionLimit } from './kids/recycling.js'
import { resetBudget } from './kids/restart-budget.js'
import {
  freeSlots,
  occupySlots,
  removeParkedConnections,
  resumeParkedConnections,
} from './kids/slot-accounting.js'
import { enterStage } from './kids/stages.js'
import { drainKid, killKid, startDrainTimeout } from './kids/termination.js'
import { kidTimeouts } from './kids/timeouts.js'
import { classifyAcceptError, meansEmptyBacklog } from './listeners/accept-errors.js'
import { backOffListener, beginAcceptAttempt } from './listeners/backoff.js'
import { onOverloadStatus } from './listeners/newest-first.js'
import { beginUse, markRecentlyUsed, onFailure } from './orders/failing-kids.js'
import {
  consumeStandingOrder,
  continueAsStandingOrder,
  endOrder,
  recordAcceptLimit,
} from './orders/orders.js'
import { unfreezeIfKidStarted } from './pool/freeze.js'
import { retireKid } from './pool/retirement.js'
import { updateCanaryOnKidUp } from './rollout/canary.js'
import { settingsForKid } from './rollout/canary-kids.js'
import { onSuccessorUp, waitsForWholeGeneration } from './rollout/rollout.js'
import { getListener } from './state.js'
import type { Step } from './step.js'
import { isClusterWorker, primaryOrSelf, workersOf } from './units/members.js'

type StatusOf<Type extends Status['type']> = Status & { type: Type }

/** How a line breaks the protocol, or undefined if it is valid. */
type Violation = string | undefined

/** Handles one status line. Lines from a killed kid are ignored. */
export function onStatus(step: Step, kid: Kid, status: Status): Violation {
  const { state, effects } = step
  if (kid.stage === 'killed') return undefined
  if (status.type === 'idle') return onIdle(step, kid, status)
  if (status.type === 'cleanup') {
    kid.hasShutdownCode = true
    return undefined
  }
  // A kid that is ready, but waits for its generation, has no slots yet.
  if (!hasBeenUp(kid) && !(kid.readySlots > 0 && ['leaving', 'shutdown'].includes(status.type)))
    return `sent ${status.type} before idle`
  switch (status.type) {
    case 'accepted':
    case 'failed':
      return onAnswer(step, kid, status)
    case 'done':
    case 'cut':
    case 'skip':
      return onConnectionsEnded(step, kid, status)
    case 'park':
      return onParked(step, kid, status)
    case 'resume':
      return resumeParkedConnections(step, kid, status)
    case 'waiting':
      return onWaiting(kid, status)
    case 'abandoned':
    case 'overload':
    case 'queues':
    case 'queued':
      return onOverloadStatus(step, kid, status)
    case 'adopted':
      state.counters.accepted += status.count
      kid.parked += status.count
      return undefined
    case 'sessions':
      kid.hasSessions = status.isInUse
      kid.lastSessionAt = status.isInUse ? step.now : Number.NEGATIVE_INFINITY
      return undefined
    case 'failure':
      onFailure(state, kid)
      return undefined
    case 'label':
      return onLabel(kid, status)
    case 'detach':
      return onDetach(step, kid, status)
    case 'ended':
      return onDetachedEnded(step, kid, status)
    case 'detached':
    case 'client':
      return onReportEntry(step, kid, status)
    case 'awaits':
      onAwaits(step, kid, status.text)
      return undefined
    case 'predrained':
      onPredrained(step, kid)
      return undefined
    case 'reported':
      return onReportEnd(step, kid, status)
    case 'pong':
      return kid.supportsPing && kid.ping !== undefined ? undefined : 'sent pong without a ping'
    case 'leaving':
      return onLeaving(step, kid, status)
    case 'shutdown':
      effects.push({ type: 'shutdownAsked', kid: kid.number, graceful: status.graceful })
      return undefined
    default:
      return status satisfies never
  }
}

function onIdle(step: Step, kid: Kid, status: StatusOf<'idle'>): Violation {
  if (hasBeenUp(kid) || kid.readySlots > 0) return 'sent idle twice'
  kid.supportsStandingOrders = status.next === true
  kid.reportsClients = status.clients === true
  kid.supportsPing = status.pings === true
  kid.canOvercommit = status.more === true
  kid.startupMs = step.now - kid.spawnedAt
  markKidUp(step, kid, status.slots)
  return undefined
}

function onAnswer(step: Step, kid: Kid, status: StatusOf<'accepted' | 'failed'>): Violation {
  const order = kid.order
  if (order === undefined) return `answered order ${status.seq}, but no order is open`
  const violation = validateAnswer(kid, order, status)
  if (violation !== undefined) return violation
  onOrderAnswered(
    step,
    kid,
    order,
    status.count,
    status.type === 'failed' ? status.code : undefined,
  )
  if (status.count > 0 && kid.acceptedCount >= kid.recycleThreshold) {
    markForConnectionLimit(kid)
    if (kid.acceptedCount >= kid.connectionLimit && kid.stage !== 'leaving')
      endKidAtConnectionLimit(step, kid)
  }
  if (status.type === 'failed') onAcceptFailed(step, kid, order, status.code)
  return undefined
}

function validateAnswer(
  kid: Kid,
  order: Order,
  { seq, count }: StatusOf<'accepted' | 'failed'>,
): Violation {
  if (order.seq !== seq) return `answered order ${seq} instead of ${order.seq}`
  if (count > order.count) return `reported ${count} accepted, but the order was for ${order.count}`
  if (!order.isForRequestQueue && !hasSlotsFor(kid, count))
    return `reported ${count} accepted with ${kid.held} of ${kid.slots} slots in use`
  return undefined
}

function onConnectionsEnded(
  step: Step,
  kid: Kid,
  status: StatusOf<'done' | 'cut' | 'skip'>,
): Violation {
  const isParked = status.seq === PARKED_SEQ
  const violation = isParked ? removeParkedConnections(kid, status) : freeSlots(step, kid, status)
  if (violation !== undefined) return violation
  if (status.type === 'done') {
    kid.served += status.count
    step.state.counters.done += status.count
  } else if (status.type === 'cut') step.state.counters.cut += status.count
  else step.state.counters.skipped += status.count
  step.effects.push({ type: status.type, kid: kid.number, count: status.count })
  return undefined
}

function onParked(step: Step, kid: Kid, status: StatusOf<'park'>): Violation {
  const violation = freeSlots(step, kid, status)
  if (violation === undefined) kid.parked += status.count
  return violation
}

function onWaiting(kid: Kid, status: StatusOf<'waiting'>): Violation {
  if (status.count > kid.parked) {
    return `reported ${status.count} waiting requests, but has only ${kid.parked} parked connections`
  }
  kid.waiting = status.count
  return undefined
}

function onLabel(kid: Kid, status: StatusOf<'label'>): Violation {
  const hold = kid.activeBatches.find(({ seq }) => seq === status.seq)
  if (hold === undefined)
    return `sent a label for order ${status.seq}, but holds no connection from it`
  hold.label = status.text
  return undefined
}

function onDetach(step: Step, kid: Kid, status: StatusOf<'detach'>): Violation {
  const violation = freeSlots(step, kid, status)
  if (violation !== undefined) return violation
  step.state.counters.detached += status.count
  kid.detached += status.count
  return undefined
}

function onDetachedEnded(step: Step, kid: Kid, status: StatusOf<'ended'>): Violation {
  if (status.count > kid.detached) {
    return `reported ${status.count} ended, but has only ${kid.detached} detached`
  }
  kid.detached -= status.count
  kid.served += status.count
  step.state.counters.done += status.count
  step.effects.push({ type: 'done', kid: kid.number, count: status.count })
  return undefined
}

function onReportEntry(step: Step, kid: Kid, status: StatusOf<'detached' | 'client'>): Violation {
  if (kid.reportInProgress === undefined) return `sent ${status.type} without a report request`
  if (kid.reportInProgress.listedCount === MAX_REPORTED_CONNECTIONS)
    return `listed more than ${MAX_REPORTED_CONNECTIONS} entries in a report`
  kid.reportInProgress.listedCount++
  step.effects.push({ ...status, kid: kid.number })
  return undefined
}

function onReportEnd(step: Step, kid: Kid, status: StatusOf<'reported'>): Violation {
  if (kid.reportInProgress === undefined) return 'sent reported without a report request'
  kid.reportInProgress = undefined
  step.effects.push({ type: 'reported', kid: kid.number, count: status.count })
  return undefined
}

function onLeaving(step: Step, kid: Kid, status: StatusOf<'leaving'>): Violation {
  if (kid.announcedLeaving) return 'sent leaving twice'
  kid.announcedLeaving = true
  if (status.reason === RETIRING && kid.lastJob !== undefined) {
    // The parent may have drained the kid while this answer was in transit.
    if (kid.stage === 'up') drainKid(step, kid, kid.replaceReason)
    return undefined
  }
  if (status.reason === RETIRING && kid.retireSentAt !== undefined) {
    retireKid(step, kid)
    return undefined
  }
  // Not an expected exit: apps send themselves SIGTERM, or close their server, after a
  // fatal error.
  if (status.reason !== 'SIGTERM' && status.reason !== STOPPED_LISTENING) kid.isExitExpected = true
  startDrainTimeout(step, kid)
  step.effects.push({ type: 'leaving', kid: kid.number, reason: status.reason })
  return undefined
}

/** Marks a kid as up. Also called for servers without the protocol, after a fixed delay. */
export function markKidUp(step: Step, kid: Kid, slots: number): void {
  const { state, now, effects } = step
  const leader = primaryOrSelf(state, kid)
  if (leader?.unit !== undefined && leader.stage === 'pending') {
    // A unit comes up as a whole.
    if (isClusterWorker(kid)) leader.unit.loadedAt = now
    if (isClusterWorker(kid) || !leader.unit.hasStarted) {
      kid.readySlots = slots
      return
    }
  }
  if (kid.stage === 'pending' && waitsForWholeGeneration(state, kid)) {
    kid.readySlots = slots
    kid.deadline = Number.POSITIVE_INFINITY
    state.generations.proven = kid.generation
    return
  }
  kid.slots = slots
  const settings = settingsForKid(state, kid)
  kid.fullThreshold = settings.isSequential ? 1 : slots
  kid.timeouts = kidTimeouts(settings, slots, kid.supportsPing)
  // A kid that was sent `leave` before it was up keeps draining.
  if (kid.stage === 'pending') {
    kid.deadline = Number.POSITIVE_INFINITY
    enterStage(step, kid, 'up')
    kid.upAt = now
    markRecentlyUsed(state, kid, now)
    // The start does not count, or a kid could be due for replacement before it has served.
    kid.expiresAt += now - kid.spawnedAt
    state.nextTurnAt = Math.min(state.nextTurnAt, kid.expiresAt)
    putOnStandbyIfRecycling(step, kid)
  }
  for (const worker of workersOf(state, kid)) {
    if (worker.stage === 'pending' && worker.readySlots > 0)
      markKidUp(step, worker, worker.readySlots)
  }
  effects.push({ type: 'up', kid: kid.number })
  if (isClusterWorker(kid)) return
  state.pool.hasEverBeenUp = true
  resetBudget(state.pool.budget)
  unfreezeIfKidStarted(step, kid)
  updateCanaryOnKidUp(step, kid)
  onSuccessorUp(step, kid)
}

/**
 * Handles an exit with code 0 if `autoRestart` is `off` or `always`. A job is up once its module
 * has loaded, so one that calls `process.exit()` while loading has not failed to start.
 */
export function onCleanExit(step: Step, kid: Kid): void {
  const isStarting = kid.stage === 'pending' && !kid.wasAskedToExit
  if (isStarting && !step.state.settings.hasClients) markKidUp(step, kid, 1)
}

/** Handles the answer to an order. `code` is the errno of the last accept(), if known. */
function onOrderAnswered(
  step: Step,
  kid: Kid,
  order: Order,
  count: number,
  code: string | undefined,
): void {
  const { state, now } = step
  const { counters } = state
  const { misbehaviorBudget } = state.pool
  const listener = getListener(state, order.listener)
  if (order.isLate) counters.late++
  if (count > 0) continueAsStandingOrder(order)
  const isPartial = code === undefined && count > 0 && count < order.count
  // A standing order stays open while the kid has more to accept.
  const staysOpen = order.isStanding && isPartial
  recordAcceptLimit(kid, isPartial && !order.isStanding && !order.isForRequestQueue, now)
  if (staysOpen) consumeStandingOrder(state, kid, order, count, now)
  else endOrder(state, kid, order)
  listener.ordersAtOnce = 0
  listener.findings.hasLateOrder = false
  if (count > 0) {
    counters.accepted += count
    listener.accepted += count
    listener.dequeuedCount += count
    listener.remainingToAccept -= count
    // If accept() ran out of a resource after some connections, the shortage is not over.
    beginAcceptAttempt(listener, code === undefined || classifyAcceptError(code) === 'nothing')
    kid.emptyAnswers[order.listener] = 0
    kid.hasAccepted = true
    beginUse(state, kid)
    const leader = primaryOrSelf(state, kid)
    if (leader !== undefined) leader.hasAccepted = true
    if (misbehaviorBudget.backoffMs > 0 && kid.number >= misbehaviorBudget.firstNewKid)
      resetBudget(misbehaviorBudget)
    // Queued connections do not count toward maxConnections, so that no kid is recycled in an
    // overload.
    if (order.isForRequestQueue) kid.parked += count
    else {
      kid.acceptedCount += count
      occupySlots(step, kid, order.seq, count)
    }
  } else if (!order.isStanding || order.standingCount === undefined) {
    // Not for the normal end of a plain order that has gone on as a standing one.
    counters.empty++
    kid.hasShortConnections = false
    // An empty answer is normal if the order was late (another kid was ordered meanwhile), if a
    // late kid took the connection, or if a resumed connection took the kid's last slot.
    if (!order.isLate && !order.isEmptyAnswerExcused && order.seq >= listener.trustedBeforeSeq) {
      kid.emptyAttempt[order.listener] = listener.attempt
      listener.emptyAttempt = listener.attempt
      // The answer says nothing about the backlog if the kid is leaving or expired (it has closed
      // its listeners), a resource was short, or the client aborted.
      const isEmpty = code === undefined || meansEmptyBacklog(code)
      // Queue orders ask for more than is waiting, so one kid often leaves nothing for the next.
      const hasClosedListeners = kid.stage === 'leaving' || kid.lastJob?.isExpired === true
      const isSuspect = isEmpty && !hasClosedListeners && !order.isForRequestQueue
      if (isSuspect) listener.findings.answeredEmpty.push(kid.number)
    }
  }
  kid.connectionsAtEmfile = code === 'EMFILE' ? countOpenConnections(kid) : undefined
  if (kid.stage === 'leaving') return
  kid.hasDeclinedStandingOrder = count === 0 && isFull(kid)
  if (count > 0 && !staysOpen && !isFull(kid)) markRecentlyUsed(state, kid, now)
}

function onAcceptFailed(step: Step, kid: Kid, order: Order, code: string): void {
  const listener = getListener(step.state, order.listener)
  step.state.counters.failed++
  const errorClass = classifyAcceptError(code)
  // If the parent itself has closed the listener, the kid is not at fault.
  if (!listener.open || errorClass === 'nothing') return
  if (errorClass === 'system') backOffListener(step, listener, code)
  else if (errorClass === 'kid') {
    // An overcommitted or queueing kid has many clients that would have to reconnect, so keep it
    // running. The same holds for one whose WebSockets have no limit.
    const mayHaveManyDetached = kid.detached > 0 && step.state.settings.hasNoDetachedLimit
    if (kid.canOvercommit || order.isForRequestQueue || mayHaveManyDetached)
      backOffListener(step, listener, code)
    else drainKid(step, kid, `accept failed with ${code}`)
  } else if (code === 'EINVAL') {
    // accept() also returns EINVAL if another kid has shut the listener down. The next turn reads
    // the backlog to find out.
    listener.findings.gotEinval.push(kid.number)
  } else killKid(step, kid, 'bad listener', `its accept failed with ${code}`)
}
