/** The parent's keep-alive policy for parked connections. Runs at the end of every turn. */

import { URGENT_DRAIN_GRACE_MS } from '../../protocol/drain-deadline.js'
import { settingsForKid } from '../rollout/canary-kids.js'
import { replacesInPlace } from '../rollout/strategies.js'
import type { State } from '../state.js'
import { isDueOrScheduleTurn, poolSnapshot, type Step, scheduleTurn } from '../step.js'
import { tryCountUnreadNotice } from '../unread-notices.js'
import { isFull, type Kid } from './kid-record.js'
import { getKidState, isIdle } from './kid-states.js'
import { isRecycledBetweenJobs } from './recycling.js'

/**
 * How long a kid must be full while another has a free slot before it is sent `room`. This is well
 * above the time for which kids batch their statuses, so a kid that only appears idle does not
 * count.
 */
const freeSlotNoticeDelayMs = 5
/** The minimum time between two `room` notices to the same kid. */
const freeSlotNoticeIntervalMs = 100

/**
 * Sends `room` to full kids while others have free slots, and cuts the drain grace period short if
 * too many kids are draining. Call this while any connection is parked.
 */
export function manageParkedConnections(step: Step): void {
  if (step.state.phase === 'running') sendFreeSlotNotices(step)
  if (isDrainGraceShortened(step.state)) closeParkedAfterGrace(step)
  limitKidsInDrainGrace(step)
}

/*
 * A request on a parked connection must wait for its own kid, because no other kid has the socket.
 * But the kid can respond with `Connection: close`, so that the client reconnects to an idle kid.
 * So a kid that is full, or reports waiting requests, is sent `room` once another kid has had a
 * free slot for a while. A blocked kid gets the notice after it has recovered.
 */
function sendFreeSlotNotices(step: Step): void {
  const { state, now, effects } = step
  if (poolSnapshot(step).idleCount === 0) return
  const delayMs = freeSlotNoticeDelayMs * state.settings.timeScale
  let idleSince = Number.POSITIVE_INFINITY
  for (const kid of state.kids.values()) {
    const isFree = isIdle(kid) && kid.waiting === 0 && kid.replaceReason === '' && !kid.isOnStandby
    if (isFree) idleSince = Math.min(idleSince, kid.since)
  }
  for (const kid of state.kids.values()) {
    if (kid.parked === 0 || kid.stage !== 'up') continue
    const kidState = getKidState(kid)
    // An ordered kid has a free slot, or will report that it has none. A booked kid may be idle and
    // quick.
    if (kidState === 'ordered' || kidState === 'late' || (!isFull(kid) && kid.waiting === 0))
      continue
    const fullFor = kid.waiting > 0 ? Number.NEGATIVE_INFINITY : kid.since + delayMs
    const dueAt = Math.max(fullFor, idleSince + delayMs, kid.roomSentAt + freeSlotNoticeIntervalMs)
    if (isDueOrScheduleTurn(step, dueAt) && tryCountUnreadNotice(kid)) {
      kid.roomSentAt = now
      scheduleTurn(step, now + freeSlotNoticeIntervalMs)
      effects.push({ type: 'room', kid: kid.number })
    }
  }
}

/*
 * A draining kid may keep its parked connections for the grace period, and costs a whole process
 * for that long. Repeated reloads would pile up such kids. So at most `maxKids` of them are
 * allowed; beyond that, the oldest must close their connections.
 */
function limitKidsInDrainGrace(step: Step): void {
  const { kids, settings } = step.state
  if (poolSnapshot(step).leavingCount <= settings.maxKids) return
  const inGrace = [...kids.values()].filter(hasOnlyParkedConnections)
  const excessCount = Math.max(0, inGrace.length - settings.maxKids)
  for (const kid of inGrace.slice(0, excessCount)) sendUnparkCommand(step, kid, 'too many')
}

/**
 * After a stop nobody will serve another request, and with in-place replacement a draining kid
 * delays its successor. In both cases idle connections are closed early, unless the user has set
 * drainGrace. After an ordinary reload or an upgrade, other kids are serving.
 */
function isDrainGraceShortened({ phase, shutdown, settings }: State): boolean {
  const isAwaited = (phase === 'leaving' && !shutdown.isOnlyHandover) || replacesInPlace(settings)
  return isAwaited && !settings.waitsFullDrainGrace
}

function closeParkedAfterGrace(step: Step): void {
  for (const kid of step.state.kids.values()) {
    if (kid.stage !== 'leaving' || kid.parked === 0 || kid.unparkSent) continue
    if (isDueOrScheduleTurn(step, kid.since + URGENT_DRAIN_GRACE_MS))
      sendUnparkCommand(step, kid, 'stop')
  }
}

/** Sends `unpark`, which makes a kid close its parked connections. The flag prevents repeats. */
export function sendUnparkCommand({ effects }: Step, kid: Kid, reason: 'stop' | 'too many'): void {
  kid.unparkSent = true
  effects.push({ type: 'unpark', kid: kid.number, reason })
}

function hasOnlyParkedConnections(kid: Kid): boolean {
  const hasWork = kid.held + kid.detached + kid.waiting + kid.queued > 0 || kid.order !== undefined
  return kid.stage === 'leaving' && kid.parked > 0 && !hasWork && !kid.unparkSent
}

/**
 * Call this before an order that may exhaust `maxConnections`. After the answer it would be too
 * late: a quick response would keep its connection alive, and so invite another job.
 */
export function announceLastOrder(step: Step, kid: Kid): void {
  if (isRecycledBetweenJobs(step.state, kid)) sendFinish(step, kid)
}

/** Sends `finish`, unless the kid has had it or keeps no connection alive. */
export function sendFinish({ state, effects }: Step, kid: Kid): void {
  if (kid.wasSentFinish || !settingsForKid(state, kid).sendsPressureNotices) return
  kid.wasSentFinish = true
  effects.push({ type: 'finish', kid: kid.number })
}
