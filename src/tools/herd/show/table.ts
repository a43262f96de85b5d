/**
 * The tables of the HTML report, with one row per strategy. The columns that reveal a thundering
 * herd come first.
 */

import { formatPercent } from '../../../common/format.js'
import type { ShapeName } from '../load-shapes.js'
import {
  commonMetrics,
  findBaseline,
  type MeasurementGroup,
  type MetricExtractor,
  ratioToBaseline,
  summarizeMetric,
} from './aggregate.js'
import { formatMicroseconds, formatNumber } from './plots/scales.js'
import { escapeXml, renderElement } from './plots/svg.js'

interface Column {
  readonly heading: string
  /** The tooltip of the column header. */
  readonly tooltip: string
  readonly metric: MetricExtractor
  readonly format: (value: number) => string
  /**
   * Whether to show the range and the ratio to the baseline below the value. Otherwise the range is
   * in a tooltip.
   */
  readonly showsRatio?: boolean
  /** Whether the column is meaningful for a shape. By default it is shown for all shapes. */
  readonly appliesTo?: (shape: ShapeName) => boolean
}

const hasMeaningfulLatency = (shape: ShapeName) => shape !== 'saturate' && shape !== 'burst'
const hasMeaningfulSpread = (shape: ShapeName) => shape !== 'sweep'

// biome-ignore format: one column per line
const columns: readonly Column[] = [
  { heading: 'switches, kids', tooltip: 'context switches of all kids per connection', metric: commonMetrics.kidSwitches, format: formatNumber, showsRatio: true },
  { heading: 'switches, parent', tooltip: 'context switches of the parent per connection', metric: commonMetrics.parentSwitches, format: formatNumber },
  { heading: 'waits returned', tooltip: 'times that the wait call returned, per connection', metric: ({ perConnection }) => perConnection.waits, format: formatNumber },
  { heading: 'empty accepts', tooltip: 'accepts that found nothing, per connection', metric: ({ perConnection }) => perConnection.emptyAccepts, format: formatNumber },
  { heading: 'CPU, kids', tooltip: 'CPU of all kids per connection', metric: commonMetrics.kidCpu, format: formatMicroseconds, showsRatio: true },
  { heading: 'CPU, parent', tooltip: 'CPU of the parent per connection', metric: commonMetrics.parentCpu, format: formatMicroseconds },
  { heading: 'run queue delay', tooltip: 'how long kids and parent waited for a core, per connection', metric: commonMetrics.delay, format: formatMicroseconds },
  { heading: 'p50', tooltip: 'median latency', metric: commonMetrics.p50, format: formatMicroseconds, appliesTo: hasMeaningfulLatency },
  { heading: 'p99', tooltip: '99th percentile of latency', metric: commonMetrics.p99, format: formatMicroseconds, showsRatio: true, appliesTo: hasMeaningfulLatency },
  { heading: 'p99.9', tooltip: '99.9th percentile of latency', metric: ({ latencyUs }) => latencyUs.p999, format: formatMicroseconds, appliesTo: hasMeaningfulLatency },
  { heading: 'last reply', tooltip: 'from the start of a burst to its last reply, median of all bursts', metric: commonMetrics.lastReply, format: (ms) => formatMicroseconds(ms * 1000), showsRatio: true, appliesTo: (shape) => shape === 'burst' },
  { heading: 'connections/s', tooltip: 'connections answered per second', metric: ({ perSecond }) => perSecond, format: formatNumber, showsRatio: true, appliesTo: (shape) => shape === 'saturate' },
  { heading: 'Jain', tooltip: "Jain's index of the spread over kids: 1 is even", metric: ({ jain }) => jain, format: formatNumber, appliesTo: hasMeaningfulSpread },
  { heading: 'if random', tooltip: "Jain's index that a fair random split would have", metric: ({ jainExpected }) => jainExpected, format: formatNumber, appliesTo: hasMeaningfulSpread },
  { heading: 'largest share', tooltip: 'the largest share of connections that went to one kid', metric: ({ largestShare }) => largestShare, format: (share) => formatPercent(share, 3), appliesTo: hasMeaningfulSpread },
  { heading: 'never used', tooltip: 'kids that got no connection', metric: ({ neverUsed }) => neverUsed, format: formatNumber, appliesTo: hasMeaningfulSpread },
  { heading: 'longest queue', tooltip: 'the maximum number of waiting connections', metric: commonMetrics.peakBacklog, format: formatNumber },
  { heading: 'client busy', tooltip: "the load client's CPU usage, relative to one core", metric: ({ client }) => client.busy, format: (share) => formatPercent(share, 3) },
]

