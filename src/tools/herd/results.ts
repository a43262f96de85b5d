/**
 * The records of results.jsonl, one per line. Their types are derived from the schemas that read
 * them back, so a field cannot be written and then lost.
 */

import * as z from 'zod'
import { shapeNames } from './load-shapes.js'
import { strategyNames } from './strategies.js'

type DeepReadonly<T> = { readonly [Key in keyof T]: DeepReadonly<T[Key]> }
type Infer<Schema> = DeepReadonly<z.infer<Schema>>

/** Any line of the file. The first describes the run; the others are in measurement order. */
export type ResultLine = RunLine | MeasurementLine | UnavailableLine | TimelineLine

/** The version of the record format. docs/dev/conventions.md explains when to increment it. */
export const formatVersion = 1

const countSchema = z.number().int().nonnegative()
const amountSchema = z.number().nonnegative()
const fractionSchema = z.number().min(0).max(1)
const kidCountSchema = z.number().int().min(1).max(64)
const nullableAmount = amountSchema.nullable()
const strategySchema = z.enum(strategyNames)
const shapeSchema = z.enum(shapeNames)
const textSchema = z.string().max(10_000)
const pairsSchema = z.array(z.tuple([amountSchema, amountSchema]))

/** The options and the environment of a run. */
export type RunLine = Infer<typeof runSchema>

const runSchema = z.object({
  type: z.literal('run'),
  /** Absent in files from the first release, whose records are otherwise the same. */
  format: countSchema.optional(),
  /** The version of preforkd. */
  version: textSchema,
  /** ISO 8601. */
  startedAt: textSchema,
  machine: z.object({ cpu: textSchema, cores: countSchema, memoryBytes: amountSchema }),
  /** As printed by `uname -sr`, such as `Linux 6.18.44`. */
  kernel: textSchema,
  /** The Node.js version, such as `v20.20.2`. */
  node: textSchema,
  /** null outside a git checkout. Ends in `+` if there were uncommitted changes. */
  commit: textSchema.nullable(),
  options: z.object({
    /** The kid counts for every shape except `sweep`. */
    kids: z.array(kidCountSchema),
    rounds: countSchema,
    /** The duration of each measurement, excluding warm-up. */
    seconds: amountSchema,
    shapes: z.array(shapeSchema),
    /** The strategies that this system supports. Each of the others gets an `unavailable` line. */
    strategies: z.array(strategySchema),
    /** The number of closed-loop clients for `saturate`. */
    clients: countSchema,
    /** Connections per second for `open` and `stall`. */
    rate: amountSchema,
    /** Seeds the order of strategies and the arrival times. */
    seed: z.number(),
    quick: z.boolean(),
  }),
})

/** Latency percentiles in microseconds; null if no connection got a response. */
export type Percentiles = Infer<typeof percentilesSchema>

const percentilesSchema = z.object({
  p50: nullableAmount,
  p90: nullableAmount,
  p99: nullableAmount,
  p999: nullableAmount,
  max: nullableAmount,
})

/** Totals of all kids, or of the parent, divided by the number of served connections. */
export type PerConnection = Infer<typeof perConnectionSchema>

const perConnectionSchema = z.object({
  /** Accepts that found no connection. */
  emptyAccepts: nullableAmount,
  /**
   * The number of returns from the blocking call: accept, poll, epoll_wait, flock, or reading an
   * order.
   */
  waits: nullableAmount,
  /**
   * Voluntary context switches count wakeups, including those after which the kid goes back to
   * sleep without leaving the kernel.
   */
  kidSwitchesVoluntary: amountSchema,
  kidSwitchesInvoluntary: amountSchema,
  /** This and all other parent values are 0 if the strategy has no parent. */
  parentSwitchesVoluntary: amountSchema,
  parentSwitchesInvoluntary: amountSchema,
  kidCpuUs: nullableAmount,
  parentCpuUs: nullableAmount,
  /** Run queue delay: time spent runnable but waiting for a CPU. */
  kidRunDelayUs: nullableAmount,
  parentRunDelayUs: nullableAmount,
})

/** How quickly bursts were served. */
export type BurstDrainStats = Infer<typeof burstDrainSchema>

const burstDrainSchema = z.object({
  bursts: countSchema,
  /** Time from the first connect of a burst to its last reply, as percentiles over all bursts. */
  lastReplyMs: z.object({ p50: amountSchema, p90: amountSchema, max: amountSchema }),
  /**
   * [milliseconds since the burst started, connections served so far], as the median over all
   * bursts.
   */
  curve: pairsSchema,
})

