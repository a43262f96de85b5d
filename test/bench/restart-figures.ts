/** Turns the outcomes of requests to served/graceful.mjs into the figures of a restart. Pure. */

import { countFailures, latenciesMs, type Outcome } from './arrivals.js'
import type { Figures } from './results.js'

/** It can be cut, but its duration is no wait. */
export const slowRequest = 'GET /slow'

const pidOf = ({ response }: Outcome) => /^pid (\d+)$/m.exec(response)?.[1]

/**
 * `restartAt` is on the clock of the outcomes.
 * @throws Error if no second process has responded, because that would look like a perfect restart
 */
export function summarizeRestart(outcomes: readonly Outcome[], restartAt: number): Figures {
  const served = outcomes.filter(({ servedAt }) => servedAt !== undefined)
  const [oldPid] = served.map(pidOf)
  const servedByNew = served.filter((outcome) => pidOf(outcome) !== oldPid)
  if (servedByNew.length === 0) throw new Error('no new process has responded after the restart')
  const refused = outcomes.filter(({ response }) => response === 'ECONNREFUSED').length
  return {
    refused,
    cut: countFailures(outcomes) - refused,
    maxWaitMs: Math.max(...latenciesMs(served.filter(({ request }) => request !== slowRequest))),
    restartMs: Math.min(...servedByNew.flatMap(({ servedAt }) => servedAt ?? [])) - restartAt,
  }
}
