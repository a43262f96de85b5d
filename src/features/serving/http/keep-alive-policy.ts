/** Decides, per request, how many idle keep-alive connections from local proxies a kid keeps. */

/*
 * A request on a keep-alive connection must go to the kid that holds it, even if that kid is busy.
 * On a new connection it would reach an idle kid, slightly later. So few connections are best when
 * request costs vary a lot, and many when they do not.
 *
 * Kids adapt: one whose requests wait cuts its limit to 1, or from 1 to 0, and later doubles it
 * repeatedly. Once some kids keep none, new connections go to those, and the others can keep
 * theirs.
 */

/** Decay of the wait count per request, so that it covers roughly the last 100. */
const waitCountDecay = 0.99
/** The limit is cut when the wait count exceeds this. */
const maxRecentWaits = 2
/** Waits are ignored for this long after a change, because connections close only one at a time. */
const ignoreWaitsAfterChangeMs = 1_000
/** Waits are ignored for this long after startup, while V8 is still compiling the hot code. */
const warmUpMs = 5_000
/** The limit doubles after this long without a change. */
const raiseLimitAfterMs = 20_000
/** The limit also doubles after this many consecutive requests without a wait. */
const raiseLimitAfterRequests = 1_000
/**
 * For all kids together. Each close leaves a port of the proxy in TIME_WAIT for a minute, and a
 * proxy has 28,000 ports per destination.
 */
const maxClosesPerSecond = 400
/** How far ahead a kid may spend its share of that rate. */
const closeBurstMs = 1_000

export interface KeepAlivePolicy {
  /** The maximum number of idle connections that the kid keeps. */
  maxIdleConnections: number
  /** A decaying count of recent requests that had to wait. */
  recentWaitCount: number
  /** Requests since the last wait or the last change of `maxIdleConnections`. */
  requestsWithoutWait: number
  /** When `maxIdleConnections` last changed. */
  changedAt: number
  /**
   * The kid's share of `maxClosesPerSecond` is spent up to this time, which may be `closeBurstMs`
   * ahead.
   */
  closeBudgetSpentUntil: number
}

/** A new kid keeps all its connections. */
export function createKeepAlivePolicy(now: number): KeepAlivePolicy {
  const changedAt = now + warmUpMs - ignoreWaitsAfterChangeMs
  return {
    maxIdleConnections: Number.POSITIVE_INFINITY,
    recentWaitCount: 0,
    requestsWithoutWait: 0,
    changedAt,
    closeBudgetSpentUntil: 0,
  }
}

/** The inputs of the policy at the start of a request. */
export interface RequestStart {
  readonly now: number
  /** The request waited behind others although another kid was idle. */
  readonly hasWaited: boolean
  /** The number of other idle proxy connections in this kid. */
  readonly countIdleConnections: () => number
  /** The maximum number of kids. */
  readonly maxKids: number
}

/**
 * Updates the policy for a new request. Returns whether to close the connection after the response.
 */
export function shouldCloseAfterResponse(
  policy: KeepAlivePolicy,
  { now, hasWaited, countIdleConnections, maxKids }: RequestStart,
): boolean {
  const ageMs = now - policy.changedAt
  policy.recentWaitCount =
    policy.recentWaitCount * waitCountDecay + Number(hasWaited && ageMs >= ignoreWaitsAfterChangeMs)
  policy.requestsWithoutWait = hasWaited ? 0 : policy.requestsWithoutWait + 1
  if (policy.recentWaitCount > maxRecentWaits) {
    policy.maxIdleConnections = policy.maxIdleConnections > 1 ? 1 : 0
    policy.recentWaitCount = 0
    policy.requestsWithoutWait = 0
    policy.changedAt = now
  } else if (ageMs >= raiseLimitAfterMs || policy.requestsWithoutWait >= raiseLimitAfterRequests) {
    policy.maxIdleConnections = Math.max(1, policy.maxIdleConnections * 2)
    policy.requestsWithoutWait = 0
    policy.changedAt = now
  }
  if (policy.maxIdleConnections === Number.POSITIVE_INFINITY || maxKids === 1) return false
  if (
    policy.closeBudgetSpentUntil > now + closeBurstMs ||
    countIdleConnections() < policy.maxIdleConnections
  )
    return false
  policy.closeBudgetSpentUntil =
    Math.max(policy.closeBudgetSpentUntil, now) + (maxKids * 1_000) / maxClosesPerSecond
  return true
}
