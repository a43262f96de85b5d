/**
 * Tests that the simulator agrees with queueing theory: the Erlang C and Pollaczek-Khinchine
 * formulas.
 */

import t, { type Test } from 'tap'
import { quantile } from '../../../../src/tools/herd/statistics/statistics.js'
import { Clock } from '../../../../src/tools/simulate/clock.js'
import { SimulatedServer } from '../../../../src/tools/simulate/server.js'
import { type BalanceAlgorithm, Balancer } from '../../../../src/tools/simulate/sizing/balancer.js'
import { poissonLoad } from '../../../../src/tools/simulate/sizing/load.js'
import {
  runScenario,
  type SimulationResult,
} from '../../../../src/tools/simulate/sizing/run-scenario.js'
import { parseServiceModel } from '../../../../src/tools/simulate/sizing/service-time.js'
import { settingsWith } from '../../../support/harness/core-settings.js'

const clientCount = 50_000
/**
 * The mean service time. It is long, so that the 2 ms for which a kid may batch its status lines
 * are negligible.
 */
const meanServiceMs = 1_000

/** Simulates Poisson arrivals at a rate that gives the utilization `busy`. */
function serve(
  kids: number,
  busy: number,
  service: string,
  {
    slots = 1,
    hosts: hostCount = 1,
    balance: balanceAlgorithm,
  }: { slots?: number; hosts?: number; balance?: BalanceAlgorithm } = {},
): SimulationResult {
  const load = poissonLoad(
    (busy * kids * slots * hostCount) / meanServiceMs,
    parseServiceModel(service),
    clientCount,
    2,
  )
  const settings = settingsWith({ startKids: kids, maxKids: kids, slots })
  const balanceOptions = { hostCount, ...(balanceAlgorithm !== undefined && { balanceAlgorithm }) }
  return runScenario({
    settings,
    load,
    cores: 32,
    backlog: clientCount,
    kidStartupCpuMs: 30,
    ...balanceOptions,
  })
}

function meanOf(times: Float64Array): number {
  return times.reduce((sum, time) => sum + time, 0) / times.length
}

/**
 * Erlang C: the probability that a client waits, with `servers` servers and an offered load of
 * `load`.
 */
function erlangC(servers: number, load: number): number {
  let blocked = 1
  for (let n = 1; n <= servers; n++) blocked = (load * blocked) / (n + load * blocked)
  return blocked / (1 - (load / servers) * (1 - blocked))
}

/** Asserts that a value is within a relative tolerance of the theoretical one. */
function assertNear(
  t: Test,
  found: number,
  expected: number,
  tolerance: number,
  label: string,
): void {
  const relativeError = Math.abs(found / expected - 1)
  t.ok(
    relativeError < tolerance,
    `${label}: ${found.toFixed(2)}, and in theory ${expected.toFixed(2)}`,
  )
}

t.test('simulate M/M/k: wait times match Erlang C', async (t) => {
  for (const [kids, slots, busy] of [
    [1, 1, 0.5],
    [4, 1, 0.8],
    [2, 8, 0.8],
  ] as const) {
    const servers = kids * slots
    const {
      waitTimesMs,
      unservedCount,
      slotUtilization: taken = 0,
    } = serve(kids, busy, `exp ${meanServiceMs}ms wait`, { slots })
    const waitProbability = erlangC(servers, servers * busy)
    const drainRate = (servers * (1 - busy)) / meanServiceMs
    const label = `${kids} x ${slots}, ${busy} busy`
    t.equal(unservedCount, 0)
    assertNear(t, meanOf(waitTimesMs), waitProbability / drainRate, 0.1, `${label}, mean`)
    assertNear(
      t,
      quantile(waitTimesMs, 0.99),
      Math.log(100 * waitProbability) / drainRate,
      0.1,
      `${label}, p99`,
    )
    assertNear(t, taken, busy, 0.1, `${label}, slots`)
  }
})

