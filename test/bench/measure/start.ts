/** Measures the time, the CPU time and the memory that a hello-world app takes to start. */

import { setTimeout as sleep } from 'node:timers/promises'
import type { Bench } from '../bench.js'
import { cpuMs, measureEach, privateMb } from '../process-costs.js'
import { measuredServers, type Server } from '../results.js'

const workers = 4
/** A server may still be working on its start when the last worker listens. */
const settleMs = 300

export async function measureStart(bench: Bench): Promise<void> {
  const start = (server: Server) => bench.startApp(server, { file: 'hello.mjs', workers })
  for (let round = 0; round < bench.plan.start.rounds; round++) {
    await bench.measureFresh('hello', round, measuredServers, start, async ({ startMs, pids }) => {
      await sleep(settleMs)
      const cpu = measureEach(pids(), workers, cpuMs)
      const memory = measureEach(pids(), workers, privateMb)
      return {
        startMs,
        supervisorCpuMs: cpu.supervisor,
        workerCpuMs: cpu.worker,
        supervisorMb: memory.supervisor,
        workerMb: memory.worker,
      }
    })
  }
}
