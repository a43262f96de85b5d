/** Tracks a kid's connections as they take slots, are parked, resume and end. */

import { markRecentlyUsed } from '../orders/failing-kids.js'
import { allowEmptyAnswer } from '../orders/orders.js'
import { SHORT_CONNECTION_MS } from '../orders/standing-orders.js'
import { recordTraffic } from '../rollout/canary-kids.js'
import { mayHaveBacklog } from '../state.js'
import type { Step } from '../step.js'
import { startOrderTimeout } from './deadline-clock.js'
import { type ActiveConnectionBatch, hasSlotsFor, isFull, type Kid } from './kid-record.js'

/*
 * A connection is either in a slot (recorded under the order that accepted it), parked (only
 * counted) or detached. A resumed connection is recorded under the order that the kid names;
 * preforkd's own kids name the original one. Connections of one order may resume at different
 * times. When one of them ends, the parent assumes that it is the oldest, so a timeout never fires
 * too early.
 */

/**
 * Moves parked connections back into slots, which restarts connectionTimeout. On a protocol
 * violation, returns its description and changes nothing.
 */
export function resumeParkedConnections(
  step: Step,
  kid: Kid,
  { seq, count }: { seq: number; count: number },
): string | undefined {
  if (count <= kid.parked && !hasSlotsFor(kid, count)) {
    return `reported ${count} resumed with ${kid.held} of ${kid.slots} slots in use`
  }
  const violation = removeParkedConnections(kid, { type: 'resumed', count })
  if (violation === undefined) occupySlots(step, kid, seq, count)
  return violation
}

/**
 * Records that connections of an order now occupy slots. Any beyond the kid's slots count as demand
 * for another kid.
 */
export function occupySlots({ state, now }: Step, kid: Kid, seq: number, count: number): void {
  recordTraffic(state, kid, count, now)
  kid.held += count
  kid.activeBatches.push({
    seq,
    count,
    startedAt: now,
    dueAt: now + kid.timeouts.connectionTimeoutMs,
    label: '',
  })
  if (kid.held > kid.slots) state.pool.excess += Math.min(count, kid.held - kid.slots)
  if (isFull(kid)) allowEmptyAnswer(kid)
}

/** Past participles of status words, for error messages. */
const pastTenseByStatus: Readonly<Record<string, string>> = { park: 'parked', detach: 'detached' }

/**
 * Frees the slots of connections that have ended, parked or detached, oldest first. If the kid
 * holds fewer than `count`, returns the protocol violation and changes nothing.
 */
export function freeSlots(
  { state, now }: Step,
  kid: Kid,
  { type, seq, count }: { type: string; seq: number; count: number },
): string | undefined {
  const { activeBatches } = kid
  let heldCount = 0
  for (const hold of activeBatches) if (hold.seq === seq) heldCount += hold.count
  if (count > heldCount) {
    const verb = pastTenseByStatus[type] ?? type
    return heldCount === 0
      ? `reported ${verb} for order ${seq}, but holds no connection from it`
      : `reported ${count} ${verb} for order ${seq}, but holds only ${heldCount}`
  }
  let remainingCount = count
  for (let holdIndex = 0; remainingCount > 0; ) {
    const hold = activeBatches[holdIndex] as ActiveConnectionBatch
    if (hold.seq !== seq) {
      holdIndex++
      continue
    }
    const countFromHold = Math.min(remainingCount, hold.count)
    const heldMs = Math.max(0, now - hold.startedAt)
    kid.hasShortConnections = heldMs < SHORT_CONNECTION_MS
    // Unless clients wait, a kid reports 2 ms late, which makes a short connection seem to wait.
    if (state.settings.stopsAtFullCores && (!kid.hasShortConnections || mayHaveBacklog(state)))
      kid.unsampledSlotMs += heldMs
    hold.count -= countFromHold
    remainingCount -= countFromHold
    if (hold.count === 0) activeBatches.splice(holdIndex, 1)
    else if (state.settings.isSequential) {
      hold.startedAt = now
      hold.dueAt = now + kid.timeouts.connectionTimeoutMs
    }
  }
  kid.held -= count
  if (isFull(kid)) return undefined
  const { order } = kid
  // A slot is free now, so the answer timeout of a standing order starts.
  if (order?.timeoutStartedAt === Number.POSITIVE_INFINITY) startOrderTimeout(order, kid, now)
  if (order === undefined && kid.stage === 'up') markRecentlyUsed(state, kid, now)
  return undefined
}

/**
 * Subtracts from the parked connections. If there are fewer than `count`, returns the protocol
 * violation and changes nothing.
 */
export function removeParkedConnections(
  kid: Kid,
  { type, count }: { type: string; count: number },
): string | undefined {
  if (count > kid.parked) return `reported ${count} ${type}, but has only ${kid.parked} parked`
  kid.parked -= count
  // Each waiting request is on a parked connection, so `waiting` cannot exceed `parked`.
  kid.waiting = Math.min(kid.waiting, kid.parked)
  return undefined
}
