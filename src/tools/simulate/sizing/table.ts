/** Formats simulation results as a table of at most 80 columns. */

import { type Column, formatTable, sparklineBarFor } from '../../../common/columns.js'
import { formatDuration } from '../../../common/format.js'
import { formatNumber } from '../../herd/show/plots/scales.js'
import { quantile } from '../../herd/statistics/statistics.js'
import type { SimulationResult } from './run-scenario.js'

/** One variant of the options, and its result. */
export interface ResultRow {
  /** The values that distinguish this variant; empty if it is the only one. */
  readonly name: string
  readonly result: SimulationResult
}

/** If a line would be longer, the variants are numbered instead of named. */
const maxLineLength = 80
/** At this utilization, slots or CPUs count as saturated. */
export const saturationThreshold = 0.98

const percentiles = Object.entries({ p50: 0.5, p99: 0.99, 'p99.9': 0.999 })

/** Their units are in the line of group titles. */
const resultColumns: readonly Omit<Column<ResultRow>, 'isRightAligned'>[] = [
  ...(['waitTimesMs', 'latenciesMs'] as const).flatMap((times) =>
    percentiles.map(([title, fraction]) => ({
      title,
      text: ({ result }: ResultRow) => percentileText(result[times], fraction),
    })),
  ),
  { title: 'slots', text: ({ result }) => percentText(result.slotUtilization) },
  { title: 'cores', text: ({ result }) => percentText(result.cpuUtilization) },
  { title: 'kids', text: ({ result }) => [...new Set(kidCountRange(result.samples))].join('-') },
  { title: 'shed', text: ({ result }) => `${result.unservedCount}` },
]

export function formatResults(rows: readonly ResultRow[]): string {
  const namedLines = formatLines(rows, ({ name }) => name)
  if (namedLines.every(({ length }) => length <= maxLineLength)) return namedLines.join('\n')
  const numbers = new Map(rows.map((row, i) => [row, `(${i + 1})`]))
  const getRowNumber = (row: ResultRow) => numbers.get(row) as string
  return [
    ...formatLines(rows, getRowNumber),
    ...rows.map((row) => `${getRowNumber(row)} ${row.name}`),
  ].join('\n')
}

function formatLines(rows: readonly ResultRow[], nameOf: (row: ResultRow) => string): string[] {
  const columns = [
    { title: '', text: nameOf },
    ...resultColumns.map((column) => ({ ...column, isRightAligned: true })),
  ]
  const [head = '', ...lines] = formatTable(columns, rows).trimEnd().split('\n')
  const remarks = rows.flatMap((row) => formatRemarks(nameOf(row), row.result))
  return [formatGroupTitles(head), head, ...lines, ...remarks]
}

/** The line of group titles, each aligned with its first column. */
function formatGroupTitles(head: string): string {
  const offsets = [head.indexOf('p50'), head.lastIndexOf('p50'), head.indexOf('slots')]
  return ['wait, ms', 'latency, ms', 'busy, %'].reduce(
    (line, title, i) => line.padEnd(offsets[i] as number) + title,
    '',
  )
}

/** In milliseconds, or with a unit if that number would not fit the column. */
function percentileText(sortedMs: SimulationResult['waitTimesMs'], fraction: number): string {
  if (sortedMs.length === 0) return '-'
  const ms = quantile(sortedMs, fraction)
  return ms < 9_999.5 ? formatNumber(ms) : formatDuration(ms, 'short')
}

function percentText(fraction: number | undefined): string {
  return fraction === undefined ? '-' : `${Math.round(100 * fraction)}`
}

function kidCountRange(samples: SimulationResult['samples']): [least: number, most: number] {
  const counts = samples.map(({ kidsUp }) => kidsUp)
  return [Math.min(...counts), Math.max(...counts)]
}

/** Remarks that interpret the numbers: goodput, pool size over time, and the bottleneck. */
function formatRemarks(name: string, result: SimulationResult): string[] {
  const { slotUtilization, cpuUtilization, samples, goodput, arrivedCount, unservedCount } = result
  const remarks: string[] = []
  const prefix = name === '' ? '' : `${name}: `
  if (goodput !== undefined) {
    const share = Math.round(100 * (1 - unservedCount / arrivedCount))
    remarks.push(
      `${prefix}goodput ${formatNumber(goodput)}/s: ${share} % of clients got their response`,
    )
  }
  const [min, max] = kidCountRange(samples)
  if (min !== max) {
    const parts = Array.from({ length: 30 }, (_, i) => {
      const { kidsUp = 0 } = samples[Math.floor((i * samples.length) / 30)] ?? {}
      return sparklineBarFor(kidsUp / max)
    })
    remarks.push(`${prefix}kids over time ${parts.join('')}`)
  }
  if (cpuUtilization >= saturationThreshold) {
    remarks.push(`${prefix}too few cores: more kids would not help`)
  } else if ((slotUtilization ?? 0) >= saturationThreshold && goodput === undefined) {
    remarks.push(`${prefix}too few slots: waiting times keep growing`)
  }
  return remarks
}