/**
 * One measurement of one strategy under one load shape. null means unknown: Node.js servers do not
 * report their waits and empty accepts, and CPU times need the kernel's schedstat.
 */
export type MeasurementLine = Infer<typeof measurementSchema>

const measurementSchema = z
  .object({
    type: z.literal('measurement'),
    /** The round number, starting at 1. */
    round: countSchema,
    /** The position of this measurement in the run, starting at 1. */
    order: countSchema,
    strategy: strategySchema,
    shape: shapeSchema,
    kids: kidCountSchema,
    /** The actual duration of the load. */
    seconds: amountSchema,
    /** The number of connections that got a response. */
    connections: countSchema,
    /** The number of connections that were refused, reset or timed out. */
    failed: countSchema,
    perSecond: amountSchema,
    /**
     * Time from connect to response. For `open` and `stall` it counts from the scheduled start of the
     * connection, and for `stall` only light connections are included. For `saturate` it adds nothing
     * to perSecond.
     */
    latencyUs: percentilesSchema,
    /** [microseconds, connections] in ascending order, accurate to 1.6 %. The source of latencyUs. */
    histogram: pairsSchema,
    perConnection: perConnectionSchema,
    /** The number of connections that each kid accepted. */
    kidsAccepted: z.array(countSchema).max(64),
    /**
     * Jain's fairness index of kidsAccepted: 1 for an even split, 1/kids if one kid got everything.
     */
    jain: fractionSchema,
    /** The expected Jain's index of a uniformly random split: n / (n + kids - 1). */
    jainExpected: fractionSchema,
    /** The fraction (0 to 1) of all connections that went to the busiest kid. */
    largestShare: fractionSchema,
    /** The number of kids that got no connection. */
    neverUsed: countSchema,
    /** null unless the shape is `burst`. */
    drain: burstDrainSchema.nullable(),
    /**
     * The total backlog of all listeners over time: at most 200 samples, each the peak of its
     * interval. Empty if the server opens its own listener.
     */
    queueDepth: pairsSchema,
    /** ListenOverflows and ListenDrops in this machine's network namespace during the measurement. */
    overflows: countSchema,
    drops: countSchema,
    /**
     * The fraction (0 to 1) of the lab's CPUs that other programs used. Absent in files from early
     * releases.
     */
    others: amountSchema.optional(),
    client: z.object({
      cpuUsPerConnection: amountSchema,
      /** The client's CPU usage as a fraction of one CPU. */
      busy: amountSchema,
      /** The client used more than 90 % of a CPU, so it was the bottleneck. */
      saturated: z.boolean(),
    }),
    /**
     * Which threads are included in context switches, CPU time and run queue delay: `main` for the
     * lab's kids, which use only their main thread, and `all` for Node.js servers.
     */
    threads: z.enum(['main', 'all']),
    /** Human-readable reasons why this measurement may be unreliable. */
    warnings: z.array(textSchema),
  })
  .refine((line) => line.kidsAccepted.length <= line.kids, {
    message: 'more kids accepted than exist',
    path: ['kidsAccepted'],
  })

/** A strategy that could not run on this system, and the reason. */
type UnavailableLine = Infer<typeof unavailableSchema>

const unavailableSchema = z.object({
  type: z.literal('unavailable'),
  strategy: strategySchema,
  reason: textSchema,
})

/**
 * Which kids the kernel woke for each connection, with all kids idle and one connection at a time.
 * At most one such line per strategy. It is derived from each kid's context switches, so it
 * includes kids that went back to sleep without leaving the kernel.
 */
export type TimelineLine = Infer<typeof timelineSchema>

const timelineSchema = z
  .object({
    type: z.literal('timeline'),
    strategy: strategySchema,
    kids: kidCountSchema,
    /**
     * `kid` starts at 0. `us` is the connection's start relative to the first connection, and is the
     * same for all its wakeups. `got` is 1 if the kid accepted the connection and 0 for a spurious
     * wakeup. Sorted by `us`, then by `kid`.
     */
    wakes: z
      .array(z.tuple([countSchema, amountSchema, z.union([z.literal(0), z.literal(1)])]))
      .max(10_000),
  })
  .refine(({ kids, wakes }) => wakes.every(([kid]) => kid < kids), {
    message: 'a kid number is out of range',
    path: ['wakes'],
  })

/** Validates a line, and drops the fields that it does not know. */
export const lineSchema = z.discriminatedUnion('type', [
  runSchema,
  measurementSchema,
  unavailableSchema,
  timelineSchema,
])
