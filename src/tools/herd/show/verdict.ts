/** The table that ends the lab's terminal output and opens its report: who has a herd. Pure. */

import type { Column } from '../../../common/columns.js'
import type { ResultLine } from '../results.js'
import { strategies } from '../strategies.js'
import {
  commonMetrics,
  groupMeasurements,
  type MeasurementGroup,
  type MetricExtractor,
  summarizeMetric,
} from './aggregate.js'
import { noisyMachineWarning } from './noisy-machine.js'
import { formatMicroseconds } from './plots/scales.js'
import { formatSummaryTable, wrapText } from './terminal.js'

/** The findings of a run, and their presentation as plain text. */
export interface Verdict {
  readonly caption: string
  readonly findings: readonly Finding[]
  /** The titles, and a row per finding. Empty if the run is too small. */
  readonly rows: readonly (readonly string[])[]
  readonly warning: string | undefined
}

/** Whether a strategy has a herd. */
export interface Finding {
  readonly herd: 'yes' | 'partly' | 'no' | 'unknown'
  /** The measurements at the compared pool size. */
  readonly cell: MeasurementGroup
}

/** With fewer kids than this, one extra wakeup is indistinguishable from noise. */
const minKids = 8
/** Context switches per connection and kid. In a herd, nearly every kid wakes. */
const minHerdSlope = 0.7
const maxFlatSlope = 0.05
/** Growth by this many context switches is noise, such as that of V8's compiler threads. */
const maxFlatGrowth = 2

/** Qualifies every CPU time of a quick run. */
export const coldCpuNote =
  'The CPU times are cold: a quick run ends before V8 has optimized the servers.'

/** Builds the verdict. On a busy machine it has only counts, because times would mislead. */
export function buildVerdict(lines: readonly ResultLine[]): Verdict {
  const warning = noisyMachineWarning(lines)
  const isBusy = warning !== undefined
  // Without a connection, all costs per connection are recorded as 0, which would read as no herd.
  const cells = groupMeasurements(
    lines.filter((line) => line.type === 'measurement' && line.connections > 0),
  )
  const findings = selectAtCommonSize(cells, (kids) =>
    ['server', 'lab']
      .flatMap((kind) => strategies.filter((strategy) => strategy.kind === kind))
      .flatMap(({ name }) => {
        const ownCells = cells.filter((cell) => cell.strategy === name && cell.kids <= kids)
        const candidates = [classifySweep(ownCells, isBusy), classifyTrickle(ownCells, isBusy)]
        return candidates.find((finding) => finding?.cell.kids === kids) ?? []
      }),
  )
  const subject = findings.find(({ cell }) => cell.strategy === 'preforkd') ?? findings[0]
  if (subject === undefined) {
    const caption = `This run is too small for a verdict: it requires trickle or sweep with ${minKids} kids or more.`
    return { caption, findings, rows: [], warning }
  }
  const isCold = lines.some((line) => line.type === 'run' && line.options.quick)
  const columns = [...countColumns, ...(isBusy ? [] : buildTimeColumns(cells, isCold))]
  const caption = describeComparison(subject, findings)
  return {
    caption: isCold && !isBusy ? `${caption} ${coldCpuNote}` : caption,
    findings,
    rows: [
      columns.map(({ title }) => title),
      ...findings.map((finding) => columns.map(({ text }) => text(finding))),
    ],
    warning,
  }
}

/** The rows of the largest pool size that has the most rows. A run may end at unequal sizes. */
function selectAtCommonSize<Row>(
  cells: readonly MeasurementGroup[],
  rowsAt: (kids: number) => Row[],
): Row[] {
  const sizes = [...new Set(cells.map(({ kids }) => kids))].sort((a, b) => b - a)
  return sizes.map(rowsAt).sort((a, b) => b.length - a.length)[0] ?? []
}

