/** The rules on the length of a drain that both the parent and the kid apply. */

const maxLeaveTimeouts = 10

/**
 * How long a kid keeps idle connections when something is waiting for its exit. A load balancer may
 * be sending a request right then, and the response can announce the close. Closing immediately
 * would leave that request unanswered.
 */
export const URGENT_DRAIN_GRACE_MS = 1_000

/** All times are on the clock of the caller. */
interface QueueDrain {
  readonly startedAt: number
  /** When the parent kills the kid, so far. */
  readonly deadline: number
  /** When the kid last sent `queued` with a smaller count than before. */
  readonly queueShrankAt: number
  readonly leaveTimeout: number
  /** The deadline of the server's stop, or Infinity. */
  readonly stopBy: number
}

/**
 * In the kernel's backlog these requests would have survived a reload. So a replaced kid gets more
 * time while its queue shrinks, up to ten times `leaveTimeout`, and never past a stop's deadline.
 * A kid applies this itself only if its parent has sent no deadline.
 */
export function extendDrainDeadline(drain: QueueDrain): number {
  const { startedAt, deadline, queueShrankAt, leaveTimeout, stopBy } = drain
  const latestAt = Math.min(stopBy, startedAt + maxLeaveTimeouts * leaveTimeout)
  return Math.max(deadline, Math.min(latestAt, queueShrankAt + leaveTimeout))
}

/** Whether new clients wait for a replaced kid to exit, so that its drain is an outage. */
export function blocksClientsInDrain(settings: {
  readonly reloadStep: unknown
  readonly maxKids: number
  readonly hasClients: boolean
}): boolean {
  return settings.reloadStep === 0 && settings.maxKids === 1 && settings.hasClients
}
