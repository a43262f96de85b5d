/** The pace of open-loop clients, which send whether or not earlier requests were answered. */

export interface ArrivalPlan {
  /** The time until the next request. */
  nextGapMs(): number
  readonly firstDelayMs?: number
  readonly durationMs?: number
  /** After a longer delay of this process, the older requests are left out. */
  readonly maxCatchUpMs?: number
}

/** Calls `send` whenever a request is due. Returns a function that stops it. */
export function startArrivals(
  {
    nextGapMs,
    firstDelayMs = nextGapMs(),
    durationMs = Infinity,
    maxCatchUpMs = Infinity,
  }: ArrivalPlan,
  send: () => unknown,
): () => void {
  const endAt = performance.now() + durationMs
  let dueAt = performance.now() + firstDelayMs
  let timer: NodeJS.Timeout | undefined
  const sendDueRequests = () => {
    const now = performance.now()
    dueAt = Math.max(dueAt, now - maxCatchUpMs)
    for (; dueAt <= Math.min(now, endAt); dueAt += nextGapMs()) send()
    if (dueAt < endAt) timer = setTimeout(sendDueRequests, Math.max(1, dueAt - performance.now()))
  }
  sendDueRequests()
  return () => clearTimeout(timer)
}
