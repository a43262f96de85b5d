/** Finds out whether the event loops of kids turn: from what they have sent, and from what kept them from answering. */

import { setTimeout as pause } from 'node:timers/promises'
import type { KidNumber } from '../../core/numbers.js'
import type { Actions, Commander } from './actions.js'

/** How often a roll call looks for answers, in milliseconds, and how many times. */
const callEvery = 30
const mostCalls = 33

/** Before a kid is blamed for something that it has not done: reads what it has sent, and finds out if it could run. */
export function hearOut(parent: Commander, actions: Actions, number: KidNumber): void {
  const { kids } = parent.state
  const process = actions.processOf(number)
  process?.pipes?.readDry()
  const kid = kids.get(number)
  if (process === undefined || kid === undefined) return
  actions.noteStarving(number)
  // A breakpoint stops the event loop too.
  if (kid.ping === undefined && kid.order === undefined) return
  const isDebugged = parent.isDebugged(kid.generation)
  if (isDebugged || process.starvation.isStopped) {
    const bySignal = !isDebugged && !process.starvation.isTraced
    parent.tell({ type: 'stopped', kid: number, bySignal })
  }
}

/** The same for all kids that owe the answer to a ping. */
export function hearPinged(parent: Commander, actions: Actions): void {
  for (const { number, ping } of parent.state.kids.values()) {
    if (ping !== undefined) hearOut(parent, actions, number)
  }
}

/**
 * Finds out which kids hang now, so that nobody is told that they are idle. Settles at once if all kids have spoken lately, and
 * otherwise when they have answered, or when it is clear that they do not.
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
