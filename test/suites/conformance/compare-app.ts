/** Compares an app under plain Node.js with the same app under preforkd. */

import { compare, type Difference, unexplainedDifferences } from './compare.js'
import type { Probe } from './probe.js'
import { type AppName, AppServer, withServers } from './servers.js'
import { shrink } from './shrink.js'

export interface Comparison {
  readonly differences: readonly Difference[]
  /** The differences that no known exception explains. */
  readonly defects: readonly Difference[]
  /** The first defect, minimized to the shortest probe that reproduces it. */
  readonly shortest: Difference | undefined
}

export function compareApp(app: AppName, probes: readonly Probe[]): Promise<Comparison> {
  return withServers([AppServer.plain(app), AppServer.preforkd(app)], async (plain, ours) => {
    const differences = await compare(probes, plain.port, ours.port)
    const defects = unexplainedDifferences(differences)
    const [first] = defects
    const shortest = first && (await shrink(first, plain.port, ours.port))
    return { differences, defects, shortest }
  })
}
