/**
 * `npm run explore -- real [--starts N] [--only TEXT]`: validates the simulator. It predicts the
 * latencies of ten configurations, and measures real servers under the same requests at the same
 * times. Each is started N times (default 5), in rotation, and the results are medians.
 */

import { parseArgs } from 'node:util'
import { aligned } from '../../../src/columns.js'
import { coreTimesOf } from '../../../src/system/processes/core-wait.js'
import { plain } from '../../../src/tools/herd/show/plots/scales.js'
import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import { atRate, type Load } from '../../../src/tools/simulate/sizing/load.js'
import { at, play } from '../../../src/tools/simulate/sizing/play.js'
import { withBlocks, workOf } from '../../../src/tools/simulate/sizing/work.js'
import { startPreforkd } from '../../compare/servers.js'
import { settingsWith } from '../../core/scene.js'
import { drive } from './real-client.js'

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: { starts: { type: 'string', default: '5' }, only: { type: 'string', default: '' } },
})
const starts = Number(values.starts)

/** The CPUs of the measuring machine. Every configuration leaves half of their capacity free. */
const cores = 2
const lasts = 10_000

/** Each configuration is [kids, slots, requests per second, --service, --block]. */
const all: readonly (readonly [number, number, number, string, string?])[] = [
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
interface Figures {
  readonly p50: number
  readonly p99: number
  readonly rate: number
  /** The time that the server's processes waited for a CPU, as a fraction of the elapsed time. */
  readonly held: number
}

function predict(kids: number, slots: number, load: Load): Figures {
  const settings = settingsWith({ startKids: kids, maxKids: kids, slots })
  const { latencies } = play({ settings, load, cores, backlog: 2_048, kidStarts: 60 })
  const rate = (latencies.length / load.lasts / 0.9) * 1_000
  return { p50: at(latencies, 0.5), p99: at(latencies, 0.99), rate, held: 0 }
}

async function measure(kids: number, slots: number, load: Load): Promise<Figures> {
  const handler = new URL('./handler.mjs', import.meta.url).pathname
  const flags = ['--handler', handler, '--listen', '127.0.0.1:0', '--kids', `${kids}`]
  const server = await startPreforkd('dist', [...flags, '--slots', `${slots}`])
  try {
    const pids = [server.pid, ...server.kids()]
    const waited = () => pids.reduce((sum, pid) => sum + (coreTimesOf(pid)?.waited ?? 0), 0)
    const [before, begun] = [waited(), performance.now()]
    const latencies = drive(server.port, load).map(({ latency }) => latency)
    const took = performance.now() - begun
    const rate = (latencies.length / took / 0.9) * 1_000
    const held = (waited() - before) / took
    return { p50: percentile(latencies, 0.5), p99: percentile(latencies, 0.99), rate, held }
  } finally {
    await server.stop()
  }
}

const settings = all
  .map(([kids, slots, rate, service, block]) => {
    const work = block === undefined ? workOf(service) : withBlocks(workOf(service), block)
    const title = `${kids} x ${slots}, ${rate}/s, ${service}${block === undefined ? '' : `, ${block}`}`
    const load = atRate(rate / 1_000, work, (rate * lasts) / 1_000, 1)
    return { title, kids, slots, load, measured: [] as Figures[] }
  })
  .filter(({ title }) => title.includes(values.only))

for (let start = 1; start <= starts; start++) {
  for (const { title, kids, slots, load, measured } of settings) {
    const figures = await measure(kids, slots, load)
    measured.push(figures)
    process.stderr.write(`start ${start}, ${title}: ${JSON.stringify(figures)}\n`)
  }
}
const rows = settings.map(({ title, kids, slots, load, measured }) => {
  const predicted = predict(kids, slots, load)
  const median = (name: keyof Figures) =>
    percentile(
      measured.map((each) => each[name]),
      0.5,
    )
  const names = ['p50', 'p99', 'rate'] as const
  const pairs = names.flatMap((name) => [plain(predicted[name]), plain(median(name))])
  const off = Math.round((predicted.p99 / median('p99') - 1) * 100)
  return [title, ...pairs, `${off} %`, plain(median('held'))]
})
const titles = ['predicted, measured', 'p50', '', 'p99', '', 'a second', '', 'p99 off', 'held up']
console.log(aligned([titles, ...rows], (column) => column > 0).join('\n'))
