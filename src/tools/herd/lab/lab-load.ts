/**
 * Describes a load for the load client and its result, and defines the load of each shape. Pure.
 */

import type { ShapeName } from '../load-shapes.js'
import type { BurstDrainStats, Percentiles } from '../results.js'
import type { Histogram } from '../statistics/histogram.js'

/** Determines when connections start. */
export type ArrivalPlan =
  /**
   * A closed loop of `clients` clients. Each reconnects `gapUs` after its last connection ended.
   */
  | { readonly kind: 'loop'; readonly clients: number; readonly gapUs: number }
  /** Poisson arrivals at `rate` connections per second. */
  | { readonly kind: 'poisson'; readonly rate: number }
  /** Bursts of `size` connections. The next burst starts `gapUs` after the last reply. */
  | { readonly kind: 'burst'; readonly size: number; readonly gapUs: number }

/**
 * The ASCII payloads of a light request and of a request that makes the kid work. The server closes
 * the connection.
 */
interface RequestPayloads {
  readonly lightRequest: string
  readonly heavyRequest: string
}

/** A load for the client. It is bounded in time and connections, and always targets loopback. */
export interface LabLoad {
  readonly port: number
  readonly arrivals: ArrivalPlan
  readonly requests: RequestPayloads
  /** The fraction (0 to 1) of connections that send the heavy request. */
  readonly heavyFraction: number
  /** The duration of the load. No connection is scheduled after it. */
  readonly durationMs: number
  readonly seed: number
}

/** What the load client measured. */
export interface LabLoadResult {
  readonly answeredCount: number
  readonly failedCount: number
  readonly seconds: number
  /** Latencies of the light connections, or of all connections if all are heavy. */
  readonly latencyUs: Percentiles
  readonly histogram: Histogram
  readonly drain: BurstDrainStats | null
  /** The client's CPU time. */
  readonly cpuUs: number
  /** The client's CPU usage as a fraction of one CPU. */
  readonly cpuFraction: number
}

/** A connection that has not ended this long after its scheduled start counts as failed. */
export const connectionTimeoutMs = 5_000

/** Further connections are delayed, but their latency still counts from their scheduled start. */
export const MAX_OPEN_CONNECTIONS = 512

/** Returns the load of a shape. `sweep` repeats `trickle` with different numbers of kids. */
export function loadForShape(
  shape: ShapeName,
  { kids, clients, rate }: { kids: number; clients: number; rate: number },
): Pick<LabLoad, 'arrivals' | 'requests' | 'heavyFraction'> {
  const lightLoad = { requests: buildRequests(0), heavyFraction: 0 }
  switch (shape) {
    case 'trickle':
    case 'sweep':
      return { ...lightLoad, arrivals: { kind: 'loop', clients: 1, gapUs: 2_000 } }
    case 'saturate':
      return { ...lightLoad, arrivals: { kind: 'loop', clients, gapUs: 0 } }
    case 'open':
      return { ...lightLoad, arrivals: { kind: 'poisson', rate } }
    case 'stall':
      return {
        requests: buildRequests(50),
        heavyFraction: 0.01,
        arrivals: { kind: 'poisson', rate },
      }
    case 'burst':
      return {
        requests: buildRequests(1),
        heavyFraction: 1,
        arrivals: { kind: 'burst', size: kids, gapUs: 5_000 },
      }
  }
}

/** Builds the lab's requests: one byte that holds the milliseconds of work (0 to 255). */
function buildRequests(milliseconds: number): RequestPayloads {
  return { lightRequest: '\0', heavyRequest: String.fromCharCode(milliseconds) }
}
