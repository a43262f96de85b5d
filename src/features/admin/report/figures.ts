/** Derives the figures that ctl, top and the status page show from a server's report. Pure. */

import type { ShownKid, ShownReport } from './redact.js'
import type { KidReport } from './report.js'

/** Counts the clients that wait in the backlogs and inside kids. */
export function countWaitingClients({ listeners, kids }: ShownReport): number {
  return [...listeners, ...kids].reduce((sum, { waiting }) => sum + waiting, 0)
}

/** A kid's state as people see it. */
export type ShownState = KidReport['state'] | 'serving' | 'blocked'

/** To the parent, a kid is `idle` while it has a free slot, even if it is serving or blocked. */
export function getShownState({ state, held, blockedSince }: ShownKid): ShownState {
  if (blockedSince !== undefined) return 'blocked'
  return state === 'idle' && held > 0 ? 'serving' : state
}

/** Counts kids by the state that people see. */
export function countKidsByState({ kids, states }: ShownReport): Record<ShownState, number> {
  const counts = { ...states, serving: 0, blocked: 0 }
  for (const kid of kids) {
    counts[kid.state]--
    counts[getShownState(kid)]++
  }
  return counts
}

/** A kid's requests if it counts them, because a keep-alive connection may never complete. */
export function countServed({ requests, served }: ShownKid): number {
  return requests?.total ?? served
}

/** The total of the parent and its kids. */
export function sumOverProcesses(report: ShownReport, figure: 'load' | 'rss'): number {
  return report.kids.reduce((sum, kid) => sum + kid[figure], report[figure])
}
