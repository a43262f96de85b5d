/**
 * The tables of the HTML report, with one row per strategy. The columns that reveal a thundering
 * herd come first.
 */

import type { MeasurementLine } from '../results.js'
import type { ShapeName } from '../shapes.js'
import { baselineOf, type Cell, type Metric, metrics, ratioOf, summaryOf } from './figures.js'
import { percent, plain, time } from './plots/scales.js'
import { element, escaped } from './plots/svg.js'

interface Column {
  readonly head: string
  /** The tooltip of the column header. */
  readonly meaning: string
  readonly metric: Metric
  readonly write: (value: number) => string
  /**
   * Whether to show the range and the ratio to the baseline below the value. Otherwise the range is
   * in a tooltip.
   */
  readonly ratio?: boolean
  /** Whether the column is meaningful for a shape. By default it is shown for all shapes. */
  readonly under?: (shape: ShapeName) => boolean
}

type Each = keyof MeasurementLine['perConnection']

const each =
  (name: Each): Metric =>
  ({ perConnection }) =>
    perConnection[name]

const honest = (shape: ShapeName) => shape !== 'saturate' && shape !== 'burst'

// biome-ignore format: one column per line
const columns: readonly Column[] = [
  { head: 'switches, kids', meaning: 'context switches of all kids per connection', metric: metrics.kidSwitches, write: plain, ratio: true },
  { head: 'switches, parent', meaning: 'context switches of the parent per connection', metric: metrics.parentSwitches, write: plain },
  { head: 'waits returned', meaning: 'times that the wait call returned, per connection', metric: each('waits'), write: plain },
  { head: 'empty accepts', meaning: 'accepts that found nothing, per connection', metric: each('emptyAccepts'), write: plain },
  { head: 'CPU, kids', meaning: 'CPU of all kids per connection', metric: each('kidCpuUs'), write: time, ratio: true },
  { head: 'CPU, parent', meaning: 'CPU of the parent per connection', metric: each('parentCpuUs'), write: time },
  { head: 'run queue delay', meaning: 'how long kids and parent waited for a core, per connection', metric: metrics.delay, write: time },
  { head: 'p50', meaning: 'median latency', metric: metrics.p50, write: time, under: honest },
  { head: 'p99', meaning: '99th percentile of latency', metric: metrics.p99, write: time, ratio: true, under: honest },
  { head: 'p99.9', meaning: '99.9th percentile of latency', metric: ({ latencyUs }) => latencyUs.p999, write: time, under: honest },
  { head: 'last reply', meaning: 'from the start of a burst to its last reply, median of all bursts', metric: metrics.lastReply, write: (ms) => time(ms * 1000), ratio: true, under: (shape) => shape === 'burst' },
  { head: 'connections/s', meaning: 'connections answered per second', metric: ({ perSecond }) => perSecond, write: plain, ratio: true, under: (shape) => shape === 'saturate' },
  { head: 'Jain', meaning: "Jain's index of the spread over kids: 1 is even", metric: ({ jain }) => jain, write: plain },
  { head: 'if random', meaning: "Jain's index that a fair random split would have", metric: ({ jainExpected }) => jainExpected, write: plain },
  { head: 'largest share', meaning: 'the largest share of connections that went to one kid', metric: ({ largestShare }) => largestShare, write: percent },
  { head: 'never used', meaning: 'kids that got no connection', metric: ({ neverUsed }) => neverUsed, write: plain },
  { head: 'longest queue', meaning: 'the maximum number of waiting connections', metric: metrics.longestQueue, write: plain },
  { head: 'client busy', meaning: "the load client's CPU usage, relative to one core", metric: ({ client }) => client.busy, write: percent },
]

/** Renders the table for the cells of one shape and kid count. */
export function tableOf(cells: readonly Cell[]): string {
  const [first] = cells
  if (first === undefined) return ''
  const shown = columns.filter(
    ({ under, metric }) =>
      (under?.(first.shape) ?? true) && cells.some((cell) => summaryOf(cell, metric) !== null),
  )
  const head = shown.map(({ head, meaning }) =>
    element('th', { scope: 'col', title: meaning }, escaped(head)),
  )
  const rowOf = (cell: Cell) => {
    const doubtful = cell.rounds.some(({ warnings }) => warnings.length > 0)
    const mark = doubtful
      ? element(
          'a',
          {
            class: 'mark',
            href: `#care-${placeOf(cell)}`,
            title: 'interpret with care: see below',
          },
          '\u26a0',
        )
      : ''
    const name = element('th', { scope: 'row' }, escaped(cell.strategy), mark)
    return element('tr', {}, name, ...shown.map((column) => dataOf(column, cell, cells)))
  }
  const groups = (['lab', 'server'] as const).flatMap((kind) => {
    const mine = cells.filter((cell) => cell.kind === kind)
    if (mine.length === 0) return []
    const base = mine.map((cell) => baselineOf(cell, cells)).find((found) => found !== undefined)
    const to = base === undefined ? '' : `; ratios are relative to ${base.strategy}`
    const title = kind === 'lab' ? `The lab's kids${to}` : `Full Node.js servers${to}`
    const heading = element('th', { colspan: shown.length + 1, scope: 'colgroup' }, escaped(title))
    return [element('tbody', {}, element('tr', { class: 'kind' }, heading), ...mine.map(rowOf))]
  })
  return element(
    'div',
    {
      class: 'wide',
      tabindex: 0,
      role: 'region',
      'aria-label': `${first.shape}, ${first.kids} kids`,
    },
    element(
      'table',
      {},
      element('thead', {}, element('tr', {}, element('th', { scope: 'col' }, 'strategy'), ...head)),
      ...groups,
    ),
  )
}

/** The HTML id of a table in the report. */
export function placeOf({ shape, kids }: Pick<Cell, 'shape' | 'kids'>): string {
  return `${shape}-${kids}`
}

function dataOf({ metric, write, ratio }: Column, cell: Cell, cells: readonly Cell[]): string {
  const summary = summaryOf(cell, metric)
  if (summary === null) return element('td', { class: 'none', title: 'unknown' }, '\u2013')
  const { median, least, most } = summary
  const value = element('b', {}, escaped(write(median)))
  const isRange = write(least) !== write(most)
  if (ratio !== true) {
    const title = isRange ? `${write(least)} to ${write(most)}` : undefined
    return element('td', { title }, value)
  }
  const range = isRange ? element('small', {}, span(write(least), write(most))) : ''
  return element('td', {}, value, range, ratioTo(cell, cells, metric))
}

/** Formats a range. If both ends have the same unit, it appears only once. */
function span(least: string, most: string): string {
  const [number = '', unit] = least.split(' ')
  const from = unit !== undefined && most.endsWith(` ${unit}`) ? number : least
  return escaped(`${from} \u2013 ${most}`)
}

function ratioTo(cell: Cell, cells: readonly Cell[], metric: Metric): string {
  const base = baselineOf(cell, cells)
  const ratio = base === undefined ? null : ratioOf(cell, base, metric)
  if (ratio === null) return ''
  const { median, resolved, least, most } = ratio
  const title = `to ${base?.strategy}, round by round: ${plain(least)} to ${plain(most)}`
  if (!resolved) return element('i', { class: 'open', title }, 'not resolved')
  return element('i', { title }, escaped(`\u00d7 ${plain(median)}`))
}
