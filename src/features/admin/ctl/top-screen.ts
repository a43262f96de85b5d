/** Draws the screen of `preforkd top` as lines of text. Pure. */

import type { RequestRecord, RequestRecords } from '../../scoreboard/parent/request-records.js'
import type { KidReport, ServerReport } from '../report/report.js'
import type { Sample } from '../report/samples.js'
import { type EventReport, eventText, kidColumns } from './ctl-reports.js'
import { age, table, time } from './ctl-tables.js'
import { headOf, looks } from './top-head.js'
import { lineOf, type Part, type Screen, wrapped } from './top-style.js'
import { keys, sorted, type View } from './top-view.js'

/** What is on the screen. */
export interface Scene {
  readonly report: ServerReport
  readonly samples: readonly Sample[]
  readonly events: readonly EventReport[]
}

/** How many events are shown at most. */
const mostEvents = 6
/** How many requests that failed or were slow, and for how many milliseconds. */
const mostRequests = 4
const recently = 600_000
/** Columns that a narrow terminal does without, the first one first. */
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

/** The lines of the screen: at most `rows`, none longer than `columns`. */
export function draw(scene: Scene, view: View, screen: Screen): string[] {
  const { columns, rows } = screen
  const line = (...parts: Part[]) => lineOf(parts, screen)
  const head = headOf(scene.report, scene.samples, columns, view).map((parts) => line(...parts))
  const foot = line(footOf(view))
  if (view.showsHelp) {
    const help = keys.map(([key, meaning]) => line(`  ${key.padEnd(10)}${meaning}`))
    const signs = Object.entries(looks).map(([state, { sign }]) => `${sign} ${state}`)
    help.push('', ...wrapped(['  kids:', ...signs], columns).map((parts) => line(...parts)))
    // The help was asked for. What has no room beside it waits.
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

/** The requests of the last minutes that failed, and then the slowest. */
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

/** The newest events, at most so many. */
function eventParts(events: readonly EventReport[], most: number): Part[] {
  return events.slice(Math.max(0, events.length - most)).map((event) => ({
    text: eventText(event),
    style: harms.includes(event.kind) ? 'late' : 'dim',
  }))
}

/** Kinds of events that say that something went wrong. */
const harms: readonly string[] = ['lost', 'kill', 'reloadFailed', 'shed']

/** The table of kids. If it has no room for all, each is a sign above it, and the table shows those around the chosen one. */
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
    // Without colours the chosen one is marked.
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

/** The lines of the table, as wide as the terminal allows. */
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
  // The label may be cut, but not to nothing; no other column may.
  const leastOfLabel = kids.some(({ label }) => label !== '') ? 14 : 5
  const isTooWide = () => (lines()[0]?.length ?? 0) - 5 + leastOfLabel >= columns
  for (const title of dispensable) {
    if (isTooWide()) shown = shown.filter((column) => column.title !== title)
  }
  return lines().map((text) => ` ${text}`)
}

/** Colours the state in a line of the table, which stands below its title. */
function withState(text: string, { state }: KidReport, head: string): Part[] {
  const at = head.indexOf(' state') + 1
  // A kid that hangs says so instead.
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
