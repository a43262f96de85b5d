/**
 * Shows which kids woke for each connection, as a plot or as text. A filled mark means that the kid
 * accepted the connection, and a hollow mark is a spurious wakeup.
 */

import type { TimelineLine } from '../../results.js'
import { emptyPlot, type Plot, plotWidth } from './plot.js'
import { renderElement, renderLabel, renderRule } from './svg.js'
import { colorClass } from './theme.js'

/** With more connections than this, the marks would overlap. */
const maxConnectionsShown = 40

const filledMark = '\u25cf'
const hollowMark = '\u25cb'

/** Maps each kid that woke for a connection to 1 if it accepted the connection, or else 0. */
type Wakeups = ReadonlyMap<number, 0 | 1>

/** Groups the wakeups of the first connections by timestamp, which identifies the connection. */
function wakeupsByConnection({ wakes }: Pick<TimelineLine, 'wakes'>): Wakeups[] {
  const connections = new Map<number, Map<number, 0 | 1>>()
  for (const [kid, us, got] of wakes) {
    const wakeups = connections.get(us) ?? new Map<number, 0 | 1>()
    connections.set(us, wakeups)
    wakeups.set(kid, got === 1 || wakeups.get(kid) === 1 ? 1 : 0)
  }
  return [...connections.values()].slice(0, maxConnectionsShown)
}

const plotLeft = 36
const plotRight = plotWidth - 14
const plotTop = 46

/** Draws the timeline of one strategy, with one column per connection. */
export function drawTimelinePlot(line: TimelineLine, title: string): Plot {
  const description =
    'One row for each kid, one column for each connection: filled if the kid woke and got it, hollow if it woke for nothing.'
  const connections = wakeupsByConnection(line)
  const marks = connections.flatMap((connection) => [...connection.values()])
  const needless = marks.filter((got) => got === 0).length
  return drawWakeupGrid({
    title,
    description,
    rowName: 'kid',
    caption: `${marks.length} wakeups for ${connections.length} connections, ${needless} for nothing`,
    axisTitle: 'connections, one after another',
    className: colorClass(line.strategy),
    kids: line.kids,
    connections,
  })
}

/** A grid with one row per process and one column per connection. */
interface WakeupGrid {
  readonly title: string
  readonly description: string
  /** Stands above the numbers of the rows. */
  readonly rowName: string
  readonly caption: string
  readonly axisTitle: string
  /** The CSS class for the color of the marks. */
  readonly className: string
  readonly kids: number
  readonly connections: readonly Wakeups[]
}

/** Draws a mark for each process that woke. */
export function drawWakeupGrid(grid: WakeupGrid): Plot {
  const { title, description, rowName, caption, axisTitle, className, kids } = grid
  const connections = grid.connections.slice(0, maxConnectionsShown)
  if (connections.length === 0) return emptyPlot(title, description)
  const rowHeight = kids <= 16 ? 13 : kids <= 32 ? 9 : 6
  const columnWidth = (plotRight - plotLeft) / Math.max(20, connections.length)
  const radius = Math.min(rowHeight, columnWidth) / 2 - 0.9
  const bottom = plotTop + kids * rowHeight
  const kidRowY = (kid: number) => plotTop + (kid + 0.5) * rowHeight
  const rows = Array.from({ length: kids }, (_, kid) => {
    const rule = renderRule('grid', plotLeft, plotRight, kidRowY(kid))
    const isLabeled = kid === 0 || (kid + 1) % (kids <= 8 ? 1 : 8) === 0
    return isLabeled
      ? rule +
          renderLabel(plotLeft - 6, kidRowY(kid) + 4, `${kid + 1}`, { class: 'soft end small' })
      : rule
  })
  const marks = connections.flatMap((connection, i) =>
    [...connection].map(([kid, accepted]) => {
      const cx = plotLeft + (i + 0.5) * columnWidth
      return renderElement('circle', {
        class: accepted === 1 ? 'dot' : 'hollow',
        cx,
        cy: kidRowY(kid),
        r: radius,
      })
    }),
  )
  return {
    title,
    description,
    width: plotWidth,
    height: bottom + 26,
    body: [
      renderLabel(plotRight, plotTop - 10, caption, { class: 'soft end small' }),
      renderLabel(10, plotTop - 10, rowName, { class: 'soft small' }),
      ...rows,
      renderLabel((plotLeft + plotRight) / 2, bottom + 16, axisTitle, {
        class: 'soft middle small',
      }),
      renderElement('g', { class: className }, ...marks),
    ].join(''),
  }
}

/**
 * Renders the timeline as text, with one numbered line per kid and one character per connection.
 */
export function timelineText(line: TimelineLine): string[] {
  const connections = wakeupsByConnection(line)
  return Array.from({ length: line.kids }, (_, kid) => {
    const marks = connections.map((connection) => {
      const gotConnection = connection.get(kid)
      return gotConnection === undefined ? ' ' : gotConnection === 1 ? filledMark : hollowMark
    })
    return `${`${kid + 1}`.padStart(2)} ${marks.join('')}`.trimEnd()
  })
}
