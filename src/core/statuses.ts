/**
 * Handles the status lines from kids. Each line is validated first, so an invalid one changes
 * nothing.
 */

import { MAX_REPORTED, PARKED_SEQ } from '../protocol/limits.js'
import { STOPPED_LISTENING, type Status } from '../protocol/statuses.js'
import { noteKidUp } from './canary/canary.js'
import { settingsOfKid } from './canary/canary-kids.js'
import { awaitsOthers, takeOver } from './kids/generations.js'
import { canHold, isFull, type Kid, type Order } from './kids/kid-record.js'
import { finishSoon, killKid, tellToLeave } from './kids/leaving.js'
import { forgetParked, freeSlots, holdFor, resumeConnections } from './kids/parking.js'
import { patienceWith } from './kids/patience.js'
import { replaceSoon } from './kids/recycling.js'
import { noteUp } from './kids/restart-budget.js'
import { enter } from './kids/stages.js'
import { classOfAcceptError, saysEmpty } from './listeners/accept-errors.js'
import { onOverloadStatus } from './listeners/newest-first.js'
import { newAttempt, rest } from './listeners/resting.js'
import { endOrder, spendOrder } from './orders/orders.js'
import { listenerOf } from './scoreboard.js'
import type { Step } from './step.js'
import { isWorker, leaderOf, workersOf } from './units/members.js'

/**
 * Handles one status line. Returns the protocol violation, if any. Lines from a killed kid are
 * ignored.
 */
export function onStatus(step: Step, kid: Kid, status: Status): string | undefined {
  const { state, effects } = step
  if (kid.stage === 'killed') return undefined
  const isFirst = kid.slots === 0
  if (status.type === 'idle') {
    if (!isFirst || kid.readySlots > 0) return 'sent idle twice'
    kid.takesStanding = status.next === true
    kid.tellsClients = status.clients === true
    kid.takesPings = status.pings === true
    kid.stretches = status.more === true
    comeUp(step, kid, status.slots)
    return undefined
  }
  const mayEnd = kid.readySlots > 0 && (status.type === 'leaving' || status.type === 'shutdown')
  if (isFirst && !mayEnd) return `sent ${status.type} before idle`
  switch (status.type) {
    case 'accepted':
    case 'failed': {
      const order = kid.order
      if (order === undefined) return `answered order ${status.seq}, but no order is open`
      if (order.seq !== status.seq) return `answered order ${status.seq} instead of ${order.seq}`
      if (status.count > order.count) {
        return `reported ${status.count} accepted, but the order was for ${order.count}`
      }
      if (!order.isForQueue && !canHold(kid, status.count)) {
        return `reported ${status.count} accepted with ${kid.held} of ${kid.slots} slots in use`
      }
      takeAnswer(step, kid, order, status.count, status.type === 'failed' ? status.code : undefined)
      if (status.count > 0 && kid.taken >= kid.successorAt) {
        replaceSoon(kid, 'maxConnections')
        if (kid.taken >= kid.takesAtMost && kid.stage !== 'leaving') {
          tellToLeave(step, kid, kid.outgoing)
        }
      }
      if (status.type === 'failed') takeFailure(step, kid, order, status.code)
      return undefined
    }
    case 'done':
    case 'cut':
    case 'skip': {
      const isParked = status.seq === PARKED_SEQ
      const wrong = isParked ? forgetParked(kid, status) : freeSlots(step, kid, status)
      if (wrong !== undefined) return wrong
      if (status.type === 'done') {
        kid.served += status.count
        state.counters.done += status.count
      } else if (status.type === 'cut') state.counters.cut += status.count
      else state.counters.skipped += status.count
      effects.push({ type: status.type, kid: kid.number, count: status.count })
      return undefined
    }
    case 'park': {
      const wrong = freeSlots(step, kid, status)
      if (wrong === undefined) kid.parked += status.count
      return wrong
    }
    case 'resume':
      return resumeConnections(step, kid, status)
    case 'waiting':
      if (status.count > kid.parked) {
        return `reported ${status.count} waiting requests, but has only ${kid.parked} parked connections`
      }
      kid.waiting = status.count
      return undefined
    case 'abandoned':
    case 'overload':
    case 'queues':
    case 'queued':
      return onOverloadStatus(step, kid, status)
    case 'label': {
      const hold = kid.holds.find(({ seq }) => seq === status.seq)
      if (hold === undefined)
        return `sent a label for order ${status.seq}, but holds no connection from it`
      hold.label = status.text
      return undefined
    }
    case 'detach': {
      const wrong = freeSlots(step, kid, status)
      if (wrong !== undefined) return wrong
      state.counters.detached += status.count
      kid.detached += status.count
      return undefined
    }
    case 'ended':
      if (status.count > kid.detached) {
        return `reported ${status.count} ended, but has only ${kid.detached} detached`
      }
      kid.detached -= status.count
      kid.served += status.count
      state.counters.done += status.count
      effects.push({ type: 'done', kid: kid.number, count: status.count })
      return undefined
    case 'detached':
    case 'client':
      if (kid.reporting === undefined) return `sent ${status.type} without a report request`
      if (kid.reporting.named === MAX_REPORTED)
        return `listed more than ${MAX_REPORTED} entries in a report`
      kid.reporting.named++
      effects.push({ ...status, kid: kid.number })
      return undefined
    case 'reported':
      if (kid.reporting === undefined) return 'sent reported without a report request'
      kid.reporting = undefined
      effects.push({ type: 'reported', kid: kid.number, count: status.count })
      return undefined
    case 'pong':
      return kid.takesPings && kid.ping !== undefined ? undefined : 'sent pong without a ping'
    case 'leaving':
      if (kid.saidLeaving) return 'sent leaving twice'
      kid.saidLeaving = true
      // Not an expected exit: programs send themselves SIGTERM, or close their server, after a
      // fatal error.
      if (status.reason !== 'SIGTERM' && status.reason !== STOPPED_LISTENING) kid.isDismissed = true
      finishSoon(step, kid)
      effects.push({ type: 'leaving', kid: kid.number, reason: status.reason })
      return undefined
    case 'shutdown':
      effects.push({ type: 'shutdownAsked', kid: kid.number, graceful: status.graceful })
      return undefined
    default:
      return status satisfies never
  }
}

