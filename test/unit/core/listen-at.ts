/** Simulates programs that call listen() in a scenario. */

import type { Scenario } from './scenario.js'

/** Has a kid's program listen on these listeners, opening any that do not exist yet. */
export function listenAt(scenario: Scenario, kid: number, listeners: readonly number[]): void {
  for (const listener of listeners) {
    if (scenario.state.listeners[listener] === undefined) {
      scenario.backlogs[listener] = 0
      scenario.dispatch({ type: 'opened', listener, depthKnown: true })
    }
    scenario.dispatch({ type: 'listeningChanged', kid, listener, on: true })
  }
}
