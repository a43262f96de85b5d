/** When the clients of a benchmark arrive, and what becomes of their requests. Pure. */

export interface Arrival {
  /** In milliseconds since the load began, like the times of an outcome. */
  readonly dueAt: number
  /** The method and the path. */
  readonly request: string
}

export interface Outcome extends Arrival {
  readonly sentAt: number
  /** Undefined unless a complete 200 response arrived before the client hung up. */
  readonly servedAt: number | undefined
  /** The start of the response, or the reason why there is none. */
  readonly response: string
}

export interface Phase {
  readonly perSecond: number
  readonly seconds: number
}

/**
 * Random arrival times with an exact count in each second, so that even a short run offers its
 * nominal load.
 */
export function generateArrivals(
  phases: readonly Phase[],
  random: () => number,
  chooseRequest: () => string = () => 'GET /',
): Arrival[] {
  const rates = phases.flatMap(({ perSecond, seconds }) => Array<number>(seconds).fill(perSecond))
  const arrivals: Arrival[] = []
  let owedCount = 0
  for (const [second, rate] of rates.entries()) {
    for (owedCount += rate; owedCount >= 1; owedCount--)
      arrivals.push({ dueAt: 1_000 * (second + random()), request: chooseRequest() })
  }
  return arrivals.sort((a, b) => a.dueAt - b.dueAt)
}

/** The latencies of the requests that were served. */
export function latenciesMs(outcomes: readonly Outcome[]): number[] {
  return outcomes.flatMap(({ sentAt, servedAt }) =>
    servedAt === undefined ? [] : servedAt - sentAt,
  )
}

export function countFailures(outcomes: readonly Outcome[]): number {
  return outcomes.filter(({ servedAt }) => servedAt === undefined).length
}

/** Counts the failed requests by their status line or error, such as `3 x timeout`. */
export function describeFailures(outcomes: readonly Outcome[]): string {
  const counts = new Map<string, number>()
  for (const { servedAt, response } of outcomes) {
    const [reason = ''] = response.split('\r', 1)
    if (servedAt === undefined) counts.set(reason, (counts.get(reason) ?? 0) + 1)
  }
  return [...counts].map(([reason, count]) => `${count} x ${reason}`).join(', ')
}
