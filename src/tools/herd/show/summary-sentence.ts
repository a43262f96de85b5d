/** Summarizes the findings of a run in one sentence, for the top of the report. */

import type { ResultLine } from '../results.js'
import { summarize } from '../statistics/statistics.js'
import { baselineStrategy } from '../strategies.js'
import {
  commonMetrics,
  groupMeasurements,
  type MeasurementGroup,
  ratioToBaseline,
  summarizeMetric,
} from './aggregate.js'
import { noisyMachineWarning } from './noisy-machine.js'
import { formatMicroseconds, formatNumber } from './plots/scales.js'

/** How a strategy's context switches grow with the number of kids. */
type ContextSwitchGrowth = 'herd' | 'between' | 'flat'

interface StrategyGrowth {
  readonly name: string
  readonly growth: ContextSwitchGrowth
  /** Context switches per connection at the largest kid count. */
  readonly switchesPerConnection: number
}

/** With fewer kids than this, one extra wakeup is indistinguishable from noise. */
const minKids = 8

/** Builds the summary sentence. */
export function buildSummarySentence(lines: readonly ResultLine[]): string {
  const noiseWarning = noisyMachineWarning(lines)
  if (noiseWarning !== undefined) return noiseWarning
  const cells = groupMeasurements(lines)
  const clauses = [
    ...describeThunderingHerd(cells, 'lab'),
    ...describeThunderingHerd(cells, 'server'),
  ]
  const stall = describeStalledStrategies(cells)
  if (stall !== undefined) clauses.push(stall)
  if (clauses.length === 0) {
    return 'This run is too small for a verdict: it requires trickle or sweep with 8 kids or more.'
  }
  const sentence = clauses.join('; ')
  return `${sentence[0]?.toUpperCase()}${sentence.slice(1)}.`
}

function describeThunderingHerd(
  cells: readonly MeasurementGroup[],
  kind: MeasurementGroup['kind'],
): string[] {
  const kindCells = cells.filter((cell) => cell.kind === kind)
  const sweepClassification = classifyByKidCountSweep(kindCells)
  const { kids, list } = sweepClassification ?? classifyByTrickleLoad(kindCells)
  const withGrowth = (growth: ContextSwitchGrowth) => list.filter((each) => each.growth === growth)
  const clauses: string[] = []
  const [herd, between, flat] = [withGrowth('herd'), withGrowth('between'), withGrowth('flat')]
  const prefix = kind === 'server' ? 'among the servers, ' : ''
  if (herd.length > 0) {
    clauses.push(
      `${joinNames(herd)} ${singularOrPlural(herd, 'has', 'have')} a herd, ${formatSwitchRange(herd)} context switches per connection with ${kids} kids waiting`,
    )
  }
  if (between.length > 0) {
    clauses.push(
      `${joinNames(between)} ${singularOrPlural(between, 'lies', 'lie')} in between, with ${formatSwitchRange(between)}`,
    )
  }
  if (flat.length > 0) {
    const kidsPhrase =
      sweepClassification === undefined
        ? `with ${kids} kids`
        : 'regardless of the number of waiting kids'
    clauses.push(
      `${joinNames(flat)} ${singularOrPlural(flat, 'needs', 'need')} ${formatSwitchRange(flat)} ${kidsPhrase}`,
    )
  }
  return clauses.map((clause, i) => (i === 0 ? `${prefix}${clause}` : clause))
}

function singularOrPlural(
  list: readonly StrategyGrowth[],
  singular: string,
  plural: string,
): string {
  return list.length === 1 ? singular : plural
}

/**
 * Classifies strategies by the cost of each additional kid. The parent's cost is constant, so it
 * cancels out.
 */
