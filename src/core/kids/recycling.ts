/** Marks kids for replacement when they reach a limit: connections, age or memory. */

import { settingsForKid } from '../rollout/canary-kids.js'
import type { CoreSettings } from '../settings.js'
import type { State } from '../state.js'
import type { KidView } from '../state-view.js'
import { isInClusterUnit } from '../units/members.js'
import type { Kid } from './kid-record.js'

/** How many more connections a kid can take: its free slots, capped by its connection limit. */
export function remainingCapacity(kid: Kid): number {
  return Math.min(kid.slots - kid.held, kid.connectionLimit - kid.acceptedCount)
}

/**
 * Marks a kid for replacement. It takes orders until its successor is up or, if the only reason is
 * maxConnections, until it has reached that limit.
 */
export function markForReplacement(kid: Kid, reason: string): void {
  if (!awaitsSuccessor(kid) || isNearConnectionLimit(kid)) kid.replaceReason = reason
}

/**
 * Whether a kid is marked, and drains once a successor is up. One that only finishes its last job
 * does not, so a reload, an operator or a memory limit may still mark it.
 */
export function awaitsSuccessor(kid: KidView): boolean {
  const isFinishing = kid.lastJob !== undefined && kid.stage === 'up' && isMarkedForLimit(kid)
  return kid.replaceReason !== '' && !isFinishing
}

/** Whether the only reason to replace a kid is `maxConnections` or `maxAge`. */
export function isMarkedForLimit({ replaceReason: reason }: KidView): boolean {
  return reason === 'maxConnections' || reason === 'recycled' || reason === 'maxAge'
}

/** Marks a kid that has taken most of its `maxConnections`. A freeze may have lifted that limit. */
export function markForConnectionLimit(kid: Kid): void {
  // A primary has no limit either, but its unit is replaced as a whole.
  const isLifted = !Number.isFinite(kid.connectionLimit) && kid.unit === undefined
  markForReplacement(kid, isLifted ? 'recycled' : 'maxConnections')
}

/**
 * Whether the kid will drain by itself after a few more connections. It is preferred for orders,
 * and is not drained early to make room for a successor.
 */
export function isNearConnectionLimit(kid: Kid): boolean {
  return kid.replaceReason === 'maxConnections'
}

/** Whether `maxConnections` or `maxAge` replaces kids that serve orders. */
export function recyclesForLimits(settings: CoreSettings): boolean {
  const hasLimit = Number.isFinite(Math.min(settings.maxConnections, settings.maxAge))
  return hasLimit && settings.takesOrders && settings.hasClients && !settings.isScheduled
}

/** Whether these limits wait for the kid's job: see last-job.ts. */
export function isRecycledBetweenJobs(state: State, kid: Kid): boolean {
  const hasOneSlot = kid.slots === 1 && !kid.canOvercommit && !isInClusterUnit(kid)
  return hasOneSlot && kid.stage === 'up' && recyclesForLimits(settingsForKid(state, kid))
}

/** Whether a limit has ended a kid's service, so that it is replaced however it exits. */
export function hasReachedLimit({ lastJob, acceptedCount, connectionLimit }: Kid): boolean {
  return lastJob !== undefined || acceptedCount >= connectionLimit
}

/**
 * Whether recycling explains that no kid is up. With `maxConnections: 1` and short jobs, a healthy
 * pool spends most of its time starting kids.
 */
export function isBetweenRecycledKids({ settings, outage }: State): boolean {
  return recyclesForLimits(settings) && outage?.hasFailedStart !== true
}
