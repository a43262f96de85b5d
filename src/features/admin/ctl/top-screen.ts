/** Renders the screen of `preforkd top` as lines of text. Pure. */

import type { RequestRecord, RequestRecords } from '../../scoreboard/parent/request-records.js'
import type { KidReport, ServerReport } from '../report/report.js'
import type { Sample } from '../report/samples.js'
import { type EventReport, eventText, kidColumns } from './ctl-reports.js'
import { age, table, time } from './ctl-tables.js'
import { headOf, looks } from './top-head.js'
import { lineOf, type Part, type Screen, wrapped } from './top-style.js'
import { keys, sorted, type View } from './top-view.js'

/** The server data that the screen shows. */
export interface Scene {
  readonly report: ServerReport
  readonly samples: readonly Sample[]
  readonly events: readonly EventReport[]
}

const mostEvents = 6
/** How many failed or slow requests are shown, and for how long. */
const mostRequests = 4
const recently = 600_000
/** The columns to drop on a narrow terminal, in order. */
const dispensable = [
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
]

/** Renders at most `rows` lines, none wider than `columns`. */
export function draw(scene: Scene, view: View, screen: Screen): string[] {
  const { columns, rows } = screen
  const line = (...parts: Part[]) => lineOf(parts, screen)
  const head = headOf(scene.report, scene.samples, columns, view).map((parts) => line(...parts))
  const foot = line(footOf(view))
  if (view.showsHelp) {
    const help = keys.map(([key, meaning]) => line(`  ${key.padEnd(10)}${meaning}`))
    const signs = Object.entries(looks).map(([state, { sign }]) => `${sign} ${state}`)
    help.push('', ...wrapped(['  kids:', ...signs], columns).map((parts) => line(...parts)))
    // The help has priority, so the header is truncated to make room for it.
    const above = head.slice(0, Math.max(1, rows - help.length - 2))
    return [...above, '', ...help, foot].slice(0, rows)
  }
  const room = Math.max(0, rows - head.length - 2)
  const requests = requestParts(scene.report)
  const below = [
    ...requests.slice(0, Math.min(mostRequests, Math.floor(room / 4))),
    ...eventParts(scene.events, Math.min(mostEvents, Math.floor(room / 3))),
  ].map((part) => line(part))
  const kids = kidLines(scene.report, view, screen, room - below.length)
  const blank = new Array<string>(Math.max(0, room - below.length - kids.length)).fill('')
  return [...head, '', ...kids, ...blank, ...below].slice(0, rows - 1).concat(foot)
}

/** Recently failed requests, followed by the slowest. */
function requestParts({ requests, now }: ServerReport): Part[] {
  const { failed = [], slow = [] }: Partial<RequestRecords> = requests ?? {}
  const isRecent = ({ until }: RequestRecord) => now - until < recently
  return [
    ...failed.filter(isRecent).map(({ status, path, count, since }) => ({
      text: `${status} ${path}, ${count} in ${age(now - since)}`,
      style: 'late' as const,
    })),
    ...slow
      .filter(isRecent)
      .map(({ path, lasted, at }) => `${time(lasted)} ${path}, ${age(now - at)} ago`),
  ]
}

/** The newest `maxCount` events. */
function eventParts(events: readonly EventReport[], most: number): Part[] {
  return events.slice(Math.max(0, events.length - most)).map((event) => ({
    text: eventText(event),
    style: harms.includes(event.kind) ? 'late' : 'dim',
  }))
}

/** Event kinds that indicate a problem. */
const harms: readonly string[] = ['lost', 'kill', 'reloadFailed', 'shed']

/**
 * The table of kids. If not all rows fit, one symbol per kid is drawn above it, and the table
 * scrolls to the selected kid.
 */
function kidLines(report: ServerReport, view: View, screen: Screen, room: number): string[] {
  const kids = sorted(report.kids, view)
  const signs = kids.length < room ? [] : signLines(kids, screen).slice(0, Math.floor(room / 2))
  const [head, ...rows] = tableOf(kids, report.now, screen.columns)
  const space = Math.max(0, room - signs.length - 1)
  const chosen = kids.findIndex(({ number }) => number === view.chosen)
  const first = Math.max(0, chosen - space + 1)
  const lines = rows.slice(first, first + space).map((text, at) => {
    const kid = kids[first + at]
    if (kid === undefined) return ''
    if (kid.number !== view.chosen) return lineOf(withState(text, kid, head ?? ''), screen)
    // Without colour, `>` marks the selected kid.
    const marked = screen.colour ? text.padEnd(screen.columns) : `>${text.slice(1)}`
    return lineOf([{ text: marked, style: 'chosen' }], screen)
  })
  return [...signs, lineOf([{ text: head ?? '', style: 'bold' }], screen), ...lines].slice(
    0,
    Math.max(0, room),
  )
}

function signLines(kids: readonly KidReport[], screen: Screen): string[] {
  const signs = kids.map(({ state }) => ({ text: looks[state].sign, style: looks[state].style }))
  return wrapped(signs, screen.columns, '').map((parts) => lineOf(parts, screen))
}

/** Formats the table, dropping columns until it fits the terminal. */
function tableOf(kids: readonly KidReport[], now: number, columns: number): string[] {
  let shown = kidColumns(now)
  if (kids.some((kid) => kid.requests !== undefined)) {
    const text = (kid: KidReport) => `${Math.round(kid.requests?.perSecond ?? 0)}`
    shown.splice(6, 0, { title: 'req/s', right: true, text })
  }
  if (kids.every((kid) => kid.eventLoop === undefined)) {
    shown = shown.filter(({ title }) => title !== 'elu' && title !== 'delay')
  }
  const lines = () => table(shown, kids).trimEnd().split('\n')
  // Only the label may be truncated, and it keeps a minimum width.
  const leastOfLabel = kids.some(({ label }) => label !== '') ? 14 : 5
  const isTooWide = () => (lines()[0]?.length ?? 0) - 5 + leastOfLabel >= columns
  for (const title of dispensable) {
    if (isTooWide()) shown = shown.filter((column) => column.title !== title)
  }
  return lines().map((text) => ` ${text}`)
}

/** Colours the state in a table row, locating it by the column's header. */
function withState(text: string, { state }: KidReport, head: string): Part[] {
  const at = head.indexOf(' state') + 1
  // The text may be "hangs" instead of the state's name, so search for its end.
  const end = at + text.slice(at).search(/ |$/)
  return [
    text.slice(0, at),
    { text: text.slice(at, end), style: looks[state].style },
    text.slice(end),
  ]
}

function footOf({ question, message, isPaused, showsHelp, sort }: View): string {
  if (question !== undefined) {
    return `${question.text}?${question.mayBeAnswered ? ' y or n' : ''}`
  }
  if (message !== '') return message
  if (showsHelp) return 'Escape closes this help'
  if (isPaused) return 'space resume  q quit  h help'
  return `q quit  h help  s sort (${sort})  c recycle  k kill  r reload  + - kids`
}
