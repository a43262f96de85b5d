/** Renders the lines of results.jsonl as a self-contained HTML report. */

import { pluralize } from '../../../common/format.js'
import { loadShapes } from '../load-shapes.js'
import { hasConsecutiveRounds } from '../plan.js'
import type { MeasurementLine, ResultLine, RunLine } from '../results.js'
import { baselineStrategy, strategies, strategyByName } from '../strategies.js'
import { groupMeasurements, type MeasurementGroup } from './aggregate.js'
import { describeMissingMeasurements } from './missing-measurements.js'
import { paragraph, renderFacts, renderPage, renderPlots, renderSummaryTable } from './page.js'
import { buildPlots, type PlotGroup } from './plots/plots.js'
import { formatNumber } from './plots/scales.js'
import { escapeXml, renderElement } from './plots/svg.js'
import { renderTable, tableId } from './table.js'
import { buildVerdict, type Verdict } from './verdict.js'

/** Renders the whole page. */
export function renderReport([run, ...rest]: readonly [RunLine, ...ResultLine[]]): string {
  const cells = groupMeasurements(rest)
  const tables = renderTables(cells, !hasConsecutiveRounds(run.options))
  const verdict = buildVerdict([run, ...rest])
  const body = [
    renderElement('h1', {}, 'Thundering herd: who wakes for a connection'),
    renderMachineInfo(run),
    renderVerdict(verdict),
    renderOtherStrategies(run, verdict),
    renderIncompleteWarning(run, rest),
    ...buildPlots(rest).map((group) => renderPlotGroup(group, cells)),
    renderElement('h2', {}, 'Figures'),
    paragraph(
      `Each figure is the median of all rounds. Below it are the range, unless it is too small to show, and the ratio to ${baselineStrategy} in the same round (for servers, to cluster-rr). "Not resolved" means that the rounds disagree, or that there are fewer than three. The first column reveals the herd: kids that wake needlessly have more context switches. They have hardly any more empty accepts, because poll and epoll recheck inside the kernel and go back to sleep.`,
    ),
    ...tables,
    ...renderMethodology(run, rest),
  ]
  return renderPage(`Thundering herd, ${run.startedAt}`, body)
}

function renderVerdict({ caption, findings, rows, warning }: Verdict): string {
  const headline =
    warning === undefined
      ? paragraph(caption, { class: 'verdict' })
      : paragraph(warning, { class: 'care' }) + paragraph(caption)
  const explanations = findings.map(({ cell }) => strategyByName(cell.strategy).description)
  return headline + renderSummaryTable(rows, explanations)
}

/** Explains the strategies that the verdict omits, before the warnings and plots name them. */
function renderOtherStrategies({ options }: RunLine, { findings }: Verdict): string {
  const others = options.strategies.filter(
    (name) => !findings.some(({ cell }) => cell.strategy === name),
  )
  if (others.length === 0) return ''
  return paragraph('These strategies have no verdict:') + renderWords(others.map(strategyByName))
}

function renderWords(words: readonly { name: string; description: string }[]): string {
  const entries = words.map(
    ({ name, description }) =>
      renderElement('dt', {}, escapeXml(name)) + renderElement('dd', {}, escapeXml(description)),
  )
  return renderElement('dl', { class: 'words' }, ...entries)
}

function renderMachineInfo({
  machine,
  kernel,
  node,
  version,
  commit,
  startedAt,
  options,
}: RunLine): string {
  const memory = `${formatNumber(machine.memoryBytes / 1024 ** 3)} GiB`
  return renderFacts([
    ['machine', `${machine.cores} cores, ${machine.cpu}, ${memory}`],
    ['kernel', kernel],
    ['Node.js', node],
    ['preforkd', commit === null ? version : `${version}, commit ${commit}`],
    ['started', startedAt],
    ['rounds', `${options.rounds} of ${formatNumber(options.seconds)} s`],
  ])
}

/** Renders a warning if the run is incomplete. */
function renderIncompleteWarning(run: RunLine, lines: readonly ResultLine[]): string {
  const missingNotes = describeMissingMeasurements(run, lines)
  return missingNotes.length === 0 ? '' : paragraph(missingNotes.join(' '), { class: 'care' })
}

function renderTables(cells: readonly MeasurementGroup[], comparesTimes: boolean): string[] {
  const tableIds = [...new Set(cells.map(tableId))]
  return tableIds.flatMap((id) => {
    const tableCells = cells.filter((cell) => tableId(cell) === id)
    const [first] = tableCells
    // The plot shows the whole sweep, so only its smallest and largest kid counts get a table.
    const sweepKidCounts = cells.filter(({ shape }) => shape === 'sweep').map(({ kids }) => kids)
    if (first === undefined) return []
    if (
      first.shape === 'sweep' &&
      first.kids > Math.min(...sweepKidCounts) &&
      first.kids < Math.max(...sweepKidCounts)
    )
      return []
    const description = loadShapes.find(({ name }) => name === first.shape)?.description ?? ''
    const kids = pluralize(first.kids, 'kid')
    return [
      renderElement('h3', { id }, escapeXml(`${first.shape}, ${kids}`)),
      paragraph(`${description[0]?.toUpperCase()}${description.slice(1)}.`, { class: 'soft' }),
      renderTable(tableCells, comparesTimes),
      renderWarnings(tableCells, `care-${id}`),
    ].join('')
  })
}

/** The maximum number of distinct warnings under one table. */
const maxWarnings = 8

