/** Tracks a kid's connections as they take slots, are parked, resume and end. */

import { excuseEmptyAnswer } from '../orders/orders.js'
import { QUICK_CONNECTION_MS } from '../orders/standing-orders.js'
import { recordTraffic } from '../rollout/canary-kids.js'
import type { Step } from '../step.js'
import { startAnswerTimeout } from './deadline-clock.js'
import { type ActiveConnectionBatch, canHold, isFull, type Kid } from './kid-record.js'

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
export function resumeConnections(
  step: Step,
  kid: Kid,
  { seq, count }: { seq: number; count: number },
): string | undefined {
  if (count <= kid.parked && !canHold(kid, count)) {
    return `reported ${count} resumed with ${kid.held} of ${kid.slots} slots in use`
  }
  const violation = removeParked(kid, { type: 'resumed', count })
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
  kid.holds.push({ seq, count, since: now, due: now + kid.timeouts.connectionMs, label: '' })
  if (kid.held > kid.slots) state.pool.excess += Math.min(count, kid.held - kid.slots)
  if (isFull(kid)) excuseEmptyAnswer(kid)
}

/** Past participles of status words, for error messages. */
const statusParticiples: Readonly<Record<string, string>> = { park: 'parked', detach: 'detached' }

/**
 * Frees the slots of connections that have ended, parked or detached, oldest first. If the kid
 * holds fewer than `count`, returns the protocol violation and changes nothing.
 */
export function freeSlots(
  { state, now }: Step,
  kid: Kid,
  { type, seq, count }: { type: string; seq: number; count: number },
): string | undefined {
  const { holds } = kid
  let heldCount = 0
  for (const hold of holds) if (hold.seq === seq) heldCount += hold.count
  if (count > heldCount) {
    const verb = statusParticiples[type] ?? type
    return heldCount === 0
      ? `reported ${verb} for order ${seq}, but holds no connection from it`
      : `reported ${count} ${verb} for order ${seq}, but holds only ${heldCount}`
  }
  let remainingCount = count
  for (let holdIndex = 0; remainingCount > 0; ) {
    const hold = holds[holdIndex] as ActiveConnectionBatch
    if (hold.seq !== seq) {
      holdIndex++
      continue
    }
    const countFromHold = Math.min(remainingCount, hold.count)
    kid.isQuick = now - hold.since < QUICK_CONNECTION_MS
    hold.count -= countFromHold
    remainingCount -= countFromHold
    if (hold.count === 0) holds.splice(holdIndex, 1)
    else if (state.settings.isSequential) {
      hold.since = now
      hold.due = now + kid.timeouts.connectionMs
    }
  }
  kid.held -= count
  if (isFull(kid)) return undefined
  const { order } = kid
  // A slot is free now, so the answer timeout of a standing order starts.
  if (order?.at === Number.POSITIVE_INFINITY) startAnswerTimeout(order, kid, now)
  if (order === undefined && kid.stage === 'up') kid.lastIdle = ++state.numbers.lastIdle
  return undefined
}

/**
 * Subtracts from the parked connections. If there are fewer than `count`, returns the protocol
 * violation and changes nothing.
 */
export function removeParked(
  kid: Kid,
  { type, count }: { type: string; count: number },
): string | undefined {
  if (count > kid.parked) return `reported ${count} ${type}, but has only ${kid.parked} parked`
  kid.parked -= count
  // Each waiting request is on a parked connection, so `waiting` cannot exceed `parked`.
  kid.waiting = Math.min(kid.waiting, kid.parked)
  return undefined
}
