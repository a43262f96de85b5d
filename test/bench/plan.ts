/** How long and how often each benchmark measures. */

import { type WorkloadName, workloadNames } from './workloads.js'
import type { Connections } from './wrk.js'

export interface Plan {
  readonly isQuick: boolean
  /** Of the benchmarks that measure latency and goodput. */
  readonly warmUpSeconds: number
  /**
   * Of those that measure CPU time. V8 optimizes code after a number of calls, so a warm-up of
   * fixed duration would leave a slow machine compiling.
   */
  readonly warmUpRequests: Readonly<Record<Connections, number>>
  /** The highest load of `overload`, in several shorter rounds. */
  readonly spike: {
    readonly rounds: number
    readonly load: number
    readonly seconds: number
    readonly settleSeconds: number
  }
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
    /** For the release that answers 500. The others get one. */
    readonly rounds: number
    /** From the start of the reload. */
    readonly seconds: number
  }
  readonly throughput: {
    readonly rounds: number
    readonly seconds: number
    readonly freshRounds: number
    readonly freshSeconds: number
  }
  readonly memory: {
    readonly rounds: number
    readonly requests: number
    readonly settleSeconds: number
  }
  readonly start: { readonly rounds: number }
  readonly lightLoad: { readonly rounds: number; readonly seconds: number }
}

/** Every headline figure gets at least 7 rounds, and all servers get the same number. */
export const fullPlan: Plan = {
  isQuick: false,
  warmUpSeconds: 3,
  warmUpRequests: { 'keep-alive': 300_000, new: 100_000 },
  spike: { rounds: 7, load: 5, seconds: 9, settleSeconds: 5 },
  overload: { loads: [0.5, 1, 2, 5], seconds: 12, settleSeconds: 5, recoverySeconds: 3 },
  harm: { rounds: 3, workloads: workloadNames },
  latency: { rounds: 7, seconds: 2, settleSeconds: 5 },
  deploys: { rounds: 7, seconds: 10 },
  throughput: { rounds: 9, seconds: 1, freshRounds: 7, freshSeconds: 3 },
  memory: { rounds: 7, requests: 4_000, settleSeconds: 2 },
  start: { rounds: 7 },
  lightLoad: { rounds: 7, seconds: 1 },
}

/** Only shows that the benchmarks work. */
export const quickPlan: Plan = {
  isQuick: true,
  warmUpSeconds: 1,
  warmUpRequests: { 'keep-alive': 1, new: 1 },
  spike: { rounds: 1, load: 5, seconds: 4, settleSeconds: 3 },
  overload: { loads: [0.5, 5], seconds: 4, settleSeconds: 3, recoverySeconds: 2 },
  harm: { rounds: 1, workloads: workloadNames },
  latency: { rounds: 1, seconds: 1, settleSeconds: 1 },
  deploys: { rounds: 1, seconds: 3 },
  throughput: { rounds: 1, seconds: 1, freshRounds: 1, freshSeconds: 1 },
  memory: { rounds: 1, requests: 200, settleSeconds: 1 },
  start: { rounds: 1 },
  lightLoad: { rounds: 1, seconds: 1 },
}
