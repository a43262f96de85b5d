/** How long and how often each benchmark measures. */

import type { Connections } from './traffic.js'
import { type WorkloadName, workloadNames } from './workloads.js'

interface PoolSizesPlan {
  readonly sizes: readonly number[]
  readonly rounds: number
  /** These come first, have no pauses, and do not count. */
  readonly warmUpRounds: number
  /** For each pool in each round. */
  readonly connections: number
}

export interface Plan {
  readonly isQuick: boolean
  readonly repeatsIfNoisy: boolean
  /** Of the benchmarks that measure latency and goodput. */
  readonly warmUpSeconds: number
  readonly overload: {
    /** For the highest load. The others get one. */
    readonly rounds: number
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
    /** For `mainLatencyRoutes`. The others get half as many. */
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
  readonly restarts: {
    readonly rounds: number
    /** The duration of the slow request. */
    readonly slowSeconds: number
  }
  /** For each server at each rate. */
  readonly ordinary: {
    readonly warmUpSeconds: number
    readonly rounds: number
    readonly seconds: number
  }
  readonly logLines: {
    readonly warmUpLines: number
    readonly rounds: number
    /** In one turn, from all workers together. */
    readonly lines: number
    readonly floodLines: number
  }
  readonly throughput: {
    readonly rounds: number
    /** How often each server gets its turn in a round, and for how long. */
    readonly slices: number
    readonly sliceMs: number
    readonly warmUpRequests: Readonly<Record<Connections, number>>
  }
  readonly pool: { readonly rounds: number; readonly seconds: number }
  readonly fresh: { readonly rounds: number; readonly seconds: number }
  /** For each server, over all its turns. The sections `clients` and `per-client` use it too. */
  readonly classic: {
    readonly warmUpSeconds: number
    readonly seconds: number
    /** How many servers of each kind share those seconds, in the tables with CPU time. */
    readonly freshServers: number
  }
  readonly features: {
    /** For each server. */
    readonly warmUpSeconds: number
    readonly rounds: number
    readonly turnSeconds: number
  }
  readonly distant: { readonly rounds: number }
  readonly memory: {
    readonly rounds: number
    /** The same for all servers, because a heap grows with the requests that it has served. */
    readonly requests: number
    readonly settleSeconds: number
  }
  readonly start: { readonly rounds: number }
  readonly herd: PoolSizesPlan & {
    /** Lets a herd go back to sleep. A worker that is still awake would save a wakeup. */
    readonly pauseMs: number
    /** In connections. */
    readonly minWarmUp: number
    readonly warmUpPerWorker: number
  }
  readonly parent: PoolSizesPlan
  readonly lightLoad: {
    readonly warmUpRequests: number
    readonly rounds: number
    readonly seconds: number
  }
}

/** A figure gets more rounds the more it varies. All servers get the same number. */
export const fullPlan: Plan = {
  isQuick: false,
  repeatsIfNoisy: true,
  warmUpSeconds: 3,
  overload: { rounds: 3, loads: [0.5, 1, 2, 5], seconds: 10, settleSeconds: 5, recoverySeconds: 3 },
  harm: { rounds: 3, workloads: workloadNames },
  latency: { rounds: 7, seconds: 2, settleSeconds: 5 },
  deploys: { rounds: 3, seconds: 10 },
  restarts: { rounds: 3, slowSeconds: 8 },
  ordinary: { warmUpSeconds: 20, rounds: 15, seconds: 3 },
  logLines: { warmUpLines: 40_000, rounds: 11, lines: 10_000, floodLines: 1_000_000 },
  throughput: {
    rounds: 7,
    slices: 12,
    sliceMs: 100,
    warmUpRequests: { 'keep-alive': 100_000, new: 20_000 },
  },
  pool: { rounds: 3, seconds: 12 },
  fresh: { rounds: 7, seconds: 3 },
  classic: { warmUpSeconds: 3, seconds: 5, freshServers: 3 },
  features: { warmUpSeconds: 3, rounds: 5, turnSeconds: 0.3 },
  distant: { rounds: 3 },
  memory: { rounds: 3, requests: 300_000, settleSeconds: 2 },
  start: { rounds: 7 },
  herd: {
    sizes: [1, 8, 16, 32, 64],
    rounds: 11,
    connections: 150,
    pauseMs: 2,
    minWarmUp: 20_000,
    warmUpPerWorker: 1_000,
    warmUpRounds: 40,
  },
  parent: { sizes: [8, 64, 256, 1_024], rounds: 21, connections: 250, warmUpRounds: 40 },
  lightLoad: { warmUpRequests: 100_000, rounds: 7, seconds: 1 },
}

/** Only shows that the benchmarks work. */
export const quickPlan: Plan = {
  isQuick: true,
  repeatsIfNoisy: false,
  warmUpSeconds: 1,
  overload: { rounds: 1, loads: [0.5, 5], seconds: 4, settleSeconds: 3, recoverySeconds: 2 },
  harm: { rounds: 1, workloads: workloadNames },
  latency: { rounds: 1, seconds: 1, settleSeconds: 1 },
  deploys: { rounds: 1, seconds: 3 },
  restarts: { rounds: 1, slowSeconds: 3 },
  ordinary: { warmUpSeconds: 1, rounds: 1, seconds: 1 },
  logLines: { warmUpLines: 10_000, rounds: 1, lines: 10_000, floodLines: 20_000 },
  throughput: { rounds: 1, slices: 2, sliceMs: 500, warmUpRequests: { 'keep-alive': 1, new: 1 } },
  pool: { rounds: 1, seconds: 2 },
  fresh: { rounds: 1, seconds: 1 },
  classic: { warmUpSeconds: 1, seconds: 1, freshServers: 1 },
  features: { warmUpSeconds: 0.2, rounds: 1, turnSeconds: 0.2 },
  distant: { rounds: 1 },
  memory: { rounds: 1, requests: 2_000, settleSeconds: 1 },
  start: { rounds: 1 },
  herd: {
    sizes: [1, 8],
    rounds: 1,
    connections: 50,
    pauseMs: 2,
    minWarmUp: 1,
    warmUpPerWorker: 1,
    warmUpRounds: 1,
  },
  parent: { sizes: [8, 64], rounds: 1, connections: 200, warmUpRounds: 1 },
  lightLoad: { warmUpRequests: 1, rounds: 1, seconds: 1 },
}
