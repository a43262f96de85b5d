/** Looks up the kids of a canary, and the settings that apply to them. */

import type { Kid } from '../kids/kid-record.js'
import type { CoreSettings } from '../settings.js'
import type { State } from '../state.js'
import type { Canary } from './canary-record.js'

/** The kids that run the release under test. */
export function canaryKids({ kids }: State, { generation }: Canary): Kid[] {
  return [...kids.values()].filter((kid) => kid.generation === generation)
}

/** The settings that apply to a kid. A canary kid uses those of its own release. */
export function settingsForKid({ generations, settings }: State, kid: Kid): CoreSettings {
  return generations.canary?.generation === kid.generation ? generations.canary.settings : settings
}

/**
 * Records that a kid has started serving `count` connections, or requests on parked connections.
 */
export function recordTraffic(state: State, kid: Kid, count: number, now: number): void {
  state.traffic.lastAt = now
  const { canary } = state.generations
  if (canary === undefined || canary.countsResponses) return
  const side = kid.generation === canary.generation ? canary.fresh : canary.old
  side.requests += count
}