/**
 * Lists each warning once, with the strategies that it affects. Warnings that differ only in their
 * numbers are merged.
 */
function renderWarnings(cells: readonly MeasurementGroup[], id?: string): string {
  const groups = new Map<string, { first: string; roundsByStrategy: Map<string, number> }>()
  for (const { strategy, measurements } of cells) {
    for (const warning of measurements.flatMap(({ warnings }) => warnings)) {
      const key = warning.replaceAll(/\d+/g, '')
      const group = groups.get(key) ?? {
        first: warning,
        roundsByStrategy: new Map<string, number>(),
      }
      groups.set(key, group)
      group.roundsByStrategy.set(strategy, (group.roundsByStrategy.get(strategy) ?? 0) + 1)
    }
  }
  if (groups.size === 0) return ''
  const items = [...groups.values()].slice(0, maxWarnings).map(({ first, roundsByStrategy }) => {
    const affectedStrategies = [...roundsByStrategy].map(([strategy, rounds]) =>
      rounds === 1 ? strategy : `${strategy} (${rounds} rounds)`,
    )
    return `${first} Similar warnings apply to: ${affectedStrategies.join(', ')}.`
  })
  const omittedCount = groups.size - items.length
  if (omittedCount > 0) items.push(`And ${omittedCount} more warnings: see results.jsonl.`)
  return renderElement(
    'div',
    { class: 'care', id },
    '\u26a0 Interpret with care:',
    renderList(items),
  )
}

function renderPlotGroup(
  { heading, caption, shapes, plots }: PlotGroup,
  cells: readonly MeasurementGroup[],
): string {
  const unreliableLabels = cells
    .filter(({ shape, measurements }) => shapes.includes(shape) && measurements.some(isUnreliable))
    .map(({ shape, strategy, kids }) => `${strategy} under ${shape} with ${kids} kids`)
  const warningHtml =
    unreliableLabels.length === 0
      ? ''
      : paragraph(
          `\u26a0 These had a saturated client, overflows or failures: ${abbreviateList(unreliableLabels)}. Their lines are unreliable.`,
          { class: 'care' },
        )
  return [
    renderElement('h2', {}, escapeXml(heading)),
    paragraph(caption),
    warningHtml,
    renderPlots(plots),
  ].join('')
}

function abbreviateList(names: readonly string[]): string {
  const shownNames = names.slice(0, 6).join('; ')
  return names.length > 6 ? `${shownNames}; and ${names.length - 6} more` : shownNames
}

function isUnreliable({ client, overflows, drops, failed }: MeasurementLine): boolean {
  return client.saturated || overflows > 0 || drops > 0 || failed > 0
}

function renderMethodology({ options }: RunLine, rest: readonly ResultLine[]): string[] {
  const unavailableLines = rest.filter((line) => line.type === 'unavailable')
  const unavailableItems = unavailableLines.map(({ strategy, reason }) =>
    renderElement(
      'li',
      {},
      renderElement('b', {}, escapeXml(strategy)),
      escapeXml(` (${strategyByName(strategy).description}): ${reason}`),
    ),
  )
  return [
    renderElement('h2', {}, 'Method'),
    renderList([
      'All lab strategies use the same kid: it accepts, reads a byte, writes a byte and closes, using raw system calls. They differ only in which kids wake up. The servers handle each connection with Node.js sockets, so they are compared only with each other.',
      hasConsecutiveRounds(options)
        ? 'A quick sweep starts each strategy once per number of kids, and measures its rounds in a row. The speed of the machine may drift between strategies, so only counts get a ratio.'
        : `Each round measures every strategy once, in random order (seed ${options.seed}), so a slowdown of the machine affects all strategies alike. Ratios are calculated within a round.`,
      `The load client runs in a separate process, ends its connections with a reset, and reports how busy it was. The saturate shape runs ${options.clients} clients in a closed loop. The open and stall shapes have ${formatNumber(options.rate)} arrivals per second, and measure latency from the time when a connection should have started.`,
      "Counters are read from /proc before and after each measurement, following a warm-up. Context switches are the kernel's own count of wakeups, including those that never reach the program. All threads are counted for servers, but only the main thread for the lab's kids.",
      'Jain\'s index is 1 if all kids received the same number of connections. "If random" is the index that the same number of connections would give if they were assigned at random.',
    ]),
    renderElement('h2', {}, 'Limits'),
    renderList([
      'Everything runs over loopback on one machine. The client and the kids share its cores, so throughput reflects both. In short runs, counts are reliable, but p99 often is not, nor are throughput differences of less than a third.',
      'Every strategy has one extra switch per connection, because a kid waits for the byte of its client. The sweep begins with one kid; its switches are not caused by a herd.',
      'Accept mutexes other than a file lock, io_uring, and kid selection with BPF are not measured.',
      'Overflows and drops are counted for the whole machine during a measurement.',
    ]),
    unavailableItems.length === 0
      ? ''
      : renderElement('h2', {}, 'Left out') + renderElement('ul', {}, ...unavailableItems),
    renderElement('h2', {}, 'Words'),
    renderWords([...strategies, ...loadShapes]),
    renderElement(
      'footer',
      {},
      'All numbers are in results.jsonl; preforkd herd report regenerates this page from that file.',
    ),
  ]
}

function renderList(texts: readonly string[]): string {
  return renderElement('ul', {}, ...texts.map((text) => renderElement('li', {}, escapeXml(text))))
}
