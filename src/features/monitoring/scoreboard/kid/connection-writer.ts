/** Counts in a kid's figures how its connections have ended. */

import type { ConnectionOutcome } from '../../../../kid/runtime/connection-outcomes.js'
import { kidFigureIndex } from '../kid-figures.js'

/** Returns the function that counts a connection. */
export function createConnectionWriter(
  figures: Float64Array,
  onFailure: () => void,
): (outcome: ConnectionOutcome) => void {
  const { connectionHistory: history, lastConnectionEndedAt } = kidFigureIndex
  const indexByOutcome = {
    good: kidFigureIndex.goodConnections,
    failed: kidFigureIndex.failedConnections,
    neutral: kidFigureIndex.neutralConnections,
    abandoned: kidFigureIndex.abandonedConnections,
  }
  figures[kidFigureIndex.countsConnections] = 1
  return (outcome) => {
    const index = indexByOutcome[outcome]
    figures[index] = (figures[index] as number) + 1
    if (outcome === 'abandoned') return
    figures[history] = (((figures[history] as number) << 1) | Number(outcome === 'failed')) >>> 0
    figures[lastConnectionEndedAt] = Date.now()
    if (outcome === 'failed') onFailure()
  }
}
