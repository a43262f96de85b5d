/** Each kid's failures in the last seconds, from one sample per second. Pure. */

import type { FailureCounts } from '../../../../parent/reporting/feature-stats.js'

const windowSeconds = 10

type CountsByKid = ReadonlyMap<number, FailureCounts>

export class RecentFailures {
  /** A kid that is missing from a sample had not served anything by then. */
  readonly #samples: CountsByKid[] = [new Map()]

  /** The counts are totals since each kid's start. */
  addSample(counts: CountsByKid): void {
    this.#samples.push(counts)
    if (this.#samples.length > windowSeconds + 1) this.#samples.shift()
  }

  repeatLastSample(): void {
    this.addSample(this.#samples.at(-1) ?? new Map())
  }

  /** Undefined for a kid that is not in the last sample. */
  countsOf(kid: number): FailureCounts | undefined {
    const last = this.#samples.at(-1)?.get(kid)
    const { total = 0, failed = 0 } = this.#samples[0]?.get(kid) ?? {}
    return last && { total: last.total - total, failed: last.failed - failed }
  }
}
