/** The parent's record of one listener: its backlog, its accept attempts and its backoff. */

import type { KidNumber, ListenerNumber } from '../id-types.js'

/** One listener, as the parent sees it. */
export interface ListenerState extends ReturnType<typeof newListenerState> {}

/** Creates a listener's record. `depthKnown`: whether the length of its backlog can be read. */
export function newListenerState(number: ListenerNumber, depthKnown: boolean) {
  return {
    number,
    depthKnown,
    /** How often the listener has become readable since its backlog was last seen non-empty. */
    emptyWakeups: 0,
    /** When the backlog last had several connections, which a lone client never causes. */
    lastQueuedAt: Number.NEGATIVE_INFINITY,
    watched: false,
    open: true,
    /** When this parent opened it for an app, and for which kid. Undefined if it was inherited. */
    opened: undefined as { at: number; port: number | undefined; by?: KidNumber } | undefined,
    /** The last kid whose app closed its server here. Cleared when an app listens again. */
    closedBy: undefined as { kid: KidNumber; at: number } | undefined,
    /** When an app last started listening here. */
    listenedAt: Number.NEGATIVE_INFINITY,
    /** How long after its kid came up an app last started listening here. */
    listenDelayMs: 0,
    /** The minimum number of kids to order at once while orders are late: 0, 1, 2, 4 and so on. */
    ordersAtOnce: 0,
    /**
     * The number of the current attempt, which ends when a kid accepts or the listener is watched
     * again. Within an attempt, a kid that has answered 0 is not ordered again.
     */
    attempt: 0,
    /** The last attempt in which any kid answered 0. */
    emptyAttempt: -1,
    /**
     * Observations since the backlog length was last read. The next reading decides what they mean.
     */
    findings: {
      /** Orders have become late, so other kids must be ordered. */
      hasLateOrder: false,
      /**
       * Kids that answered 0 without a known reason. They are at fault, unless the backlog is
       * empty.
       */
      answeredEmpty: [] as KidNumber[],
      /**
       * Kids whose accept() failed with EINVAL. They are at fault, unless the listener was shut
       * down.
       */
      gotEinval: [] as KidNumber[],
    },
    /**
     * Empty answers to orders below this sequence number are not suspicious. `hasSuspects`: whether
     * any kid has suspicious empty answers.
     */
    trustedBeforeSeq: 0,
    hasSuspects: false,
    /**
     * `accepted`: connections that kids have accepted. `dequeuedCount`: those, plus connections
     * that the parent has shed or that dead kids may have accepted. At most `dequeuedCount` have
     * left the backlog.
     */
    accepted: 0,
    dequeuedCount: 0,
    /** The listener backs off until this time, because the system is short of a resource. */
    backoffUntil: Number.NEGATIVE_INFINITY,
    /**
     * When to retry the kids that answered 0 (Infinity if there are none), and the current retry
     * delay.
     */
    retryAt: Number.POSITIVE_INFINITY,
    retryDelayMs: 0,
    /** Whether the current backoff has been reported. */
    backoffReported: false,
    /** While stopping: how many of the waiting connections must still be accepted. */
    remainingToAccept: Number.POSITIVE_INFINITY,
    /**
     * Samples of the total number of arrivals, oldest first. Kept while the backlog is not empty.
     */
    arrivals: [] as { at: number; arrivedCount: number }[],
  }
}
