/** Per-kid timeouts, computed when the kid comes up. */

import type { CoreSettings } from '../settings.js'

/** A kid's timeouts. Like its handler, they are not changed by a later reload. */
export interface KidTimeouts {
  /** Time to answer an order before other kids are ordered for the same connections. */
  readonly lateAfterMs: number
  /** Time to answer an order before the kid is killed. */
  readonly orderTimeoutMs: number
  /** If true, a blocked kid is not killed for missing `orderTimeoutMs`. */
  readonly mayMissOrderTimeout: boolean
  /** Time to finish a connection. */
  readonly connectionTimeoutMs: number
  /** How long the event loop may be blocked before the kid is killed. */
  readonly hangTimeoutMs: number
  /** If true, a kid that exceeds `hangTimeoutMs` is logged instead of killed. */
  readonly mayExceedHangTimeout: boolean
}

/*
 * A kid with several slots closes a connection itself after connectionTimeout. It then has this
 * long to report the connection as done.
 */
const connectionGraceMs = 1_000

/**
 * A blocked one-slot kid delays only its own client, so it may block indefinitely. A blocked kid
 * with several slots delays its other clients too, but killing it would drop their connections.
 * Programs keep running while their kid is blocked, but die with it.
 */
export function kidTimeouts(
  settings: CoreSettings,
  slots: number,
  supportsPing: boolean,
): KidTimeouts {
  const { lateAfter, acceptTimeout, hangTimeout, killsBlockedKids, killsAnyHungKid } = settings
  const servesSeveral = slots > 1 && !settings.isSequential
  const mayBlock = !killsBlockedKids
  // Without pings, a blocked kid cannot be distinguished from a broken one.
  const isUnknown = mayBlock && servesSeveral && !supportsPing
  // With one slot, the parent ends the connection by killing the kid.
  const kidEnds = settings.kidEnforcesConnectionTimeout || servesSeveral
  return {
    lateAfterMs: lateAfter,
    orderTimeoutMs: isUnknown ? Math.max(acceptTimeout, hangTimeout) : acceptTimeout,
    mayMissOrderTimeout: mayBlock && supportsPing,
    connectionTimeoutMs: settings.connectionTimeout + (kidEnds ? connectionGraceMs : 0),
    hangTimeoutMs: hangTimeout,
    mayExceedHangTimeout: !killsAnyHungKid && (!servesSeveral || settings.runsPrograms),
  }
}
