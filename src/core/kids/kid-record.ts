/** The parent's record of one kid: its stage, its connections and its open order. */

import type { OverloadLevel } from '../../protocol/statuses.js'
import type { KillReason } from '../events.js'
import type { KidNumber, ListenerNumber } from '../id-types.js'
import type { CoreSettings } from '../settings.js'
import type { ClusterUnit } from '../units/unit-record.js'
import { kidTimeouts } from './timeouts.js'

/** A kid's lifecycle stage. Stages only move forward: see stages.ts. */
export type KidStage = 'pending' | 'up' | 'leaving' | 'killed'

/** An accept command in flight. */
export interface Order {
  seq: number
  listener: ListenerNumber
  count: number
  /**
   * When the answer timeout started, and when it expires. Both are `Infinity` for a standing order
   * until a slot is free.
   */
  timeoutStartedAt: number
  dueAt: number
  /**
   * The order is for the kid's next free slots and reserves no connections: see standing-orders.ts.
   */
  isStanding: boolean
  /**
   * Set if the kid was sent a standing order of this size, which counts as a plain one until its
   * first connection. So it reserves that connection, and can be late.
   */
  readonly standingCount: number | undefined
  /** The order needs no slots, and its connections begin parked: see newest-first.ts. */
  readonly isForRequestQueue: boolean
  /** Whether `hangTimeout` applies instead of the order's timeout if the kid is only blocked. */
  readonly sparesBlockedKid: boolean
  /**
   * The order was not answered within lateAfter, so its listener no longer waits for the answer.
   */
  isLate: boolean
  /**
   * Resumed connections took the kid's last slot after the order, so an empty answer is not its
   * fault.
   */
  isEmptyAnswerExcused: boolean
}

/** An outstanding ping. A kid answers it in its next event loop turn: see blocked-kids.ts. */
export interface PendingPing {
  readonly sentAt: number
  /** The start of the timeout. It is moved forward while the kid is stopped or waits for a CPU. */
  timeoutStartedAt: number
  /** The answer is overdue, so the kid counts as blocked. */
  isLate: boolean
  /** The blocked kid has been logged. */
  isLogged: boolean
  /** The kid has been logged as stopped by a signal. */
  isSuspensionLogged?: true
}

/** The connections of one order that currently occupy slots. */
export interface ActiveConnectionBatch {
  seq: number
  count: number
  startedAt: number
  /** The `connectionTimeout` deadline of the oldest of these connections. */
  dueAt: number
  /** The kid's description of the work; empty if it has sent no `label`. */
  label: string
}

/** The wait for the job of a kid with one slot that is to be recycled: see last-job.ts. */
export interface LastJob {
  readonly since: number
  /** As they were when the wait began. A reload that changes them gives its own deadline. */
  readonly timeouts: Pick<CoreSettings, 'leaveTimeout' | 'limitsLastJob'>
  /** Whether the kid was sent `expire`, and whether it was reported as overdue. */
  isExpired: boolean
  isReported: boolean
  /** Whether the kid has sent a status since it last declined `retire`. */
  isRetireDue: boolean
}

/** The wait of one copy before its drain: see predrain.ts. */
export interface Predrain {
  /** The copy. For an app that forks, this is the primary. */
  readonly kid: KidNumber
  /** Why the copy is replaced. */
  readonly reason: string
  readonly endsAt: number
  /** The processes of the copy that have not sent `predrained`, each with its last `awaits`. */
  busyKids: readonly { readonly kid: KidNumber; readonly awaits?: string }[]
  nextNoticeAt: number
}

/** A server that does not speak the protocol counts as up once it has been running this long. */
const assumeUpAfterMs = 1_000

/** The successor is spawned at this fraction of `maxConnections`, so that it is up in time. */
const recycleFraction = 0.9

const never = Number.POSITIVE_INFINITY

/** The parent's record of one kid. */
export interface Kid extends ReturnType<typeof newKid> {}