/** Marks a kid as up. Also called for servers without the protocol, after a fixed delay. */
export function comeUp(step: Step, kid: Kid, slots: number): void {
  const { state, now, effects } = step
  const leader = leaderOf(state, kid)
  if (leader?.unit !== undefined && leader.stage === 'pending') {
    // A unit comes up as a whole.
    if (isWorker(kid)) leader.unit.loadedAt = now
    if (isWorker(kid) || !leader.unit.hasStarted) {
      kid.readySlots = slots
      return
    }
  }
  if (kid.stage === 'pending' && awaitsOthers(state, kid)) {
    kid.readySlots = slots
    kid.deadline = Number.POSITIVE_INFINITY
    state.generations.proven = kid.generation
    return
  }
  kid.slots = slots
  const settings = settingsOfKid(state, kid)
  kid.fullAt = settings.inTurn ? 1 : slots
  kid.patience = patienceWith(settings, slots, kid.takesPings)
  // A kid that was sent `leave` before it was up keeps draining.
  if (kid.stage === 'pending') {
    kid.deadline = Number.POSITIVE_INFINITY
    enter(step, kid, 'up')
    kid.upAt = now
    kid.lastIdle = ++state.numbers.lastIdle
  }
  for (const worker of workersOf(state, kid)) {
    if (worker.stage === 'pending' && worker.readySlots > 0) comeUp(step, worker, worker.readySlots)
  }
  effects.push({ type: 'up', kid: kid.number })
  if (isWorker(kid)) return
  state.pool.everUp = true
  noteUp(state.pool.budget)
  noteKidUp(step, kid)
  takeOver(step, kid)
}

/** Handles the answer to an order. `code` is the errno of the last accept(), if known. */
function takeAnswer(
  step: Step,
  kid: Kid,
  order: Order,
  count: number,
  code: string | undefined,
): void {
  const { state, now } = step
  const { counters } = state
  const { faults } = state.pool
  const listener = listenerOf(state, order.listener)
  // A standing order stays open while the kid has more to accept.
  const lasts = order.isStanding && code === undefined && count > 0 && count < order.count
  if (lasts) spendOrder(state, kid, order, count, now)
  else endOrder(state, kid, order)
  listener.ordersAtOnce = 0
  listener.findings.lapsed = false
  if (order.late) counters.late++
  if (count > 0) {
    counters.accepted += count
    listener.accepted += count
    listener.taken += count
    listener.toServe -= count
    // If accept() ran out of a resource after some connections, the shortage is not over.
    newAttempt(listener, code === undefined || classOfAcceptError(code) === 'nothing')
    kid.emptyAnswers[order.listener] = 0
    kid.atFault = false
    const leader = leaderOf(state, kid)
    if (leader !== undefined) leader.atFault = false
    if (faults.rest > 0 && kid.number >= faults.newFrom) noteUp(faults)
    // Queued connections do not count toward maxConnections, so that no kid is recycled in an
    // overload.
    if (order.isForQueue) kid.parked += count
    else {
      kid.taken += count
      holdFor(step, kid, order.seq, count)
    }
  } else {
    counters.empty++
    kid.isQuick = false
    // An empty answer is normal if the order was late (another kid was ordered meanwhile), if a
    // late kid took the connection, or if a resumed connection took the kid's last slot.
    if (!order.late && !order.excused && order.seq >= listener.trustedBefore) {
      kid.emptyAttempt[order.listener] = listener.attempt
      // The answer says nothing about the backlog if the kid is leaving (it has closed its
      // listeners), a resource was short, or the client aborted.
      const isEmpty = code === undefined || saysEmpty(code)
      // Queue orders ask for more than is waiting, so one kid often leaves nothing for the next.
      const isSuspect = isEmpty && kid.stage !== 'leaving' && !order.isForQueue
      if (isSuspect) listener.findings.emptied.push(kid.number)
    }
  }
  if (kid.stage === 'leaving') return
  kid.hasDeclined = count === 0 && isFull(kid)
  if (count > 0 && !lasts && !isFull(kid)) kid.lastIdle = ++state.numbers.lastIdle
}

function takeFailure(step: Step, kid: Kid, order: Order, code: string): void {
  const listener = listenerOf(step.state, order.listener)
  step.state.counters.failed++
  const concerned = classOfAcceptError(code)
  // If the parent itself has closed the listener, the kid is not at fault.
  if (!listener.open || concerned === 'nothing') return
  if (concerned === 'system') rest(step, listener, code)
  else if (concerned === 'kid') {
    // An overcommitted or queueing kid has many clients that would have to reconnect, so keep it
    // running.
    if (kid.stretches || order.isForQueue) rest(step, listener, code)
    else tellToLeave(step, kid, `accept failed with ${code}`)
  } else if (code === 'EINVAL') {
    // accept() also returns EINVAL if another kid has shut the listener down. The next turn reads
    // the backlog to find out.
    listener.findings.accused.push(kid.number)
  } else killKid(step, kid, 'bad listener', `its accept failed with ${code}`)
}