t.test('simulate M/D/1: the mean wait matches Pollaczek-Khinchine', async (t) => {
  for (const utilization of [0.3, 0.7]) {
    const { waitTimesMs } = serve(1, utilization, `${meanServiceMs}ms cpu`)
    assertNear(
      t,
      meanOf(waitTimesMs),
      (utilization * meanServiceMs) / (2 * (1 - utilization)),
      0.1,
      `${utilization} busy`,
    )
  }
})

t.test('simulate: with more kids than CPUs, the CPUs are the bottleneck', async (t) => {
  const load = poissonLoad(0.018, parseServiceModel('100ms cpu'), 10_000, 1)
  const scene = { load, backlog: clientCount, kidStartupCpuMs: 30 }
  const simulateWith = (kids: number, cores: number) =>
    runScenario({ ...scene, cores, settings: settingsWith({ startKids: kids, maxKids: kids }) })
  const [few, many, wide] = [simulateWith(2, 2), simulateWith(16, 2), simulateWith(16, 16)]
  const medianLatency = ({ latenciesMs }: SimulationResult) => quantile(latenciesMs, 0.5)
  t.ok(
    medianLatency(many) > 2 * medianLatency(wide),
    `${medianLatency(many)} ms, and ${medianLatency(wide)} with 16 cores`,
  )
  t.ok(medianLatency(many) > 0.5 * medianLatency(few), 'and more kids do not help')
})

t.test('simulate: with random balancing, each host is an independent M/M/1 queue', async (t) => {
  const utilization = 0.6
  const balanceOptions = { hosts: 3, balance: 'random' } as const
  const { waitTimesMs, unservedCount } = serve(
    1,
    utilization,
    `exp ${meanServiceMs}ms wait`,
    balanceOptions,
  )
  t.equal(unservedCount, 0)
  assertNear(t, meanOf(waitTimesMs), (meanServiceMs * utilization) / (1 - utilization), 0.1, 'mean')
  assertNear(
    t,
    quantile(waitTimesMs, 0.99),
    (meanServiceMs * Math.log(100 * utilization)) / (1 - utilization),
    0.1,
    'p99',
  )
})

t.test('simulate: least-connections beats round-robin, which beats random balancing', async (t) => {
  const simulateWith = (balance: BalanceAlgorithm) => {
    const { waitTimesMs } = serve(2, 0.7, `exp ${meanServiceMs}ms wait`, { hosts: 3, balance })
    return meanOf(waitTimesMs)
  }
  const waits = (['random', 'round-robin', 'least-connections'] as const).map(simulateWith)
  const [random = 0, roundRobin = 0, leastConnections = 0] = waits
  t.ok(
    random > 1.1 * roundRobin && roundRobin > 1.1 * leastConnections,
    `${waits.map(Math.round)} ms`,
  )
  const withAgent = simulateWith('agent')
  t.ok(withAgent < 1.1 * roundRobin, `the agent check does no harm: ${Math.round(withAgent)} ms`)
  const singleHostWaitMs = meanOf(serve(6, 0.7, `exp ${meanServiceMs}ms wait`).waitTimesMs)
  t.ok(
    leastConnections > singleHostWaitMs,
    `one host with all the kids has the shortest wait: ${Math.round(singleHostWaitMs)} ms`,
  )
})

t.test('simulate: the agent check shifts load away from an overloaded host', async (t) => {
  const clock = new Clock()
  const hosts = [1, 4].map((kids) => {
    const settings = settingsWith({ startKids: kids, maxKids: kids })
    return new SimulatedServer(settings, { cores: 32 }, clock)
  })
  clock.run(1_000)
  const balancer = new Balancer(hosts, 'agent')
  for (let count = 0; count < 3_000; count++) {
    clock.run(clock.now + 10)
    balancer.connect({ delayMs: 0, handlerPhases: [{ kind: 'wait', durationMs: 20 }] })
  }
  const [small = 0, large = 0] = hosts.map(({ connectedClientCount }) => connectedClientCount)
  t.ok(small > 0 && large > 1.5 * small, `${small} and ${large}`)
})
