/** What has happened so far, in numbers that add up; kept by the core, shown by the status. */

import type { KillReason } from './events.js'

/**
 * What has happened since the start. Always `accepted = done + cut + skipped + held + lost`, where `held` is what kids have
 * now: in slots, parked or detached.
 */
export interface Counters {
  /** Connections that kids have accepted. */
  accepted: number
  /** Connections that were completed. */
  done: number
  /** Connections that were ended because they reached a limit. */
  cut: number
  /** Connections that were closed without being served, because their clients had gone while they waited. */
  skipped: number
  /** HTTP requests whose clients hung up before their response began. */
  gaveUp: number
  /** Connections held by kids that died. */
  lost: number
  /** Those of `lost` that were parked: nothing was being done for their clients. */
  lostIdle: number
  /** Connections that kids may have accepted before they died: their orders had no answer. */
  unanswered: number
  /** Orders that found no connection. */
  empty: number
  /** Orders that were answered after `lateAfter`. */
  late: number
  /** Orders whose accept failed for lack of a resource. */
  failed: number
  /** Connections that were detached: they lived on without a slot. */
  detached: number
  /** Connections that the parent closed because of overload. */
  shed: number
  /** Orders given. */
  orders: number
  /** Those of them that were standing orders: given to a busy kid for its next free slot. */
  standing: number
  /** Turns of the event loop in which orders were given. */
  rounds: number
  /** Kids spawned. */
  spawns: number
  /** Kids that have ended. */
  deaths: number
  /** Kids killed, by reason. */
  kills: Partial<Record<KillReason, number>>
  /** How often a listener was found changed by a kid. */
  meddled: number
  /** Connections that still waited when their listener was closed, if their number is known. */
  abandoned: number
}

/** All at nothing. */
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
