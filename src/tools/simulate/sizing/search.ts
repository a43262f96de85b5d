/** Searches for the smallest pool that meets a latency target, such as `p99 wait < 50ms`. */

import { UsageError } from '../../../common/errors.js'
import { quantile } from '../../herd/statistics/statistics.js'
import type { SimulationResult } from './run-scenario.js'
import { parseTime } from './service-time.js'

/** The largest pool size to try. */
export const maxKidsToTry = 256

/** Whether a simulation result meets the target. */
type LatencyTarget = (result: SimulationResult) => boolean

/** Parses the value of `--target`. Throws UsageError. */
export function parseTarget(text: string): LatencyTarget {
  const pattern = /^p(\d{1,2}(?:\.\d{1,3})?) (wait|latency) ?< ?(\S+)$/
  const [, percent, metric, time = ''] = pattern.exec(text.trim()) ?? []
  const limitMs = parseTime(time)
  if (percent === undefined || limitMs === undefined) {
    throw new UsageError(
      `--target must look like 'p99 wait < 50ms' or 'p50 latency < 1s', not ${JSON.stringify(text)}`,
    )
  }
  return ({ waitTimesMs, latenciesMs, unservedCount }) =>
    unservedCount === 0 &&
    quantile(metric === 'wait' ? waitTimesMs : latenciesMs, Number(percent) / 100) < limitMs
}

/** The outcome for one pool size. `hopeless` means that more kids would not help. */
export type PoolSizeVerdict = 'enough' | 'too few' | 'hopeless'

/**
 * Finds the smallest number of kids that is enough, assuming that every larger number is too;
 * undefined if there is none. Doubles and then bisects, because each attempt is a whole simulation.
 */
export async function findSmallestPool(
  tryWith: (kids: number) => Promise<PoolSizeVerdict>,
): Promise<number | undefined> {
  let [tooFew, enough] = [0, 1]
  for (;;) {
    const verdict = await tryWith(enough)
    if (verdict === 'enough') break
    if (verdict === 'hopeless' || enough === maxKidsToTry) return undefined
    tooFew = enough
    enough = Math.min(maxKidsToTry, enough * 2)
  }
  while (enough - tooFew > 1) {
    const middle = Math.floor((tooFew + enough) / 2)
    if ((await tryWith(middle)) === 'enough') enough = middle
    else tooFew = middle
  }
  return enough
}
