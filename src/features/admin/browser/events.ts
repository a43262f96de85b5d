/**
 * The page's events. Routine starts and exits of kids are frequent, so they have their own list.
 */

import { formatTimestamp, pluralize } from '../../../common/format.js'
import type { PreforkerEvents } from '../../../parent/reporting/events.js'
import { describeKillReason } from '../report/kill-text.js'
import { formatReloadCause } from '../report/status-lines.js'
import type { UpgradeReport } from '../report/upgrade-report.js'
import { hourMs } from './data.js'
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
  | 'upgrade'
  | 'stop'

type EventPayloads = PreforkerEvents & { upgrade: [UpgradeReport] }

/** The fields of an event in the stream that do not depend on its formatter. */
interface StreamEvent {
  readonly id: number
  readonly kind: EventKind
  readonly at: number
  readonly kid?: number
  readonly on?: boolean
  readonly isRollback?: boolean
  readonly isAfterUpgrade?: boolean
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
  readonly isShedding: boolean
}

export type Overload = [start: number, end?: number]
let overloads: Overload[] = []

/** The overloads of the last 24 hours. Forgets older ones. */
export function recentOverloads(now: number): readonly Overload[] {
  overloads = overloads.filter(([, to = now]) => to > now - 24 * hourMs)
  return overloads
}

/** Kids that the parent has killed, until they have exited. */
const killed = new Set<number>()

/** The total of the latest run of `shed` events. */
let shedding = { count: 0, since: 0 }

const upgradeEventTexts: Readonly<Record<UpgradeReport['state'], string>> = {
  running: 'An upgrade began',
  failed: 'An upgrade failed',
  handedOver: 'Upgraded: a new parent has taken over',
  completed: 'Upgraded: this parent has taken over',
}

/** Describes each kind of event. The text follows the kid's number, if the event has one. */
const eventFormatters: {
  [Kind in EventKind]: (event: EventPayloads[Kind][number] & StreamEvent) => EventText
} = {
  ready: () => ({ text: 'The server is ready' }),
  spawn: () => ({ text: 'started', isRoutine: true }),
  idle: () => ({ text: 'came up', isRoutine: true }),
  kill: (e) => {
    killed.add(e.kid)
    return {
      text: `was killed ${describeKillReason(e.reason)}${e.detail ? ` (${e.detail})` : ''}`,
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
    text: `died with ${pluralize(e.lost, 'connection')}${e.idle ? `, ${e.idle} of them idle` : ''}${e.unanswered ? `, and maybe ${e.unanswered} more` : ''}${e.label ? `: ${e.label}` : ''}`,
    kind: 'bad',
  }),
  shed: (e) => {
    // Shedding sends an event each second, which would push all others out of the list.
    if (eventRows.events[0]?.isShedding) eventRows.events.shift()
    else shedding = { count: 0, since: e.at }
    shedding.count += e.count
    const since = shedding.since === e.at ? '' : ` since ${formatTimestamp(shedding.since)}`
    return { text: `${pluralize(shedding.count, 'connection')} shed${since}`, kind: 'warn' }
  },
  reload: ({ generation, isRollback, isAfterUpgrade }) => {
    if (isAfterUpgrade) return { text: 'The old parent has started its kids again' }
    if (isRollback)
      return { text: `Rolled back: generation ${generation} runs the earlier release` }
    return { text: `Reloaded: generation ${generation} is serving` }
  },
  reloadFailed: ({ reason, isCanceled, isAfterUpgrade }) => {
    const subject = isAfterUpgrade ? "The restart of the old parent's kids" : 'A reload'
    return {
      text: `${subject} ${isCanceled ? 'was canceled' : 'failed'}${formatReloadCause(reason)}`,
      kind: isCanceled ? '' : 'bad',
    }
  },
  upgrade: ({ state, reason }) => ({
    text: `${upgradeEventTexts[state]}${reason ? `: ${reason}` : ''}`,
    kind: state === 'failed' ? 'bad' : '',
  }),
  stop: () => ({ text: 'The server has stopped' }),
}

const maxRows = 200

/** Newest first. */
const eventRows: Record<'events' | 'lifecycle', EventRow[]> = { events: [], lifecycle: [] }

function onEvent(message: MessageEvent<string>): void {
  const event: StreamEvent = JSON.parse(message.data)
  const { text, kind = '', isRoutine = false } = eventFormatters[event.kind](event as never)
  const list = isRoutine ? 'lifecycle' : 'events'
  const row = {
    at: event.at,
    text: event.kid === undefined ? text : `Kid ${event.kid} ${text}`,
    kind,
    isShedding: event.kind === 'shed',
  }
  // An overload is reported only once it has lasted, but with the time at which it began.
  eventRows[list] = [row, ...eventRows[list]].sort((a, b) => b.at - a.at).slice(0, maxRows)
  if (event.kind === 'overload') {
    const last = overloads.at(-1)
    if (event.on) overloads.push([event.at])
    else if (last !== undefined) last[1] = event.at
  }
}

export function renderEvents(): void {
  for (const [id, rows] of Object.entries(eventRows)) {
    if (isCollapsed(id)) continue
    for (const [item, row] of pairChildren($(id), rows, () =>
      el('li', {}, el('time'), el('i'), el('span')),
    )) {
      item.className = row.kind || 'usual'
      const icon = { bad: '\u2715', warn: '!' }[row.kind]
      setTexts(item.children, [formatTimestamp(row.at, Date.now()), icon, row.text])
    }
  }
}

let subscription: { readonly source: EventSource; readonly startedAt: number } | undefined

/**
 * Follows the events of the parent that started at `startedAt`, and forgets those of any other.
 * Calls `onChange` after each event.
 */
export function followEvents(startedAt: number, onChange: () => void): void {
  // EventSource reconnects by itself, except after an HTTP error.
  const isClosed = subscription?.source.readyState === EventSource.CLOSED
  if (subscription?.startedAt === startedAt && !isClosed) return
  subscription?.source.close()
  eventRows.events = []
  eventRows.lifecycle = []
  overloads = []
  killed.clear()
  subscription = { source: new EventSource('events?after=0'), startedAt }
  for (const kind of Object.keys(eventFormatters))
    subscription.source.addEventListener(kind, (message) => {
      onEvent(message)
      onChange()
    })
}
