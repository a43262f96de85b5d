/** The server's lifetime counters. The core updates them, and the status reports them. */

import type { KillReason } from './events.js'

/**
 * Totals since the start. Invariant: `accepted = done + cut + skipped + held + lost`, where `held`
 * is the number of connections that kids have now, whether in slots, parked or detached.
 */
export interface Counters {
  /** Connections that kids have accepted. */
  accepted: number
  /** Connections that were completed. */
  done: number
  /** Connections that were ended because they reached a limit. */
  cut: number
  /**
   * Connections closed without being served, because the client disconnected while it was waiting.
   */
  skipped: number
  /** HTTP requests whose client disconnected before the response began. */
  gaveUp: number
  /** Connections held by kids that died. */
  lost: number
  /** The part of `lost` that was parked, with no request in progress. */
  lostIdle: number
  /** Connections that dead kids may have accepted, because their orders were never answered. */
  unanswered: number
  /** Orders that found no connection. */
  empty: number
  /** Orders that were answered after `lateAfter`. */
  late: number
  /** Orders whose accept failed for lack of a resource. */
  failed: number
  /** Connections that were detached, that is, kept open without a slot. */
  detached: number
  /** Connections that the parent closed in an overload or an outage. */
  shed: number
  /** Orders given. */
  orders: number
  /**
   * The part of `orders` that were standing orders, given to a busy or quick kid for its next free
   * slots.
   */
  standing: number
  /** Turns of the event loop in which orders were given. */
  rounds: number
  /** Kids spawned. */
  spawns: number
  /** Kids that have exited. */
  deaths: number
  /** Kids killed, by reason. */
  kills: Partial<Record<KillReason, number>>
  /** How often a kid was found to have tampered with a listener. */
  meddled: number
  /**
   * Connections still in the backlog when their listener was closed, where that number is known.
   */
  abandoned: number
}

/** Creates the counters, all zero. */
export function newCounters(): Counters {
  return {
    accepted: 0,
    done: 0,
    cut: 0,
    skipped: 0,
    gaveUp: 0,
    lost: 0,
    lostIdle: 0,
    unanswered: 0,
    empty: 0,
    late: 0,
    failed: 0,
    detached: 0,
    shed: 0,
    orders: 0,
    standing: 0,
    rounds: 0,
    spawns: 0,
    deaths: 0,
    kills: {},
    meddled: 0,
    abandoned: 0,
  }
}
