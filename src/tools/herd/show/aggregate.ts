/**
 * Aggregates measurements over all rounds: medians, ranges and per-round ratios. Used by the
 * tables, the plots and the verdict.
 */

import { type ShapeName, shapeNames } from '../load-shapes.js'
import type { MeasurementLine, ResultLine } from '../results.js'
import { type Summary, summarize } from '../statistics/statistics.js'
import {
  baselineStrategy,
  type Strategy,
  type StrategyName,
  strategyByName,
  strategyNames,
} from '../strategies.js'

/** The measurements of all rounds for one combination of strategy, shape and kid count. */
export interface MeasurementGroup {
  readonly strategy: StrategyName
  readonly kind: Strategy['kind']
  readonly shape: ShapeName
  readonly kids: number
  readonly measurements: readonly MeasurementLine[]
}

/** Extracts one value from a measurement; null if it is unknown. */
export type MetricExtractor = (line: MeasurementLine) => number | null

/** A ratio to the baseline, computed for each round. */
interface BaselineRatio extends Summary {
  /** Whether there were enough rounds, and all of them agree on which value is larger. */
  readonly isSignificant: boolean
}

/** With fewer rounds than this, they could all agree by chance. */
const minRounds = 3

/** The baselines for real servers, in order of preference. The first is the Node.js default. */
const serverBaselines: readonly StrategyName[] = ['cluster-rr', 'cluster-none', 'cluster-reuseport']

/** Groups measurements into cells, sorted by shape, kid count and strategy. */
export function groupMeasurements(lines: readonly ResultLine[]): MeasurementGroup[] {
  const cells = new Map<string, MeasurementGroup & { measurements: MeasurementLine[] }>()
  for (const line of lines) {
    if (line.type !== 'measurement') continue
    const { strategy, shape, kids } = line
    const key = `${strategy} ${shape} ${kids}`
    const { kind } = strategyByName(strategy)
    const cell = cells.get(key) ?? { strategy, kind, shape, kids, measurements: [] }
    cell.measurements.push(line)
    cells.set(key, cell)
  }
  return [...cells.values()].sort(
    (a, b) =>
      shapeNames.indexOf(a.shape) - shapeNames.indexOf(b.shape) ||
      a.kids - b.kids ||
      strategyNames.indexOf(a.strategy) - strategyNames.indexOf(b.strategy),
  )
}

/** Summarizes a metric over the rounds that have a value for it; null if none has. */
export function summarizeMetric(cell: MeasurementGroup, metric: MetricExtractor): Summary | null {
  const values = cell.measurements.map(metric).filter((value) => value !== null)
  return values.length === 0 ? null : summarize(values)
}

/**
 * Finds the baseline cell with the same shape and kid count. Returns undefined if there is none, or
 * if `cell` is the baseline.
 */
export function findBaseline(
  cell: MeasurementGroup,
  cells: readonly MeasurementGroup[],
): MeasurementGroup | undefined {
  const names = cell.kind === 'lab' ? [baselineStrategy] : serverBaselines
  for (const name of names) {
    const baselineCell = cells.find(
      ({ strategy, shape, kids }) =>
        strategy === name && shape === cell.shape && kids === cell.kids,
    )
    if (baselineCell !== undefined) return baselineCell === cell ? undefined : baselineCell
  }
  return undefined
}

/**
 * Summarizes the per-round ratio of a cell's metric to the baseline's. Returns null if no round has
 * both values, or if the baseline is always zero.
 */
export function ratioToBaseline(
  cell: MeasurementGroup,
  base: MeasurementGroup,
  metric: MetricExtractor,
): BaselineRatio | null {
  const values: number[] = []
  for (const line of cell.measurements) {
    const baselineRound = base.measurements.find(({ round }) => round === line.round)
    const [value, baseValue] = [
      metric(line),
      baselineRound === undefined ? null : metric(baselineRound),
    ]
    if (value !== null && baseValue !== null && baseValue > 0) values.push(value / baseValue)
  }
  if (values.length === 0) return null
  const summary = summarize(values)
  const oneSided = summary.min > 1 || summary.max < 1
  return { ...summary, isSignificant: oneSided && values.length >= minRounds }
}

// Involuntary switches are excluded: they come from preemption, not from a connection waking a kid.
const kidSwitches = ({ perConnection: each }: MeasurementLine) => each.kidSwitchesVoluntary

const parentSwitches = ({ perConnection: each }: MeasurementLine) => each.parentSwitchesVoluntary

/** Metrics that several modules use. CPU time, delay and latency are in microseconds. */
export const commonMetrics = {
  kidSwitches,
  parentSwitches,
  switches: (line) => kidSwitches(line) + parentSwitches(line),
  kidCpu: ({ perConnection }) => perConnection.kidCpuUs,
  parentCpu: ({ perConnection }) => perConnection.parentCpuUs,
  cpu: ({ perConnection: { kidCpuUs, parentCpuUs } }) =>
    kidCpuUs === null ? null : kidCpuUs + (parentCpuUs ?? 0),
  delay: ({ perConnection: { kidRunDelayUs, parentRunDelayUs } }) =>
    kidRunDelayUs === null ? null : kidRunDelayUs + (parentRunDelayUs ?? 0),
  p50: ({ latencyUs }) => latencyUs.p50,
  p99: ({ latencyUs }) => latencyUs.p99,
  /** In milliseconds. */
  lastReply: ({ drain }) => drain?.lastReplyMs.p50 ?? null,
  /** The peak backlog; null if it was not measured. */
  peakBacklog: ({ queueDepth }) =>
    queueDepth.reduce<number | null>((max, [, depth]) => Math.max(max ?? 0, depth), null),
} satisfies Record<string, MetricExtractor>
