/**
 * The page's events. Routine starts and exits of kids are frequent, so they have their own list.
 */

import { formatTimestamp, pluralize } from '../../../common/format.js'
import type { PreforkerEvents } from '../../../parent/reporting/events.js'
import { hourMs, minuteMs, recentMs } from './data.js'
import { $, el, isCollapsed, pairChildren, setTexts } from './dom.js'

type EventKind =
  | 'ready'
  | 'spawn'
  | 'idle'
  | 'kill'
  | 'gone'
  | 'overload'
  | 'lost'
  | 'shed'
  | 'reload'
  | 'reloadFailed'
  | 'stop'

/** The fields of an event in the stream that do not depend on its formatter. */
interface StreamEvent {
  readonly id: number
  readonly kind: EventKind
  readonly at: number
  readonly kid?: number
  readonly on?: boolean
}

interface EventText {
  readonly text: string
  readonly kind?: string
  readonly isRoutine?: boolean
}

interface EventRow {
  readonly at: number
  readonly text: string
  readonly kind: string
  readonly kid: number | undefined
  readonly times: number
}

export type Overload = [start: number, end?: number]
let overloads: Overload[] = []
let killTimes: number[] = []

/** The overloads of the last 24 hours. Forgets older ones. */
export function recentOverloads(now: number): readonly Overload[] {
  overloads = overloads.filter(([, to = now]) => to > now - 24 * hourMs)
  return overloads
}

/** When kids were killed during the last 10 minutes. Forgets older kills. */
export function recentKillTimes(now: number): readonly number[] {
  killTimes = killTimes.filter((at) => at > now - recentMs)
  return killTimes
}

export const failureCause = (reason: string) => reason.replace(/^reload failed: /, '')

/** Kids that the parent has killed, until they have exited. */
const killed = new Set<number>()

/** Describes each kind of event. The text follows the kid's number, if the event has one. */
const eventFormatters: {
  [Kind in EventKind]: (event: PreforkerEvents[Kind][number]) => EventText
} = {
  ready: () => ({ text: 'The server is ready' }),
  spawn: () => ({ text: 'started', isRoutine: true }),
  idle: () => ({ text: 'came up', isRoutine: true }),
  kill: (e) => {
    killed.add(e.kid)
    return {
      text: `was killed: ${e.reason}${e.detail ? ` (${e.detail})` : ''}`,
      kind: e.reason === 'asked' ? '' : 'bad',
    }
  },
  gone: (e) => {
    // The kill event has already explained this signal.
    const wasKilled = killed.delete(e.kid)
    const isRoutine = !e.code && (!e.signal || wasKilled)
    return {
      text: `exited${e.signal ? ` on ${e.signal}` : e.code ? ` with code ${e.code}` : ''}`,
      isRoutine,
      kind: isRoutine ? '' : 'bad',
    }
  },
  overload: (e) => (e.on ? { text: 'Overload began', kind: 'bad' } : { text: 'Overload ended' }),
  lost: (e) => ({
    text: `died with ${pluralize(e.lost, 'connection')}${e.idle ? `, ${e.idle} of them idle` : ''}${e.label ? `: ${e.label}` : ''}`,
    kind: 'bad',
  }),
  shed: (e) => ({ text: `${pluralize(e.count, 'connection')} shed`, kind: 'warn' }),
  reload: (e) => ({ text: `Generation ${e.generation} is serving` }),
  reloadFailed: (e) => ({
    text: `A reload failed${e.reason ? `: ${failureCause(e.reason)}` : ''}`,
    kind: 'bad',
  }),
  stop: () => ({ text: 'The server has stopped' }),
}

const eventRows: Record<'events' | 'lifecycle', EventRow[]> = { events: [], lifecycle: [] }
let lastId = 0

function onEvent(message: MessageEvent<string>): void {
  const event: StreamEvent = JSON.parse(message.data)
  if (event.id <= lastId) return
  lastId = event.id
  const { text, kind = '', isRoutine = false } = eventFormatters[event.kind](event as never)
  const list = isRoutine ? 'lifecycle' : 'events'
  // Identical events within a minute are merged into one line.
  const same = eventRows[list]
    .slice(0, 8)
    .find((row) => row.text === text && event.at - row.at < minuteMs)
  const row = { at: event.at, text, kind, kid: event.kid, times: (same?.times ?? 0) + 1 }
  eventRows[list] = [row, ...eventRows[list].filter((each) => each !== same)].slice(0, 200)
  if (kind === 'bad' && event.kind === 'kill') killTimes.push(event.at)
  if (event.kind === 'overload') {
    const last = overloads.at(-1)
    if (event.on) overloads.push([event.at])
    else if (last !== undefined) last[1] = event.at
  }
}

function formatEventRow({ text, kid, times }: EventRow): string {
  if (kid === undefined) return times === 1 ? text : `${text}, ${times} times`
  return times === 1
    ? `Kid ${kid} ${text}`
    : `${times} kids ${text.replace(/^was /, 'were ')}. The last was kid ${kid}`
}

export function renderEvents(): void {
  for (const [id, rows] of Object.entries(eventRows)) {
    if (isCollapsed(id)) continue
    for (const [item, row] of pairChildren($(id), rows, () =>
      el('li', {}, el('time'), el('i'), el('span')),
    )) {
      item.className = row.kind || 'usual'
      const icon = { bad: '\u2715', warn: '!' }[row.kind]
      setTexts(item.children, [formatTimestamp(row.at, Date.now()), icon, formatEventRow(row)])
    }
  }
}

/** Calls `onChange` after each event. */
export function subscribeToEvents(onChange: () => void): void {
  const source = new EventSource(`events?after=${lastId}`)
  for (const kind of Object.keys(eventFormatters))
    source.addEventListener(kind, (message) => {
      onEvent(message)
      onChange()
    })
  // EventSource reconnects by itself, except after an HTTP error.
  source.onerror = () => {
    if (source.readyState === EventSource.CLOSED)
      setTimeout(() => subscribeToEvents(onChange), 2000)
  }
}
