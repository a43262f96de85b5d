/** Plots goodput against offered load as SVG, with a panel for each page and route. Pure. */

import { type Server, serverNames } from './arguments.js'
import { distinctLoads, groupIntoPanels, presentKeys, type SpikeResult } from './stats.js'

/*
 * The theme of a web page can differ from the system's, so a media query cannot determine the
 * background. The plot is therefore transparent, and every color has a contrast ratio of at least 3
 * against both white and black.
 */
const textColor = '#777f89'
const styles: Record<Server, { readonly color: string; readonly marker: string }> = {
  preforkd: { color: '#2f81f7', marker: 'M-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0' },
  baseline: { color: textColor, marker: 'M-3 0a3 3 0 1 0 6 0a3 3 0 1 0-6 0' },
  'cluster-rr': { color: '#d9690f', marker: 'M-3.5-3.5h7v7h-7z' },
  'cluster-none': { color: '#a88500', marker: 'M0-5l5 5l-5 5l-5-5z' },
  pm2: { color: '#a062e8', marker: 'M0-5l4.5 8h-9z' },
  watt: { color: '#1f9d6b', marker: 'M0 5l4.5-8h-9z' },
  fastify: { color: '#e0508c', marker: 'M-1.5-5h3v3.5h3.5v3h-3.5v3.5h-3v-3.5h-3.5v-3h3.5z' },
}

const panel = { width: 400, height: 240, left: 48, right: 22, top: 34, bottom: 30 }
const legend = { width: 250, lineHeight: 22 }
const margin = 26
const maxGoodput = 1.1

export function plot(cells: readonly SpikeResult[]): string {
  const rows = groupIntoPanels(cells)
  const servers = presentKeys(
    serverNames,
    cells.map(({ server }) => server),
  )
  const width = margin + panel.width * (rows[0]?.length ?? 1)
  const perLine = Math.floor((width - margin) / legend.width)
  const top = 8 + legend.lineHeight * Math.ceil((servers.length + 1) / perLine)
  const height = top + panel.height * rows.length + margin

  const keys = [
    ...servers.map(
      (server) =>
        svgSeries(
          server,
          [
            [0, 0],
            [26, 0],
          ],
          [[13, 0]],
        ) + svgText(34, 4, serverNames[server]),
    ),
    idealLine([
      [0, 0],
      [26, 0],
    ]) + svgText(34, 4, 'ideal'),
  ].map((key, at) =>
    translate(
      margin + legend.width * (at % perLine),
      16 + legend.lineHeight * Math.floor(at / perLine),
      key,
    ),
  )
  const panels = rows.flatMap((row, y) =>
    row.map(({ title, cells: panelCells }, x) =>
      panelCells.length === 0
        ? ''
        : translate(
            margin + panel.width * x,
            top + panel.height * y,
            drawPanel(title, panelCells, distinctLoads(cells), servers),
          ),
    ),
  )
  const middleAnchor = 'text-anchor="middle"'
  return `${[
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" role="img" font-family="system-ui, sans-serif" font-size="13" fill="${textColor}">`,
    '<title>Goodput against offered load</title>',
    ...keys,
    ...panels,
    svgText(
      (width + margin) / 2,
      height - 8,
      'offered load, as a multiple of the capacity',
      middleAnchor,
    ),
    svgText(
      -(top + height - margin) / 2,
      14,
      'goodput, share of the capacity',
      `${middleAnchor} transform="rotate(-90)"`,
    ),
    '</svg>',
  ].join('\n')}\n`
}

type Point = readonly [x: number, y: number]

function drawPanel(
  title: string,
  cells: readonly SpikeResult[],
  loads: readonly number[],
  servers: readonly Server[],
): string {
  const maxLoad = Math.max(1, ...loads)
  const right = panel.width - panel.right
  const x = (load: number) => panel.left + ((right - panel.left) * load) / maxLoad
  const bottom = panel.height - panel.bottom
  const y = (goodput: number) =>
    bottom - ((bottom - panel.top) * Math.min(goodput, 1.15)) / maxGoodput
  const lines = servers.map((server, at) => {
    // Equal results would overlap, so each series after the first is shifted sideways a little.
    const dodgeOffset = 3 * Math.ceil(at / 2) * (at % 2 === 0 ? -1 : 1)
    const points = cells
      .filter((cell) => cell.server === server)
      .sort((a, b) => a.load - b.load)
      .map(({ load, goodput }): Point => [x(load) + dodgeOffset, y(goodput)])
    return svgSeries(server, points, points)
  })
  return [
    svgText(panel.left, 22, title, 'font-weight="600" font-size="14"'),
    ...[0, 0.25, 0.5, 0.75, 1].map(
      (share) =>
        svgLine(
          [
            [x(0), y(share)],
            [right, y(share)],
          ],
          `stroke="${textColor}" stroke-opacity="0.25"`,
        ) + svgText(panel.left - 8, y(share) + 4, `${100 * share}%`, 'text-anchor="end"'),
    ),
    ...loads.map((load) => svgText(x(load), bottom + 20, `${load}x`, 'text-anchor="middle"')),
    idealLine([
      [x(0), y(0)],
      [x(1), y(1)],
      [right, y(1)],
    ]),
    // The first server is drawn on top.
    ...lines.reverse(),
  ].join('\n')
}

function svgSeries(server: Server, points: readonly Point[], markers: readonly Point[]): string {
  const { color, marker } = styles[server]
  const markerElements = markers.map(([x, y]) =>
    translate(x, y, `<path d="${marker}" fill="${color}"/>`),
  )
  const strokeWidth = server === 'preforkd' ? 3 : 1.5
  return (
    svgLine(points, `stroke="${color}" stroke-width="${strokeWidth}"`) + markerElements.join('')
  )
}

function idealLine(points: readonly Point[]): string {
  return svgLine(points, `stroke="${textColor}" stroke-dasharray="4 4"`)
}

function svgLine(points: readonly Point[], attributes: string): string {
  const pointList = points.map(([x, y]) => `${round(x)},${round(y)}`).join(' ')
  return `<polyline points="${pointList}" fill="none" stroke-linejoin="round" ${attributes}/>`
}

function svgText(x: number, y: number, content: string, attributes = ''): string {
  return `<text x="${round(x)}" y="${round(y)}" ${attributes}>${content}</text>`
}

function translate(x: number, y: number, content: string): string {
  return `<g transform="translate(${round(x)} ${round(y)})">${content}</g>`
}

function round(value: number): number {
  return Math.round(10 * value) / 10
}
