/**
 * Formats the lab's results as terminal tables, one per shape and kid count. The columns that show
 * the cost of a thundering herd come first. Pure.
 */

import { type Column, formatTable, sparklineBarFor } from '../../common/columns.js'
import { formatPercent, pluralize } from '../../common/format.js'
import { loadShapes } from './load-shapes.js'
import type { ResultLine, RunLine } from './results.js'
import {
  commonMetrics,
  findBaseline,
  groupMeasurements,
  type MeasurementGroup,
  type MetricExtractor,
  ratioToBaseline,
  summarizeMetric,
} from './show/aggregate.js'
import { describeMissingMeasurements } from './show/missing-measurements.js'
import { noisyMachineWarning } from './show/noisy-machine.js'
import { formatTimelines } from './show/plots/text-timelines.js'
import { buildVerdict, coldCpuNote, formatVerdict } from './show/verdict.js'
import type { Summary } from './statistics/statistics.js'

type GroupColumn = Column<MeasurementGroup>

/** The main metric of a shape, shown with its range and as a ratio to the baseline. */
interface HeadlineMetric {
  readonly title: string
  readonly metric: MetricExtractor
}

const switchesHeadline: HeadlineMetric = {
  title: 'all switches (range)',
  metric: commonMetrics.switches,
}
const p99Headline: HeadlineMetric = { title: 'p99 us (range)', metric: commonMetrics.p99 }

const headlinesByShape: Readonly<Record<MeasurementGroup['shape'], HeadlineMetric>> = {
  trickle: switchesHeadline,
  sweep: switchesHeadline,
  saturate: { title: 'conn/s (range)', metric: ({ perSecond }) => perSecond },
  open: p99Headline,
  stall: p99Headline,
  burst: { title: 'last reply ms (range)', metric: commonMetrics.lastReply },
}

const legend = [
  'Per connection, median of the rounds; values for kids, with the parent in parentheses. Jain: 1 is even; in parentheses, the value for a random distribution.',
  'x: the ratio to the baseline in the same round, median of the rounds; not resolved: the rounds disagree, or are fewer than 3.',
].join('\n')

/** Formats the tables for all measurements. */
export function formatTables(lines: readonly ResultLine[]): string {
  const run = lines.find((line) => line.type === 'run')
  const cells = groupMeasurements(lines)
  const groups = new Map<string, MeasurementGroup[]>()
  for (const cell of cells) {
    // The sweep gets a single table, to show how the metric grows with the number of kids.
    const key = cell.shape === 'sweep' ? 'sweep' : `${cell.shape} ${cell.kids}`
    groups.set(key, [...(groups.get(key) ?? []), cell])
  }
  const tables = [...groups.values()].map((group) =>
    group[0]?.shape === 'sweep' ? formatSweep(group) : formatGroup(group, cells),
  )
  const timelines = formatTimelines(lines)
  const noiseWarning = noisyMachineWarning(lines)
  return [
    ...(noiseWarning === undefined ? [] : [noiseWarning]),
    ...(run === undefined ? [] : [formatRun(run)]),
    ...(cells.some(({ shape }) => shape !== 'sweep')
      ? [run?.options.quick ? `${legend}\n${coldCpuNote}` : legend]
      : []),
    ...tables,
    ...(timelines === undefined ? [] : [timelines]),
    ...formatWarnings(lines),
    ...formatUnavailable(lines),
    ...(run === undefined ? [] : describeMissingMeasurements(run, lines)),
    formatVerdict(buildVerdict(lines)),
  ].join('\n\n')
}

/**
 * Formats the header with machine, kernel, Node.js, commit and seed, which readers need to
 * interpret the numbers.
 */
function formatRun({ machine, kernel, node, commit, version, options }: RunLine): string {
  const gigabytes = (machine.memoryBytes / 2 ** 30).toFixed(0)
  const build = commit === null ? `preforkd ${version}` : `preforkd ${version} at ${commit}`
  return [
    `${machine.cores} x ${machine.cpu}, ${gigabytes} GiB, ${kernel}, Node.js ${node}, ${build}`,
    `loopback, client on the same cores; ${options.rounds} rounds of ${options.seconds} s, seed ${options.seed}, ${options.clients} clients, ${options.rate}/s`,
  ].join('\n')
}

