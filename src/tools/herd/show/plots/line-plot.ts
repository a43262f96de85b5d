/**
 * Draws a line chart with the series labels on the right. Used for the context switch, percentile,
 * drain and Lorenz plots.
 */

import { type AxisNames, axes, type Box, nothing, type Plot, spread, width } from './plot.js'
import type { Scale } from './scales.js'
import { element, label, path } from './svg.js'
import { colourOf } from './theme.js'

type Point = readonly [x: number, y: number]

/** One line of the chart. */
export interface Series {
  readonly name: string
  /** The index of a theme color. By default the color is looked up by name. */
  readonly colour?: number
  readonly points: readonly Point[]
  /** Error bars for the range over all rounds. Each runs between two points, along either axis. */
  readonly ranges?: readonly (readonly [from: Point, to: Point])[]
}

/** The data and options of a line chart. */
export interface LinePlot {
  readonly title: string
  readonly description: string
  readonly names: AxisNames
  readonly series: readonly Series[]
  /** Creates the scale of an axis from all its values and its first and last pixel. */
  readonly x: (values: readonly number[], ends: readonly [number, number]) => Scale
  readonly y: (values: readonly number[], ends: readonly [number, number]) => Scale
  /** Whether to draw a marker at each point. */
  readonly dots?: boolean
  /** Whether to draw a step chart, in which each value holds until the next one. */
  readonly steps?: boolean
  /**
   * Set if all lines end at the same height. The labels are then sorted by where the lines end, and
   * each gets a color swatch.
   */
  readonly level?: boolean
  /**
   * The horizontal offset between the error bars of different series, so that they do not overlap.
   */
  readonly apart?: number
}

export const box: Box = { left: 52, right: 318, top: 50, bottom: 290 }
const height = 334
const nameAt = box.right + 16

/** Draws the chart, skipping series without points. */
export function linePlot(plot: LinePlot): Plot {
  const { title, description, names, dots = false, steps = false, level = false, apart = 0 } = plot
  const series = plot.series
    .map((each) => ({ ...each, points: each.points.filter(isDrawable) }))
    .filter(({ points }) => points.length > 0)
  if (series.length === 0) return nothing(title, description)
  const all = series.flatMap(({ points, ranges = [] }) => [...points, ...ranges.flat()])
  const x = plot.x(
    all.map(([x]) => x),
    [box.left, box.right],
  )
  const y = plot.y(
    all.map(([, y]) => y),
    [box.bottom, box.top],
  )
  const place = ([px, py]: Point): [number, number] => [x.at(px), y.at(py)]
  const ends = series.map(({ points }) => place(points.at(-1) as Point))
  const heights = spread(
    // Dividing by 1000 barely changes the height, but sorts the labels by x.
    ends.map(([x, y]) => (level ? box.top + x / 1000 : y)),
    15,
    box.top + 4,
    box.bottom,
  )
  const drawn = series.map(({ name, colour, points, ranges = [] }, i) => {
    const placed = points.map(place)
    const aside = (i - (series.length - 1) / 2) * apart
    const [endX, endY] = ends[i] as [number, number]
    return element(
      'g',
      { class: colour === undefined ? colourOf(name) : `c${colour}` },
      path(steps ? stepped(placed) : placed, { class: 'curve' }),
      ...ranges.map(([from, to]) => range(place(from), place(to), aside)),
      ...(dots || placed.length === 1 ? placed.map(dot) : []),
      level ? swatch(heights[i] as number) : leader(endX, endY, heights[i] as number),
      label(nameAt, (heights[i] as number) + 4, name),
    )
  })
  return { title, description, width, height, body: axes(box, x, y, names) + drawn.join('') }
}

function isDrawable([x, y]: Point): boolean {
  return Number.isFinite(x) && Number.isFinite(y)
}

function dot([cx, cy]: readonly [number, number]): string {
  return element('circle', { class: 'dot', cx, cy, r: 3 })
}

/** Draws the leader line from the end of a curve to its label. */
function leader(x: number, y: number, nameY: number): string {
  const points = [[x, y] as const, [box.right + 3, y] as const, [nameAt - 3, nameY] as const]
  return path(points, { class: 'leader' })
}

/** Draws a short sample of the line next to its label. */
function swatch(y: number): string {
  return path([[nameAt - 13, y] as const, [nameAt - 4, y] as const], { class: 'curve' })
}

/** Draws an error bar from the minimum to the maximum over all rounds. */
export function range([x1, y1]: Point, [x2, y2]: Point, aside = 0): string {
  return element('line', { class: 'range', x1: x1 + aside, y1, x2: x2 + aside, y2 })
}

/** Inserts corner points so that each value holds until the next one. */
function stepped(points: readonly Point[]): Point[] {
  return points.flatMap((point, i): Point[] => {
    const before = points[i - 1]
    return before === undefined ? [point] : [[point[0], before[1]], point]
  })
}
