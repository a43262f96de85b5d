/**
 * A server's state after a signal's action has begun. For tests that simulate many signals without
 * a server.
 */

import type { SignalAction } from '../../../src/features/service/meaning.js'
import type { Doing } from '../../../src/parent/server/life.js'

export function doingAfter(action: SignalAction, doing: Doing): Doing {
  switch (action) {
    case 'stop':
      return 'draining'
    case 'quit':
      return 'quitting'
    case 'park':
      return 'parked'
    case 'reload':
      return 'running'
    default:
      return doing
  }
}
