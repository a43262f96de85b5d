/**
 * Sheds the waiting connections while no kid can start. Under plain `node` the port would be closed,
 * so a proxy would turn to another host, and no request would run after its client has given up.
 */

import type { KidEnding } from '../events.js'
import { isFailure } from '../kids/ending.js'
import type { Kid } from '../kids/kid-record.js'
import { mustKeepFirstIndex } from '../pool/pool.js'
import { shortenBackoffForOutage, spawnBackoffEndsAt } from '../pool/spawn-backoff.js'
import { isRolloutAdvancing } from '../rollout/rollout-record.js'
import { replacesInPlace } from '../rollout/strategies.js'
import type { State } from '../state.js'
import { isDueOrScheduleTurn, type Step } from '../step.js'
import { canServe, isClusterWorker } from '../units/members.js'
import { maxShedPerTurn } from './overload.js'

/** Clients wait this long for a kid, so that the restart of a database costs no request. */
export const maxOutageWaitMs = 10_000

/** Records whether a reaped kid has failed to end the current outage. */
export function recordExitInOutage({ outage, rollout }: State, kid: Kid, ending: KidEnding): void {
  if (outage === undefined || !isFailure(ending)) return
  // This fails the reload, and says nothing about the old release, whose kids may be recycling.
  const failsReload = rollout?.generation === kid.generation && rollout.phase === 'starting'
  if (failsReload && rollout.switchoverAt === undefined && !replacesInPlace(rollout.settings))
    return
  // A cluster worker is up once it has loaded, which may be long before it listens.
  const hasNeverListened = isClusterWorker(kid) && !canServe(kid) && !kid.hasAccepted
  if (ending === 'startFailed' || hasNeverListened) outage.hasFailedStart = true
}

/** Tracks the time without a kid, and returns whether it sheds. Call this in every turn. */
export function shedDuringOutage(step: Step, unservedCounts: readonly number[]): boolean {
  const { state, now, effects } = step
  if (hasServingKid(state) || state.generations.proven === 0 || needsNoKid(step, unservedCounts)) {
    state.outage = undefined
    return false
  }
  if (state.outage === undefined) {
    state.outage = { since: now, hasFailedStart: false }
    shortenBackoffForOutage(step)
  }
  if (!state.outage.hasFailedStart || !state.settings.shedsInOutage) return false
  if (state.isUpgrading || isRolloutAdvancing(state.rollout)) return false
  if (!isDueOrScheduleTurn(step, state.outage.since + maxOutageWaitMs)) return false
  for (const [listener, unservedCount] of unservedCounts.entries()) {
    const count = Math.min(unservedCount, maxShedPerTurn)
    if (count === 0) continue
    effects.push({ type: 'shedConnections', listener, count }, { type: 'again' })
  }
  return true
}

/** Nearly always ends at the first kid. */
function hasServingKid({ kids }: State): boolean {
  for (const kid of kids.values())
    if (kid.stage === 'up' && kid.lastJob === undefined && canServe(kid)) return true
  return false
}

/** An empty on-demand pool tries again only for its next client, which must get that chance. */
function needsNoKid(step: Step, unservedCounts: readonly number[]): boolean {
  const { kids, settings } = step.state
  if (kids.size > 0 || mustKeepFirstIndex(settings)) return false
  return step.now >= spawnBackoffEndsAt(step) && unservedCounts.every((count) => count === 0)
}
