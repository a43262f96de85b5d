/**
 * The tables of the HTML report, with one row per strategy. The columns that reveal a thundering
 * herd come first.
 */

import { formatPercent } from '../../../common/format.js'
import type { MeasurementLine } from '../results.js'
import type { ShapeName } from '../shapes.js'
import {
  findBaseline,
  type MeasurementGroup,
  type Metric,
  metrics,
  ratioToBaseline,
  summarizeMetric,
} from './aggregate.js'
import { formatMicroseconds, formatNumber } from './plots/scales.js'
import { element, escapeXml } from './plots/svg.js'

interface Column {
  readonly head: string
  /** The tooltip of the column header. */
  readonly tooltip: string
  readonly metric: Metric
  readonly format: (value: number) => string
  /**
   * Whether to show the range and the ratio to the baseline below the value. Otherwise the range is
   * in a tooltip.
   */
  readonly ratio?: boolean
  /** Whether the column is meaningful for a shape. By default it is shown for all shapes. */
  readonly appliesTo?: (shape: ShapeName) => boolean
}

type PerConnectionKey = keyof MeasurementLine['perConnection']

const perConnectionMetric =
  (name: PerConnectionKey): Metric =>
  ({ perConnection }) =>
    perConnection[name]

const hasMeaningfulLatency = (shape: ShapeName) => shape !== 'saturate' && shape !== 'burst'

// biome-ignore format: one column per line
const columns: readonly Column[] = [
  { head: 'switches, kids', tooltip: 'context switches of all kids per connection', metric: metrics.kidSwitches, format: formatNumber, ratio: true },
  { head: 'switches, parent', tooltip: 'context switches of the parent per connection', metric: metrics.parentSwitches, format: formatNumber },
  { head: 'waits returned', tooltip: 'times that the wait call returned, per connection', metric: perConnectionMetric('waits'), format: formatNumber },
  { head: 'empty accepts', tooltip: 'accepts that found nothing, per connection', metric: perConnectionMetric('emptyAccepts'), format: formatNumber },
  { head: 'CPU, kids', tooltip: 'CPU of all kids per connection', metric: perConnectionMetric('kidCpuUs'), format: formatMicroseconds, ratio: true },
  { head: 'CPU, parent', tooltip: 'CPU of the parent per connection', metric: perConnectionMetric('parentCpuUs'), format: formatMicroseconds },
  { head: 'run queue delay', tooltip: 'how long kids and parent waited for a core, per connection', metric: metrics.delay, format: formatMicroseconds },
  { head: 'p50', tooltip: 'median latency', metric: metrics.p50, format: formatMicroseconds, appliesTo: hasMeaningfulLatency },
  { head: 'p99', tooltip: '99th percentile of latency', metric: metrics.p99, format: formatMicroseconds, ratio: true, appliesTo: hasMeaningfulLatency },
  { head: 'p99.9', tooltip: '99.9th percentile of latency', metric: ({ latencyUs }) => latencyUs.p999, format: formatMicroseconds, appliesTo: hasMeaningfulLatency },
  { head: 'last reply', tooltip: 'from the start of a burst to its last reply, median of all bursts', metric: metrics.lastReply, format: (ms) => formatMicroseconds(ms * 1000), ratio: true, appliesTo: (shape) => shape === 'burst' },
  { head: 'connections/s', tooltip: 'connections answered per second', metric: ({ perSecond }) => perSecond, format: formatNumber, ratio: true, appliesTo: (shape) => shape === 'saturate' },
  { head: 'Jain', tooltip: "Jain's index of the spread over kids: 1 is even", metric: ({ jain }) => jain, format: formatNumber },
  { head: 'if random', tooltip: "Jain's index that a fair random split would have", metric: ({ jainExpected }) => jainExpected, format: formatNumber },
  { head: 'largest share', tooltip: 'the largest share of connections that went to one kid', metric: ({ largestShare }) => largestShare, format: (share) => formatPercent(share, 3) },
  { head: 'never used', tooltip: 'kids that got no connection', metric: ({ neverUsed }) => neverUsed, format: formatNumber },
  { head: 'longest queue', tooltip: 'the maximum number of waiting connections', metric: metrics.peakBacklog, format: formatNumber },
  { head: 'client busy', tooltip: "the load client's CPU usage, relative to one core", metric: ({ client }) => client.busy, format: (share) => formatPercent(share, 3) },
]