function formatGroup(
  group: readonly MeasurementGroup[],
  cells: readonly MeasurementGroup[],
): string {
  const [{ shape, kids }] = group as [MeasurementGroup]
  const shapeDescription = loadShapes.find(({ name }) => name === shape)?.description
  const kinds = ['lab', 'server'].map((kind) => group.filter((cell) => cell.kind === kind))
  return [
    `${shape}, ${pluralize(kids, 'kid')}: ${shapeDescription}`,
    // Separate tables, because the overhead of Node.js exceeds the differences between the lab's
    // strategies.
    ...kinds
      .filter(({ length }) => length > 0)
      .map((kind) => indentedTable(buildColumns(kind, cells), kind)),
  ].join('\n')
}

function buildColumns(
  group: readonly MeasurementGroup[],
  cells: readonly MeasurementGroup[],
): GroupColumn[] {
  const [{ shape, kind }] = group as [MeasurementGroup]
  const headline = headlinesByShape[shape]
  const baselineCell = group
    .map((cell) => findBaseline(cell, cells))
    .find((found) => found !== undefined)
  const isLab = kind === 'lab'
  const { kidSwitches, parentSwitches, kidCpu, parentCpu } = commonMetrics
  return [
    { title: isLab ? 'lab' : 'server', text: ({ strategy }) => strategy },
    { title: 'switches', text: kidsAndParentText(kidSwitches, parentSwitches) },
    ...(isLab
      ? [{ title: 'empty', text: medianText((line) => line.perConnection.emptyAccepts) }]
      : []),
    ...(isLab ? [{ title: 'waits', text: medianText((line) => line.perConnection.waits) }] : []),
    { title: 'CPU us', text: kidsAndParentText(kidCpu, parentCpu) },
    // In a closed loop, p50 is just clients divided by conn/s. For a burst, the last reply is more
    // telling.
    ...(shape === 'saturate' || shape === 'burst'
      ? []
      : [{ title: 'p50 us', text: medianText(commonMetrics.p50) }]),
    ...(shape === 'trickle' ? [{ title: 'p99 us', text: medianText(commonMetrics.p99) }] : []),
    { title: 'Jain', text: formatJainIndex },
    {
      title: 'most',
      text: (cell) => formatMedianPercent(summarizeMetric(cell, (line) => line.largestShare)),
    },
    { title: 'unused', text: medianText((line) => line.neverUsed) },
    { title: headline.title, text: (cell) => formatRange(summarizeMetric(cell, headline.metric)) },
    ...(baselineCell === undefined
      ? []
      : [
          {
            title: `x ${baselineCell.strategy}`,
            text: (cell: MeasurementGroup) => formatRatio(cell, baselineCell, headline.metric),
          },
        ]),
    { title: 'each kid', text: sparkline },
  ]
}

/** Formats the sweep with one row per strategy and one column per kid count. */
function formatSweep(group: readonly MeasurementGroup[]): string {
  const sizes = [...new Set(group.map(({ kids }) => kids))].sort((a, b) => a - b)
  const findCell = (strategy: string, kids: number) =>
    group.find((cell) => cell.strategy === strategy && cell.kids === kids)
  const columns: GroupColumn[] = [
    { title: 'kids', text: ({ strategy }) => strategy },
    ...sizes.map((kids) => ({
      title: `${kids}`,
      text: ({ strategy }: MeasurementGroup) => {
        const cell = findCell(strategy, kids)
        return cell === undefined ? '' : medianText(commonMetrics.switches)(cell)
      },
    })),
  ]
  // A row needs only the strategy, so any of its cells can stand for it.
  const rows = [...new Map(group.map((cell) => [cell.strategy, cell])).values()]
  return `sweep: switches per connection, kids and parent together, one connection at a time\n${indentedTable(columns, rows)}`
}

