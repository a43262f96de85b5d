/** Measures the memory of an Express app with its server: at the start, at its peak and settled. */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Bench } from '../bench.js'
import { measureEach, pssMb } from '../process-costs.js'
import type { Server } from '../results.js'
import { memoryServers } from '../scenarios.js'
import { runWrk, type Throughput } from '../wrk.js'

const workers = 4
/** Each reading walks the page tables of every process, which slows the server down. */
const sampleIntervalMs = 200

export async function measureMemory(bench: Bench): Promise<void> {
  const { rounds, seconds, settleSeconds } = bench.plan.memory
  const start = (server: Server) =>
    bench.startApp(server, { file: 'express.mjs', httpHandler: 'express-handler.mjs', workers })
  for (let round = 0; round < rounds; round++) {
    await bench.measureFresh('express', round, memoryServers, start, async (app) => {
      const readings: number[] = []
      const readTotalMb = () => {
        const mb = pssMb(app.pids())
        readings.push(mb)
        return mb
      }
      const startMb = readTotalMb()
      const sampler = setInterval(readTotalMb, sampleIntervalMs)
      let load: Throughput
      try {
        load = await runWrk(app.port, seconds)
        readTotalMb()
        await sleep(1_000 * settleSeconds)
      } finally {
        clearInterval(sampler)
      }
      // Its memory would be that of an idle server.
      if (load.requests === 0) throw new Error('the server has answered no request')
      const totalMb = readTotalMb()
      const workerCount = app.pids().length - 1 || workers
      const { supervisor, worker } = measureEach(app.pids(), workerCount, pssMb)
      const peakMb = Math.max(...readings)
      return {
        startMb,
        peakMb,
        totalMb,
        supervisorMb: supervisor,
        workerMb: worker,
        workerCount,
        failed: load.failed,
      }
    })
  }
}