/** Renders the table for the cells of one shape and kid count. */
export function renderTable(cells: readonly MeasurementGroup[]): string {
  const [first] = cells
  if (first === undefined) return ''
  const shownColumns = columns.filter(
    ({ appliesTo, metric }) =>
      (appliesTo?.(first.shape) ?? true) &&
      cells.some((cell) => summarizeMetric(cell, metric) !== null),
  )
  const head = shownColumns.map(({ head, tooltip }) =>
    element('th', { scope: 'col', title: tooltip }, escapeXml(head)),
  )
  const renderRow = (cell: MeasurementGroup) => {
    const hasWarnings = cell.rounds.some(({ warnings }) => warnings.length > 0)
    const mark = hasWarnings
      ? element(
          'a',
          {
            class: 'mark',
            href: `#care-${tableId(cell)}`,
            title: 'interpret with care: see below',
          },
          '\u26a0',
        )
      : ''
    const name = element('th', { scope: 'row' }, escapeXml(cell.strategy), mark)
    return element('tr', {}, name, ...shownColumns.map((column) => renderCell(column, cell, cells)))
  }
  const groups = (['lab', 'server'] as const).flatMap((kind) => {
    const kindCells = cells.filter((cell) => cell.kind === kind)
    if (kindCells.length === 0) return []
    const baselineCell = kindCells
      .map((cell) => findBaseline(cell, cells))
      .find((found) => found !== undefined)
    const baselineNote =
      baselineCell === undefined ? '' : `; ratios are relative to ${baselineCell.strategy}`
    const title =
      kind === 'lab' ? `The lab's kids${baselineNote}` : `Full Node.js servers${baselineNote}`
    const heading = element(
      'th',
      { colspan: shownColumns.length + 1, scope: 'colgroup' },
      escapeXml(title),
    )
    return [
      element('tbody', {}, element('tr', { class: 'kind' }, heading), ...kindCells.map(renderRow)),
    ]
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
export function tableId({ shape, kids }: Pick<MeasurementGroup, 'shape' | 'kids'>): string {
  return `${shape}-${kids}`
}

function renderCell(
  { metric, format, ratio }: Column,
  cell: MeasurementGroup,
  cells: readonly MeasurementGroup[],
): string {
  const summary = summarizeMetric(cell, metric)
  if (summary === null) return element('td', { class: 'none', title: 'unknown' }, '\u2013')
  const { median, min, max } = summary
  const value = element('b', {}, escapeXml(format(median)))
  const isRange = format(min) !== format(max)
  if (ratio !== true) {
    const title = isRange ? `${format(min)} to ${format(max)}` : undefined
    return element('td', { title }, value)
  }
  const range = isRange ? element('small', {}, formatRange(format(min), format(max))) : ''
  return element('td', {}, value, range, renderRatio(cell, cells, metric))
}

/** Formats a range. If both ends have the same unit, it appears only once. */
function formatRange(min: string, max: string): string {
  const [number = '', unit] = min.split(' ')
  const minText = unit !== undefined && max.endsWith(` ${unit}`) ? number : min
  return escapeXml(`${minText} \u2013 ${max}`)
}

function renderRatio(
  cell: MeasurementGroup,
  cells: readonly MeasurementGroup[],
  metric: Metric,
): string {
  const baselineCell = findBaseline(cell, cells)
  const ratio = baselineCell === undefined ? null : ratioToBaseline(cell, baselineCell, metric)
  if (ratio === null) return ''
  const { median, isSignificant, min, max } = ratio
  const title = `to ${baselineCell?.strategy}, round by round: ${formatNumber(min)} to ${formatNumber(max)}`
  if (!isSignificant) return element('i', { class: 'open', title }, 'not resolved')
  return element('i', { title }, escapeXml(`\u00d7 ${formatNumber(median)}`))
}
