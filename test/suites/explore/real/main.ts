/**
 * `npm run suite -- explore real [--starts N] [--only TEXT]`: validates the simulator. It predicts
 * the latencies of ten configurations, and measures real servers under the same requests at the
 * same times. Each is started N times (default 5), in rotation, and the results are medians.
 */

import { parseArgs } from 'node:util'
import { alignColumns } from '../../../../src/common/columns.js'
import { cpuTimesOf } from '../../../../src/system/processes/cpu-wait.js'
import { formatNumber } from '../../../../src/tools/herd/show/plots/scales.js'
import { percentile, quantile } from '../../../../src/tools/herd/statistics/statistics.js'
import { poissonLoad, type SimulatedLoad } from '../../../../src/tools/simulate/sizing/load.js'
import { runScenario } from '../../../../src/tools/simulate/sizing/run-scenario.js'
import {
  parseServiceModel,
  withBlockingRequests,
} from '../../../../src/tools/simulate/sizing/service-time.js'
import { startPreforkd } from '../../../bench/servers.js'
import { settingsWith } from '../../../support/harness/core-settings.js'
import { replayLoad } from './client.js'

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: { starts: { type: 'string', default: '5' }, only: { type: 'string', default: '' } },
})
const startCount = Number(values.starts)

/** The CPUs of the measuring machine. Every configuration leaves half of their capacity free. */
const cores = 2
const loadDurationMs = 10_000

/** Each configuration is [kids, slots, requests per second, --service, --block]. */
const configurations: readonly (readonly [number, number, number, string, string?])[] = [
  [4, 1, 100, '3ms cpu + 20ms wait'],
  [2, 8, 100, '3ms cpu + 20ms wait'],
  [1, 1, 50, 'exp 10ms cpu'],
  [2, 1, 100, 'exp 6ms cpu'],
  [8, 1, 300, '1ms cpu + 10ms wait', '10%:50ms'],
  [4, 8, 200, '1ms cpu + 10ms wait', '10%:50ms'],
  [16, 1, 300, 'lognormal 20ms 90ms wait'],
  [4, 1, 100, 'exp 30ms wait'],
  [1, 100, 200, '2ms cpu + exp 50ms wait'],
  [8, 1, 50, '5ms cpu + 100ms wait + 5ms cpu'],
]

/** Latencies in milliseconds, and the rate in requests per second. */
interface LatencyStats {
  readonly p50: number
  readonly p99: number
  readonly rate: number
  /** The time that the server's processes waited for a CPU, as a fraction of the elapsed time. */
  readonly cpuWaitShare: number
}

function predict(kids: number, slots: number, load: SimulatedLoad): LatencyStats {
  const settings = settingsWith({ startKids: kids, maxKids: kids, slots })
  const { latenciesMs } = runScenario({
    settings,
    load,
    cores,
    backlog: 2_048,
    kidStartupCpuMs: 60,
  })
  const rate = (latenciesMs.length / load.durationMs / 0.9) * 1_000
  return {
    p50: quantile(latenciesMs, 0.5),
    p99: quantile(latenciesMs, 0.99),
    rate,
    cpuWaitShare: 0,
  }
}

async function measure(kids: number, slots: number, load: SimulatedLoad): Promise<LatencyStats> {
  const handler = new URL('./handler.mjs', import.meta.url).pathname
  const flags = ['--handler', handler, '--listen', '127.0.0.1:0', '--kids', `${kids}`]
  const server = await startPreforkd('dist', [...flags, '--slots', `${slots}`])
  try {
    const pids = [server.pid, ...server.kids()]
    const totalCpuWait = () => pids.reduce((sum, pid) => sum + (cpuTimesOf(pid)?.waitMs ?? 0), 0)
    const [before, startedAt] = [totalCpuWait(), performance.now()]
    const latencies = replayLoad(server.port, load).map(({ latency }) => latency)
    const elapsedMs = performance.now() - startedAt
    const rate = (latencies.length / elapsedMs / 0.9) * 1_000
    const cpuWaitShare = (totalCpuWait() - before) / elapsedMs
    return { p50: percentile(latencies, 0.5), p99: percentile(latencies, 0.99), rate, cpuWaitShare }
  } finally {
    await server.stop()
  }
}

const selectedConfigurations = configurations
  .map(([kids, slots, rate, service, block]) => {
    const work =
      block === undefined
        ? parseServiceModel(service)
        : withBlockingRequests(parseServiceModel(service), block)
    const title = `${kids} x ${slots}, ${rate}/s, ${service}${block === undefined ? '' : `, ${block}`}`
    const load = poissonLoad(rate / 1_000, work, (rate * loadDurationMs) / 1_000, 1)
    return { title, kids, slots, load, measured: [] as LatencyStats[] }
  })
  .filter(({ title }) => title.includes(values.only))

for (let start = 1; start <= startCount; start++) {
  for (const { title, kids, slots, load, measured } of selectedConfigurations) {
    const figures = await measure(kids, slots, load)
    measured.push(figures)
    process.stderr.write(`start ${start}, ${title}: ${JSON.stringify(figures)}\n`)
  }
}
const rows = selectedConfigurations.map(({ title, kids, slots, load, measured }) => {
  const prediction = predict(kids, slots, load)
  const median = (name: keyof LatencyStats) =>
    percentile(
      measured.map((each) => each[name]),
      0.5,
    )
  const names = ['p50', 'p99', 'rate'] as const
  const pairs = names.flatMap((name) => [
    formatNumber(prediction[name]),
    formatNumber(median(name)),
  ])
  const errorPercent = Math.round((prediction.p99 / median('p99') - 1) * 100)
  return [title, ...pairs, `${errorPercent} %`, formatNumber(median('cpuWaitShare'))]
})
const columnTitles = [
  'predicted, measured',
  'p50',
  '',
  'p99',
  '',
  'a second',
  '',
  'p99 off',
  'held up',
]
console.log(alignColumns([columnTitles, ...rows], (column) => column > 0).join('\n'))
