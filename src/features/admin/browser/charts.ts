/** The page's charts. They share one time range and one cursor. */

import { formatDuration, formatTimestamp } from '../../../common/format.js'
import { type ChartValues, readChartValues } from '../report/chart-values.js'
import type { StatusSample } from '../report/samples.js'
import { recentMs } from '../report/status-lines.js'
import { findIncreases, hourMs, minuteMs, minuteSamples, type Status, samples } from './data.js'
import {
  $,
  type Column,
  el,
  formatNumber,
  pairChildren,
  renderTable,
  setAttribute,
  setText,
  svg,
} from './dom.js'
import { type Overload, recentOverloads } from './events.js'

type Point = readonly [time: number, value: number]

interface Series {
  readonly title: string
  readonly points: readonly Point[]
  /** The highest second of each point, which may be the average of a minute. */
  readonly peaks: readonly Point[]
  readonly minScale: number
}

/** What all charts show at one moment. */
interface Frame {
  readonly now: number
  readonly series: readonly Series[]
  /** A line is broken between samples that are further apart. */
  readonly maxGapMs: number
  readonly overloads: readonly Overload[]
  readonly losses: readonly StatusSample[]
}

export let isDayView = false

/** Time range of the charts. Both views are shorter for a recently started server. */
let chartRangeMs = recentMs

/** Cursor position in milliseconds before now; undefined if there is no cursor. */
let cursorAgoMs: number | undefined
let lastFrame: Frame | undefined

/** The day's samples end with the seconds of the minute that is not complete yet. */
function listShownSamples(): readonly StatusSample[] {
  if (!isDayView) return samples
  return [...minuteSamples, ...samples.filter(({ at }) => at > (minuteSamples.at(-1)?.at ?? 0))]
}

function buildSeries(shown: readonly StatusSample[], isHttp: boolean): Series[] {
  const values = shown.map((each, at) => readChartValues(each, shown[at - 1]))
  const peaks = shown.map((each, at) => each.peaks ?? values[at])
  const toPoints = (all: readonly (ChartValues | undefined)[], name: keyof ChartValues) =>
    shown.flatMap(({ at }, i): Point[] => {
      const value = all[i]?.[name]
      return value === undefined ? [] : [[at, value]]
    })
  // `minScale` keeps a handful of connections from looking like a spike.
  const series = (title: string, name: keyof ChartValues, minScale = 10): Series => ({
    title,
    points: toPoints(values, name),
    peaks: toPoints(peaks, name),
    minScale,
  })
  const ifReached = (threshold: number, each: Series) =>
    each.peaks.some(([, value]) => value >= threshold) ? [each] : []
  return [
    isHttp
      ? series('Requests per second', 'requestsPerSecond')
      : series('Connections per second', 'connectionsPerSecond'),
    series('Waiting', 'waiting'),
    series('Open connections', 'held'),
    isHttp
      ? series('Response time, p99, in ms', 'p99')
      : series('CPU used by kids, in cores', 'kidsLoad', 1),
    ...ifReached(1, series('Errors (5xx), in %', 'percentOf5xx')),
    ...ifReached(0.2, series('CPU shortage, in cores', 'missed', 1)),
  ]
}

/** Rounds up to 1, 2, 5, 10, 20, and so on. */
function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value))
  return [1, 2, 5].map((step) => step * power).find((step) => step >= value * 0.9999) ?? 10 * power
}

export function renderCharts({ now, startedAt, requests }: Status): void {
  const age = Math.ceil((now - startedAt) / hourMs) * hourMs
  const minutes = Math.max(1, Math.ceil(Math.min(recentMs, now - startedAt) / minuteMs))
  setText($('recent'), minutes === 1 ? 'Last minute' : `Last ${minutes} minutes`)
  chartRangeMs = isDayView ? Math.min(24 * hourMs, Math.max(hourMs, age)) : minutes * minuteMs
  for (const [at, part] of [chartRangeMs, chartRangeMs / 2].entries())
    setText($('times').children[at], `${formatDuration(part)} ago`)
  setAttribute($('charts'), 'aria-valuemin', -chartRangeMs / 1000)
  // Samples come once a second or once a minute; this allows for late ones.
  const maxGapMs = isDayView ? 2.5 * minuteMs : 15_000
  const overloads = recentOverloads(now).filter(([, to = now]) => to > now - chartRangeMs)
  const shown = listShownSamples()
  const series = buildSeries(shown, requests !== undefined)
  const figure = () =>
    el(
      'figure',
      {},
      el('figcaption', {}, el('span'), el('b')),
      el(
        'div',
        { class: 'plot', 'aria-hidden': true },
        el('div', { class: 'scale' }, el('span'), el('span'), el('span')),
        svg('svg', { viewBox: '0 0 600 100', preserveAspectRatio: 'none' }),
      ),
    )
  const losses = findIncreases(shown, 'lost')
  lastFrame = { now, series, maxGapMs, overloads, losses }
  for (const [chart, each] of pairChildren($('charts'), series, figure))
    renderChart(chart, each, lastFrame)
  $('legend').replaceChildren()
  if (overloads.length > 0) $('legend').append(el('span', { class: '' }, 'Overload'))
  if (losses.length > 0) $('legend').append(el('span', { class: 'losses' }, 'Connections lost'))
  renderCursor()
  renderPeakTable(lastFrame)
}

