/**
 * Draws a line chart with the series labels on the right. Used for the context switch, percentile,
 * drain and Lorenz plots.
 */

import {
  type AxisTitles,
  drawAxes,
  emptyPlot,
  layOutLabels,
  type Plot,
  type PlotArea,
  plotWidth,
} from './plot.js'
import { linearScale, type Scale } from './scales.js'
import { renderElement, renderLabel, renderPath } from './svg.js'
import { colorClass } from './theme.js'

type Point = readonly [x: number, y: number]

/** One line of the chart. */
export interface Series {
  readonly name: string
  /** The index of a theme color. By default the color is looked up by name. */
  readonly colorIndex?: number
  readonly points: readonly Point[]
  /** Error bars for the range over all rounds. Each runs between two points, along either axis. */
  readonly errorRanges?: readonly (readonly [from: Point, to: Point])[]
}

/** The data and options of a line chart. */
interface LinePlot {
  readonly title: string
  readonly description: string
  readonly axisTitles: AxisTitles
  readonly series: readonly Series[]
  /** Creates an axis's scale from its values and its first and last pixel. Linear by default. */
  readonly createXScale?: (values: readonly number[], ends: readonly [number, number]) => Scale
  readonly createYScale?: (values: readonly number[], ends: readonly [number, number]) => Scale
  /** Whether to draw a marker at each point. */
  readonly hasMarkers?: boolean
  /** Whether to draw a step chart, in which each value holds until the next one. */
  readonly isStepChart?: boolean
  /**
   * Set if all lines end at the same height. The labels are then sorted by where the lines end, and
   * each gets a color swatch.
   */
  readonly endsAtSameHeight?: boolean
  /**
   * The horizontal offset between the error bars of different series, so that they do not overlap.
   */
  readonly barOffsetPx?: number
}

export const plotArea: PlotArea = { left: 52, right: 318, top: 50, bottom: 290 }
const plotHeight = 334
const labelX = plotArea.right + 16

/** Draws the chart, skipping series without points. */
export function drawLinePlot(plot: LinePlot): Plot {
  const {
    title,
    description,
    axisTitles,
    hasMarkers = false,
    isStepChart = false,
    endsAtSameHeight = false,
    barOffsetPx = 0,
    createXScale = linearScale,
    createYScale = linearScale,
  } = plot
  const series = plot.series
    .map((each) => ({ ...each, points: each.points.filter(isDrawable) }))
    .filter(({ points }) => points.length > 0)
  if (series.length === 0) return emptyPlot(title, description)
  const allPoints = series.flatMap(({ points, errorRanges = [] }) => [
    ...points,
    ...errorRanges.flat(),
  ])
  const x = createXScale(
    allPoints.map(([x]) => x),
    [plotArea.left, plotArea.right],
  )
  const y = createYScale(
    allPoints.map(([, y]) => y),
    [plotArea.bottom, plotArea.top],
  )
  const toPixels = ([px, py]: Point): [number, number] => [x.toPixel(px), y.toPixel(py)]
  const ends = series.map(({ points }) => toPixels(points.at(-1) as Point))
  // The leader of a curve that ends early would look like its flat continuation.
  const hasSwatches = endsAtSameHeight || ends.some(([x]) => Math.round(x) < plotArea.right)
  const heights = layOutLabels(
    // Dividing by 1000 barely changes the height, but sorts the labels by x.
    ends.map(([x, y]) => (endsAtSameHeight ? plotArea.top + x / 1000 : y)),
    15,
    plotArea.top + 4,
    plotArea.bottom,
  )
  const seriesElements = series.map(({ name, colorIndex, points, errorRanges = [] }, i) => {
    const pixels = points.map(toPixels)
    const offsetPx = (i - (series.length - 1) / 2) * barOffsetPx
    const [endX, endY] = ends[i] as [number, number]
    return renderElement(
      'g',
      { class: colorIndex === undefined ? colorClass(name) : `c${colorIndex}` },
      renderPath(isStepChart ? toSteps(pixels) : pixels, { class: 'curve' }),
      ...errorRanges.map(([from, to]) => drawErrorBar(toPixels(from), toPixels(to), offsetPx)),
      ...(hasMarkers || pixels.length === 1 ? pixels.map(drawDot) : []),
      hasSwatches
        ? drawSwatch(heights[i] as number)
        : drawLeaderLine(endX, endY, heights[i] as number),
      renderLabel(labelX, (heights[i] as number) + 4, name),
    )
  })
  const hasErrorBars = series.some(({ errorRanges = [] }) => errorRanges.length > 0)
  const key = hasErrorBars ? drawErrorBarKey() : ''
  return {
    title,
    description,
    width: plotWidth,
    height: plotHeight,
    body: drawAxes(plotArea, x, y, axisTitles) + key + seriesElements.join(''),
  }
}

function isDrawable([x, y]: Point): boolean {
  return Number.isFinite(x) && Number.isFinite(y)
}

function drawDot([cx, cy]: readonly [number, number]): string {
  return renderElement('circle', { class: 'dot', cx, cy, r: 3 })
}

/** Draws the leader line from the end of a curve to its label. */
function drawLeaderLine(x: number, y: number, labelY: number): string {
  const points = [[x, y] as const, [plotArea.right + 3, y] as const, [labelX - 3, labelY] as const]
  return renderPath(points, { class: 'leader' })
}

/** Draws a short sample of the line next to its label. */
function drawSwatch(y: number): string {
  return renderPath([[labelX - 13, y] as const, [labelX - 4, y] as const], { class: 'curve' })
}

/** Draws an error bar from the minimum to the maximum over all rounds. */
export function drawErrorBar([x1, y1]: Point, [x2, y2]: Point, offsetPx = 0): string {
  return renderElement('line', { class: 'range', x1: x1 + offsetPx, y1, x2: x2 + offsetPx, y2 })
}

/** Says what the error bars mean, next to a sample, above the top right corner of the plot. */
export function drawErrorBarKey(): string {
  const [x, y] = [plotWidth - 140, plotArea.top - 11]
  const sample = renderElement('g', { class: 'c-other' }, drawErrorBar([x, y - 10], [x, y + 2]))
  return sample + renderLabel(x + 7, y, 'bars: range of rounds', { class: 'soft small' })
}

/** Inserts corner points so that each value holds until the next one. */
function toSteps(points: readonly Point[]): Point[] {
  return points.flatMap((point, i): Point[] => {
    const before = points[i - 1]
    return before === undefined ? [point] : [[point[0], before[1]], point]
  })
}
