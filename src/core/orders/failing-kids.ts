/** Limits a kid whose requests fail to its share of the new connections. */

import { countOpenConnections, isWithheldFromOrders, type Kid } from '../kids/kid-record.js'
import type { State } from '../state.js'
import type { Step } from '../step.js'
import { canServe } from '../units/members.js'

/*
 * A kid that fails at once is always the least loaded: one broken kid of four got 84% of the
 * requests. So after a failure, one of N kids is in rotation for its next N orders. Before each, it
 * is the last choice until about N - 1 connections have gone elsewhere.
 *
 * That is its share under round robin, so nobody has to decide whether the kid or the request was
 * at fault. The last choice is still ordered if no other kid has a free slot.
 */

/** After this long without a client, the next one returns to the most recently used kid. */
const quietAfterMs = 1_000
/** Added to the time of a use, so that uses at the same time rank in their order. */
const tieBreakMs = 1 / 1_024
const goldenRatio = (1 + Math.sqrt(5)) / 2

/** Handles the status `failure`. */
export function onFailure(state: State, kid: Kid): void {
  const size = rotationSize(state)
  if (size < 2) return
  if (!isInRotation(kid)) yieldToOtherKids(state, kid, size)
  kid.rotationOrdersLeft = size
  state.mayHaveRotation = true
  // `fair` prefers the least recently used kid, so there the failed use must count.
  if (state.settings.pick === 'fair') return
  kid.hasFailedUse = true
  kid.lastUsedAt = kid.previouslyUsedAt
}

/** Call this when a kid has accepted connections, after they are counted. */
export function beginUse(state: State, kid: Kid): void {
  // Clients that are over 1 s apart meet no rotation, and would all return to a broken kid. So if it
  // fails again after such a pause, it ranks last.
  const isSecondChance = kid.hasFailedUse && !isInRotation(kid)
  kid.previouslyUsedAt = isSecondChance ? findOldestUse(state) - 1 : kid.lastUsedAt
  kid.hasFailedUse = false
  if (!isInRotation(kid)) return
  // A standing order has several answers.
  if (kid.order === undefined) kid.rotationOrdersLeft--
  yieldToOtherKids(state, kid, rotationSize(state))
}

/** Ranks a kid as used at the time `at`, unless that use has failed. */
export function markRecentlyUsed({ numbers, lastStepAt }: State, kid: Kid, at: number): void {
  if (kid.hasFailedUse) return
  // A record from the journal lies in the past, and ranks by its own time.
  if (at < lastStepAt) kid.lastUsedAt = Math.max(kid.lastUsedAt, at)
  else {
    numbers.lastUseAt = Math.max(at, numbers.lastUseAt + tieBreakMs)
    kid.lastUsedAt = numbers.lastUseAt
  }
}

/** Whether a kid has failed recently, so that its low load may mean nothing. */
export function isInRotation(kid: Kid): boolean {
  return kid.rotationOrdersLeft > 0
}

/** Whether the next connection should go to another kid. */
export function isLastChoice({ counters }: State, kid: Kid): boolean {
  return isInRotation(kid) && counters.accepted < kid.lastChoiceUntilAccepted
}

/**
 * Whether a kid may be ordered only because another has failed. It may then be computing although
 * the other is free, and must not be killed for that.
 */
export function standsInForFailingKid({ mayHaveRotation, kids }: State, kid: Kid): boolean {
  if (!mayHaveRotation || kid.fullThreshold <= 1) return false
  for (const other of kids.values())
    if (other !== kid && other.stage === 'up' && isInRotation(other)) return true
  return false
}

/** Call this before kids are chosen. A lone client then keeps its kid, and that kid's memory. */
export function endRotationIfQuiet({ state, now }: Step): void {
  if (now - state.traffic.lastAt < quietAfterMs) return
  for (const kid of state.kids.values()) if (countOpenConnections(kid) > 0) return
  for (const kid of state.kids.values()) kid.rotationOrdersLeft = 0
  state.mayHaveRotation = false
}

function findOldestUse({ kids }: State): number {
  return Math.min(...Array.from(kids.values(), ({ lastUsedAt }) => lastUsedAt))
}

function yieldToOtherKids({ counters, numbers }: State, kid: Kid, size: number): void {
  // If every other request fails, a strict rotation gives one kid the failures and another all the
  // work. This offset of -1, 0 or 1 has no period.
  const offset = Math.floor(3 * ((++numbers.lastYield * goldenRatio) % 1)) - 1
  kid.lastChoiceUntilAccepted = counters.accepted + size - 1 + offset
}

/** How many kids share the connections; 0 where a rotation would do harm. */
function rotationSize({ kids, settings }: State): number {
  // No kid would reach `idleTimeout`, so the pool would not shrink.
  if (settings.minSpare === 0) return 0
  let size = 0
  for (const kid of kids.values()) {
    if (kid.stage !== 'up' || !canServe(kid) || isWithheldFromOrders(kid)) continue
    // This kid has free slots while it computes. Without pings, it would be killed for not answering
    // an order. With `lateAfter: 'never'`, all clients would wait for its answer.
    const canBePassedOver = kid.supportsPing && Number.isFinite(kid.timeouts.lateAfterMs)
    if (kid.fullThreshold > 1 && !canBePassedOver) return 0
    size++
  }
  return size
}
