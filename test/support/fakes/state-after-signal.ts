/**
 * A server's state after a signal's action has begun. For tests that simulate many signals without
 * a server.
 */

import type { SignalAction } from '../../../src/features/operations/service/signal-actions.js'
import type { ServerState } from '../../../src/parent/server/states.js'

export function stateAfterAction(action: SignalAction, state: ServerState): ServerState {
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
      return state
  }
}
