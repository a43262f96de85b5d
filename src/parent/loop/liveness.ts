/**
 * Checks whether kids are responsive, using their pending statuses and anything that kept them from
 * running.
 */

import { setTimeout as pause } from 'node:timers/promises'
import type { KidNumber } from '../../core/numbers.js'
import type { Actions, ActionsHost } from './actions.js'

/** How often a probe polls for answers, and how many times at most. */
const pollIntervalMs = 30
const maxPolls = 33

/**
 * Call this before a kid's timeout is enforced: reads its pending statuses, and checks whether it
 * was starved or stopped.
 */
export function refreshBeforeKill(parent: ActionsHost, actions: Actions, number: KidNumber): void {
  const { kids } = parent.state
  const process = actions.processOf(number)
  process?.pipes?.readPending()
  const kid = kids.get(number)
  if (process === undefined || kid === undefined) return
  actions.reportStarvation(number)
  // A breakpoint also stops the event loop, which matters only if the kid owes an answer.
  if (kid.ping === undefined && kid.order === undefined) return
  const isDebugged = parent.isDebugged(kid.generation)
  if (isDebugged || process.starvation.isStopped) {
    const bySignal = !isDebugged && !process.starvation.isTraced
    parent.dispatch({ type: 'stopped', kid: number, bySignal })
  }
}

/** Calls `refreshBeforeKill` for every kid with an outstanding ping. */
export function refreshPingedKids(parent: ActionsHost, actions: Actions): void {
  for (const { number, ping } of parent.state.kids.values()) {
    if (ping !== undefined) refreshBeforeKill(parent, actions, number)
  }
}

/**
 * Pings silent kids now, so that a status does not show a blocked kid as idle. Settles immediately
 * if all kids have sent a status recently; otherwise when they have answered or count as blocked.
 */
export async function probeKids(parent: ActionsHost, actions: Actions): Promise<void> {
  const { kids } = parent.state
  for (let polls = 0; polls < maxPolls; polls++) {
    refreshPingedKids(parent, actions)
    parent.dispatch({ type: 'rollCall' })
    if (![...kids.values()].some(({ ping }) => ping?.isLate === false)) return
    await pause(pollIntervalMs)
  }
}
