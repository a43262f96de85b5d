/** Measures the memory of an Express app with its server: at the start, at its peak and settled. */

import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Bench } from '../bench.js'
import { measureEach, pssMb } from '../process-costs.js'
import type { Server } from '../results.js'
import { memoryServers } from '../scenarios.js'
import { runWrkForCount, type Throughput } from '../wrk.js'

const workers = 4
/** Each reading walks the page tables of every process, which slows the server down. */
const sampleIntervalMs = 200

export async function measureMemory(bench: Bench): Promise<void> {
  const { rounds, requests, settleSeconds } = bench.plan.memory
  const start = (server: Server) =>
    bench.startApp(server, {
      file: 'express-memory.mjs',
      httpHandler: 'express-handler.mjs',
      workers,
    })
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
        load = await runWrkForCount(app.port, requests)
        readTotalMb()
        await sleep(1_000 * settleSeconds)
      } finally {
        clearInterval(sampler)
      }
      const totalMb = readTotalMb()
      const workerCount = app.pids().length - 1 || workers
      const { supervisor, worker } = measureEach(app.pids(), workerCount, pssMb)
      const peakMb = Math.max(...readings)
      const records = readFileSync(app.youngGenerationFile, 'latin1')
      const youngMb = sumYoungGenerationsMb(records, app.pids())
      return {
        startMb,
        peakMb,
        totalMb,
        youngMb,
        restMb: totalMb - youngMb,
        supervisorMb: supervisor,
        workerMb: worker,
        workerCount,
        failed: load.failed,
      }
    })
  }
}

/** Sums the latest record of served/young-generation.mjs for each thread of these processes. */
export function sumYoungGenerationsMb(records: string, pids: readonly number[]): number {
  const bytesByThread = new Map<string, number>()
  for (const [, pid, threadId, bytes] of records.matchAll(/^(\d+) (\d+) (\d+)\n/gm))
    if (pids.includes(Number(pid))) bytesByThread.set(`${pid} ${threadId}`, Number(bytes))
  return [...bytesByThread.values()].reduce((sum, bytes) => sum + bytes, 0) / 2 ** 20
}