function renderChart(
  chart: Element,
  { title, points, minScale }: Series,
  { now, maxGapMs, overloads, losses }: Frame,
): void {
  const x = (time: number) =>
    Math.max(0, ((time - now + chartRangeMs) / chartRangeMs) * 600).toFixed(1)
  const top = roundUp(Math.max(minScale, ...points.map(([, value]) => value)))
  const name = chart.querySelector('figcaption span')
  setText(name, title)
  const steps = chart.querySelectorAll('.scale span')
  for (const [i, value] of [top, top / 2, 0].entries()) setText(steps[i], formatNumber(value))
  const shapes = [1, 50, 99].map((y) => svg('path', { class: 'grid', d: `M0 ${y}H600` }))
  // There are no response times without requests, so the line has gaps.
  let line = ''
  points.forEach(([time, value], i) => {
    const isBroken = i === 0 || time - (points[i - 1] as Point)[0] > maxGapMs
    line += `${isBroken ? 'M' : 'L'}${x(time)} ${(99 - (value / top) * 98).toFixed(1)}`
  })
  const areas = line
    .split('M')
    .slice(1)
    .map((part) => `M${part.split(' ')[0]} 99L${part}V99Z`)
  if (line !== '') shapes.unshift(svg('path', { class: 'area', d: areas.join('') }))
  for (const [from, to = now] of overloads)
    shapes.push(
      svg('rect', {
        class: 'over',
        x: x(from),
        y: 0,
        width: Math.max(1.5, Number(x(to)) - Number(x(from))),
        height: 100,
      }),
    )
  if (line !== '') shapes.push(svg('path', { class: 'line', d: line }))
  for (const { at } of losses) shapes.push(svg('path', { class: 'loss', d: `M${x(at)} 99V82` }))
  chart.querySelector('svg')?.replaceChildren(...shapes, svg('path', { class: 'cursor' }))
}

function renderPeakTable({ now, series }: Frame): void {
  const [step, unit] = isDayView ? [hourMs, 'h'] : [minuteMs, 'min']
  const rows = Array.from({ length: chartRangeMs / step }, (_, ago) => {
    const peak = ({ peaks }: Series) =>
      Math.max(
        ...peaks
          .filter(([time]) => now - time >= ago * step && now - time < (ago + 1) * step)
          .map(([, value]) => value),
      )
    return [
      `${ago} to ${ago + 1} ${unit} ago`,
      ...series
        .map(peak)
        .map((value) => (value === Number.NEGATIVE_INFINITY ? '' : formatNumber(value))),
    ]
  })
  renderTable(
    'minutes',
    [['When', 't'], ...series.map(({ title }): Column => [`${title}, peak`, 'n'])],
    rows.filter(([, ...values]) => values.join('') !== ''),
    'No samples yet.',
  )
}

/** Shows the values at the cursor. */
function renderCursor(): void {
  if (lastFrame === undefined) return
  const { now, series, maxGapMs } = lastFrame
  const moment = now - (cursorAgoMs ?? 0)
  const cursorPath =
    cursorAgoMs === undefined ? '' : `M${600 - (cursorAgoMs / chartRangeMs) * 600} 0V100`
  const readings = series.map(({ title, points }, at) => {
    const point = points.findLast(([time]) => time <= moment + 500)
    const isKnown = point && moment - point[0] < maxGapMs
    const text = `${cursorAgoMs === undefined ? '' : `${formatTimestamp(moment)}\u2002`}${isKnown ? formatNumber(point[1]) : '\u2013'}`
    const figure = $('charts').children[at]
    setText(figure?.querySelector('b'), text)
    figure?.querySelector('.cursor')?.setAttribute('d', cursorPath)
    return `${title} ${isKnown ? formatNumber(point[1]) : 'unknown'}`
  })
  setAttribute($('charts'), 'aria-valuenow', -Math.round((cursorAgoMs ?? 0) / 1000))
  $('charts').setAttribute(
    'aria-valuetext',
    `${cursorAgoMs === undefined ? 'now' : formatTimestamp(moment)}: ${readings.join(', ')}`,
  )
}

function moveCursor(ago: number | undefined): void {
  cursorAgoMs = ago === undefined || ago < 0 ? undefined : Math.min(chartRangeMs, ago)
  renderCursor()
}

/** Lets the user move the cursor and choose the time range. */
export function listenForChartInput(onRangeChange: () => void): void {
  for (const kind of ['pointermove', 'pointerdown'] as const) {
    $('charts').addEventListener(kind, ({ clientX }) => {
      const plot = $('charts').querySelector('svg')
      if (plot === null) return
      const { right, width } = plot.getBoundingClientRect()
      moveCursor(Math.max(0, ((right - clientX) / width) * chartRangeMs))
    })
  }
  // Lifting a finger fires pointerleave, so on touch screens the cursor stays until a tap elsewhere.
  $('charts').addEventListener(
    'pointerleave',
    ({ pointerType }) => pointerType === 'mouse' && moveCursor(undefined),
  )
  document.addEventListener(
    'pointerdown',
    ({ target }) => (target as Element).closest('#charts') || moveCursor(undefined),
  )
  for (const id of ['recent', 'day']) {
    $(id).addEventListener('click', () => {
      isDayView = id === 'day'
      for (const each of ['recent', 'day']) setAttribute($(each), 'aria-pressed', each === id)
      cursorAgoMs = undefined
      onRangeChange()
    })
  }
  $('charts').addEventListener('keydown', (event) => {
    const ago = cursorAgoMs ?? 0
    const step = chartRangeMs / (event.key.startsWith('Page') ? 10 : 120)
    const to = {
      ArrowLeft: ago + step,
      ArrowDown: ago + step,
      PageDown: ago + step,
      ArrowRight: ago - step,
      ArrowUp: ago - step,
      PageUp: ago - step,
      Home: chartRangeMs,
      End: -1,
      Escape: -1,
    }[event.key]
    if (to === undefined) return
    event.preventDefault()
    moveCursor(to)
  })
}
