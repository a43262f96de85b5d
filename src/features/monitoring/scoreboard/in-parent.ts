/**
 * Tracks each kid's requests and other figures, which it records in memory that the parent reads.
 */

import type { ParentFeature } from '../../../parent/loop/features.js'
import type { ServerView } from '../../../parent/server/server-view.js'
import { CanarySampler } from './parent/canary-sampler.js'
import { ConnectionCanarySampler } from './parent/connection-canary-sampler.js'
import { Scoreboard } from './parent/scoreboard.js'
import { ScoreboardStats } from './parent/scoreboard-stats.js'

interface RequestTracking {
  readonly hooks: readonly ParentFeature[]
  readonly stats: ScoreboardStats
  readonly readStackBytes: Scoreboard['readStackBytes']
}

export function trackRequests(server: ServerView): RequestTracking {
  const scoreboard = new Scoreboard(server)
  const canarySampler = new CanarySampler(server, (kid) => scoreboard.readWithOutcomes(kid))
  const connectionSampler = new ConnectionCanarySampler(server, (kid) =>
    scoreboard.readConnections(kid),
  )
  return {
    hooks: [scoreboard, canarySampler, connectionSampler],
    stats: new ScoreboardStats(server, scoreboard, canarySampler),
    readStackBytes: (kid, size) => scoreboard.readStackBytes(kid, size),
  }
}
