/** The part of a server's status that shows a canary. */

import { collectEvidence } from '../../core/rollout/canary-record.js'
import { countErrors, type ReleaseStats } from '../../core/rollout/verdict.js'
import type { State } from '../../core/state.js'

/** The statistics of one release since the canary began. */
export interface ComparedRelease {
  /** The generation of the release's kids. */
  readonly generation: number
  /** The requests received; for protocols without status codes, the connections. */
  readonly requests: number
  /** The requests that failed, or whose clients gave up after an unusually long wait. */
  readonly errors: number
  /** The requests that are still waiting for a response after an unusually long time. */
  readonly unanswered: number
  /** How many of the release's kids crashed or were killed for being blocked. */
  readonly crashes: number
}

/** A new release that is being tested on real traffic. */
export interface CanaryStatus {
  /** How long the canary runs, in milliseconds; 0 for the short default check. */
  readonly durationMs: number
  /**
   * When its first kid came up, as Unix time in milliseconds; undefined while that kid is starting.
   */
  readonly since: number | undefined
  /**
   * When an old kid was drained so that its clients reconnect to the new release, as Unix time in
   * milliseconds. The check has then begun anew.
   */
  readonly movedClientsAt?: number
  /** The release under test. */
  readonly new: ComparedRelease
  /** The release that it would replace. */
  readonly old: ComparedRelease
}

/** `epoch` is the offset from the state's monotonic times to Unix time. @internal */
export function getCanaryStatus({ rollout }: State, epoch: number): CanaryStatus | undefined {
  if (rollout?.canary === undefined) return undefined
  const { canary } = rollout
  const { candidate, old } = collectEvidence(canary)
  const summarize = (generation: number, stats: ReleaseStats) => ({
    generation,
    requests: stats.requests,
    errors: countErrors(stats),
    unanswered: stats.overdue,
    crashes: stats.crashes,
  })
  return {
    durationMs: canary.durationMs,
    since: canary.upAt === undefined ? undefined : Math.round(epoch + canary.upAt),
    ...(canary.move && { movedClientsAt: Math.round(epoch + canary.move.at) }),
    new: summarize(rollout.generation, candidate),
    old: summarize(rollout.previousGeneration.generation, old),
  }
}
