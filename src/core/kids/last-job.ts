/**
 * Recycles a kid with one slot once its job is done, and keeps its successor from running a job
 * beyond `maxKids` meanwhile.
 */

import { FIRST_REQUEST_TIMEOUT_MS } from '../../protocol/first-request.js'
import { settingsForKid } from '../rollout/canary-kids.js'
import type { State } from '../state.js'
import { isDueOrScheduleTurn, type Step } from '../step.js'
import { isInClusterUnit } from '../units/members.js'
import { sendFinish } from './keep-alive.js'
import type { Kid, LastJob } from './kid-record.js'
import { isMarkedForLimit, isRecycledBetweenJobs } from './recycling.js'
import { drainKid, markDraining } from './termination.js'

/*
 * A drain has a deadline, so it would cut a long job although nobody is waiting for the exit. So a
 * kid that has reached `maxConnections` or `maxAge` stays up until its slot is free. It gets no
 * orders, and every other rule for a busy kid applies.
 *
 * Its successor starts early, and is on standby until the pool has room for another job. Whole kids
 * are counted instead of running jobs, because a parked connection may resume at any moment.
 *
 * A parked connection may be idle, or its first request may be on its way. Only the kid knows, so
 * it is sent `retire`. It may decline only briefly, or a silent client would hold up the pool.
 */

/** Call this when a kid has come up. The next turn lets it serve, if there is room. */
export function putOnStandbyIfRecycling({ state }: Step, kid: Kid): void {
  if (!isRecycledBetweenJobs(state, kid)) return
  kid.isOnStandby = true
  state.hasJobsToSupervise = true
}

/** Ends a kid that has accepted its last connection: after its job, or else with a drain. */
export function endKidAtConnectionLimit(step: Step, kid: Kid): void {
  if (isRecycledBetweenJobs(step.state, kid)) beginLastJob(step, kid)
  else drainKid(step, kid, kid.replaceReason)
}

/** Lets a marked kid finish its job instead of draining it, if it may. Returns whether it may. */
export function tryFinishLastJob(step: Step, kid: Kid): boolean {
  const { state } = step
  // A reload waits for the kids of older generations.
  const isAwaited = kid.generation !== state.generations.current && !kid.isCanary
  if (isAwaited || !isMarkedForLimit(kid) || !isRecycledBetweenJobs(state, kid)) return false
  beginLastJob(step, kid)
  return true
}

function beginLastJob(step: Step, kid: Kid): void {
  kid.lastJob ??= {
    since: step.now,
    timeouts: settingsForKid(step.state, kid),
    isExpired: false,
    isReported: false,
    isRetireDue: true,
  }
  step.state.hasJobsToSupervise = true
  step.cachedSnapshot = undefined
  superviseLastJob(step, kid, kid.lastJob)
}

/** Drains the kids whose last job is done, and lets successors serve. Call this before orders. */
export function superviseLastJobs(step: Step): void {
  const { state } = step
  const kids = [...state.kids.values()]
  for (const kid of kids)
    if (kid.stage === 'up' && kid.lastJob !== undefined) superviseLastJob(step, kid, kid.lastJob)
  for (const kid of kids) {
    if (!kid.isOnStandby || kid.stage !== 'up' || !hasRoomForJob(state, kids, kid)) continue
    kid.isOnStandby = false
    step.cachedSnapshot = undefined
  }
  state.hasJobsToSupervise = kids.some(
    ({ stage, isOnStandby, lastJob }) => stage === 'up' && (isOnStandby || lastJob !== undefined),
  )
}

/** Each generation has its own count, because a reload runs two of them side by side. */
function hasRoomForJob(state: State, kids: readonly Kid[], { generation, isCanary }: Kid): boolean {
  const servingKids = kids.filter((kid) => kid.generation === generation && mayRunJob(kid))
  return servingKids.length < (isCanary ? 1 : state.settings.maxKids)
}

function mayRunJob(kid: Kid): boolean {
  if (kid.stage === 'up') return !kid.isOnStandby && !isInClusterUnit(kid)
  return kid.stage === 'leaving' && kid.lastJob !== undefined && hasJob(kid)
}

/** An open order counts, because the kid may have accepted a connection already. */
function hasJob({ held, waiting, queued, order }: Kid): boolean {
  return held + waiting + queued > 0 || order !== undefined
}

function superviseLastJob(step: Step, kid: Kid, job: LastJob): void {
  const { now, effects } = step
  const { limitsLastJob, leaveTimeout } = job.timeouts
  const isExpired = kid.replaceReason === 'maxAge'
  const isFree = !hasJob(kid)
  if (
    isFree &&
    (kid.parked === 0 || isDueOrScheduleTurn(step, job.since + FIRST_REQUEST_TIMEOUT_MS))
  ) {
    drainKid(step, kid, kid.replaceReason)
    return
  }
  // The drain aborts `kid.signal`, which `maxConnections` alone puts off for half of the time.
  if (limitsLastJob && (isExpired || isDueOrScheduleTurn(step, job.since + leaveTimeout / 2))) {
    drainKid(step, kid, kid.replaceReason)
    if (!isExpired) markDraining(step, kid, leaveTimeout / 2, 'stop timeout')
    return
  }
  sendFinish(step, kid)
  if (isExpired && !job.isExpired) {
    job.isExpired = true
    effects.push({ type: 'expire', kid: kid.number })
  }
  if (isFree && job.isRetireDue) {
    job.isRetireDue = false
    effects.push({ type: 'retire', kid: kid.number })
  }
  const overdueAt = Math.max(job.since, kid.expiresAt) + leaveTimeout
  if (isExpired && !job.isReported && isDueOrScheduleTurn(step, overdueAt)) {
    job.isReported = true
    effects.push({ type: 'overdue', kid: kid.number, lasted: now - kid.expiresAt })
  }
}
