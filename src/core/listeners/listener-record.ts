/** The parent's record of one listener: its backlog, its open orders and its troubles. Made at the start. */

import type { KidNumber, ListenerNumber } from '../numbers.js'

/** One listener, as the parent sees it. */
export interface ListenerState extends ReturnType<typeof newListenerState> {}

/** The record of a listener before its backlog was first read. `depthKnown`: whether its length can be read. */
export function newListenerState(number: ListenerNumber, depthKnown: boolean) {
  return {
    number,
    depthKnown,
    watched: false,
    open: true,
    /** The kid whose program has last closed its server here, unless one has listened since. */
    closedBy: undefined as { kid: KidNumber; at: number } | undefined,
    /** How long after its kid was up a program has last begun to listen here. */
    lateByMs: 0,
    /** How many kids at least are ordered at once because orders are late: 0, 1, 2, 4 … */
    ordersAtOnce: 0,
    /**
     * The number of the present attempt. It ends when a kid accepts or the listener is watched again. Until then, a kid that
     * has answered 0 is not ordered again.
     */
    attempt: 0,
    /** What was found out since the backlog was last read. The next reading decides what it means. */
    findings: {
      /** Orders have become late, so other kids must be ordered. */
      lapsed: false,
      /** Kids that found no connection and have no excuse. They are at fault, unless the backlog is empty. */
      emptied: [] as KidNumber[],
      /** Kids whose accept failed with EINVAL. They are at fault, unless the listener was shut down. */
      accused: [] as KidNumber[],
    },
    /** Orders with a smaller number are not suspicious if they find nothing. Whether any kid is suspected at present. */
    trustedBefore: 0,
    hasSuspects: false,
    /**
     * `accepted`: connections that kids have accepted. `taken`: these, and connections that the parent has shed or that dead
     * kids may have accepted. So the backlog has moved by at most that many.
     */
    accepted: 0,
    taken: 0,
    /** The listener rests until this time, because the system lacks a resource. */
    restUntil: Number.NEGATIVE_INFINITY,
    /** When kids that answered 0 are ordered again (Infinity: no such kids), and how long that wait is. */
    retryAt: Number.POSITIVE_INFINITY,
    retryWait: 0,
    /** Whether the present trouble was reported. */
    saidResting: false,
    /** While stopping: how many of the waiting connections must still be accepted. */
    toServe: Number.POSITIVE_INFINITY,
    /** How many connections had arrived at past times, while connections wait. The oldest comes first. */
    tail: [] as { at: number; arrived: number }[],
  }
}
