/** Draws line charts as SVG, with panels side by side and a line for each server. Pure. */

import {
  escapeXml,
  renderElement,
  renderLabel,
  renderPath,
} from '../../../src/tools/herd/show/plots/svg.js'
import { type Server, serverNames } from '../results.js'

export type Point = readonly [x: number, y: number]

/** An axis runs from 0 to its last tick. */
export interface Axis {
  readonly title: string
  readonly ticks: readonly (readonly [value: number, label: string])[]
}

export interface Panel {
  readonly title: string
  /** Points whose y is NaN are left out. */
  readonly lines: readonly { readonly server: Server; readonly points: readonly Point[] }[]
}

export interface Plot {
  readonly title: string
  readonly x: Axis
  readonly y: Axis
  /** A dashed line in every panel. */
  readonly ideal?: readonly Point[]
  readonly panels: readonly Panel[]
}

/*
 * The theme of a web page can differ from the system's, so a media query cannot determine the
 * background. The plot is therefore transparent, and every color has a contrast ratio of at least 3
 * against both white and black.
 */
const textColor = '#777f89'
const cross = { color: '#e0508c', marker: 'M-1.5-5h3v3.5h3.5v3h-3.5v3.5h-3v-3.5h-3.5v-3h3.5z' }
const styles: Record<Server, { readonly color: string; readonly marker: string }> = {
  preforkd: { color: '#2f81f7', marker: 'M-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0' },
  'cluster-rr': { color: '#d9690f', marker: 'M-3.5-3.5h7v7h-7z' },
  'cluster-none': { color: '#a88500', marker: 'M0-5l5 5l-5 5l-5-5z' },
  pm2: { color: '#a062e8', marker: 'M0-5l4.5 8h-9z' },
  watt: { color: '#1f9d6b', marker: 'M0 5l4.5-8h-9z' },
  // No plot has more than one of these.
  'cluster-tick': cross,
  minimal: cross,
  fifo: cross,
  inherit: cross,
  'log-pipe': cross,
  'own-log': cross,
  default: cross,
  handler: cross,
  before: cross,
  library: cross,
  fastify: cross,
  'pm2-fork': cross,
  node: cross,
  ports: cross,
  tcpserver: cross,
  'net-server': cross,
}

const box = { width: 400, height: 260, left: 48, right: 22, top: 48, bottom: 30 }
const legend = { width: 195, lineHeight: 22 }
const margin = 26
/** A value may exceed the last tick by this factor before it is clipped. */
const maxOvershoot = 1.1
const centered = { 'text-anchor': 'middle' }
const lineStyle = { fill: 'none', 'stroke-linejoin': 'round' }

export function drawPlot(plot: Plot): string {
  const width = margin + box.width * plot.panels.length
  const keys = drawLegendKeys(plot)
  const keysPerLine = Math.floor((width - margin) / legend.width)
  const top = 8 + legend.lineHeight * Math.ceil(keys.length / keysPerLine)
  const height = top + box.height + margin
  const elements = [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img" font-family="system-ui, sans-serif" font-size="13" fill="${textColor}">`,
    `<title>${escapeXml(plot.title)}</title>`,
    ...keys.map((key, at) =>
      translate(
        margin + legend.width * (at % keysPerLine),
        16 + legend.lineHeight * Math.floor(at / keysPerLine),
        key,
      ),
    ),
    ...plot.panels.map((panel, at) =>
      translate(margin + box.width * at, top, drawPanel(plot, panel)),
    ),
    renderLabel((width + margin) / 2, height - 8, plot.x.title, centered),
    renderLabel(-(top + height - margin) / 2, 14, plot.y.title, {
      ...centered,
      transform: 'rotate(-90)',
    }),
    '</svg>',
  ]
  return `${elements.join('\n')}\n`
}

function drawLegendKeys({ panels, ideal }: Plot): string[] {
  const dash: Point[] = [
    [0, 0],
    [26, 0],
  ]
  const servers = new Set(panels.flatMap(({ lines }) => lines.map(({ server }) => server)))
  const keys = [...servers].map(
    (server) => svgSeries(server, dash, [[13, 0]]) + renderLabel(34, 4, serverNames[server]),
  )
  return ideal === undefined ? keys : [...keys, idealLine(dash) + renderLabel(34, 4, 'ideal')]
}

function drawPanel(plot: Plot, panel: Panel): string {
  const right = box.width - box.right
  const bottom = box.height - box.bottom
  const shareOf = ({ ticks }: Axis, value: number) =>
    Math.min(maxOvershoot, value / Math.max(...ticks.map(([tick]) => tick)))
  const x = (value: number) => box.left + (right - box.left) * shareOf(plot.x, value)
  const y = (value: number) => bottom - (bottom - box.top) * shareOf(plot.y, value)
  const lines = panel.lines.map(({ server, points }, at) => {
    // Equal results would overlap, so each series after the first is shifted sideways a little.
    const shift = 3 * Math.ceil(at / 2) * (at % 2 === 0 ? -1 : 1)
    const positions = points
      .filter(([, value]) => Number.isFinite(value))
      .map((point): Point => [x(point[0]) + shift, y(point[1])])
    return svgSeries(server, positions, positions)
  })
  const gridLines = plot.y.ticks.map(
    ([value, label]) =>
      renderPath(
        [
          [box.left, y(value)],
          [right, y(value)],
        ],
        { stroke: textColor, 'stroke-opacity': 0.25 },
      ) + renderLabel(box.left - 8, y(value) + 4, label, { 'text-anchor': 'end' }),
  )
  return [
    renderLabel(box.left, 22, panel.title, { 'font-weight': 600, 'font-size': 14 }),
    ...gridLines,
    ...plot.x.ticks.map(([value, label]) => renderLabel(x(value), bottom + 20, label, centered)),
    ...(plot.ideal ? [idealLine(plot.ideal.map((point) => [x(point[0]), y(point[1])]))] : []),
    // The first server is drawn on top.
    ...lines.reverse(),
  ].join('\n')
}

function svgSeries(server: Server, points: readonly Point[], markers: readonly Point[]): string {
  const { color, marker } = styles[server]
  const strokeWidth = server === 'preforkd' ? 3 : 1.5
  return [
    renderPath(points, { ...lineStyle, stroke: color, 'stroke-width': strokeWidth }),
    ...markers.map(([x, y]) => translate(x, y, renderElement('path', { d: marker, fill: color }))),
  ].join('')
}

function idealLine(points: readonly Point[]): string {
  return renderPath(points, { ...lineStyle, stroke: textColor, 'stroke-dasharray': '4 4' })
}

function translate(x: number, y: number, content: string): string {
  return renderElement('g', { transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})` }, content)
}
