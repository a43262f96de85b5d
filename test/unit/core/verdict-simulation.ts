/** Runs the verdict on random traffic, to measure its false alarms and its misses. */

import {
  assessRelease,
  emptyReleaseStats,
  judgeRelease,
  maxCheckDurationMs,
} from '../../../src/core/rollout/verdict.js'
import { responseHistoryLength } from '../../../src/features/monitoring/scoreboard/outcomes.js'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'

export interface SimulatedSite {
  readonly requestsPerSecond: number
  /** The probability that each release fails an ordinary request. */
  readonly oldFails: number
  readonly newFails: number
  /** The share of requests that a bot sends, on one connection, to a route that always fails. */
  readonly botShare?: number
  /** The old kid exits first, so its last responses are the whole baseline. */
  readonly isSingle?: boolean
}

export type Outcome = 'passed' | 'worse' | 'notChecked' | 'rejected'

/** How often a response closes the bot's connection, to give the other release its share. */
const rebalanceProbability = 0.1

function simulateCheck(site: SimulatedSite, random: () => number): Outcome {
  const { requestsPerSecond, oldFails, newFails, botShare = 0, isSingle = false } = site
  const [candidate, old] = [{ ...emptyReleaseStats }, { ...emptyReleaseStats }]
  const respond = (release: typeof old, isBot: boolean) => {
    const hasFailed = isBot || random() < (release === old ? oldFails : newFails)
    release.requests++
    release[hasFailed ? 'failed' : 'succeeded']++
  }
  for (let left = responseHistoryLength; left > 0; left--) respond(old, random() < botShare)
  const earlierFailureRate = old.failed / responseHistoryLength
  if (!isSingle) Object.assign(old, emptyReleaseStats)
  const pickRelease = () => (isSingle || candidate.requests <= old.requests ? candidate : old)
  let botRelease = isSingle ? candidate : old
  for (let ageMs = 0; ageMs < 2 * maxCheckDurationMs; ageMs += 1_000 / requestsPerSecond) {
    const isBot = random() < botShare
    respond(isBot ? botRelease : pickRelease(), isBot)
    if (isBot && random() < rebalanceProbability) botRelease = pickRelease()
    const decision = judgeRelease({
      candidate,
      old,
      countsResponses: true,
      durationMs: 0,
      ageMs,
      currentAttempt: { ageMs, goodResponses: candidate.succeeded },
      hasNoTraffic: false,
      earlierFailureRate,
    })
    if (decision === 'wait') continue
    if (decision !== 'deploy') return 'rejected'
    const assessment = assessRelease({ candidate, old, countsResponses: true })
    if (assessment === 'passed') return 'passed'
    return assessment === 'worseThanOld' ? 'worse' : 'notChecked'
  }
  throw new Error('the check does not end')
}

/** How often each outcome occurs in `count` reloads. */
export function countOutcomes(site: SimulatedSite, count: number): Record<Outcome, number> {
  const random = seededRandom(1)
  const outcomes = { passed: 0, worse: 0, notChecked: 0, rejected: 0 }
  for (let left = count; left > 0; left--) outcomes[simulateCheck(site, random)]++
  return outcomes
}
