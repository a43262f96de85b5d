/** Sends the same probes to two servers and finds the differences between their responses. */

import { explainDifference, type IntentionalDifference } from './exceptions.js'
import type { Probe } from './probe.js'
import { type ProbeResponse, sendAll } from './send.js'

export interface Difference {
  readonly probe: Probe
  readonly plain: ProbeResponse
  readonly ours: ProbeResponse
  /** The known exception that explains the difference, if any. */
  readonly exception: IntentionalDifference | undefined
}

/** Compares preforkd's responses with those of the plain server, which are the reference. */
export async function compare(
  probes: readonly Probe[],
  plainPort: number,
  oursPort: number,
): Promise<Difference[]> {
  const [plainAnswers, ourAnswers] = await Promise.all([
    sendAll(probes, plainPort),
    sendAll(probes, oursPort),
  ])
  return probes.flatMap((probe, i) => {
    const [plain, ours] = [plainAnswers[i] as ProbeResponse, ourAnswers[i] as ProbeResponse]
    if (plain.text === ours.text && plain.end === ours.end) return []
    return [{ probe, plain, ours, exception: explainDifference(probe, plain, ours) }]
  })
}

/** The differences that no known exception explains. */
export function unexplainedDifferences(differences: readonly Difference[]): Difference[] {
  return differences.filter(({ exception }) => exception === undefined)
}
