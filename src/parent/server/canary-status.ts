/** The part of a server's status that shows a canary. */

import type { Evidence } from '../../core/canary/verdict.js'
import type { State } from '../../core/scoreboard.js'

/** What one release has done since the canary began. */
export interface ComparedRelease {
  /** Its generation of kids. */
  readonly generation: number
  /** The requests that it has answered; for protocols without status codes, its connections. */
  readonly requests: number
  /** Its responses with a 5xx status other than 503. */
  readonly errors: number
  /** How many of its kids have crashed or hung. */
  readonly crashes: number
}

/** A new release that is being tried on real traffic. */
export interface CanaryStatus {
  /** How long it is to run, in milliseconds; 0 for the short check of every reload. */
  readonly durationMs: number
  /** When its first kid came up, in milliseconds since 1970; undefined while that kid starts. */
  readonly since: number | undefined
  /** The release that is being tried. */
  readonly new: ComparedRelease
  /** The release that served before it. */
  readonly old: ComparedRelease
}

/** `epoch` is what to add to the times of the state. @internal */
export function canaryStatusOf({ generations }: State, epoch: number): CanaryStatus | undefined {
  const { canary, reload, current } = generations
  if (canary === undefined) return undefined
  const compared = (generation: number, { requests, errors, crashes }: Evidence) => ({
    generation,
    requests,
    errors,
    crashes,
  })
  return {
    durationMs: canary.durationMs,
    since: canary.upAt === undefined ? undefined : Math.round(epoch + canary.upAt),
    new: compared(canary.generation, canary.fresh),
    old: compared(reload?.from ?? current, canary.old),
  }
}
