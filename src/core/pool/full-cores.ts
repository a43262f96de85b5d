/** Holds back a pool of one-slot kids while their short connections keep all cores busy. */

import { isWithheldFromOrders, type Kid } from '../kids/kid-record.js'
import { isIdle } from '../kids/kid-states.js'
import { type Step, scheduleTurn } from '../step.js'
import { countExtraSpares, hasRecentSample, keepSamplingLoad } from './load-sampling.js'
import { countUsefulOneSlotKids } from './slot-load.js'

/** A kid that has been busy with one connection for this long may not be free for a long time. */
const longConnectionMs = 50
/**
 * If kids take longer to start, the pool keeps `maxSpare` of them, so that a few slow clients do not
 * stop it for a whole start. For all handlers, that would cost an echo a quarter of its throughput.
 */
const slowStartupMs = 500

/**
 * Whether a pool of `size` has all the kids that the cores can run. It never has if the load cannot
 * be read, if a kid has keep-alive clients, if every kid serves a long connection, or if
 * a small pool's kids are slow to start.
 */
export function areCoresFull(step: Step, size: number): boolean {
  const { state, now } = step
  let longCount = 0
  let quickCount = 0
  // The fastest start counts, because one on full cores takes longer.
  let startupMs = Number.POSITIVE_INFINITY
  for (const kid of state.kids.values()) {
    if (kid.stage !== 'up' || isWithheldFromOrders(kid)) continue
    startupMs = Math.min(startupMs, kid.startupMs)
    // Keep-alive clients stay with their kid, so a kid that starts late would get none of them.
    if (kid.parked > 0) return false
    if (now >= becomesLongAt(kid)) longCount++
    else quickCount++
  }
  if (quickCount === 0) return false
  const { maxSpare, timeScale } = state.settings
  if (size < maxSpare && startupMs > slowStartupMs * timeScale) return false
  if (!hasRecentSample(step)) return true
  const { latest, slotHistory, cores } = state.pool.load
  const usefulCount = countUsefulOneSlotKids(slotHistory, cores, longCount)
  return latest !== undefined && size >= usefulCount + countExtraSpares(state)
}

/** Schedules a turn for each moment at which `areCoresFull` may change without an event. */
export function watchFullCores(step: Step): void {
  keepSamplingLoad(step)
  for (const kid of step.state.kids.values()) {
    const longAt = becomesLongAt(kid)
    if (longAt > step.now) scheduleTurn(step, longAt)
  }
}

/** A kid that does not answer its order is as unavailable as one with a connection. */
function becomesLongAt(kid: Kid): number {
  if (isIdle(kid)) return Number.POSITIVE_INFINITY
  const busySince = kid.activeBatches[0]?.startedAt ?? Math.max(kid.since, kid.lastStatusAt)
  return busySince + longConnectionMs
}