function indentedTable(
  columns: readonly GroupColumn[],
  cells: readonly MeasurementGroup[],
): string {
  // Left-align names and sparklines, and right-align numbers.
  const aligned = columns.map((each, at) => ({
    ...each,
    isRightAligned: at > 0 && at < columns.length - 1,
  }))
  return formatTable(aligned, cells).trimEnd().replace(/^/gm, '  ')
}

function medianText(metric: MetricExtractor): GroupColumn['text'] {
  return (cell) => formatValue(summarizeMetric(cell, metric)?.median)
}

/** The median for the kids, and in parentheses that for the parent, unless it is 0. */
function kidsAndParentText(
  ofKids: MetricExtractor,
  ofParent: MetricExtractor,
): GroupColumn['text'] {
  return (cell) => {
    const kids = medianText(ofKids)(cell)
    const parent = summarizeMetric(cell, ofParent)?.median
    return parent ? `${kids} (${formatValue(parent)})` : kids
  }
}

function formatJainIndex(cell: MeasurementGroup): string {
  const measuredJain = summarizeMetric(cell, (line) => line.jain)?.median ?? 1
  const expectedJain = summarizeMetric(cell, (line) => line.jainExpected)?.median ?? 1
  return `${measuredJain.toFixed(2)} (${expectedJain.toFixed(2)})`
}

function formatRatio(
  cell: MeasurementGroup,
  base: MeasurementGroup,
  metric: MetricExtractor,
): string {
  const ratio = cell === base ? null : ratioToBaseline(cell, base, metric)
  if (ratio === null) return ''
  return ratio.isSignificant ? formatRange(ratio) : 'not resolved'
}

function formatRange(summary: Summary | null): string {
  if (summary === null) return ''
  return `${formatValue(summary.median)} (${formatValue(summary.min)}..${formatValue(summary.max)})`
}

function formatMedianPercent(summary: Summary | null): string {
  return summary === null ? '' : formatPercent(summary.median)
}

/**
 * Formats about three significant digits, because the measurements are no more precise than that.
 */
function formatValue(value: number | undefined): string {
  if (value === undefined) return '-'
  if (value === 0) return '0'
  if (Math.abs(value) >= 100) return value.toFixed(0)
  return value.toFixed(Math.abs(value) >= 10 ? 1 : 2)
}

/**
 * One bar per kid, summed over all rounds and scaled to the busiest kid. A space if the kid got no
 * connection.
 */
export function sparkline({ measurements }: MeasurementGroup): string {
  const sums = (measurements[0]?.kidsAccepted ?? []).map((_, kid) =>
    measurements.reduce((sum, line) => sum + (line.kidsAccepted[kid] ?? 0), 0),
  )
  const max = Math.max(...sums)
  return sums.map((sum) => (sum === 0 ? ' ' : sparklineBarFor(sum / max))).join('')
}

/** A warning lists the affected measurements only if there are at most this many. */
const maxLocationsListed = 6

/**
 * Lists each warning once, with the measurements that it affects. Warnings that differ only in
 * their numbers are merged.
 */
function formatWarnings(lines: readonly ResultLine[]): string[] {
  const notesByKey = new Map<string, { warning: string; locations: string[] }>()
  const measurements = lines.filter((line) => line.type === 'measurement')
  for (const { strategy, shape, kids, warnings } of measurements) {
    for (const warning of warnings) {
      const key = warning.replace(/\d+/g, '')
      const note = notesByKey.get(key) ?? { warning, locations: [] }
      notesByKey.set(key, note)
      note.locations.push(`${strategy} (${shape}, ${kids})`)
    }
  }
  return [...notesByKey.values()].map(({ warning, locations }) => {
    const distinctLocations = [...new Set(locations)]
    const locationSuffix =
      distinctLocations.length > maxLocationsListed ? '' : `: ${distinctLocations.join(', ')}`
    return `Note: ${warning} Similar warnings apply to ${locations.length} of ${measurements.length} measurements${locationSuffix}.`
  })
}

/** One sentence for each strategy that could not run. */
export function formatUnavailable(lines: readonly ResultLine[]): string[] {
  return lines
    .filter((line) => line.type === 'unavailable')
    .map(({ strategy, reason }) => `${strategy} was skipped: ${reason}`)
}
