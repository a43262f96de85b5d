/** Logs the application metrics that the parent refuses. One per server. */

import type { EventLogger } from '../../../common/log-events.js'
import { escapeInvisibleCharacters } from '../../../parent/kids/sanitize.js'
import type { RefusalListener } from './aggregated-metrics.js'
import { maxNameLength } from './protocol.js'

/** A kid can make up any number of names. */
const maxLoggedRefusals = 100

/** Logs each pair of a name and a reason once, although every scrape repeats it. */
export function createRefusalLog(server: { readonly log: EventLogger }): RefusalListener {
  const logged = new Set<string>()
  return (kid, name, reason) => {
    if (logged.size === maxLoggedRefusals) return
    const cutName = typeof name === 'string' ? name.slice(0, maxNameLength) : '(no name)'
    const key = `${cutName} ${reason}`
    if (logged.has(key)) return
    logged.add(key)
    const metric = escapeInvisibleCharacters(cutName)
    const suffix = logged.size === maxLoggedRefusals ? '; further refusals are only counted' : ''
    server.log.warn(
      { event: 'metrics.refused', kid, metric },
      `/metrics lacks values of ${metric} from kid ${kid}: ${reason}${suffix}`,
    )
  }
}
