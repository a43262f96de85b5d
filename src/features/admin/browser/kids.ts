/** The page's section on kids. */

import { formatBytes, formatDuration, formatPercent, pluralize } from '../../../common/format.js'
import { isKidFailing } from '../report/failing-kids.js'
import { countServed } from '../report/figures.js'
import type { ShownKid } from '../report/redact.js'
import { describePoolSize } from '../report/status-lines.js'
import { hasSlotLimit, type Status } from './data.js'
import {
  $,
  el,
  formatNumber,
  pairChildren,
  renderTable,
  setAttribute,
  setText,
  setTexts,
} from './dom.js'

/** The state to display. `ordered` and `late` usually last milliseconds, so they count as busy. */
function displayState(kid: ShownKid): keyof typeof stateLabels {
  const { state, held, blockedSince } = kid
  if (state === 'pending' || state === 'leaving' || state === 'killed') return state
  if (blockedSince) return 'blocked'
  if (isKidFailing(kid)) return 'failing'
  return state !== 'idle' ? 'busy' : held > 0 ? 'part' : 'idle'
}

const stateLabels = {
  blocked: 'blocked',
  failing: 'failing',
  killed: 'killed',
  busy: 'busy',
  part: 'serving',
  idle: 'idle',
  pending: 'starting',
  leaving: 'leaving',
}

const formatHeld = (kid: ShownKid) =>
  hasSlotLimit(kid) ? `${kid.held}/${kid.slots}` : `${kid.held}`

const stateLabel = (kid: ShownKid) => stateLabels[displayState(kid)]

/** Returns [utilization, delay]. Only preforkd's own kids report them. */
const eventLoopParts = ({ eventLoop }: ShownKid) =>
  eventLoop
    ? [formatPercent(eventLoop.utilization), formatDuration(eventLoop.delay).replace(' ', '\u00A0')]
    : ['', '']

const describeEventLoop = (kid: ShownKid) =>
  kid.eventLoop ? `event loop ${eventLoopParts(kid).join(', delay ')}` : ''

const formatKidRate = ({ requests }: ShownKid) =>
  requests && `${formatNumber(requests.perSecond)} requests/s`

const describeKid = (kid: ShownKid) =>
  [
    formatKidRate(kid),
    kid.slots > 1 &&
      (hasSlotLimit(kid) ? `${kid.held} of ${kid.slots} slots` : `${kid.held} in progress`),
    kid.rss > 0 && formatBytes(kid.rss),
    `${formatPercent(kid.load)} CPU`,
    `${pluralize(countServed(kid), kid.requests ? 'request' : 'connection')} done`,
    kid.failed && `${formatNumber(kid.failed)}\u00A0failed`,
  ]
    .filter(Boolean)
    .join(', ')

/** Kid numbers for the detail line. The hovered kid takes precedence over the selected one. */
let selectedKid: number | undefined
let hoveredKid: number | undefined
let kids: ShownKid[] = []

/** Up to this many kids get a detailed card. */
const maxDetailedKids = 8

export function renderKids(status: Status): void {
  // A replacement takes the position of the kid that it replaces; draining kids move to the end.
  const newest = new Map(status.kids.map((kid) => [kid.index, kid]))
  const isNewest = (kid: ShownKid) => newest.get(kid.index) === kid
  kids = [...status.kids].sort(
    (one, other) => Number(isNewest(other)) - Number(isNewest(one)) || one.index - other.index,
  )
  renderStateCounts()
  renderTiles(status)
  renderKidDetails(status.now)
  setText($('pool'), describePoolSize(status))
  renderKidTable(status)
}

function renderStateCounts(): void {
  const groups = Object.entries(stateLabels)
    .map(
      ([state, label]) =>
        [state, label, kids.filter((kid) => displayState(kid) === state).length] as const,
    )
    .filter(([, , total]) => total > 0)
  for (const [item, [state, label, total]] of pairChildren($('states'), groups, () =>
    el('li', {}, el('i'), el('span')),
  )) {
    setAttribute(item.firstChild as Element, 'class', `square ${state}`)
    setText(item.lastChild, `${total} ${label}`)
  }
}

