/**
 * Reads the kids' figures less often while a server is idle. Those readings are most of what an
 * idle parent does: more than 1 % of a core under qemu.
 */

import type { StateView } from '../../../core/state-view.js'
import type { ProcessSampler } from './processes.js'

/** Kids are read for every sample until the server has been idle for this many. */
const minIdleSamples = 3
/** Then for every 4th, so that each 5 s window of the event loop figures still has a reading. */
const idleSamplesPerReading = 4
/** A kid that uses more CPU than this is running timers or jobs. */
const maxIdleLoad = 0.05

export class IdleBackoff {
  #idleSamples = 0
  #lastAcceptedCount = 0

  /** Whether the next sample may reuse the last readings. Call it once per sample. */
  maySkipReading(
    { counters, kids }: Pick<StateView, 'counters' | 'kids'>,
    processes: Pick<ProcessSampler, 'usageOfKid'>,
  ): boolean {
    const isIdle =
      counters.accepted === this.#lastAcceptedCount &&
      counters.accepted === counters.done + counters.cut + counters.skipped + counters.lost &&
      [...kids.values()].every(({ number, stage, ping }) => {
        const load = processes.usageOfKid(number)?.cpuLoad ?? Number.POSITIVE_INFINITY
        return stage === 'up' && !ping?.isLate && load < maxIdleLoad
      })
    this.#lastAcceptedCount = counters.accepted
    this.#idleSamples = isIdle ? this.#idleSamples + 1 : 0
    const excess = this.#idleSamples - minIdleSamples
    return excess > 0 && excess % idleSamplesPerReading !== 0
  }
}
