/** Benchmarks goodput when the offered load exceeds the server's capacity and clients time out. */

import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { describeMachine } from '../comparison.js'
import {
  type OverloadArguments,
  type Page,
  pageNames,
  type Route,
  readArguments,
  routeNames,
  type Server,
  serverNames,
  usage,
} from './arguments.js'
import { offerLoad, saturationRate } from './load.js'
import { plot } from './plot.js'
import { installPackages, skipReason, startTarget, type Target } from './servers.js'
import {
  computeStats,
  formatCell,
  formatTables,
  generateArrivals,
  type SpikeResult,
} from './stats.js'

const capacitySeconds = 6
/**
 * A pause after the warm-up, because Fastify's under-pressure samples once per second and must
 * forget it.
 */
const cooldownMs = 1_200

/** The conditions under which a group of servers is measured. */
interface BenchConditions {
  readonly options: OverloadArguments
  readonly folder: string
  readonly page: Page
  readonly route: Route
  readonly capacity: number
  readonly record: (cell: SpikeResult) => void
}

export async function benchOverload(args: readonly string[]): Promise<void> {
  const options = readArguments(args)
  if (options === undefined) {
    process.stdout.write(usage)
    return
  }
  const { results, draw, svg, lists } = options
  const allResults = results !== undefined && existsSync(results) ? readResults(results) : []
  if (!draw) await measure(options, allResults)

  // A later result replaces an earlier one.
  const latestCells = new Map(
    allResults.map((cell) => [[cell.server, cell.page, cell.route, cell.load].join(), cell]),
  )
  const isChosen = ({ server, page, route, load }: SpikeResult) =>
    [
      lists.servers?.includes(server),
      lists.pages?.includes(page),
      lists.routes?.includes(route),
      lists.loads?.includes(load),
    ].every((isIn) => isIn !== false)
  const cells = [...latestCells.values()].filter((cell) => !draw || isChosen(cell))
  if (cells.length === 0) throw new Error('there are no results to show')
  mkdirSync(dirname(svg), { recursive: true })
  writeFileSync(svg, plot(cells))
  console.log(`\n${formatTables(cells)}\n\nThe plot is in ${svg}.`)
}

/**
 * Reads a results file. It has one JSON line per cell, so that an interrupted run loses nothing.
 */
function readResults(file: string): SpikeResult[] {
  const lines = readFileSync(file, 'utf8').split('\n').filter(Boolean)
  try {
    return lines.map((line) => JSON.parse(line))
  } catch {
    throw new Error(`${file} is not a file of results of this bench`)
  }
}

/** Appends new cells to `all`. If `all` already has a capacity for a page, that is reused. */
async function measure(options: OverloadArguments, allResults: SpikeResult[]): Promise<void> {
  const { lists, results, baseline } = options
  console.log(describeMachine())
  process.env.NEXT_TELEMETRY_DISABLED = '1'
  const folder = installPackages()
  if (results !== undefined) mkdirSync(dirname(results), { recursive: true })
  const recordCell = (cell: SpikeResult) => {
    allResults.push(cell)
    if (results !== undefined) appendFileSync(results, `${JSON.stringify(cell)}\n`)
    const label = `${pageNames[cell.page]}, ${routeNames[cell.route]}, ${cell.load}x`
    console.log(`${label}, ${serverNames[cell.server]}: ${formatCell(cell)}`)
  }
  const knownServers = Object.keys(serverNames) as Server[]
  const selectedServers =
    lists.servers ?? knownServers.filter((name) => name !== 'baseline' || baseline !== undefined)

  for (const page of lists.pages ?? (['synthetic', 'next'] as const)) {
    const capacity =
      allResults.find((cell) => cell.page === page)?.capacity ??
      (await measureCapacity(options, folder, page))
    console.log(`${pageNames[page]}: capacity ${capacity.toFixed(1)} requests/s`)
    for (const route of lists.routes ?? (['direct', 'nginx'] as const)) {
      const servers = selectedServers.filter((server) => {
        const reason = skipReason(folder, server, route)
        if (reason !== undefined) console.log(`${serverNames[server]} is left out: ${reason}`)
        return reason === undefined
      })
      // The synthetic page needs hardly any CPU, so all its servers run side by side.
      const groups = page === 'synthetic' ? [servers] : servers.map((server) => [server])
      for (const group of groups)
        await measureTogether({ options, folder, page, route, capacity, record: recordCell }, group)
    }
  }
}

/** Measures the saturation rate of the baseline, or else of this build, without a proxy. */
async function measureCapacity(
  options: OverloadArguments,
  folder: string,
  page: Page,
): Promise<number> {
  const target = await startTarget(options, folder, { server: 'baseline', page, route: 'direct' })
  const capacity = await saturationRate(target.port, capacitySeconds).finally(target.kill)
  if (capacity === 0) throw new Error(`${pageNames[page]} was not served, so it has no capacity`)
  return capacity
}

/** Offers each load in turn. A server that has not recovered from one load is restarted. */
async function measureTogether(setup: BenchConditions, servers: readonly Server[]): Promise<void> {
  const { options, folder, page, route, capacity, record } = setup
  const targets = new Map<Server, Target>()
  try {
    for (const load of options.lists.loads ?? [0.5, 1, 2, 5]) {
      const missingServers = servers.filter((server) => !targets.has(server))
      for (const server of missingServers)
        targets.set(server, await startTarget(options, folder, { server, page, route }))
      if (missingServers.length > 0) await sleep(cooldownMs)

      const recoverySeconds = load > 0.5 ? options.recoverySeconds : 0
      const spike = { capacity, load, seconds: options.seconds, recoverySeconds }
      // Every server gets the same arrivals. Within a group they are staggered, to spread the
      // clients' CPU use.
      const arrivals = generateArrivals(spike, seededRandom(1))
      const cells = await Promise.all(
        [...targets].map(async ([server, { port }], at): Promise<SpikeResult> => {
          await sleep(37 * at)
          return {
            server,
            page,
            route,
            ...spike,
            ...computeStats(spike, await offerLoad(port, arrivals)),
          }
        }),
      )
      for (const cell of cells) {
        record(cell)
        if (cell.recoveryMs !== null) continue
        await targets.get(cell.server)?.kill()
        targets.delete(cell.server)
      }
    }
  } finally {
    for (const target of targets.values()) await target.kill()
  }
}
