/** Renders the screen of `preforkd top` as lines of text. Pure. */

import { formatTable } from '../../common/columns.js'
import { formatDuration } from '../../common/format.js'
import { getShownState } from '../../features/admin/report/figures.js'
import type { KidReport } from '../../features/admin/report/report.js'
import type { StatusSample } from '../../features/admin/report/samples.js'
import type { RequestRecord, RequestRecords } from '../../parent/reporting/feature-stats.js'
import { type EventReport, formatEventLine, kidColumns } from './format-reports.js'
import type { StatusResponse } from './status-response.js'
import { headerLines, stateStyles } from './top-header.js'
import { renderLine, type TerminalScreen, type TextSpan, wrapSpans } from './top-style.js'
import { keyBindings, sortKids, type ViewState } from './top-view.js'

/** The server data that the screen shows. */
export interface ScreenData {
  readonly report: StatusResponse
  readonly samples: readonly StatusSample[]
  readonly events: readonly EventReport[]
}

const maxShownEvents = 6
/** How many failed or slow requests are shown, and for how long. */
const maxShownRequests = 4
const recentWindowMs = 600_000
/** The columns to drop on a narrow terminal, in order. */
const droppableColumns = [
  'parked',
  'gen',
  'pid',
  'served',
  'for',
  'cpu',
  'memory',
  'oldest',
  'delay',
  'elu',
  'req/s',
  'failed',
]

/** Renders at most `rows` lines, none wider than `columns`. */
export function renderScreen(data: ScreenData, view: ViewState, screen: TerminalScreen): string[] {
  const { columns, rows } = screen
  const line = (...parts: TextSpan[]) => renderLine(parts, screen)
  const header = headerLines(data.report, data.samples, columns, view).map((parts) =>
    line(...parts),
  )
  const footer = line(footerText(view))
  if (view.showsHelp) {
    const help = keyBindings.map(([key, meaning]) => line(`  ${key.padEnd(10)}${meaning}`))
    const signs = Object.entries(stateStyles).map(([state, { symbol }]) => `${symbol} ${state}`)
    help.push('', ...wrapSpans(['  kids:', ...signs], columns).map((parts) => line(...parts)))
    // The help has priority, so the header is truncated to make room for it.
    const linesAbove = header.slice(0, Math.max(1, rows - help.length - 2))
    return [...linesAbove, '', ...help, footer].slice(0, rows)
  }
  const freeRows = Math.max(0, rows - header.length - 2)
  const requests = requestSpans(data.report)
  const linesBelow = [
    ...requests.slice(0, Math.min(maxShownRequests, Math.floor(freeRows / 4))),
    ...eventSpans(data.events, Math.min(maxShownEvents, Math.floor(freeRows / 3))),
  ].map((part) => line(part))
  const kids = kidLines(data.report, view, screen, freeRows - linesBelow.length)
  const blankLines = new Array<string>(
    Math.max(0, freeRows - linesBelow.length - kids.length),
  ).fill('')
  return [...header, '', ...kids, ...blankLines, ...linesBelow].slice(0, rows - 1).concat(footer)
}

/** Recently failed requests, followed by the slowest. */
function requestSpans({ requests, now }: StatusResponse): TextSpan[] {
  const { failed = [], slow = [] }: Partial<RequestRecords> = requests ?? {}
  const isRecent = ({ until }: RequestRecord) => now - until < recentWindowMs
  return [
    ...failed.filter(isRecent).map(({ status, path, count, since }) => ({
      text: `${status} ${path}, ${count} in ${formatDuration(now - since, 'short')}`,
      style: 'late' as const,
    })),
    ...slow
      .filter(isRecent)
      .map(
        ({ path, lasted, at }) =>
          `${formatDuration(lasted)} ${path}, ${formatDuration(now - at, 'short')} ago`,
      ),
  ]
}

/** The newest `maxCount` events. */
function eventSpans(events: readonly EventReport[], maxCount: number): TextSpan[] {
  return events.slice(Math.max(0, events.length - maxCount)).map((event) => ({
    text: formatEventLine(event),
    style: problemEventKinds.includes(event.kind) || event.state === 'failed' ? 'late' : 'dim',
  }))
}

/** Event kinds that indicate a problem. */
const problemEventKinds: readonly string[] = ['lost', 'kill', 'reloadFailed', 'shed']

