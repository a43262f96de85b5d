/**
 * Judges a release by the clients that were moved to it: see moved-clients.ts. The same few clients
 * retry until they are served, so their connections are no sample for Fisher's test. What counts is
 * which release serves them in the end.
 */

import {
  type CanaryDecision,
  defaultCheckDurationMs,
  failureRateMargin,
  maxCheckDurationMs,
  minCrashesToFail,
  minErrorsWithoutSuccess,
} from './verdict.js'

/** What has happened to one release. `connections` are those that it has accepted. */
export interface MoveCounts {
  readonly connections: number
  readonly failed: number
  readonly crashes: number
}

/** The input of `judgeMovedClients`. Its time and its counts begin at the move. */
export interface MoveVerdictInput {
  readonly candidate: MoveCounts
  readonly old: MoveCounts
  readonly ageMs: number
  /** Whether the new release has a connection that has lasted, or one has ended without failing. */
  readonly hasServedClient: boolean
  /** No client has connected for a while, so the open connections were not about to fail. */
  readonly hasNoTraffic: boolean
  /** No old kid has a slot for a client that the new release has failed. */
  readonly areOldKidsFull: boolean
  /** A new kid has crashed, and the next one is not up yet. */
  readonly isRestarting: boolean
}

export function judgeMovedClients(input: MoveVerdictInput): CanaryDecision {
  const { candidate, old, ageMs, hasServedClient, hasNoTraffic, isRestarting } = input
  const crashesAgain = candidate.crashes >= minCrashesToFail
  if (crashesAgain && old.crashes === 0) return 'crashes'
  const isOutOfTime = ageMs >= maxCheckDurationMs
  const isSettled = hasNoTraffic || isOutOfTime
  if (isSettled && !hasServedClient && doesOldReleaseServe(input)) {
    // The clients have gone back to the old kids, so none is left to cause a second crash.
    if (hasCrashedWithClients(candidate)) return 'crashes'
    if (candidate.failed >= minErrorsWithoutSuccess) return 'failures'
  }
  if (isRestarting && !crashesAgain) return 'wait'
  if (isOutOfTime || (isSettled && (hasServedClient || hasHadOutage(old)))) return 'deploy'
  const isOver = isSettled || ageMs >= defaultCheckDurationMs
  return isOver && (!isFailing(candidate) || isOutage(input)) ? 'deploy' : 'wait'
}

function doesOldReleaseServe({ old, areOldKidsFull, ageMs }: MoveVerdictInput): boolean {
  if (old.crashes > 0 || hasHadOutage(old)) return false
  // A full pool cannot be tested. The connections that fill it count once an outage had time to end.
  if (old.connections === 0) return areOldKidsFull && ageMs >= maxCheckDurationMs
  return failureRateOf(old) < 1 / 2
}

/**
 * By then the new release gets no more clients, so the old one would get the credit for the end of
 * an outage. A single failure is not enough: it may be that of a stray client.
 */
function hasHadOutage(old: MoveCounts): boolean {
  return old.failed > 1 && isFailing(old)
}

function isOutage({ candidate, old }: MoveVerdictInput): boolean {
  const failsAlike = failureRateOf(candidate) <= failureRateOf(old) + failureRateMargin
  return old.crashes > 0 || (old.failed >= minErrorsWithoutSuccess && failsAlike)
}

function isFailing(counts: MoveCounts): boolean {
  return hasCrashedWithClients(counts) || failureRateOf(counts) > failureRateMargin
}

function failureRateOf({ connections, failed }: MoveCounts): number {
  return failed / Math.max(1, connections)
}

function hasCrashedWithClients({ connections, crashes }: MoveCounts): boolean {
  return crashes > 0 && connections > 0
}