/** Compares with the costliest other strategy. Servers and the lab's kids are not comparable. */
function describeComparison(subject: Finding, findings: readonly Finding[]): string {
  const switchesOf = ({ cell }: Finding) => medianOf(cell, commonMetrics.switches)
  const nameOf = ({ cell, herd }: Finding) => `${cell.strategy}${herd === 'yes' ? ' (a herd)' : ''}`
  const [other] = findings
    .filter((each) => each !== subject && each.cell.kind === subject.cell.kind)
    .sort((a, b) => switchesOf(b) - switchesOf(a))
  const comparison = other ? `, and ${switchesOf(other).toFixed(1)} with ${nameOf(other)}` : ''
  return `Verdict: with ${subject.cell.kids} idle kids, a connection costs ${switchesOf(subject).toFixed(1)} context switches with ${nameOf(subject)}${comparison}.`
}

/** Formats the verdict in 80 columns. */
export function formatVerdict({ caption, rows, warning = '' }: Verdict): string {
  return [wrapText(warning), wrapText(caption), formatSummaryTable(rows)].filter(Boolean).join('\n')
}

const countColumns: readonly Column<Finding>[] = [
  { title: 'strategy', text: ({ cell }) => cell.strategy },
  { title: 'herd', text: ({ herd }) => herd },
  { title: 'kids', text: ({ cell }) => `${cell.kids}` },
  { title: 'switches', text: ({ cell }) => medianOf(cell, commonMetrics.switches).toFixed(1) },
  {
    title: 'range',
    text: ({ cell }) => {
      const summary = summarizeMetric(cell, commonMetrics.switches)
      return `${summary?.min.toFixed(1)}..${summary?.max.toFixed(1)}`
    },
  },
]

function buildTimeColumns(cells: readonly MeasurementGroup[], isCold: boolean): Column<Finding>[] {
  const formatTime = (cell: MeasurementGroup | undefined, metric: MetricExtractor) => {
    const summary = cell && summarizeMetric(cell, metric)
    return summary ? formatMicroseconds(summary.median) : '-'
  }
  const stalls = selectAtCommonSize(cells, (size) =>
    cells.filter(({ shape, kids }) => shape === 'stall' && kids === size),
  )
  const stallColumn: Column<Finding> = {
    title: 'stall p99',
    text: ({ cell }) =>
      formatTime(
        stalls.find(({ strategy }) => strategy === cell.strategy),
        commonMetrics.p99,
      ),
  }
  return [
    { title: isCold ? 'cold CPU' : 'CPU', text: ({ cell }) => formatTime(cell, commonMetrics.cpu) },
    ...(stalls.length === 0 ? [] : [stallColumn]),
  ]
}

/** Classifies by the cost of each additional kid. The parent's cost is constant, so it cancels out. */
function classifySweep(cells: readonly MeasurementGroup[], isBusy: boolean): Finding | undefined {
  const sweep = cells.filter(({ shape }) => shape === 'sweep')
  const [first, cell] = [sweep[0], sweep.at(-1)]
  if (first === undefined || cell === undefined || cell.kids < first.kids * minKids)
    return undefined
  const growth = medianOf(cell, commonMetrics.switches) - medianOf(first, commonMetrics.switches)
  const slope = growth / (cell.kids - first.kids)
  if (slope >= minHerdSlope) return { cell, herd: 'yes' }
  if (slope < maxFlatSlope) return { cell, herd: 'no' }
  // A kid that still waits for a CPU cannot be woken again, so a busy machine shrinks a herd.
  if (isBusy) return { cell, herd: 'unknown' }
  return { cell, herd: growth > maxFlatGrowth ? 'partly' : 'no' }
}

/** Classifies by the kids' own context switches. */
function classifyTrickle(cells: readonly MeasurementGroup[], isBusy: boolean): Finding | undefined {
  const cell = cells.filter(({ shape }) => shape === 'trickle').at(-1)
  if (cell === undefined || cell.kids < minKids) return undefined
  if (medianOf(cell, commonMetrics.kidSwitches) >= minHerdSlope * cell.kids)
    return { cell, herd: 'yes' }
  return { cell, herd: isBusy ? 'unknown' : 'no' }
}

function medianOf(cell: MeasurementGroup, metric: MetricExtractor): number {
  return summarizeMetric(cell, metric)?.median ?? 0
}
