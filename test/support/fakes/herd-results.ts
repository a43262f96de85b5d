/** Synthetic but realistic results.jsonl records, for testing the plots and the report. */

import { type ShapeName, shapeNames, sweepKidCounts } from '../../../src/tools/herd/load-shapes.js'
import type {
  MeasurementLine,
  ResultLine,
  RunLine,
  TimelineLine,
} from '../../../src/tools/herd/results.js'
import {
  type StrategyName,
  strategyByName,
  strategyNames,
} from '../../../src/tools/herd/strategies.js'

/** A seeded generator, so that the samples are reproducible. */
function seededRandom(seed: number): () => number {
  let state = seed
  return () => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0
    return state / 2 ** 32
  }
}

export const sampleRunLine: RunLine = {
  type: 'run',
  format: 1,
  version: '0.1.0',
  startedAt: '2026-11-21T12:00:00.000Z',
  machine: { cpu: 'AMD EPYC <&"\'>', cores: 2, memoryBytes: 8 * 1024 ** 3 },
  kernel: 'Linux 6.18.44',
  node: 'v20.20.2',
  commit: '0123abc+',
  options: {
    kids: [8],
    rounds: 3,
    seconds: 1,
    shapes: [...shapeNames],
    clients: 32,
    rate: 1000,
    strategies: strategyNames,
    seed: 7,
    quick: false,
  },
}

/** Typical context switches per connection, of the kids and of the parent. */
function typicalSwitches(strategy: StrategyName, kids: number): [number, number] {
  switch (strategy) {
    case 'poll':
    case 'epoll':
      return [kids + 1, 0]
    case 'cluster-none':
      return [kids + 2, 0]
    case 'flock':
      return [1 + kids * 0.4, 0]
    case 'command':
    case 'queue':
    case 'preforkd':
    case 'cluster-rr':
      return [2, 2.9]
    default:
      return [1.2, 0]
  }
}

/** A synthetic measurement, with `changes` applied on top. */
export function sampleMeasurement(
  strategy: StrategyName,
  shape: ShapeName,
  kids = 8,
  round = 1,
  changes: Partial<MeasurementLine> = {},
): MeasurementLine {
  const nextRandom = seededRandom(round * 1000 + strategyNames.indexOf(strategy) * 17 + kids)
  const noise = () => 0.9 + 0.2 * nextRandom()
  const [kidSwitches, parentSwitches] = typicalSwitches(strategy, kids)
  const server = strategyByName(strategy).kind === 'server'
  const isSlow = shape === 'stall' && /reuseport/.test(strategy)
  const p50 = (server ? 250 : 50 + 3 * kidSwitches) * noise()
  const p99 = (isSlow ? 40_000 : 4 * p50) * noise()
  const counts = Array.from({ length: kids }, (_, kid) =>
    strategy === 'epollexclusive' ? (kid === 0 ? 880 : 0) : Math.round(100 * noise()),
  )
  const total = counts.reduce((a, b) => a + b, 0)
  return {
    type: 'measurement',
    round,
    order: round,
    strategy,
    shape,
    kids,
    seconds: 1,
    connections: total,
    failed: 0,
    perSecond: 20_000 * noise(),
    latencyUs: { p50, p90: p50 * 2, p99, p999: p99 * 1.5, max: p99 * 2 },
    histogram: [
      [Math.round(p50 * 0.8), Math.round(total * 0.5)],
      [Math.round(p50 * 1.4), Math.round(total * 0.4)],
      [Math.round(p50 * 2.5), Math.round(total * 0.08)],
      [Math.round(p99), Math.max(1, Math.round(total * 0.015))],
      [Math.round(p99 * 2), 1],
    ],
    perConnection: {
      emptyAccepts: server ? null : 0.1,
      waits: server ? null : 1.1,
      kidSwitchesVoluntary: kidSwitches * noise(),
      kidSwitchesInvoluntary: 0,
      parentSwitchesVoluntary: parentSwitches * noise(),
      parentSwitchesInvoluntary: 0,
      kidCpuUs: (server ? 200 : 20 + 3 * kidSwitches) * noise(),
      parentCpuUs: parentSwitches * 6,
      kidRunDelayUs: 3 * noise(),
      parentRunDelayUs: parentSwitches,
    },
    kidsAccepted: counts,
    jain: total ** 2 / (kids * counts.reduce((sum, count) => sum + count ** 2, 0)),
    jainExpected: total / (total + kids - 1),
    largestShare: Math.max(...counts) / total,
    neverUsed: counts.filter((count) => count === 0).length,
    drain:
      shape === 'burst'
        ? {
            bursts: 20,
            lastReplyMs: { p50: 2 + kidSwitches / 10 + 0.2 * nextRandom(), p90: 3, max: 4 },
            curve: Array.from({ length: kids }, (_, i): [number, number] => [
              1 + (i * (1 + kidSwitches / 10)) / kids,
              i + 1,
            ]),
          }
        : null,
    // The backlog is unknown when Node.js opens the listeners itself.
    queueDepth:
      strategy === 'cluster-reuseport'
        ? []
        : Array.from({ length: 101 }, (_, i) => [
            i * 10,
            Math.floor(noise() * i * kidSwitches * 0.1),
          ]),
    overflows: 0,
    drops: 0,
    threads: server ? 'all' : 'main',
    warnings: [],
    client: { cpuUsPerConnection: 12, busy: 0.4, saturated: false },
    ...changes,
  }
}

/** A timeline of connections 2 ms apart. For poll and epoll, all kids wake for each. */
export function sampleTimeline(
  strategy: StrategyName,
  kids: number,
  connections: number,
): TimelineLine {
  const isHerd = strategy === 'epoll' || strategy === 'poll'
  const wakes: [number, number, 0 | 1][] = []
  for (let i = 0; i < connections; i++) {
    const winner = (i * 5) % kids
    for (let kid = 0; kid < kids; kid++) {
      if (kid === winner) wakes.push([kid, i * 2000, 1])
      else if (isHerd) wakes.push([kid, i * 2000, 0])
    }
  }
  return { type: 'timeline', strategy, kids, wakes }
}

/** A complete run with all shapes. */
export function sampleRun(rounds = 3): [RunLine, ...ResultLine[]] {
  const lines: ResultLine[] = [
    {
      type: 'unavailable',
      strategy: 'cluster-reuseport',
      reason: 'Node.js v20.20.2 has no listen({ reusePort: true })',
    },
  ]
  const names = strategyNames.filter((name) => name !== 'cluster-reuseport')
  for (let round = 1; round <= rounds; round++) {
    for (const shape of shapeNames) {
      for (const name of names) {
        for (const kids of shape === 'sweep' ? sweepKidCounts : [8]) {
          const isClientSaturated = shape === 'saturate' && name === 'queue'
          const client = { cpuUsPerConnection: 12, busy: 0.97, saturated: true }
          const warnings = ['The client was the bottleneck, so this measures its capacity.']
          const changes = isClientSaturated ? { client, warnings } : {}
          lines.push(sampleMeasurement(name, shape, kids, round, changes))
        }
      }
    }
  }
  for (const name of ['accept', 'epoll', 'command'] as const)
    lines.push(sampleTimeline(name, 8, 40))
  return [sampleRunLine, ...lines]
}
