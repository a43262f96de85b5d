/** Tells the kids of a canary from those of the old release. */

import type { Kid } from '../kids/kid-record.js'
import type { State } from '../scoreboard.js'
import type { CoreSettings } from '../settings.js'
import type { Canary } from './canary-record.js'

/** The kids of the release under test. */
export function kidsOfCanary({ kids }: State, { generation }: Canary): Kid[] {
  return [...kids.values()].filter((kid) => kid.generation === generation)
}

/** The settings that apply to a kid: a canary has its own. */
export function settingsOfKid({ generations, settings }: State, kid: Kid): CoreSettings {
  return generations.canary?.generation === kid.generation ? generations.canary.settings : settings
}

/** A kid has begun to serve connections, or requests on parked ones. */
export function noteTraffic(state: State, kid: Kid, count: number, now: number): void {
  state.traffic.lastAt = now
  const { canary } = state.generations
  if (canary === undefined || canary.countsResponses) return
  const side = kid.generation === canary.generation ? canary.fresh : canary.old
  side.requests += count
}