/**
 * The table of kids. If not all rows fit, one symbol per kid is drawn above it, and the table
 * scrolls to the selected kid.
 */
function kidLines(
  report: StatusResponse,
  view: ViewState,
  screen: TerminalScreen,
  freeRows: number,
): string[] {
  const kids = sortKids(report.kids, view)
  const signs =
    kids.length < freeRows ? [] : kidSymbolLines(kids, screen).slice(0, Math.floor(freeRows / 2))
  const [header, ...rows] = kidTableLines(kids, report.now, screen.columns)
  const kidRowCount = Math.max(0, freeRows - signs.length - 1)
  const selectedIndex = kids.findIndex(({ number }) => number === view.selectedKid)
  const firstIndex = Math.max(0, selectedIndex - kidRowCount + 1)
  const lines = rows.slice(firstIndex, firstIndex + kidRowCount).map((text, at) => {
    const kid = kids[firstIndex + at]
    if (kid === undefined) return ''
    if (kid.number !== view.selectedKid)
      return renderLine(colourState(text, kid, header ?? ''), screen)
    // Without colour, `>` marks the selected kid.
    const markedText = screen.hasColors ? text.padEnd(screen.columns) : `>${text.slice(1)}`
    return renderLine([{ text: markedText, style: 'chosen' }], screen)
  })
  return [...signs, renderLine([{ text: header ?? '', style: 'bold' }], screen), ...lines].slice(
    0,
    Math.max(0, freeRows),
  )
}

function kidSymbolLines(kids: readonly KidReport[], screen: TerminalScreen): string[] {
  const signs = kids.map(getShownState).map((state) => ({
    text: stateStyles[state]?.symbol ?? '?',
    style: stateStyles[state]?.style,
  }))
  return wrapSpans(signs, screen.columns, '').map((parts) => renderLine(parts, screen))
}

/** Formats the table, dropping columns until it fits the terminal. */
function kidTableLines(kids: readonly KidReport[], now: number, columns: number): string[] {
  let shownColumns = kidColumns(now, kids)
  if (kids.some((kid) => kid.requests !== undefined)) {
    const text = (kid: KidReport) => `${Math.round(kid.requests?.perSecond ?? 0)}`
    shownColumns.splice(6, 0, { title: 'req/s', isRightAligned: true, text })
  }
  if (kids.every((kid) => kid.eventLoop === undefined)) {
    shownColumns = shownColumns.filter(({ title }) => title !== 'elu' && title !== 'delay')
  }
  // On a narrow terminal, a column of zeros would displace a more useful one.
  if (!kids.some(({ failed }) => failed)) {
    shownColumns = shownColumns.filter(({ title }) => title !== 'failed')
  }
  const lines = () => formatTable(shownColumns, kids).trimEnd().split('\n')
  // Only the label may be truncated, and it keeps a minimum width.
  const minLabelWidth = kids.some(({ label }) => label !== '') ? 14 : 5
  const isTooWide = () => (lines()[0]?.length ?? 0) - 5 + minLabelWidth >= columns
  for (const title of droppableColumns) {
    if (isTooWide()) shownColumns = shownColumns.filter((column) => column.title !== title)
  }
  return lines().map((text) => ` ${text}`)
}

/** Colours the state in a table row, locating it by the column's header. */
function colourState(text: string, kid: KidReport, header: string): TextSpan[] {
  const stateOffset = header.indexOf(' state') + 1
  // The text may be "hangs" instead of the state's name, so search for its end.
  const end = stateOffset + text.slice(stateOffset).search(/ |$/)
  return [
    text.slice(0, stateOffset),
    { text: text.slice(stateOffset, end), style: stateStyles[getShownState(kid)]?.style },
    text.slice(end),
  ]
}

function footerText({
  pendingConfirmation,
  message,
  isPaused,
  showsHelp,
  sort,
}: ViewState): string {
  if (pendingConfirmation !== undefined) {
    return `${pendingConfirmation.text}?${pendingConfirmation.acceptsAnswer ? ' y or n' : ''}`
  }
  if (message !== '') return message
  if (showsHelp) return 'Escape closes this help'
  if (isPaused) return 'space resume  q quit  h help'
  return `q quit  h help  s sort (${sort})  c recycle  k kill  r reload  + - kids`
}
