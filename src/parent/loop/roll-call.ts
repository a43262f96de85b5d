/**
 * Checks whether kids are responsive, using their pending statuses and anything that kept them from
 * running.
 */

import { setTimeout as pause } from 'node:timers/promises'
import type { KidNumber } from '../../core/numbers.js'
import type { Actions, Commander } from './actions.js'

/** How often a probe polls for answers, and how many times at most. */
const callEvery = 30
const mostCalls = 33

/**
 * Call this before a kid's timeout is enforced: reads its pending statuses, and checks whether it
 * was starved or stopped.
 */
export function hearOut(parent: Commander, actions: Actions, number: KidNumber): void {
  const { kids } = parent.state
  const process = actions.processOf(number)
  process?.pipes?.readDry()
  const kid = kids.get(number)
  if (process === undefined || kid === undefined) return
  actions.noteStarving(number)
  // A breakpoint also stops the event loop, which matters only if the kid owes an answer.
  if (kid.ping === undefined && kid.order === undefined) return
  const isDebugged = parent.isDebugged(kid.generation)
  if (isDebugged || process.starvation.isStopped) {
    const bySignal = !isDebugged && !process.starvation.isTraced
    parent.tell({ type: 'stopped', kid: number, bySignal })
  }
}

/** Calls `refreshBeforeKill` for every kid with an outstanding ping. */
export function hearPinged(parent: Commander, actions: Actions): void {
  for (const { number, ping } of parent.state.kids.values()) {
    if (ping !== undefined) hearOut(parent, actions, number)
  }
}

/**
 * Pings silent kids now, so that a status does not show a blocked kid as idle. Settles immediately
 * if all kids have sent a status recently; otherwise when they have answered or count as blocked.
 */
export async function rollCall(parent: Commander, actions: Actions): Promise<void> {
  const { kids } = parent.state
  for (let calls = 0; calls < mostCalls; calls++) {
    hearPinged(parent, actions)
    parent.tell({ type: 'rollCall' })
    if (![...kids.values()].some(({ ping }) => ping?.isLate === false)) return
    await pause(callEvery)
  }
}
