/**
 * Keeps recycled kids from piling up. With a low `maxConnections`, a timeout that a handler never
 * clears would keep one process for each client, because a drain waits for timers.
 */

import { poolSnapshot, type Step } from '../step.js'
import { countOpenConnections } from './kid-record.js'

/**
 * At most `maxKids` kids without clients wait for long timers, and the oldest get the limits of a
 * stop. The kids of a reload are exempt, because clients do not determine their number.
 */
export function limitKidsAwaitingWork(step: Step): void {
  const { kids, settings, generations } = step.state
  if (!settings.runsHandler || poolSnapshot(step).leavingCount <= settings.maxKids) return
  const waitingKids = [...kids.values()].filter(
    (kid) =>
      kid.stage === 'leaving' &&
      kid.generation === generations.current &&
      countOpenConnections(kid) === 0 &&
      !kid.isExpedited,
  )
  for (const kid of waitingKids.slice(0, -settings.maxKids)) kid.isExpedited = true
}
