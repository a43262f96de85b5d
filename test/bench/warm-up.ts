/** Warms up the servers before a benchmark that measures CPU time. */

import type { Bench } from './bench.js'
import type { App } from './candidates.js'
import type { Load } from './wrk.js'

const maxTurns = 120

/**
 * Loads each app for a second in turn, until all have answered `requestCount` requests. V8
 * optimizes code after a number of calls, so a fixed duration would leave a slow machine compiling.
 * One after another would favor the last: V8 collects the hidden classes of a process that has
 * been idle for some seconds, and discards the code that it has optimized for them.
 */
export async function warmUp(
  bench: Bench,
  apps: readonly App[],
  requestCount: number,
  load: Load,
): Promise<void> {
  const answered = new Map(apps.map((app) => [app, 0]))
  const findCold = () => [...answered].filter(([, count]) => count < requestCount)
  for (let turn = 0; turn < maxTurns && findCold().length > 0; turn++) {
    for (const [app, count] of answered) {
      const result = await bench.attempt(app.server, () => load(app.port, 1))
      if (result === undefined) answered.delete(app)
      else answered.set(app, count + result.requests)
    }
  }
  for (const [{ server }, count] of findCold())
    bench.recordFailure(new Error(`it answered only ${count} warm-up requests`), server)
}
