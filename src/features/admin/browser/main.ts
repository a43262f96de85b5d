/** The status page's script, which the build inlines into page.html. It polls, and renders. */

import { formatDuration, formatTimestamp } from '../../../common/format.js'
import { collectAlerts, renderBanner } from './alerts.js'
import { renderCanary } from './canary.js'
import { isDayView, listenForChartInput, renderCharts } from './charts.js'
import { fetchReports, type Status } from './data.js'
import { $, type Column, formatNumber, renderTable, setText } from './dom.js'
import { renderEvents, subscribeToEvents } from './events.js'
import { listenForKidSelection, renderKids } from './kids.js'
import { renderRequests } from './requests.js'
import { renderStats } from './stats.js'

function renderStatus(status: Status): void {
  const alerts = collectAlerts(status)
  const text = status.health.title
  const kind = alerts.some((each) => each.kind === 'bad')
    ? 'bad'
    : alerts.length > 0 || status.health.kind !== 'good'
      ? 'warn'
      : ''
  renderBanner(kind, text, alerts)
  document.title = `${{ bad: '\u2715 ', warn: '! ', '': '' }[kind]}${status.name || 'preforkd'}: ${text.split(':')[0]?.toLowerCase()}`
  const parts = [
    status.name && `server ${status.name}`,
    status.url ?? 'address hidden without statusFull',
    status.url !== '' && `overload mode ${status.overloadMode}`,
    `up for ${formatDuration(status.now - status.startedAt, 'short')}`,
    `generation ${status.generation} for ${formatDuration(status.now - status.generationSince, 'short')}`,
    status.pid && `pid ${status.pid}`,
    status.version && `preforkd ${status.version}, Node.js ${status.node}`,
  ]
  setText($('about'), parts.filter(Boolean).join(' \u00B7 '))
  renderStats(status)
  renderKids(status)
  if (status.messages) {
    const { received, sent, waiting, dropped } = status.messages
    const formatTraffic = ({ messages, bytes }: typeof sent) =>
      `${formatNumber(messages)} (${formatNumber(bytes)} bytes)`
    setText(
      $('messages'),
      `Messages: ${formatTraffic(received)} from kids, ${formatTraffic(sent)} to kids, ${formatNumber(waiting)} bytes waiting, ${formatNumber(dropped)} lost`,
    )
  }
  const options = status.options ?? []
  const hasOrigin = options.some((each) => Boolean(each.origin))
  const columns: Column[] = [['Option', 't'], ['Value']]
  if (hasOrigin) columns.push(['From'])
  renderTable(
    'options',
    columns,
    options.map((each) => [each.name, each.value, each.origin].slice(0, columns.length)),
    'Options, labels and reasons are shown only if statusFull is on.',
  )
}

/** Timer for the next poll; undefined while a poll is running. */
let pollTimer: ReturnType<typeof setTimeout> | undefined
let isPollUrgent = false
let lastResponseAt = Date.now()

async function poll(): Promise<void> {
  pollTimer = undefined
  isPollUrgent = false
  try {
    if (!document.hidden) {
      const { status, connections } = await fetchReports(isDayView)
      renderStatus(status)
      renderCharts(status)
      renderTable(
        'held',
        [['Age', 't'], ['Kid', 'n'], ['Count', 'n'], ['Activity']],
        connections.map((each) => [
          formatDuration(status.now - each.since, 'short'),
          each.kid,
          each.count,
          each.label,
        ]),
        'No active connections. Idle keep-alive and detached connections are not listed.',
      )
      renderCanary(status)
      renderRequests(status)
      renderEvents()
      lastResponseAt = Date.now()
    }
  } catch {
    renderBanner('bad stale', 'No response', [
      {
        kind: 'bad',
        text: `The server has not responded since ${formatTimestamp(lastResponseAt)}. The data below is from that time.`,
      },
    ])
    document.title = '\u2715 No response'
  }
  pollTimer = setTimeout(poll, isPollUrgent ? 100 : 1000)
}

/** Polls early after an event, at most once per 100 ms. */
function pollSoon(): void {
  if (isPollUrgent) return
  isPollUrgent = true
  if (pollTimer === undefined) return
  clearTimeout(pollTimer)
  pollTimer = setTimeout(poll, 100)
}

document.addEventListener('visibilitychange', pollSoon)
for (const each of document.querySelectorAll('details')) each.addEventListener('toggle', pollSoon)
listenForKidSelection()
listenForChartInput(pollSoon)
void poll()
subscribeToEvents(pollSoon)
