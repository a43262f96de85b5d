/** The status page's script, which the build inlines into page.html. It polls, and renders. */

import { formatDuration, formatTimestamp } from '../../../common/format.js'
import { describeStatus } from '../report/status-lines.js'
import { renderBanner } from './banner.js'
import { renderCanary } from './canary.js'
import { isDayView, listenForChartInput, renderCharts } from './charts.js'
import { fetchReports, fetchStatus, type Status } from './data.js'
import { $, type Column, renderLines, renderTable, setText } from './dom.js'
import { followEvents, renderEvents } from './events.js'
import { listenForKidSelection, renderKids } from './kids.js'
import { renderRequests } from './requests.js'
import { renderStats } from './stats.js'

/** The lines of `preforkd status` that neither the banner nor a figure shows. */
const factLabels = ['copies', 'upgrade', 'release', 'generation', 'crashes', 'killed', 'messages']

function renderStatus(status: Status): void {
  const lines = describeStatus(status)
  renderBanner(status.name, status.health, lines)
  renderLines(
    'facts',
    lines.filter(([label, , notice]) => !notice && factLabels.includes(label)),
  )
  const parts = [
    status.name && `server ${status.name}`,
    status.url ?? 'address hidden without statusFull',
    status.url !== '' && `overload mode ${status.overloadMode}`,
    `up for ${formatDuration(status.now - status.startedAt, 'short')}`,
    `generation ${status.generation}`,
    status.pid && `pid ${status.pid}`,
    status.version && `preforkd ${status.version}, Node.js ${status.node}`,
  ]
  setText($('about'), parts.filter(Boolean).join(' \u00B7 '))
  renderStats(status)
  renderKids(status)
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
    if (document.hidden) {
      // A background tab shows only its title.
      const status = await fetchStatus()
      followEvents(status.startedAt, pollSoon)
      renderBanner(status.name, status.health, describeStatus(status))
    } else {
      const { status, connections } = await fetchReports(isDayView)
      followEvents(status.startedAt, pollSoon)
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
    }
    lastResponseAt = Date.now()
  } catch {
    const text = `The server has not responded since ${formatTimestamp(lastResponseAt)}. The data below is out of date.`
    renderBanner('', { kind: 'bad', title: 'No response' }, [['trouble', text, 'bad']])
    $('head').classList.add('stale')
  }
  const intervalMs = document.hidden ? 5000 : 1000
  pollTimer = setTimeout(poll, isPollUrgent ? 100 : intervalMs)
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
