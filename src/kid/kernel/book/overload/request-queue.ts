/** The requests that wait in a kid during an overload. Decides which one starts next. */

/*
 * The newest request starts first, because its client is the most likely to see the response.
 *
 * But a client that is still there long after the others have given up is patient, so serving it
 * wastes nothing. Such clients get a share of the starts. Otherwise a long overload would fill the
 * queue with them, and a program that calls itself would wait until the overload ends.
 *
 * Requests that must run although their clients have gone (a webhook's POST) come last, in order.
 */

/** Every so many starts, the oldest request gets one if its client has proved patient. */
const patientTurn = 4
/** A client is patient once it has waited twice as long as others do, and at least this long. */
const minPatientWaitMs = 1_000
/** The weight of one hang-up in the moving average of the clients' timeouts. */
const timeoutWeight = 0.1

export interface Queued {
  /** When the request entered the queue. */
  readonly since: number
}

export interface RequestQueue<Request extends Queued> {
  /** Requests whose clients wait, the oldest first. */
  readonly waiting: Request[]
  /** Requests whose clients have gone and that run all the same, the oldest first. */
  readonly deferred: Request[]
  /** For how long clients wait before they hang up, on average. */
  clientTimeoutMs: number
  /** How many requests have started since the last one of a patient client. */
  newestStarts: number
}

/** What becomes of a queued request whose client has closed the connection. */
export type Fate = 'skip' | 'defer'

export function newRequestQueue<Request extends Queued>(): RequestQueue<Request> {
  return { waiting: [], deferred: [], clientTimeoutMs: 0, newestStarts: 0 }
}

export function lengthOf({ waiting, deferred }: RequestQueue<Queued>): number {
  return waiting.length + deferred.length
}

/** When the oldest request entered the queue; Infinity if the queue is empty. */
export function oldestSince({ waiting, deferred }: RequestQueue<Queued>): number {
  const never = Number.POSITIVE_INFINITY
  return Math.min(waiting[0]?.since ?? never, deferred[0]?.since ?? never)
}

/** The request whose turn it is. It stays in the queue until `markStarted` or `remove`. */
export function nextOf<Request extends Queued>(
  { waiting, deferred, clientTimeoutMs, newestStarts }: RequestQueue<Request>,
  now: number,
): Request | undefined {
  const [oldest] = waiting
  if (oldest === undefined) return deferred[0]
  const isPatient = now - oldest.since >= Math.max(minPatientWaitMs, 2 * clientTimeoutMs)
  return isPatient && newestStarts >= patientTurn - 1 ? oldest : waiting.at(-1)
}

export function markStarted<Request extends Queued>(
  queue: RequestQueue<Request>,
  request: Request,
): void {
  queue.newestStarts = request === queue.waiting[0] ? 0 : queue.newestStarts + 1
  remove(queue, request)
}

/** The client of a waiting request has closed its connection. */
export function markHungUp<Request extends Queued>(
  queue: RequestQueue<Request>,
  request: Request,
  fate: Fate,
  now: number,
): void {
  remove(queue, request)
  if (fate === 'defer') queue.deferred.push(request)
  const waitedMs = now - request.since
  // A beacon closes at once, which says nothing about how long other clients wait.
  if (waitedMs < minPatientWaitMs / 4) return
  const weight = queue.clientTimeoutMs === 0 ? 1 : timeoutWeight
  queue.clientTimeoutMs += (waitedMs - queue.clientTimeoutMs) * weight
}

export function remove<Request extends Queued>(
  { waiting, deferred }: RequestQueue<Request>,
  request: Request,
): void {
  // Requests leave at the two ends: the newest start, and the oldest are given up.
  const at = request === waiting.at(-1) ? waiting.length - 1 : waiting.indexOf(request)
  if (at >= 0) waiting.splice(at, 1)
  else if (deferred.includes(request)) deferred.splice(deferred.indexOf(request), 1)
}

/** What is known of a queued request whose client has closed its side. */
export interface Closed {
  /** The method is GET, HEAD or OPTIONS, so the request has no effect but its response. */
  readonly isSafe: boolean
  /** The client has reset the connection, or closed it a while after it sent the request. */
  readonly hasGivenUp: boolean
}

/**
 * Which requests are skipped. A handler module skips whatever its client has given up, as it does
 * in the backlog. A program skips only safe requests, because under Node.js the others would run.
 */
export type SkipRule = 'given up' | 'safe' | 'none'

export function fateOf(rule: SkipRule, { isSafe, hasGivenUp }: Closed): Fate {
  return (rule === 'safe' && isSafe) || (rule === 'given up' && hasGivenUp) ? 'skip' : 'defer'
}
