/** What `maxConnections` and `maxAge` promise for the jobs of kids with one slot. */

import type { Effect } from '../../../src/core/events.js'
import type { Kid } from '../../../src/core/kids/kid-record.js'
import type { State } from '../../../src/core/state.js'

const limitReasons = ['maxConnections', 'maxAge', 'recycled']

/** A pool whose limit was lowered may be too large for a while. */
const highestMaxKids = new WeakMap<State, number>()

/** The invariants that a step from `before` to `after` violates. */
export function recyclingViolations(
  before: State,
  effects: readonly Effect[],
  after: State,
): string[] {
  const { settings, generations } = after
  const limits = [before.settings.maxKids, settings.maxKids, highestMaxKids.get(after) ?? 0]
  const maxKids = Math.max(...limits)
  highestMaxKids.set(after, maxKids)
  if (Math.min(settings.maxConnections, settings.maxAge) === Number.POSITIVE_INFINITY) return []
  // A reload has its own rules for older kids, and an app that forks is replaced as a whole.
  const busyKids = [...after.kids.values()].filter(
    (kid) =>
      kid.slots === 1 &&
      kid.held > 0 &&
      !kid.canOvercommit &&
      kid.generation === generations.current &&
      (kid.unit ?? kid.workerOf) === undefined,
  )
  const violations: string[] = []
  const jobCount = busyKids.filter(runsJobOfPool).length
  if (jobCount > maxKids) violations.push(`recycling lets ${jobCount} jobs run in ${maxKids} kids`)
  if (settings.limitsLastJob) return violations
  for (const { number, stage, deadline } of busyKids) {
    const isDrained = effects.some(
      (effect) =>
        effect.type === 'leaving' && effect.kid === number && limitReasons.includes(effect.reason),
    )
    if (isDrained || (stage === 'up' && Number.isFinite(deadline)))
      violations.push(`recycling gives the job of kid ${number} a deadline`)
  }
  return violations
}

/**
 * Leaves out the kids that drain for another reason, and a request that begins on a keep-alive
 * connection during the drain.
 */
function runsJobOfPool({ stage, lastJob, activeBatches, since }: Kid): boolean {
  if (stage !== 'leaving') return stage === 'up'
  return lastJob !== undefined && (activeBatches[0]?.startedAt ?? since) < since
}
