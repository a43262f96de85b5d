/**
 * Checks whether kids are responsive, using their pending statuses and anything that kept them from
 * running.
 */

import { setTimeout as pause } from 'node:timers/promises'
import type { KidNumber } from '../../core/id-types.js'
import type { ActionExecutor, ActionsHost } from './actions.js'

/** How often a probe polls for answers, and how many times at most. */
const pollIntervalMs = 30
const maxPolls = 33

/**
 * Call this before a kid's timeout is enforced: reads its pending statuses, and checks whether it
 * was starved or stopped.
 */
export function refreshKidStateBeforeKill(
  parent: ActionsHost,
  actions: ActionExecutor,
  number: KidNumber,
): void {
  const { kids } = parent.state
  const process = actions.processOf(number)
  process?.pipes?.readPendingStatuses()
  const kid = kids.get(number)
  if (process === undefined || kid === undefined) return
  actions.reportCpuStarvation(number)
  // A breakpoint also stops the event loop, which matters only if the kid owes an answer.
  if (kid.ping === undefined && kid.order === undefined) return
  const isDebugged = parent.mayBeInDebugger(kid.generation)
  if (isDebugged || process.cpuStarvation.isStopped) {
    const bySignal = !isDebugged && !process.cpuStarvation.isTraced
    parent.dispatch({ type: 'stopped', kid: number, bySignal })
  }
}

/** Calls `refreshKidStateBeforeKill` for every kid with an outstanding ping. */
export function refreshPingedKids(parent: ActionsHost, actions: ActionExecutor): void {
  for (const { number, ping } of parent.state.kids.values()) {
    if (ping !== undefined) refreshKidStateBeforeKill(parent, actions, number)
  }
}

/**
 * Pings silent kids now, so that a status does not show a blocked kid as idle. Settles immediately
 * if all kids have sent a status recently; otherwise when they have answered or count as blocked.
 */
export async function pingSilentKids(parent: ActionsHost, actions: ActionExecutor): Promise<void> {
  const { kids } = parent.state
  for (let polls = 0; polls < maxPolls; polls++) {
    refreshPingedKids(parent, actions)
    parent.dispatch({ type: 'pingAll' })
    if (![...kids.values()].some(({ ping }) => ping?.isLate === false)) return
    await pause(pollIntervalMs)
  }
}
