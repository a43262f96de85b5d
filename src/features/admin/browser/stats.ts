/** The figures at the top of the page. */

import { formatBytes, formatDuration, formatPercent, pluralize } from '../../../common/format.js'
import { countWaitingClients, sumOverProcesses } from '../report/figures.js'
import { isKidUp } from '../report/health.js'
import {
  type Counter,
  findingsAbout,
  hasSlotLimit,
  recentIncrease,
  type Status,
  samples,
  sum,
} from './data.js'
import { $, type Cell, el, formatNumber, pairChildren, setTexts } from './dom.js'

type Stat = readonly [
  title: string,
  value: Cell,
  unit: string,
  note: string,
  severity?: string | undefined,
]

const splitUnit = (text: string) => text.split(' ') as [value: string, unit: string]

export function renderStats(status: Status): void {
  const [main, others] = buildStats(status)
  renderStatList('first', main)
  renderStatList('figures', others)
}

function renderStatList(id: string, stats: readonly Stat[]): void {
  const box = () =>
    el('div', {}, el('dt'), el('dd', {}, el('b'), el('small')), el('dd', { class: 'note' }))
  for (const [item, stat] of pairChildren($(id), stats, box)) {
    const [title, value, unit, note, kind = ''] = stat
    item.className = kind
    setTexts(item.querySelectorAll('dt, b, small, .note'), [title, value, unit, note])
  }
}

function buildStats(status: Status): [main: Stat[], others: Stat[]] {
  const { counters, kids, rates } = status
  const peakNote = (name: 'waiting' | 'held', current: number) =>
    `10 min peak: ${formatNumber(Math.max(current, ...samples.map((each) => each[name])))}`
  const activeKids = kids.filter(isKidUp)
  const usedSlots = sum(activeKids.map(({ held }) => held))
  const lossStat = (title: string, name: Counter, unit = ''): Stat => [
    title,
    formatNumber(recentIncrease(status, name)),
    unit,
    counters[name] > 0 ? `${formatNumber(counters[name])} since startup` : 'none since startup',
    recentIncrease(status, name) > 0 ? 'warn' : '',
  ]
  const accepted: Stat = [
    'Connections',
    formatNumber(rates[10].accepted),
    'per second',
    `${formatNumber(counters.accepted)} in total`,
  ]
  const waiting: Stat = [
    'Waiting',
    formatNumber(countWaitingClients(status)),
    '',
    peakNote('waiting', countWaitingClients(status)),
    status.overloadToldSince > 0 && status.overloadedSince > 0 ? 'bad' : '',
  ]
  const [slotsTitle, slotsUnit] = activeKids.some(hasSlotLimit)
    ? ['Slots in use', `of ${formatNumber(sum(activeKids.map((kid) => kid.slots)))}`]
    : ['Being served', 'now']
  const slots: Stat = [
    slotsTitle,
    formatNumber(usedSlots),
    slotsUnit,
    `in ${pluralize(activeKids.length, 'kid')}`,
  ]
  const idle = sum(kids.map(({ parked }) => parked))
  const held: Stat = [
    'Open connections',
    formatNumber(counters.held),
    idle > 0 ? `(${formatNumber(idle)} idle)` : '',
    peakNote('held', counters.held),
  ]
  const [lost, shed] = [lossStat('Lost in 10 min', 'lost'), lossStat('Shed in 10 min', 'shed')]
  const { memory, cores, missed = 0, loadAverage } = status.machine ?? {}
  const used: Stat = [
    'Memory',
    ...splitUnit(formatBytes(sumOverProcesses(status, 'rss'))),
    memory
      ? `${formatBytes(memory.limit - memory.used, 'short')} of ${formatBytes(memory.limit, 'short')} free`
      : 'parent and kids',
    findingsAbout(status, 'memory')[0]?.kind,
  ]
  const inUse = sumOverProcesses(status, 'load').toFixed(1)
  const load: Stat = [
    'CPU',
    inUse,
    cores ? `of ${pluralize(cores, 'core')}` : 'cores',
    cores
      ? `${missed >= 0.1 ? `short by ${formatNumber(missed)}, ` : ''}load ${loadAverage}`
      : 'by parent and kids',
    findingsAbout(status, 'processors')[0]?.kind,
  ]
  const { requests } = status
  if (!requests)
    return [
      [accepted, waiting, slots, lost],
      [held, shed, used, load],
    ]
  const time = (title: string, value: number | null | undefined, note: string): Stat =>
    value == null
      ? [title, '\u2013', '', 'no recent requests']
      : [title, ...splitUnit(formatDuration(value)), note]
  const { total, perSecond: rate, p50, p99, shareOf5xx: failed, errors5xx } = requests
  return [
    [
      ['Requests per second', formatNumber(rate), '', `${formatNumber(total)} in total`],
      time('Response time, p50', p50, 'half are faster'),
      time('Response time, p99', p99, '1 in 100 is slower'),
      [
        'Errors (5xx)',
        formatPercent(failed, 2).slice(0, -1),
        '%',
        `in the last 10 s; ${formatNumber(errors5xx)} in total`,
        failed >= 0.05 ? 'bad' : failed >= 0.01 ? 'warn' : '',
      ],
    ],
    [
      accepted,
      waiting,
      slots,
      held,
      lost,
      shed,
      lossStat('Abandoned', 'gaveUp', 'in 10 min'),
      used,
      load,
    ],
  ]
}
