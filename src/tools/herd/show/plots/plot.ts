/** What all plots share: the SVG frame, the title, the axes and label placement. */

import type { Scale } from './scales.js'
import { escapeXml, renderElement, renderLabel, renderRule } from './svg.js'
import { standalonePlotCss } from './theme.js'

/** A rendered plot. */
export interface Plot {
  readonly title: string
  /** Alternative text for screen readers. */
  readonly description: string
  readonly width: number
  readonly height: number
  readonly body: string
}

/** A plot with its file name, without `.svg`. */
export type NamedPlot = readonly [file: string, plot: Plot]

/** The width of every plot. Its text is still legible on a 375-pixel screen. */
export const plotWidth = 440

/** The area inside the axes of a plot. */
export interface PlotArea {
  readonly left: number
  readonly right: number
  readonly top: number
  readonly bottom: number
}

/**
 * Renders the `svg` element. With `standalone` it is a complete file that includes its own styles.
 */
export function renderSvg(plot: Plot, standalone: boolean): string {
  const { title, description, height, body } = plot
  const style = standalone ? renderElement('style', {}, standalonePlotCss()) : ''
  return renderElement(
    'svg',
    {
      ...(standalone ? { xmlns: 'http://www.w3.org/2000/svg' } : {}),
      class: 'plot',
      viewBox: `0 0 ${plot.width} ${height}`,
      ...(standalone ? { width: plot.width * 2, height: height * 2 } : {}),
      role: 'img',
    },
    renderElement('title', {}, escapeXml(title)),
    renderElement('desc', {}, escapeXml(description)),
    style,
    renderElement('rect', { class: 'paper', width: plot.width, height }),
    renderLabel(10, 20, title, { class: 'title' }),
    body,
  )
}

/** A placeholder for a plot without data. */
export function emptyPlot(title: string, description: string): Plot {
  const body = renderLabel(plotWidth / 2, 62, 'nothing was measured', { class: 'soft middle' })
  return { title, description, width: plotWidth, height: 100, body }
}

export interface AxisTitles {
  /** The axis title, including the unit. */
  readonly x: string
  readonly y: string
}

/** Draws both axes with grid lines, tick labels and titles. */
export function drawAxes(box: PlotArea, x: Scale, y: Scale, names: AxisTitles): string {
  const { left, right, top, bottom } = box
  const parts: string[] = []
  for (const { value, label: text } of y.ticks) {
    const tickY = y.toPixel(value)
    parts.push(renderRule('grid', left, right, tickY))
    if (text !== '') parts.push(renderLabel(left - 6, tickY + 4, text, { class: 'soft end small' }))
  }
  for (const { value, label: text } of x.ticks) {
    const tickX = x.toPixel(value)
    parts.push(renderElement('line', { class: 'grid', x1: tickX, x2: tickX, y1: top, y2: bottom }))
    if (text !== '')
      parts.push(renderLabel(tickX, bottom + 15, text, { class: 'soft middle small' }))
  }
  parts.push(renderElement('path', { class: 'axis', d: `M${left} ${top}V${bottom}H${right}` }))
  const titleOf = (name: string, scale: Scale) =>
    scale.isLogarithmic ? `${name} (log scale)` : name
  parts.push(
    renderLabel((left + right) / 2, bottom + 32, titleOf(names.x, x), {
      class: 'soft middle small',
    }),
  )
  parts.push(renderLabel(10, top - 11, titleOf(names.y, y), { class: 'soft small' }))
  return parts.join('')
}

/**
 * Returns a y position for each label, as close as possible to the preferred one without overlap.
 */
export function layOutLabels(
  preferredHeights: readonly number[],
  gap: number,
  top: number,
  bottom: number,
): number[] {
  const labels = preferredHeights.map((height) => ({ height }))
  const topDown = [...labels].sort((a, b) => a.height - b.height)
  let next = top
  for (const label of topDown) {
    label.height = Math.max(next, label.height)
    next = label.height + gap
  }
  let last = Math.max(bottom, top + gap * (labels.length - 1))
  for (const label of topDown.reverse()) {
    label.height = Math.min(last, label.height)
    last = label.height - gap
  }
  return labels.map(({ height }) => height)
}
