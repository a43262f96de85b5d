/** Per-kid timeouts, computed when the kid comes up. */

import type { CoreSettings } from '../settings.js'

const never = Number.POSITIVE_INFINITY

/** A kid's timeouts. Like its handler, they are not changed by a later reload. */
export interface Patience {
  /** Time to answer an order before other kids are ordered for the same connections. */
  readonly late: number
  /** Time to answer an order before the kid is killed. */
  readonly answer: number
  /** If true, a blocked kid is not killed for missing `answerMs`. */
  readonly mayBlock: boolean
  /** Time to finish a connection. */
  readonly connection: number
  /** How long the event loop may be blocked before the kid is killed. */
  readonly hang: number
  /** If true, a kid that exceeds `hangMs` is logged instead of killed. */
  readonly mayHang: boolean
}

/*
 * A kid with several slots closes a connection itself after connectionTimeout. It then has this
 * long to report the connection as done.
 */
const connectionGrace = 1_000

/**
 * A blocked one-slot kid delays only its own client, so it may block indefinitely. A blocked kid
 * with several slots delays its other clients too, but killing it would drop their connections.
 */
export function patienceWith(settings: CoreSettings, slots: number, takesPings: boolean): Patience {
  const { lateAfter, acceptGiven, acceptTimeout, hangGiven, hangTimeout } = settings
  const servesSeveral = slots > 1 && !settings.inTurn
  // With `lateAfter: 'never'`, every client waits for this kid's answer.
  const mayBlock = !acceptGiven && lateAfter !== never
  // Without pings, a blocked kid cannot be distinguished from a broken one.
  const isUnknown = mayBlock && servesSeveral && !takesPings
  // With one slot, the parent ends the connection by killing the kid.
  const kidEnds = settings.kidEndsConnections || servesSeveral
  return {
    late: lateAfter,
    answer: isUnknown ? Math.max(acceptTimeout, hangTimeout) : acceptTimeout,
    mayBlock: mayBlock && takesPings,
    connection: settings.connectionTimeout + (kidEnds ? connectionGrace : 0),
    hang: hangTimeout,
    mayHang: !hangGiven && !servesSeveral,
  }
}
