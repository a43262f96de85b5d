/** Computes how a server has coped with a traffic spike. Pure. */

import { percentile } from '../../src/tools/herd/statistics/statistics.js'
import { latenciesMs, type Outcome } from './arrivals.js'
import type { Plan } from './plan.js'

export interface Spike extends Omit<Plan['overload'], 'loads' | 'rounds'> {
  /** In requests per second. */
  readonly capacity: number
}

export function evaluateSpike(spike: Spike, outcomes: readonly Outcome[]) {
  const { capacity, seconds, settleSeconds, recoverySeconds } = spike
  const endMs = 1_000 * seconds
  const latencies = latenciesMs(
    outcomes.filter(({ servedAt = -1 }) => servedAt >= 1_000 * settleSeconds && servedAt < endMs),
  )
  const lastFailureAt = outcomes.reduce(
    (last, { dueAt, servedAt }) => (servedAt === undefined ? Math.max(last, dueAt) : last),
    endMs,
  )
  const recoveryMs = lastFailureAt - endMs
  const hasRecovered = recoveryMs <= 1_000 * Math.max(0, recoverySeconds - 1)
  return {
    /** Responses per second that reached a waiting client, as a fraction of the capacity. */
    goodput: latencies.length / (seconds - settleSeconds) / capacity,
    /** The median latency of those responses; NaN if there were none. */
    p50Ms: percentile(latencies, 0.5),
    /**
     * From the end of the spike to the last failed request; null if the last second still had
     * failures.
     */
    recoveryMs: hasRecovered ? recoveryMs : null,
  }
}