/** Creates the record of a kid that is about to be spawned. */
export function newKid(
  number: KidNumber,
  index: number,
  generation: number,
  settings: CoreSettings,
  now: number,
  isPrimary = false,
) {
  const { maxConnections, maxConnectionsJitter, maxAge, takesOrders, readyTimeout } = settings
  const listeners = settings.isBacklogLengthKnown.length
  const connectionLimit = applyJitter(maxConnections, maxConnectionsJitter, number)
  return {
    // Each turn reads this first group of every kid. Together, they take few cache lines.
    stage: 'pending' as KidStage,
    order: undefined as Order | undefined,
    ping: undefined as PendingPing | undefined,
    /** When the current inspection of the kid began; undefined if there is none. */
    inspectedAt: undefined as number | undefined,
    /** The number of connections in slots: the sum over `activeBatches`. */
    held: 0,
    /**
     * The number of occupied slots at which the kid is full: 1 if it serves sequentially, else
     * `slots`.
     */
    fullThreshold: 0,
    /**
     * Idle keep-alive connections, which have no slot, and requests on them that wait for a slot.
     */
    parked: 0,
    waiting: 0,
    /**
     * Why the kid is marked for replacement, or empty. A marked kid does not count in the pool
     * size, and is drained when its successor is up.
     */
    replaceReason: '',
    /** With either of these, a kid that is up gets no orders: see last-job.ts. */
    lastJob: undefined as LastJob | undefined,
    isOnStandby: false,
    /** The kid's position in the pool: see pool-indexes.ts. */
    index,
    /** The kid tests a new release next to the pool, and does not count in it: see canary.ts. */
    isCanary: false,
    /** Set once the kid's app has called `cluster.fork()`: see units.ts. */
    unit: undefined as ClusterUnit | undefined,
    /** For a cluster worker: its primary. Workers do not count in the pool size. */
    workerOf: undefined as KidNumber | undefined,
    /** How many connections the kid had when its last accept() failed with EMFILE. */
    connectionsAtEmfile: undefined as number | undefined,
    /** The number of detached connections. */
    detached: 0,
    /** Whether clients have used the kid's sticky sessions recently. */
    hasSessions: false,
    /** When the kid last finished work, or took some and stayed idle. Used to choose kids. */
    lastUsedAt: 0,
    /** Until then, the pool wants this kid to run empty: see retirement.ts. */
    surplusUntil: 0,
    /** The listeners that the kid's app serves; undefined if it serves all. */
    servedListeners: settings.appsCallListen ? new Set<ListenerNumber>() : undefined,

    number,
    /** The generation of the kid, counted from 1. */
    generation,
    /** Whether the kid's app sees itself as the node:cluster primary. */
    isPrimary,
    /** The kid was asked to exit, or is recycling itself. See ending.ts for how it then ends. */
    isExitExpected: false,
    /** Why the parent has killed the kid, if it has. */
    killReason: undefined as KillReason | undefined,
    /** When the kid entered its current state: see `getKidState`. */
    since: now,
    /** When the kid was spawned, and when it came up. */
    spawnedAt: now,
    upAt: 0,
    /** How long the kid took until it sent `idle`. */
    startupMs: 0,
    /** Whether the kid was spawned to enlarge the pool, and not in place of another. */
    enlargesPool: false,
    /** How many connections the kid serves at once; 0 until it is up. */
    slots: 0,
    /** The slots of a kid that is ready but waits for its generation: see switchover.ts. */
    readySlots: 0,
    /**
     * Whether the kid may be ordered beyond its slots when no other kid has room. Its requests
     * mostly wait (for a database, for clients, or for the kid itself), so they must not also wait
     * for a slot. While the kid computes, its order stays open.
     */
    canOvercommit: false,
    /** The kid's timeouts. They are final once it is up. */
    timeouts: kidTimeouts(settings, 0, false),
    activeBatches: [] as ActiveConnectionBatch[],
    /**
     * Whether the kid's clients are giving up, and the length of its queue: see newest-first.ts.
     */
    overload: 'off' as OverloadLevel,
    queued: 0,
    /**
     * How many listeners the kid had when it was sent `lifo`, and those for which it answered
     * `queues`.
     */
    lifoSentFor: undefined as number | undefined,
    queueingListeners: [] as ListenerNumber[],
    /** How many `pressure` or `room` notices were sent since the kid's last status line. */
    unreadNotices: 0,
    /** Until then, an order is for connections that the kid has put off: see orders.ts. */
    sparedUntil: -never,
    /** When the kid was last sent `room`, and whether it was sent `unpark`. */
    roomSentAt: -never,
    unparkSent: false,
    /** When the kid was last sent `retire`: see retirement.ts. */
    retireSentAt: undefined as number | undefined,
    /** Since when the kid has declined `retire` although it has no connections. */
    declinesRetireSince: undefined as number | undefined,
    /** Whether the kid was sent `finish`: see last-job.ts. */
    wasSentFinish: false,
    /** When the kid last created a session, as long as `hasSessions` is true. */
    lastSessionAt: -never,
    /** For how many more orders the kid is in rotation after a failure: see failing-kids.ts. */
    rotationOrdersLeft: 0,
    /** In rotation, the kid is the last choice until the counter `accepted` has this value. */
    lastChoiceUntilAccepted: 0,
    /** Whether the kid has failed since it last accepted, and its `lastUsedAt` before that. */
    hasFailedUse: false,
    previouslyUsedAt: 0,
    /** Whether the kid can list its clients in a report. */
    reportsClients: false,
    /** Set while a report is in progress: the number of connections listed so far. */
    reportInProgress: undefined as { listedCount: number } | undefined,
    /** Whether the kid supports `ping`, and when the last answered ping was sent. */
    supportsPing: false,
    answeredPingSentAt: -never,
    /**
     * Whether the kid supports standing orders, and whether it has declined one since it became
     * busy.
     */
    supportsStandingOrders: false,
    hasDeclinedStandingOrder: false,
    /**
     * Whether the kid qualifies for multi-connection orders: its last connection was short, and it
     * has not answered 0 since.
     */
    hasShortConnections: false,
    /** The slot time of the connections that have ended since the last sample of the load. */
    unsampledSlotMs: 0,
    /** When the kid's last status line arrived. */
    lastStatusAt: now,
    /**
     * While pending: when the kid must be up (or, without the protocol, is assumed to be up). While
     * leaving: when it must have exited. Otherwise Infinity.
     */
    deadline: now + (takesOrders ? readyTimeout : assumeUpAfterMs),
    /** The kill reason to use if `deadline` passes. */
    deadlineReason: 'ready timeout' as KillReason,
    /** Copied, because after a reload the current settings may not apply to this kid. */
    mayHavePendingWork: settings.mayHavePendingWork,
    /** Whether the kid may wait before its drain: see predrain.ts. Urgent changes clear it. */
    mayPredrain: settings.runsApp,
    /** Whether the kid has reported, while it was starting, that its app listens for SIGTERM. */
    hasShutdownCode: false,
    /**
     * `leaveTimeout` when the drain began, because that of a later reload does not apply. Without
     * it, the kid is sent no deadline.
     */
    drainTimeoutMs: undefined as number | undefined,
    /** No new kid starts until this one has exited. */
    isExitAwaited: false,
    /** Too many recycled kids wait for their work: see recycled-drains.ts. */
    isExpedited: false,
    /** A memory shortage has set `deadline`, so no option or queue extends it. */
    isMemoryNeeded: false,
    /** The kid missed `readyTimeout` and was sent `leave` before being killed. */
    wasAskedToExit: false,
    /**
     * When CPU starvation was last credited, and the pause credited since then: see
     * deadline-clock.ts.
     */
    starvationCheckedAt: now,
    creditedPauseMs: 0,
    /**
     * Connections completed, connections accepted, and the kid's lifetime limit. At
     * `recycleThreshold` accepted connections, it is marked for replacement.
     */
    served: 0,
    acceptedCount: 0,
    connectionLimit,
    recycleThreshold: Math.max(1, Math.floor(connectionLimit * recycleFraction)),
    /** When the kid reaches `maxAge`; Infinity for never. Moved by its start time once it is up. */
    expiresAt: now + applyJitter(maxAge, maxConnectionsJitter, number),
    /** The kid drains to free its memory, so no kid starts until it has exited. */
    delaysSuccessor: false,
    /** Whether the kid, or one of its cluster workers, has ever accepted a connection. */
    hasAccepted: false,
    announcedLeaving: false,
    hasClosedPipe: false,
    /**
     * Per listener: the kid's consecutive empty answers while other kids were accepting, and the
     * listener's `accepted` count at the last of those answers.
     */
    emptyAnswers: new Array<number>(listeners).fill(0),
    acceptedAtLastEmpty: new Array<number>(listeners).fill(0),
    /** Per listener: the attempt in which the kid last answered 0. */
    emptyAttempt: new Array<number>(listeners).fill(-1),
  }
}

