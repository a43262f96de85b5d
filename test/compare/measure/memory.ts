/** Measures the memory of an Express app with its server. */

import type { Bench } from '../bench.js'
import { sendRequests } from '../load.js'
import { measureEach, pssMb } from '../process-costs.js'
import { mainServers, type Server } from '../results.js'

const workers = 4

export async function measureMemory(bench: Bench): Promise<void> {
  const { rounds, requests } = bench.plan.memory
  const start = (server: Server) => bench.startApp(server, { file: 'express.mjs', workers })
  for (let round = 0; round < rounds; round++) {
    await bench.measureFresh('express', round, mainServers, start, async (app) => {
      const startMb = pssMb(app.pids())
      await sendRequests(app.port, requests, 32)
      const pids = app.pids()
      const { supervisor, worker } = measureEach(pids, workers, pssMb)
      return { startMb, totalMb: pssMb(pids), supervisorMb: supervisor, workerMb: worker }
    })
  }
}
