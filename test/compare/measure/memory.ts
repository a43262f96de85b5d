/** Measures the memory of an Express app with its server. */

import { readOrEmpty } from '../../../src/system/processes/proc.js'
import type { Bench } from '../bench.js'
import { sendRequests } from '../load.js'
import { mainServers, type Server } from '../results.js'

const workers = 4

export async function measureMemory(bench: Bench): Promise<void> {
  const start = (server: Server) => bench.startApp(server, { file: 'express.mjs', workers })
  await bench.measureFresh('express', 0, mainServers, start, async (app) => {
    const startMb = sumPssMb(app.pids())
    await sendRequests(app.port, bench.plan.memory.requests, 32)
    const pids = app.pids()
    // Watt's workers are threads.
    const hasWorkerProcesses = pids.length > workers
    return {
      startMb,
      totalMb: sumPssMb(pids),
      supervisorMb: hasWorkerProcesses ? sumPssMb(pids.slice(0, 1)) : null,
      workerMb: hasWorkerProcesses ? sumPssMb(pids.slice(1)) / workers : null,
    }
  })
}

function sumPssMb(pids: readonly number[]): number {
  const readPssKib = (pid: number) =>
    Number(/^Pss:\s+(\d+)/m.exec(readOrEmpty(`/proc/${pid}/smaps_rollup`))?.[1] ?? 0)
  return pids.reduce((sum, pid) => sum + readPssKib(pid), 0) / 1_024
}
