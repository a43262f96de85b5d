/** Searches for the smallest pool that meets a latency target, such as `p99 wait < 50ms`. */

import { UsageError } from '../../../errors.js'
import { at, type Findings } from './play.js'
import { timeOf } from './work.js'

/** The largest pool size to try. */
export const mostKids = 256

/** Whether a simulation result meets the target. */
export type Target = (findings: Findings) => boolean

/** Parses the value of `--target`. Throws UsageError. */
export function targetOf(text: string): Target {
  const pattern = /^p(\d{1,2}(?:\.\d{1,3})?) (wait|latency) ?< ?(\S+)$/
  const [, percent, what, time = ''] = pattern.exec(text.trim()) ?? []
  const most = timeOf(time)
  if (percent === undefined || most === undefined) {
    throw new UsageError(
      `--target must look like 'p99 wait < 50ms' or 'p50 latency < 1s', not ${JSON.stringify(text)}`,
    )
  }
  return ({ waits, latencies, unserved }) =>
    unserved === 0 && at(what === 'wait' ? waits : latencies, Number(percent) / 100) < most
}

/** The outcome for one pool size. `hopeless` means that more kids would not help. */
export type Verdict = 'enough' | 'too few' | 'hopeless'

/**
 * Finds the smallest number of kids that is enough, assuming that every larger number is too;
 * undefined if there is none. Doubles and then bisects, because each attempt is a whole simulation.
 */
export async function smallest(
  tryWith: (kids: number) => Promise<Verdict>,
): Promise<number | undefined> {
  let [tooFew, enough] = [0, 1]
  for (;;) {
    const verdict = await tryWith(enough)
    if (verdict === 'enough') break
    if (verdict === 'hopeless' || enough === mostKids) return undefined
    tooFew = enough
    enough = Math.min(mostKids, enough * 2)
  }
  while (enough - tooFew > 1) {
    const middle = Math.floor((tooFew + enough) / 2)
    if ((await tryWith(middle)) === 'enough') enough = middle
    else tooFew = middle
  }
  return enough
}
