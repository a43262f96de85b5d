/** A server's failed connections, from one sample per second. Pure. */

import {
  addConnectionCounts,
  type ConnectionCounts,
  noConnections,
} from '../../../../core/rollout/connection-evidence.js'
import type { FailedConnectionsReport } from '../../../../parent/reporting/feature-stats.js'

const windowSeconds = 10

export class FailedConnections {
  /** The first sample is a zero baseline from before the first connection. */
  readonly #samples: ConnectionCounts[] = [noConnections]

  /** `totals` count from startup, and are undefined if no kid counts connections. */
  addSample(totals: ConnectionCounts | undefined): void {
    if (totals === undefined) return
    this.#samples.push(totals)
    if (this.#samples.length > windowSeconds + 1) this.#samples.shift()
  }

  repeatLastSample(): void {
    this.addSample(this.#latestTotals)
  }

  get report(): FailedConnectionsReport | undefined {
    const totals = this.#latestTotals
    if (totals === undefined) return undefined
    const { good, failed, neutral } = addConnectionCounts(noConnections, totals, this.#samples[0])
    const share = failed / Math.max(1, good + failed + neutral)
    return { total: totals.failed, share: Math.round(1_000 * share) / 1_000 }
  }

  get #latestTotals(): ConnectionCounts | undefined {
    return this.#samples.length > 1 ? this.#samples.at(-1) : undefined
  }
}
