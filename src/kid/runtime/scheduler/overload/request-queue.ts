/**
 * The LIFO queue of requests that wait in a kid during an overload. Decides which one starts next.
 */

/*
 * The newest request starts first, because its client is the most likely to see the response.
 *
 * But a client that is still there long after the others have given up is patient, so serving it
 * wastes nothing. Such clients get a share of the starts. Otherwise a long overload would fill the
 * queue with them, and a program that calls itself would wait until the overload ends.
 *
 * Requests that must run although their clients have gone (a webhook's POST) come last, in order.
 */

/** Every Nth start goes to the oldest request, if its client has proved patient. */
const patientTurn = 4
/** A client counts as patient after twice the average client timeout, and at least this long. */
const minPatientWaitMs = 1_000
/** The weight of one hang-up in the moving average of the clients' timeouts. */
const timeoutWeight = 0.1

export interface QueueEntry {
  /** When the request entered the queue. */
  readonly since: number
}

export interface RequestQueue<Request extends QueueEntry> {
  /** Requests whose clients are still connected, oldest first. */
  readonly waiting: Request[]
  /** Requests that must run although their clients have disconnected, oldest first. */
  readonly deferred: Request[]
  /** Moving average of how long clients wait before they hang up. */
  clientTimeoutMs: number
  /** The number of starts since the oldest request last got one. */
  newestStarts: number
}

/** What to do with a queued request whose client has closed the connection. */
export type HangUpAction = 'skip' | 'defer'

export function createRequestQueue<Request extends QueueEntry>(): RequestQueue<Request> {
  return { waiting: [], deferred: [], clientTimeoutMs: 0, newestStarts: 0 }
}

export function queueLength({ waiting, deferred }: RequestQueue<QueueEntry>): number {
  return waiting.length + deferred.length
}

/** When the oldest request entered the queue; Infinity if the queue is empty. */
export function oldestSince({ waiting, deferred }: RequestQueue<QueueEntry>): number {
  const never = Number.POSITIVE_INFINITY
  return Math.min(waiting[0]?.since ?? never, deferred[0]?.since ?? never)
}

/** The next request to start. It stays in the queue until `markStarted` or `removeRequest`. */
export function peekNext<Request extends QueueEntry>(
  { waiting, deferred, clientTimeoutMs, newestStarts }: RequestQueue<Request>,
  now: number,
): Request | undefined {
  const [oldest] = waiting
  if (oldest === undefined) return deferred[0]
  const isPatient = now - oldest.since >= Math.max(minPatientWaitMs, 2 * clientTimeoutMs)
  return isPatient && newestStarts >= patientTurn - 1 ? oldest : waiting.at(-1)
}

export function markStarted<Request extends QueueEntry>(
  queue: RequestQueue<Request>,
  request: Request,
): void {
  queue.newestStarts = request === queue.waiting[0] ? 0 : queue.newestStarts + 1
  removeRequest(queue, request)
}

/** Call this when the client of a waiting request has closed its connection. */
export function markHungUp<Request extends QueueEntry>(
  queue: RequestQueue<Request>,
  request: Request,
  action: HangUpAction,
  now: number,
): void {
  removeRequest(queue, request)
  if (action === 'defer') queue.deferred.push(request)
  const waitedMs = now - request.since
  // A beacon closes at once, which says nothing about other clients' timeouts.
  if (waitedMs < minPatientWaitMs / 4) return
  const weight = queue.clientTimeoutMs === 0 ? 1 : timeoutWeight
  queue.clientTimeoutMs += (waitedMs - queue.clientTimeoutMs) * weight
}

export function removeRequest<Request extends QueueEntry>(
  { waiting, deferred }: RequestQueue<Request>,
  request: Request,
): void {
  // Requests usually leave from either end: the newest start, and the oldest are abandoned.
  const index = request === waiting.at(-1) ? waiting.length - 1 : waiting.indexOf(request)
  if (index >= 0) waiting.splice(index, 1)
  else if (deferred.includes(request)) deferred.splice(deferred.indexOf(request), 1)
}

/** A queued request whose client has closed its side. */
export interface ClosedRequest {
  /** The method is GET, HEAD or OPTIONS, so the request has no side effects. */
  readonly isSafe: boolean
  /** The client has reset the connection, or closed it a while after it sent the request. */
  readonly hasGivenUp: boolean
}

/**
 * Which abandoned requests are skipped. A handler module skips all whose client has given up, as it
 * does in the backlog. A program skips only safe requests, because plain Node.js would run the
 * others.
 */
export type SkipRule = 'given up' | 'safe' | 'none'

export function hangUpAction(rule: SkipRule, { isSafe, hasGivenUp }: ClosedRequest): HangUpAction {
  return (rule === 'safe' && isSafe) || (rule === 'given up' && hasGivenUp) ? 'skip' : 'defer'
}
