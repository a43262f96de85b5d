/**
 * The record types of results.jsonl, one record per line. Measurements write them and reports read
 * them.
 */

import type { ShapeName } from './load-shapes.js'
import type { QueueSample } from './queue-samples.js'
import type { StrategyName } from './strategies.js'

/** Any line of the file. The first describes the run; the others are in measurement order. */
export type ResultLine = RunLine | MeasurementLine | UnavailableLine | TimelineLine

/** The version of the record format. docs/dev/contributing.md explains when to increment it. */
export const formatVersion = 1

/** The options and the environment of a run. */
export interface RunLine {
  readonly type: 'run'
  /** Absent in files from the first release, whose records are otherwise the same. */
  readonly format?: number | undefined
  /** The version of preforkd. */
  readonly version: string
  /** ISO 8601. */
  readonly startedAt: string
  readonly machine: { readonly cpu: string; readonly cores: number; readonly memoryBytes: number }
  /** As printed by `uname -sr`, such as `Linux 6.18.44`. */
  readonly kernel: string
  /** The Node.js version, such as `v20.20.2`. */
  readonly node: string
  /** null outside a git checkout. Ends in `+` if there were uncommitted changes. */
  readonly commit: string | null
  readonly options: {
    /** The kid counts for every shape except `sweep`. */
    readonly kids: readonly number[]
    readonly rounds: number
    /** The duration of each measurement, excluding warm-up. */
    readonly seconds: number
    readonly shapes: readonly ShapeName[]
    /** The strategies that this system supports. Each of the others gets an `unavailable` line. */
    readonly strategies: readonly StrategyName[]
    /** The number of closed-loop clients for `saturate`. */
    readonly clients: number
    /** Connections per second for `open` and `stall`. */
    readonly rate: number
    /** Seeds the order of strategies and the arrival times. */
    readonly seed: number
    readonly quick: boolean
  }
}

/**
 * One measurement of one strategy under one load shape. null means unknown: Node.js servers do not
 * report their waits and empty accepts, and CPU times need the kernel's schedstat.
 */
export interface MeasurementLine {
  readonly type: 'measurement'
  /** The round number, starting at 1. */
  readonly round: number
  /** The position of this measurement in the run, starting at 1. */
  readonly order: number
  readonly strategy: StrategyName
  readonly shape: ShapeName
  readonly kids: number
  /** The actual duration of the load. */
  readonly seconds: number
  /** The number of connections that got a response. */
  readonly connections: number
  /** The number of connections that were refused, reset or timed out. */
  readonly failed: number
  readonly perSecond: number
  /**
   * Time from connect to response. For `open` and `stall` it counts from the scheduled start of the
   * connection, and for `stall` only light connections are included. For `saturate` it adds nothing
   * to perSecond.
   */
  readonly latencyUs: Percentiles
  /** [microseconds, connections] in ascending order, accurate to 1.6 %. The source of latencyUs. */
  readonly histogram: readonly (readonly [us: number, count: number])[]
  readonly perConnection: PerConnection
  /** The number of connections that each kid accepted. */
  readonly kidsAccepted: readonly number[]
  /**
   * Jain's fairness index of kidsAccepted: 1 for an even split, 1/kids if one kid got everything.
   */
  readonly jain: number
  /** The expected Jain's index of a uniformly random split: n / (n + kids - 1). */
  readonly jainExpected: number
  /** The fraction (0 to 1) of all connections that went to the busiest kid. */
  readonly largestShare: number
  /** The number of kids that got no connection. */
  readonly neverUsed: number
  /** null unless the shape is `burst`. */
  readonly drain: BurstDrainStats | null
  /**
   * The total backlog of all listeners over time: at most 200 samples, each the peak of its
   * interval. Empty if the server opens its own listener.
   */
  readonly queueDepth: readonly QueueSample[]
  /** ListenOverflows and ListenDrops in this machine's network namespace during the measurement. */
  readonly overflows: number
  readonly drops: number
  /**
   * The fraction (0 to 1) of all CPUs that other programs used. Absent in files from early
   * releases.
   */
  readonly others?: number | undefined
  readonly client: {
    readonly cpuUsPerConnection: number
    /** The client's CPU usage as a fraction of one CPU. */
    readonly busy: number
    /** The client used more than 90 % of a CPU, so it was the bottleneck. */
    readonly saturated: boolean
  }
  /**
   * Which threads are included in context switches, CPU time and run queue delay: `main` for the
   * lab's kids, which use only their main thread, and `all` for Node.js servers.
   */
  readonly threads: 'main' | 'all'
  /** Human-readable reasons why this measurement may be unreliable. */
  readonly warnings: readonly string[]
}

/** Latency percentiles in microseconds; null if no connection got a response. */
export interface Percentiles {
  readonly p50: number | null
  readonly p90: number | null
  readonly p99: number | null
  readonly p999: number | null
  readonly max: number | null
}

/** Totals of all kids, or of the parent, divided by the number of served connections. */
export interface PerConnection {
  /** Accepts that found no connection. */
  readonly emptyAccepts: number | null
  /**
   * The number of returns from the blocking call: accept, poll, epoll_wait, flock, or reading an
   * order.
   */
  readonly waits: number | null
  /**
   * Voluntary context switches count wakeups, including those after which the kid goes back to
   * sleep without leaving the kernel.
   */
  readonly kidSwitchesVoluntary: number
  readonly kidSwitchesInvoluntary: number
  /** This and all other parent values are 0 if the strategy has no parent. */
  readonly parentSwitchesVoluntary: number
  readonly parentSwitchesInvoluntary: number
  readonly kidCpuUs: number | null
  readonly parentCpuUs: number | null
  /** Run queue delay: time spent runnable but waiting for a CPU. */
  readonly kidRunDelayUs: number | null
  readonly parentRunDelayUs: number | null
}

/** How quickly bursts were served. */
export interface BurstDrainStats {
  readonly bursts: number
  /** Time from the first connect of a burst to its last reply, as percentiles over all bursts. */
  readonly lastReplyMs: { readonly p50: number; readonly p90: number; readonly max: number }
  /**
   * [milliseconds since the burst started, connections served so far], as the median over all
   * bursts.
   */
  readonly curve: readonly (readonly [ms: number, answered: number])[]
}

/** A strategy that could not run on this system, and the reason. */
export interface UnavailableLine {
  readonly type: 'unavailable'
  readonly strategy: StrategyName
  readonly reason: string
}

/**
 * Which kids the kernel woke for each connection, with all kids idle and one connection at a time.
 * At most one such line per strategy. It is derived from each kid's context switches, so it
 * includes kids that went back to sleep without leaving the kernel.
 */
export interface TimelineLine {
  readonly type: 'timeline'
  readonly strategy: StrategyName
  readonly kids: number
  /**
   * `kid` starts at 0. `us` is the connection's start relative to the first connection, and is the
   * same for all its wakeups. `got` is 1 if the kid accepted the connection and 0 for a spurious
   * wakeup. Sorted by `us`, then by `kid`.
   */
  readonly wakes: readonly (readonly [kid: number, us: number, got: 0 | 1])[]
}
