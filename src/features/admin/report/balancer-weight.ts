/**
 * Computes the weight for a load balancer: the fraction of its normal traffic that this server can
 * take.
 */

import { isBlocked } from '../../../core/kids/kid-states.js'
import type { KidView, StateView } from '../../../core/state-view.js'

/** How often the weight is updated. */
export const weightUpdateIntervalMs = 100

/*
 * The weight decays by a factor on each update while clients wait, and recovers by a step while
 * they do not. It is deliberately not the fraction of free slots: a small pool is full now and half
 * free a moment later, and a balancer uses the last reply until it checks again. All clients would
 * rush from host to host, and wait ten times as long as behind a balancer with fixed weights.
 */
const decayFactor = 0.98
const recoveryStep = 0.005
/**
 * If more clients wait than the pool has slots, the server is far too slow for its weight, so the
 * weight decays faster.
 */
const overloadDecayExponent = 3
/**
 * If every server had a weight of 0, HAProxy would refuse all clients. A queue is better than that.
 */
const minWeight = 0.01

export class BalancerWeight {
  #currentWeight = 1

  /** Updates the weight. `waitingCount` is the number of connections in the backlogs. */
  update({ kids, settings }: StateView, waitingCount: number): void {
    const slots = settings.maxKids * settings.slots
    if (waitingCount === 0 && countOccupiedSlots(kids.values()) < slots) {
      this.#currentWeight = Math.min(1, this.#currentWeight + recoveryStep)
      return
    }
    const excess = Math.max(0, waitingCount / slots - 1)
    this.#currentWeight = Math.max(
      minWeight,
      this.#currentWeight * decayFactor ** (1 + overloadDecayExponent * excess),
    )
  }

  get weightPercent(): number {
    return Math.round(100 * this.#currentWeight)
  }
}

/**
 * Counts the occupied slots. All slots of a blocked kid count; a kid without a slot limit has room
 * until it blocks.
 */
function countOccupiedSlots(kids: Iterable<KidView>): number {
  let sum = 0
  for (const kid of kids) {
    if (kid.stage === 'leaving') continue
    if (isBlocked(kid)) sum += kid.slots
    else if (!kid.canOvercommit) sum += kid.held
  }
  return sum
}
