/**
 * The harm matrix: runs each workload with the default queue order and with `queueOrder: 'fifo'`.
 */

import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { judgeCase, repeatScenario } from '../harm-verdict.js'
import { harmServers } from '../scenarios.js'
import { offerWorkload } from '../workload-client.js'
import {
  connectionsOf,
  harmScenario,
  type Workload,
  type WorkloadName,
  workloads,
} from '../workloads.js'

/** Workloads that mostly wait run at the same time, this many at once. */
const batchSize = 2

export async function measureHarm(bench: Bench): Promise<void> {
  const { rounds, workloads: names } = bench.plan.harm
  const usesCpu = (name: WorkloadName) => (workloads[name] as Workload).usesCpu === true
  const lightNames = names.filter((name) => !usesCpu(name))
  for (let round = 0; round < rounds; round++) {
    for (let index = 0; index < lightNames.length; index += batchSize)
      await measureSideBySide(bench, lightNames.slice(index, index + batchSize), round)
    for (const name of names.filter(usesCpu)) {
      for (const { scenario, start, measure } of cellsOf(bench, name, round))
        await bench.measureFresh(scenario, round, harmServers, start, measure)
    }
  }
  await repeatHarmedCases(bench, lightNames)
}

/** Beside other servers, a case can show harm by chance. So it runs once more, a server at a time. */
export async function repeatHarmedCases(
  bench: Bench,
  names: readonly WorkloadName[],
): Promise<void> {
  const firstSamples = [...bench.samples]
  for (let round = 0; round < bench.plan.harm.rounds; round++) {
    for (const { scenario, start, measure } of names.flatMap((name) =>
      cellsOf(bench, name, round),
    )) {
      if (judgeCase(firstSamples, scenario).isHarmed)
        await bench.measureFresh(repeatScenario(scenario), round, harmServers, start, measure)
    }
  }
}

function cellsOf(bench: Bench, name: WorkloadName, round: number) {
  const workload: Workload = workloads[name]
  const { file = 'steps-http.mjs', flags = [] } = workload
  return connectionsOf(workload).map((kind) => ({
    scenario: harmScenario(name, kind),
    start: (server: App['server']) => bench.startApp(server, { file, workers: 1, flags }),
    measure: ({ port }: App) => offerWorkload(port, workload, kind, round + 1),
  }))
}

/** Starts all servers first and stops them last, because either would disturb a measurement. */
async function measureSideBySide(bench: Bench, names: readonly WorkloadName[], round: number) {
  const cells = names.flatMap((name) => cellsOf(bench, name, round))
  const measurements: (() => Promise<void>)[] = []
  const startFrom = async (index: number): Promise<unknown> => {
    const cell = cells[index]
    if (cell === undefined) return Promise.all(measurements.map((measure) => measure()))
    return bench.withApps(harmServers, cell.start, (apps) => {
      measurements.push(() => bench.measureSideBySide(cell.scenario, apps, cell.measure, round))
      return startFrom(index + 1)
    })
  }
  await startFrom(0)
}