/** Whether a kid may be ordered for connections of this listener. */
export function servesListener(
  {
    servedListeners: listeners,
  }: { readonly servedListeners: ReadonlySet<ListenerNumber> | undefined },
  listener: ListenerNumber,
): boolean {
  return listeners === undefined || listeners.has(listener)
}

/** Whether recycling keeps a kid from getting orders, whatever its state: see last-job.ts. */
export function isWithheldFromOrders({ lastJob, isOnStandby }: Kid): boolean {
  return isOnStandby || lastJob !== undefined
}

/** Whether a kid has slots for `more` additional connections. Always true if it can overcommit. */
export function hasSlotsFor({ held, slots, canOvercommit }: Kid, more: number): boolean {
  return canOvercommit || held + more <= slots
}

/**
 * Whether all slots are taken. A full kid is ordered only if it can overcommit and no other has
 * room.
 */
export function isFull({
  held,
  fullThreshold,
}: Readonly<Pick<Kid, 'held' | 'fullThreshold'>>): boolean {
  return held >= fullThreshold
}

/** The connections for which a kid holds a file descriptor. */
export function countOpenConnections({ held, parked, detached }: Kid): number {
  return held + parked + detached
}

/** Whether a kid has reached its descriptor limit, and has closed no connection since. */
export function isOutOfDescriptors(kid: Kid): boolean {
  return (
    kid.connectionsAtEmfile !== undefined && countOpenConnections(kid) >= kid.connectionsAtEmfile
  )
}

/*
 * Varies the limits from kid to kid, so that kids that start together are not recycled together.
 */

/**
 * Returns `limit`, varied by up to the fraction `jitter` in either direction. The result depends
 * only on the kid's number, so tests are reproducible.
 */
export function applyJitter(limit: number, jitter: number, kid: number): number {
  if (limit === Number.POSITIVE_INFINITY) return limit
  return Math.max(1, Math.round(limit * (1 + jitter * (2 * hashToUnitInterval(kid) - 1))))
}

/** Maps consecutive numbers to well-spread values from 0 to 1 (Knuth's multiplicative hash). */
function hashToUnitInterval(kid: number): number {
  return ((kid * 2_654_435_761) % 4_294_967_296) / 4_294_967_296
}
