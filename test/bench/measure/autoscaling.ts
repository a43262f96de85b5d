/** Compares `--kids auto` with the best fixed pool, in a load test of a new server. */

import { availableParallelism } from 'node:os'
import type { Bench } from '../bench.js'
import { pssMb } from '../process-costs.js'
import type { Server } from '../results.js'
import { poolClientCount, poolLoads } from '../scenarios.js'
import { requestHeaders } from '../traffic.js'
import { runWrk } from '../wrk.js'

export async function measurePool(bench: Bench): Promise<void> {
  const { rounds, seconds } = bench.plan.pool
  for (const { title, file, path, connections, kids = availableParallelism() } of poolLoads) {
    const start = (server: Server) => bench.startApp(server, { file, workers: kids })
    for (let round = 0; round < rounds; round++) {
      await bench.measureFresh(title, round, ['default', 'preforkd'], start, async (app) => {
        const headers = requestHeaders(connections)
        const { perSecond, failed } = await runWrk(
          app.port,
          seconds,
          headers,
          path,
          poolClientCount,
        )
        return { perSecond, failed, totalMb: pssMb(app.pids()), kids: app.pids().length - 1 }
      })
    }
  }
}
