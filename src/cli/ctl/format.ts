/** Wording and figures that ctl and top share. Pure. */

import { formatDuration } from '../../common/format.js'
import type { StatusResponse } from './status-response.js'

/** `1 kid`, `2 kids`. */
export function pluralize(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

/** Formats a timestamp as local time, with the date if it is 12 hours away or more. */
export function formatTimestamp(at: number, now = Date.now()): string {
  const iso = new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString()
  const time = iso.slice(11, 19)
  return Math.abs(now - at) < 43_200_000 ? time : `${iso.slice(0, 10)} ${time}`
}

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

/** Counts kids by the state that people see: a kid whose event loop is stuck is `blocked`. */
export function countKidsByState({ kids, states }: StatusResponse) {
  const counts = { ...states, blocked: 0 }
  for (const { state, blockedSince } of kids) {
    if (blockedSince === undefined) continue
    counts[state]--
    counts.blocked++
  }
  return counts
}
