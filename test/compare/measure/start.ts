/** Measures how long it takes until all workers of a hello-world app listen. */

import type { Bench } from '../bench.js'
import { mainServers, type Server } from '../results.js'

export async function measureStart(bench: Bench): Promise<void> {
  const start = (server: Server) => bench.startApp(server, { file: 'hello.mjs', workers: 4 })
  for (let round = 0; round < bench.plan.start.rounds; round++)
    await bench.measureFresh('hello', round, mainServers, start, async ({ startMs }) => ({
      startMs,
    }))
}
