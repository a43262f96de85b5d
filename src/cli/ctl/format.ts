/** Wording and figures that ctl and top share. Pure. */

import { formatDuration } from '../../common/format.js'
import type { KidReport } from '../../features/admin/report/report.js'
import type { StatusResponse } from './status-response.js'

/** The note that `status` and `top` show while kids serve the newest request first. */
export const newestFirstExplanation =
  'clients are giving up, so the newest requests are served first'

/** Counts the clients that wait in the backlogs and inside kids. */
export function countWaitingClients({ listeners, kids }: StatusResponse): number {
  return [...listeners, ...kids].reduce((sum, { waiting }) => sum + waiting, 0)
}

/** Formats a latency percentile, which is null without recent requests. */
export function formatLatency(milliseconds: number | null): string {
  return milliseconds === null ? '-' : formatDuration(milliseconds)
}

/** A kid's state as people see it. */
export type ShownState = KidReport['state'] | 'serving' | 'blocked'

/** To the parent, a kid is `idle` while it has a free slot, even if it is serving or blocked. */
export function getShownState({ state, held, blockedSince }: KidReport): ShownState {
  if (blockedSince !== undefined) return 'blocked'
  return state === 'idle' && held > 0 ? 'serving' : state
}

/** Counts kids by the state that people see. */
export function countKidsByState({ kids, states }: StatusResponse): Record<ShownState, number> {
  const counts = { ...states, serving: 0, blocked: 0 }
  for (const kid of kids) {
    counts[kid.state]--
    counts[getShownState(kid)]++
  }
  return counts
}

/** A kid's requests if it counts them, because a keep-alive connection may never complete. */
export function countServed({ requests, served }: KidReport): number {
  return requests?.total ?? served
}
