/** Limits the notices (`pressure`, `room`, `rebalance`) that are sent to a silent kid. */

import type { Kid } from './kids/kid-record.js'

/**
 * A silent kid may be blocked and not reading its pipe. The command pipe holds 278 notices if the
 * kid runs as another user, and a kid with a full pipe would be killed.
 */
const maxUnreadNotices = 100

/** Counts one more notice to a kid. Returns false if the limit is reached, and none may be sent. */
export function tryCountUnreadNotice(kid: Kid): boolean {
  if (kid.unreadNotices >= maxUnreadNotices) return false
  kid.unreadNotices++
  return true
}