function renderTiles(status: Status): void {
  const layout = kids.length <= maxDetailedKids ? 'few' : kids.length <= 80 ? 'some' : 'many'
  setAttribute($('kids'), 'class', `kids ${layout}`)
  const hasLabels = kids.some(({ label }) => label)
  const tile = () =>
    el(
      'div',
      { role: 'option' },
      ...['number', 'state', 'doing', 'facts', 'facts'].map((part) => el('span', { class: part })),
    )
  for (const [item, kid] of pairChildren($('kids'), kids, tile)) {
    const isFull = kid.state !== 'idle' && kid.state !== 'pending'
    const part = `${(100 * (isFull ? Math.max(1, kid.held) : kid.held)) / (kid.slots || 1)}%`
    setAttribute(item, 'id', `kid-${kid.number}`)
    setAttribute(item, 'class', `${layout === 'many' ? 'square' : 'tile'} ${displayState(kid)}`)
    if (item.style.getPropertyValue('--part') !== part) item.style.setProperty('--part', part)
    setAttribute(item, 'aria-label', `Kid ${kid.number}, ${stateLabel(kid)}`)
    const isCanary = status.canary?.durationMs && kid.generation === status.canary.new.generation
    const texts = [
      layout === 'few' ? `Kid ${kid.number}` : kid.number,
      isCanary ? `canary, ${stateLabel(kid)}` : stateLabel(kid),
      ...(layout === 'few'
        ? [kid.label || (hasLabels ? '\u00A0' : ''), describeKid(kid), describeEventLoop(kid)]
        : []),
    ]
    setTexts(item.children, texts)
  }
}

function renderKidTable(status: Status): void {
  renderTable(
    'kid-rows',
    [
      ['Kid', 'n'],
      ['State', 't'],
      ['For', 't'],
      ['ELU', 'n'],
      ['Delay', 'n'],
      [kids.every(hasSlotLimit) ? 'Slots' : 'Held', 'n'],
      ['Parked', 'n'],
      ['Served', 'n'],
      ['Failed', 'n'],
      ['Memory', 'n'],
      ['CPU', 'n'],
      ['Activity'],
    ],
    kids.map((kid) => [
      kid.number,
      stateLabel(kid),
      formatDuration(status.now - kid.since, 'short'),
      ...eventLoopParts(kid),
      formatHeld(kid),
      kid.parked,
      countServed(kid),
      kid.failed ?? '',
      kid.rss ? formatBytes(kid.rss) : '',
      formatPercent(kid.load),
      kid.label,
    ]),
    'There are no kids.',
  )
}

function renderKidDetails(now = Date.now()): void {
  const kid = kids.find(({ number }) => number === (hoveredKid ?? selectedKid))
  for (const item of $('kids').children)
    setAttribute(item, 'aria-selected', item.id === `kid-${kid?.number}`)
  if (kid) $('kids').setAttribute('aria-activedescendant', `kid-${kid.number}`)
  const hint =
    kids.length === 0
      ? 'There are no kids.'
      : kids.length > maxDetailedKids
        ? 'Hover over a kid, or select one with the arrow keys.'
        : ''
  setText(
    $('kid'),
    kid
      ? `Kid ${kid.number}: ${stateLabel(kid)} for ${formatDuration(now - kid.since, 'short')}, ${[describeKid(kid), describeEventLoop(kid)].filter(Boolean).join(', ')}${kid.label ? `. ${kid.label}` : ''}`
      : hint,
  )
  $('kid').hidden = !kid && hint === ''
}

const kidFromEvent = ({ target }: Event) =>
  Number((target as Element).closest('#kids > *')?.id.slice(4)) || undefined

/** Lets the user select a kid with the pointer or the keyboard. */
export function listenForKidSelection(): void {
  for (const kind of ['pointerover', 'pointerleave']) {
    $('kids').addEventListener(kind, (event) => {
      hoveredKid = kind === 'pointerover' ? kidFromEvent(event) : undefined
      renderKidDetails()
    })
  }
  $('kids').addEventListener('click', (event) => {
    selectedKid = kidFromEvent(event)
    renderKidDetails()
  })
  $('kids').addEventListener('keydown', (event) => {
    const rows = getComputedStyle($('kids')).gridTemplateColumns.split(' ').length
    const at = kids.findIndex(({ number }) => number === selectedKid)
    const to = {
      ArrowLeft: at - 1,
      ArrowRight: at + 1,
      ArrowUp: at - rows,
      ArrowDown: at < 0 ? 0 : at + rows,
      Home: 0,
      End: kids.length - 1,
    }[event.key]
    if (event.key === 'Escape') selectedKid = undefined
    else if (to === undefined) return
    else selectedKid = kids[Math.min(kids.length - 1, Math.max(0, to))]?.number
    event.preventDefault()
    renderKidDetails()
  })
}
