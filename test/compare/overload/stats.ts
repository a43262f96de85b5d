/**
 * Generates the arrival times of the overload benchmark, and computes and formats its statistics.
 * Pure.
 */

import { alignColumns } from '../../../src/common/columns.js'
import {
  type Page,
  pageNames,
  type Route,
  routeNames,
  type Server,
  serverNames,
  settleSeconds,
} from './arguments.js'

/** The timestamps of one request, in milliseconds since the start of the spike. */
export interface RequestOutcome {
  readonly dueAt: number
  readonly sentAt: number
  /** undefined unless a complete 200 response arrived before the client timed out. */
  readonly servedAt: number | undefined
}

export interface Spike {
  /** In requests per second. */
  readonly capacity: number
  /** A multiple of the capacity. */
  readonly load: number
  readonly seconds: number
  /** The duration of the half load that follows the spike. */
  readonly recoverySeconds: number
}

type SpikeStats = ReturnType<typeof computeStats>

/** The result of one server under one load, as stored in the results file. */
export interface SpikeResult extends Spike, SpikeStats {
  readonly server: Server
  readonly page: Page
  readonly route: Route
}

/**
 * Random arrival times with an exact count in each second, so that even a short run offers its
 * nominal load.
 */
export function generateArrivals(spike: Spike, random: () => number): number[] {
  const arrivals: number[] = []
  let owedArrivals = 0
  for (let second = 0; second < spike.seconds + spike.recoverySeconds; second++) {
    owedArrivals += spike.capacity * (second < spike.seconds ? spike.load : 0.5)
    for (; owedArrivals >= 1; owedArrivals--) arrivals.push(1_000 * (second + random()))
  }
  return arrivals.sort((a, b) => a - b)
}

export function computeStats(spike: Spike, outcomes: readonly RequestOutcome[]) {
  const windowStartMs = 1_000 * settleSeconds
  const end = 1_000 * spike.seconds
  const latencies = outcomes.flatMap(({ sentAt, servedAt }) =>
    servedAt !== undefined && servedAt >= windowStartMs && servedAt < end ? servedAt - sentAt : [],
  )
  const lastFailure = outcomes.reduce(
    (last, { dueAt, servedAt }) => (servedAt === undefined ? Math.max(last, dueAt) : last),
    end,
  )
  const recoveryMs = lastFailure - end
  const hasRecovered = recoveryMs <= 1_000 * Math.max(0, spike.recoverySeconds - 1)
  return {
    /** Responses per second that reached a waiting client, as a fraction of the capacity. */
    goodput: latencies.length / (spike.seconds - settleSeconds) / spike.capacity,
    /** The median latency of those responses; null if there were none. */
    p50Ms: percentile(latencies, 0.5),
    /**
     * From the end of the spike to the last failed request; null if the last second still had
     * failures.
     */
    recoveryMs: hasRecovered ? recoveryMs : null,
    /** How late the clients sent their requests, at the 99th percentile. */
    lagMs:
      percentile(
        outcomes.map(({ dueAt, sentAt }) => sentAt - dueAt),
        0.99,
      ) ?? 0,
  }
}

function percentile(values: number[], share: number): number | null {
  return values.sort((a, b) => a - b)[Math.floor(values.length * share)] ?? null
}

/** More lag than this means that the clients were short of CPU, and probably the servers too. */
const maxLagMs = 50

export function formatCell({
  goodput,
  p50Ms,
  recoveryMs,
  recoverySeconds,
  lagMs,
}: SpikeResult): string {
  const p50 = p50Ms === null ? '-' : p50Ms.toFixed(0)
  const recoveryText =
    recoveryMs === null ? `>${recoverySeconds - 1}` : (recoveryMs / 1_000).toFixed(1)
  const recoveryCell = recoverySeconds === 0 ? '-' : recoveryText
  return `${goodput.toFixed(2)} / ${p50} / ${recoveryCell}${lagMs > maxLagMs ? ' !' : ''}`
}

/** The keys of `names` that occur in `found`, in the order of `names`. */
export function presentKeys<Key extends string>(
  names: Record<Key, string>,
  found: readonly Key[],
): Key[] {
  return (Object.keys(names) as Key[]).filter((key) => found.includes(key))
}

/** Groups the cells by page and route. */
export function groupIntoPanels(cells: readonly SpikeResult[]) {
  const routes = presentKeys(
    routeNames,
    cells.map(({ route }) => route),
  )
  return presentKeys(
    pageNames,
    cells.map(({ page }) => page),
  ).map((page) =>
    routes.map((route) => ({
      title: `${pageNames[page]}, ${routeNames[route]}`,
      cells: cells.filter((cell) => cell.page === page && cell.route === route),
    })),
  )
}

export function distinctLoads(cells: readonly SpikeResult[]): number[] {
  return [...new Set(cells.map(({ load }) => load))].sort((a, b) => a - b)
}

export function formatTables(allResults: readonly SpikeResult[]): string {
  const panels = groupIntoPanels(allResults)
    .flat()
    .filter(({ cells }) => cells.length > 0)
  const tables = panels.map(({ title, cells }) => {
    const loads = distinctLoads(cells)
    const rows = presentKeys(
      serverNames,
      cells.map(({ server }) => server),
    ).map((server) => [
      serverNames[server],
      ...loads.map((load) => {
        const cell = cells.find((each) => each.server === server && each.load === load)
        return cell === undefined ? '' : formatCell(cell)
      }),
    ])
    const lines = alignColumns(
      [['offered load', ...loads.map((load) => `${load}x`)], ...rows],
      () => false,
    )
    return `${title}: capacity ${cells[0]?.capacity.toFixed(1)} requests/s\n  ${lines.join('\n  ')}\n`
  })
  const legend = [
    `goodput from ${settleSeconds} s on, as a share of the capacity / p50 of the served requests, ms /`,
    'seconds after the spike until all new requests are served',
  ]
  if (allResults.some(({ lagMs }) => lagMs > maxLagMs)) {
    legend.push(`!: the clients were more than ${maxLagMs} ms late, so the machine was too busy`)
  }
  return `${tables.join('\n')}\n${legend.join('\n')}`
}