/** Renders the table for the cells of one shape and kid count. */
export function renderTable(cells: readonly MeasurementGroup[], comparesTimes: boolean): string {
  const [first] = cells
  if (first === undefined) return ''
  const shownColumns = columns
    .filter(
      ({ appliesTo, metric }) =>
        (appliesTo?.(first.shape) ?? true) &&
        cells.some((cell) => summarizeMetric(cell, metric) !== null),
    )
    .map((column) =>
      comparesTimes || column.metric === commonMetrics.kidSwitches
        ? column
        : { ...column, showsRatio: false },
    )
  const head = shownColumns.map(({ heading, tooltip }) =>
    renderElement('th', { scope: 'col', title: tooltip }, escapeXml(heading)),
  )
  const renderRow = (cell: MeasurementGroup) => {
    const hasWarnings = cell.measurements.some(({ warnings }) => warnings.length > 0)
    const mark = hasWarnings
      ? renderElement(
          'a',
          {
            class: 'mark',
            href: `#care-${tableId(cell)}`,
            title: 'interpret with care: see below',
          },
          '\u26a0',
        )
      : ''
    const name = renderElement('th', { scope: 'row' }, escapeXml(cell.strategy), mark)
    return renderElement(
      'tr',
      {},
      name,
      ...shownColumns.map((column) => renderCell(column, cell, cells)),
    )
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
    const heading = renderElement(
      'th',
      { colspan: shownColumns.length + 1, scope: 'colgroup' },
      escapeXml(title),
    )
    return [
      renderElement(
        'tbody',
        {},
        renderElement('tr', { class: 'kind' }, heading),
        ...kindCells.map(renderRow),
      ),
    ]
  })
  return renderElement(
    'div',
    {
      class: 'wide',
      tabindex: 0,
      role: 'region',
      'aria-label': `${first.shape}, ${first.kids} kids`,
    },
    renderElement(
      'table',
      {},
      renderElement(
        'thead',
        {},
        renderElement('tr', {}, renderElement('th', { scope: 'col' }, 'strategy'), ...head),
      ),
      ...groups,
    ),
  )
}

/** The HTML id of a table in the report. */
export function tableId({ shape, kids }: Pick<MeasurementGroup, 'shape' | 'kids'>): string {
  return `${shape}-${kids}`
}

function renderCell(
  { metric, format, showsRatio }: Column,
  cell: MeasurementGroup,
  cells: readonly MeasurementGroup[],
): string {
  const summary = summarizeMetric(cell, metric)
  if (summary === null) return renderElement('td', { class: 'none', title: 'unknown' }, '\u2013')
  const { median, min, max } = summary
  const value = renderElement('b', {}, escapeXml(format(median)))
  const isRange = format(min) !== format(max)
  if (showsRatio !== true) {
    const title = isRange ? `${format(min)} to ${format(max)}` : undefined
    return renderElement('td', { title }, value)
  }
  const range = isRange ? renderElement('small', {}, formatRange(format(min), format(max))) : ''
  return renderElement('td', {}, value, range, renderRatio(cell, cells, metric))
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
  metric: MetricExtractor,
): string {
  const baselineCell = findBaseline(cell, cells)
  const ratio = baselineCell === undefined ? null : ratioToBaseline(cell, baselineCell, metric)
  if (ratio === null) return ''
  const { median, isSignificant, min, max } = ratio
  const title = `to ${baselineCell?.strategy}, round by round: ${formatNumber(min)} to ${formatNumber(max)}`
  if (!isSignificant) return renderElement('i', { class: 'open', title }, 'not resolved')
  return renderElement('i', { title }, escapeXml(`\u00d7 ${formatNumber(median)}`))
}
