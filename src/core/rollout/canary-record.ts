/** The state of a canary (a new release on trial with real traffic). */

import type { KidNumber } from '../id-types.js'
import {
  type ConnectionCounts,
  orEarlierConnections,
  withConnectionCounts,
} from './connection-evidence.js'
import type { MoveCounts } from './moved-clients-verdict.js'
import { type CanaryEvidence, emptyReleaseStats, type ReleaseStats } from './verdict.js'

type Mutable<Type> = { -readonly [Key in keyof Type]: Type[Key] }

/** The early drain of an old kid, whose clients then test the new release: see moved-clients.ts. */
export interface ClientMove {
  readonly kid: KidNumber
  readonly at: number
  /** The counts until then, which the verdict on the moved clients leaves out. */
  readonly earlierCounts: Readonly<Record<'candidate' | 'old', MoveCounts>>
}

/** A release under test. Timestamps are on the parent's monotonic clock. */
export interface Canary {
  /** How long the canary should run; 0 for the default check. */
  readonly durationMs: number
  readonly beganAt: number
  /** When the first canary kid came up. */
  upAt: number | undefined
  /** When the current attempt began, and the number of good responses up to then. */
  currentAttempt: { readonly upAt: number; readonly earlierGoodResponses: number } | undefined
  /** When the canary kids were pinged as the last check before a pass. */
  pingedAt: number | undefined
  /** Restart backoff: no canary kid is spawned before this time. */
  earliestSpawnAt: number
  /** The kid whose output may explain a failure: the last to crash, or else the last to come up. */
  kidToBlame: KidNumber | undefined
  candidate: Mutable<ReleaseStats>
  old: Mutable<ReleaseStats>
  /**
   * Whether the counts come from `responses` events. If not, each connection counts as a request.
   */
  hasResponseCounts: boolean
  /** How those connections have ended, if the new kids count that. */
  connectionCounts: Readonly<Record<'candidate' | 'old', ConnectionCounts>> | undefined
  /** The connections, when the canary began, of old kids that were full or were to drain first. */
  readonly earlierOpenCount: number
  /** See `VerdictInput`. */
  earlierFailureRate: number
  /** Method and path of a failed or unanswered request; empty if there is none. */
  failingPath: string
  /** See `CanaryEvidence`. */
  guardReason: string | undefined
  /** The baseline request counts from which the canary's traffic share is measured. */
  trafficShareBaseline: { readonly candidate: number; readonly old: number }
  /** Whether the canary has received less than its share of the traffic. */
  needsMoreTraffic: boolean
  /** Whether the old kids were told to close idle connections, because no request came. */
  hasClosedIdleConnections: boolean
  /** Set once an old kid was drained, because the new release had served nobody. */
  move: ClientMove | undefined
  /** Whether a release that has not passed is refused. */
  isStrict: boolean
  /** An operator has promoted the canary. */
  isPromoted: boolean
  /** Another reload or an upgrade is waiting for the canary to finish. */
  isBlockingNextChange: boolean
}

/** A snapshot of what is known about both releases. */
export function collectEvidence(canary: Canary): CanaryEvidence {
  const { candidate, old, hasResponseCounts, connectionCounts, guardReason } = canary
  if (hasResponseCounts || connectionCounts === undefined)
    return {
      candidate: { ...candidate },
      old: { ...old },
      countsResponses: hasResponseCounts,
      guardReason,
    }
  return {
    candidate: withConnectionCounts(candidate, connectionCounts.candidate),
    old: orEarlierConnections(
      withConnectionCounts(old, connectionCounts.old),
      canary.earlierOpenCount,
    ),
    countsResponses: false,
    countsConnections: true,
    guardReason,
  }
}

export function newCanary(durationMs: number, now: number, earlierOpenCount = 0): Canary {
  return {
    durationMs,
    beganAt: now,
    upAt: undefined,
    currentAttempt: undefined,
    pingedAt: undefined,
    earliestSpawnAt: now,
    kidToBlame: undefined,
    candidate: { ...emptyReleaseStats },
    old: { ...emptyReleaseStats },
    hasResponseCounts: false,
    connectionCounts: undefined,
    earlierOpenCount,
    earlierFailureRate: 0,
    failingPath: '',
    guardReason: undefined,
    trafficShareBaseline: { candidate: 0, old: 0 },
    needsMoreTraffic: true,
    hasClosedIdleConnections: false,
    move: undefined,
    isStrict: false,
    isPromoted: false,
    isBlockingNextChange: false,
  }
}
