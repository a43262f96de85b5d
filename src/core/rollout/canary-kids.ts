/** Looks up the kids of a canary, and the settings that apply to them. */

import type { Kid } from '../kids/kid-record.js'
import type { CoreSettings } from '../settings.js'
import type { State } from '../state.js'

/** The kids of the generation that is being rolled out. */
export function kidsOfNewGeneration({ kids, rollout }: State): Kid[] {
  return [...kids.values()].filter((kid) => kid.generation === rollout?.generation)
}

/** The settings that apply to a kid. A canary kid uses those of its own release. */
export function settingsForKid({ rollout, settings }: State, kid: Kid): CoreSettings {
  return rollout?.canary && rollout.generation === kid.generation ? rollout.settings : settings
}

/**
 * Records that a kid has started serving `count` connections, or requests on parked connections.
 */
export function recordTraffic(state: State, kid: Kid, count: number, now: number): void {
  state.traffic.lastAt = Math.max(state.traffic.lastAt, now)
  const canary = state.rollout?.canary
  if (canary === undefined || canary.hasResponseCounts) return
  const side = kid.generation === state.rollout?.generation ? canary.candidate : canary.old
  side.requests += count
}
