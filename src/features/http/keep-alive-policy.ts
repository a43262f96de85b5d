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
const waitDecay = 0.99
/** The limit is cut when the wait count exceeds this. */
const maxWaits = 2
/** Waits are ignored for this long after a change, because connections close only one at a time. */
const settleMs = 1_000
/** Waits are ignored for this long after startup, while V8 is still compiling the hot code. */
const warmUpMs = 5_000
/** The limit doubles after this long without a change. */
const growAfterMs = 20_000
/** The limit also doubles after this many consecutive requests without a wait. */
const growAfterRequests = 1_000
/**
 * For all kids together. Each close leaves a port of the proxy in TIME_WAIT for a minute, and a
 * proxy has 28,000 ports per destination.
 */
const maxClosesPerSecond = 400
/** How far ahead a kid may spend its share of that rate. */
const burstMs = 1_000

export interface KeepAlivePolicy {
  /** The maximum number of idle connections that the kid keeps. */
  maxIdle: number
  /** A decaying count of recent requests that had to wait. */
  waits: number
  /** Requests since the last wait or the last change of `maxIdle`. */
  requestsWithoutWait: number
  /** When `maxIdle` last changed. */
  changedAt: number
  /**
   * The kid's share of `maxClosesPerSecond` is spent up to this time, which may be `burstMs` ahead.
   */
  budgetSpentUntil: number
}

/** A new kid keeps all its connections. */
export function createKeepAlivePolicy(now: number): KeepAlivePolicy {
  const changedAt = now + warmUpMs - settleMs
  return {
    maxIdle: Number.POSITIVE_INFINITY,
    waits: 0,
    requestsWithoutWait: 0,
    changedAt,
    budgetSpentUntil: 0,
  }
}

/** The inputs of the policy at the start of a request. */
export interface RequestStart {
  readonly now: number
  /** The request waited behind others although another kid was idle. */
  readonly hasWaited: boolean
  /** The number of other idle proxy connections in this kid. */
  readonly idle: () => number
  /** The maximum number of kids. */
  readonly kids: number
}

/**
 * Updates the policy for a new request. Returns whether to close the connection after the response.
 */
export function shouldCloseAfterResponse(
  policy: KeepAlivePolicy,
  { now, hasWaited, idle, kids }: RequestStart,
): boolean {
  const ageMs = now - policy.changedAt
  policy.waits = policy.waits * waitDecay + Number(hasWaited && ageMs >= settleMs)
  policy.requestsWithoutWait = hasWaited ? 0 : policy.requestsWithoutWait + 1
  if (policy.waits > maxWaits) {
    policy.maxIdle = policy.maxIdle > 1 ? 1 : 0
    policy.waits = 0
    policy.requestsWithoutWait = 0
    policy.changedAt = now
  } else if (ageMs >= growAfterMs || policy.requestsWithoutWait >= growAfterRequests) {
    policy.maxIdle = Math.max(1, policy.maxIdle * 2)
    policy.requestsWithoutWait = 0
    policy.changedAt = now
  }
  if (policy.maxIdle === Number.POSITIVE_INFINITY || kids === 1) return false
  if (policy.budgetSpentUntil > now + burstMs || idle() < policy.maxIdle) return false
  policy.budgetSpentUntil =
    Math.max(policy.budgetSpentUntil, now) + (kids * 1_000) / maxClosesPerSecond
  return true
}
