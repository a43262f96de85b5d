/** How long and how often each benchmark measures. */

import { type WorkloadName, workloadNames } from './workloads.js'

export interface Plan {
  readonly isQuick: boolean
  /** Of each server, for each kind of connection. */
  readonly warmUpSeconds: number
  readonly overload: {
    /** Multiples of the capacity, in ascending order. */
    readonly loads: readonly number[]
    readonly seconds: number
    /** The start of a spike, which does not count. */
    readonly settleSeconds: number
    /** The duration of the half load that follows a spike. */
    readonly recoverySeconds: number
  }
  readonly harm: { readonly rounds: number; readonly workloads: readonly WorkloadName[] }
  readonly latency: {
    readonly rounds: number
    readonly seconds: number
    /** Not counted, because preforkd first adapts the number of the proxy's connections. */
    readonly settleSeconds: number
  }
  readonly deploys: {
    /** From the start of the reload. */
    readonly seconds: number
  }
  readonly throughput: {
    /** For preforkd and SCHED_NONE. */
    readonly rounds: number
    /** The other servers take part in only this many of the rounds. */
    readonly otherRounds: number
    readonly seconds: number
    readonly freshRounds: number
    readonly freshSeconds: number
  }
  readonly memory: { readonly rounds: number; readonly requests: number }
  readonly start: { readonly rounds: number }
  readonly lightLoad: { readonly rounds: number; readonly seconds: number }
}

/**
 * This takes about 24 minutes on two idle CPU cores: 8 for the harm matrix, and 6 for throughput.
 */
export const fullPlan: Plan = {
  isQuick: false,
  warmUpSeconds: 3,
  overload: { loads: [0.5, 1, 2, 5], seconds: 12, settleSeconds: 5, recoverySeconds: 3 },
  harm: { rounds: 3, workloads: workloadNames },
  latency: { rounds: 5, seconds: 2, settleSeconds: 5 },
  deploys: { seconds: 10 },
  throughput: { rounds: 17, otherRounds: 5, seconds: 2, freshRounds: 15, freshSeconds: 3 },
  memory: { rounds: 1, requests: 4_000 },
  start: { rounds: 3 },
  lightLoad: { rounds: 3, seconds: 2 },
}

/** Only shows that the benchmarks work. */
export const quickPlan: Plan = {
  isQuick: true,
  warmUpSeconds: 1,
  overload: { loads: [0.5, 5], seconds: 4, settleSeconds: 3, recoverySeconds: 2 },
  harm: { rounds: 1, workloads: workloadNames },
  latency: { rounds: 1, seconds: 1, settleSeconds: 1 },
  deploys: { seconds: 3 },
  throughput: { rounds: 2, otherRounds: 1, seconds: 1, freshRounds: 1, freshSeconds: 1 },
  memory: { rounds: 1, requests: 200 },
  start: { rounds: 1 },
  lightLoad: { rounds: 1, seconds: 1 },
}
