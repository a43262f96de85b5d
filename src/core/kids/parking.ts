/** The books of a kid's connections: in slots, parked, resumed, ended. Used for the kid's reports on them. */

import { noteTraffic } from '../canary/canary-kids.js'
import { excuseAnswer } from '../orders/orders.js'
import { QUICK } from '../orders/standing-orders.js'
import type { Step } from '../step.js'
import { awaitAnswer } from './clock.js'
import { canHold, type Hold, isFull, type Kid } from './kid-record.js'

/*
 * A connection is in a slot, under the order that accepted it; or it is parked, and only counted; or it is detached. If a
 * parked connection is resumed, it counts under the order that the kid names; preforkd's own kids name the connection's
 * own. Several connections of one order may have been resumed at different times. When one of them ends, the parent assumes
 * that it is the one that has worked longest. So no limit is ever applied too early.
 */

/**
 * Parked connections are at work again, and the time for connectionTimeout starts again. If that is impossible, returns why
 * and changes nothing.
 */
export function resumeConnections(
  step: Step,
  kid: Kid,
  { seq, count }: { seq: number; count: number },
): string | undefined {
  if (count <= kid.parked && !canHold(kid, count)) {
    return `reported ${count} resumed with ${kid.held} of ${kid.slots} slots in use`
  }
  const wrong = forgetParked(kid, { type: 'resumed', count })
  if (wrong === undefined) holdFor(step, kid, seq, count)
  return wrong
}

/** Connections of an order are at work from now on. If the kid has no slots for them, that is a reason to start another kid. */
export function holdFor({ state, now }: Step, kid: Kid, seq: number, count: number): void {
  noteTraffic(state, kid, count, now)
  kid.held += count
  kid.holds.push({ seq, count, since: now, due: now + kid.patience.connection, label: '' })
  if (kid.held > kid.slots) state.pool.excess += Math.min(count, kid.held - kid.slots)
  if (isFull(kid)) excuseAnswer(kid)
}

/** What a kid has said of connections, where the word of the protocol is no participle. */
const said: Readonly<Record<string, string>> = { park: 'parked', detach: 'detached' }

/**
 * Connections of an order need their slots no longer: they have ended, or live on without. Frees the slots, those of the
 * oldest first. If the kid does not hold so many, returns what is wrong and changes nothing.
 */
export function freeSlots(
  { state, now }: Step,
  kid: Kid,
  { type, seq, count }: { type: string; seq: number; count: number },
): string | undefined {
  const { holds } = kid
  let held = 0
  for (const hold of holds) if (hold.seq === seq) held += hold.count
  if (count > held) {
    const what = said[type] ?? type
    return held === 0
      ? `reported ${what} for order ${seq}, but holds no connection from it`
      : `reported ${count} ${what} for order ${seq}, but holds only ${held}`
  }
  let left = count
  for (let at = 0; left > 0; ) {
    const hold = holds[at] as Hold
    if (hold.seq !== seq) {
      at++
      continue
    }
    const part = Math.min(left, hold.count)
    kid.isQuick = now - hold.since < QUICK
    hold.count -= part
    left -= part
    if (hold.count === 0) holds.splice(at, 1)
    else if (state.settings.inTurn) {
      hold.since = now
      hold.due = now + kid.patience.connection
    }
  }
  kid.held -= count
  if (isFull(kid)) return undefined
  const { order } = kid
  // From now on the kid can answer a standing order.
  if (order?.at === Number.POSITIVE_INFINITY) awaitAnswer(order, kid, now)
  if (order === undefined && kid.stage === 'up') kid.lastIdle = ++state.numbers.lastIdle
  return undefined
}

/** Connections are no longer parked. If there are not so many, returns what is wrong and changes nothing. */
export function forgetParked(
  kid: Kid,
  { type, count }: { type: string; count: number },
): string | undefined {
  if (count > kid.parked) return `reported ${count} ${type}, but has only ${kid.parked} parked`
  kid.parked -= count
  // Requests that wait for a slot are on parked connections, so they cannot be more.
  kid.waiting = Math.min(kid.waiting, kid.parked)
  return undefined
}