function classifyByKidCountSweep(
  cells: readonly MeasurementGroup[],
): { kids: number; list: StrategyGrowth[] } | undefined {
  const sweep = cells.filter(({ shape }) => shape === 'sweep')
  const sizes = sweep.map(({ kids }) => kids)
  const [smallest, largest] = [Math.min(...sizes), Math.max(...sizes)]
  if (!(largest >= minKids && largest >= smallest * 8)) return undefined
  const strategyGrowths = sweep
    .filter(({ kids }) => kids === largest)
    .flatMap((cell): StrategyGrowth[] => {
      const first = sweep.find(
        ({ strategy, kids }) => strategy === cell.strategy && kids === smallest,
      )
      const smallSwitches =
        first === undefined ? null : summarizeMetric(first, commonMetrics.switches)
      const largeSwitches = summarizeMetric(cell, commonMetrics.switches)
      if (smallSwitches === null || largeSwitches === null) return []
      const perKid = (largeSwitches.median - smallSwitches.median) / (largest - smallest)
      const growth = perKid >= 0.7 ? 'herd' : perKid >= 0.05 ? 'between' : 'flat'
      return [{ name: cell.strategy, growth, switchesPerConnection: largeSwitches.median }]
    })
  return { kids: largest, list: strategyGrowths }
}

/**
 * Classifies strategies by the kids' own context switches: in a thundering herd, nearly all kids
 * wake.
 */
function classifyByTrickleLoad(cells: readonly MeasurementGroup[]): {
  kids: number
  list: StrategyGrowth[]
} {
  const trickle = cells.filter(({ shape }) => shape === 'trickle')
  const kids = Math.max(0, ...trickle.map((cell) => cell.kids))
  if (kids < minKids) return { kids, list: [] }
  const strategyGrowths = trickle
    .filter((cell) => cell.kids === kids)
    .flatMap((cell): StrategyGrowth[] => {
      const [ofKids, all] = [
        summarizeMetric(cell, commonMetrics.kidSwitches),
        summarizeMetric(cell, commonMetrics.switches),
      ]
      if (ofKids === null || all === null) return []
      const growth = ofKids.median >= 0.7 * kids ? 'herd' : 'flat'
      return [{ name: cell.strategy, growth, switchesPerConnection: all.median }]
    })
  return { kids, list: strategyGrowths }
}

/** A strategy is mentioned if its p99 is at least this many times the baseline's in every round. */
const slowdownThreshold = 10

/** Names the strategies in which fast connections wait behind slow ones. */
function describeStalledStrategies(cells: readonly MeasurementGroup[]): string | undefined {
  const allStallCells = cells.filter(({ shape, kind }) => shape === 'stall' && kind === 'lab')
  const maxKids = Math.max(0, ...allStallCells.map(({ kids }) => kids))
  const stallCells = allStallCells.filter(({ kids }) => kids === maxKids)
  const p99 = (cell: MeasurementGroup) => summarizeMetric(cell, commonMetrics.p99)?.median ?? null
  const baselineCell = stallCells.find(({ strategy }) => strategy === baselineStrategy)
  const baselineP99 = baselineCell === undefined ? null : p99(baselineCell)
  if (baselineP99 === null || baselineP99 === 0) return undefined
  const slowCells = stallCells.filter(
    (cell) =>
      (ratioToBaseline(cell, baselineCell as MeasurementGroup, commonMetrics.p99)?.min ?? 0) >=
      slowdownThreshold,
  )
  if (slowCells.length === 0) return undefined
  const phrases = slowCells.map(
    (cell) => `${formatMicroseconds(p99(cell) ?? 0)} under ${cell.strategy}`,
  )
  return `when 1 % of the connections occupy a kid for a long time, p99 of the others is ${formatMicroseconds(baselineP99)} under ${baselineStrategy} but ${joinWithAnd(phrases)}`
}

function joinNames(list: readonly StrategyGrowth[]): string {
  return joinWithAnd(list.map(({ name }) => name))
}

function joinWithAnd(list: readonly string[]): string {
  return list.length < 2 ? list.join('') : `${list.slice(0, -1).join(', ')} and ${list.at(-1)}`
}

function formatSwitchRange(list: readonly StrategyGrowth[]): string {
  const { min, max } = summarize(list.map(({ switchesPerConnection }) => switchesPerConnection))
  return formatNumber(min) === formatNumber(max)
    ? formatNumber(min)
    : `${formatNumber(min)} to ${formatNumber(max)}`
}
