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
const memory = 0.99
/** The limit is cut when the wait count exceeds this. */
const mostWaits = 2
/** Waits are ignored for this long after a change, because connections close only one at a time. */
const settlesIn = 1_000
/** Waits are ignored for this long after startup, while V8 is still compiling the hot code. */
const coldFor = 5_000
/** The limit doubles after this long without a change. */
const growsAfter = 20_000
/** The limit also doubles after this many consecutive requests without a wait. */
const enoughCalm = 1_000
/**
 * For all kids together. Each close leaves a port of the proxy in TIME_WAIT for a minute, and a
 * proxy has 28,000 ports per destination.
 */
const mostEnds = 400
/** How far ahead a kid may spend its share of that rate. */
const burst = 1_000

/** A request that waited this long closes its connection, even if the client is remote. */
export const longWait = 200

export interface Keeping {
  /** The maximum number of idle connections that the kid keeps. */
  most: number
  /** A decaying count of recent requests that had to wait. */
  waits: number
  /** Requests since the last wait or the last change of `maxIdle`. */
  calm: number
  /** When `maxIdle` last changed. */
  changedAt: number
  /**
   * The kid's share of `maxClosesPerSecond` is spent up to this time, which may be `burstMs` ahead.
   */
  endedUntil: number
}

/** A new kid keeps all its connections. */
export function newKeeping(now: number): Keeping {
  const changedAt = now + coldFor - settlesIn
  return { most: Number.POSITIVE_INFINITY, waits: 0, calm: 0, changedAt, endedUntil: 0 }
}

/** The inputs of the policy at the start of a request. */
export interface Begun {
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
export function endsWith(keeping: Keeping, { now, hasWaited, idle, kids }: Begun): boolean {
  const age = now - keeping.changedAt
  keeping.waits = keeping.waits * memory + Number(hasWaited && age >= settlesIn)
  keeping.calm = hasWaited ? 0 : keeping.calm + 1
  if (keeping.waits > mostWaits) {
    keeping.most = keeping.most > 1 ? 1 : 0
    keeping.waits = 0
    keeping.calm = 0
    keeping.changedAt = now
  } else if (age >= growsAfter || keeping.calm >= enoughCalm) {
    keeping.most = Math.max(1, keeping.most * 2)
    keeping.calm = 0
    keeping.changedAt = now
  }
  if (keeping.most === Number.POSITIVE_INFINITY || kids === 1) return false
  if (keeping.endedUntil > now + burst || idle() < keeping.most) return false
  keeping.endedUntil = Math.max(keeping.endedUntil, now) + (kids * 1_000) / mostEnds
  return true
}
