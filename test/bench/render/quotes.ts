/**
 * Renders the figures that the README and performance.md quote. They are copied from the tables of
 * benchmarks.md, so they agree with those whichever runs the tables came from. Pure.
 */

import { markdownTable, wrapText } from '../../docs-generator/markdown.js'
import {
  blockingHandlerRow,
  type ClassicTable,
  handlerRow,
  workerTables,
} from '../classic-servers.js'
import {
  mainServers,
  type SectionName,
  type Server,
  sectionNames,
  serverNames,
} from '../results.js'
import {
  busyScenario,
  latencyRoutes,
  ordinaryRates,
  overloadRoutes,
  rateScenario,
  releases,
} from '../scenarios.js'
import { traffics } from '../traffic.js'
import { cpuColumn } from './classic.js'
import { RecordedBlock } from './recorded-block.js'
import { noFigure } from './samples.js'

/** A row of a summary, with a figure for each of the main servers. */
interface Row {
  readonly title: string
  readonly section: SectionName
  readonly figureOf: (block: RecordedBlock, server: Server) => string
}

/** Markdown by the name of its block. `page` is the text of benchmarks.md. */
export function renderQuotes(page: string): Record<string, string> {
  const quote = (section: SectionName, render: (block: RecordedBlock) => string) => {
    const block = new RecordedBlock(page, section)
    return [...block.paragraphsWith('**Unresolved:**'), render(block)].join('\n')
  }
  const headlines = headlineRows(page)
  // The README also has the headline of the herd.
  const headlineSections: SectionName[] = [...headlines.map(({ section }) => section), 'herd']
  return {
    headlines: renderSummary(page, headlines, headlineSections),
    results: renderSummary(page, [...headlines, ...furtherRows], sectionNames),
    'restarts-quote': quote('restarts', quoteRestarts),
    'log-lines-quote': quote('log-lines', quoteLogLines),
    'classic-quote': quote('classic', quoteClassic),
    'memory-quote': quote('memory', quoteMemory),
    'herd-quote': quote('herd', (block) => block.paragraphsWith('| Switches, by').join('\n')),
  }
}

function renderSummary(
  page: string,
  rows: readonly Row[],
  sections: readonly SectionName[],
): string {
  const cells = rows.map(({ title, section, figureOf }) => {
    const block = new RecordedBlock(page, section)
    const isUnresolved = block.paragraphsWith('**Unresolved:**').length > 0
    return [
      isUnresolved ? `${title} **unresolved**` : title,
      ...mainServers.map((server) => figureOf(block, server)),
    ]
  })
  return [
    markdownTable(['Benchmark', ...mainServers.map((server) => serverNames[server])], cells),
    describeOrigins(page, sections),
    ...new RecordedBlock(page, 'method').paragraphsWith('**Warning:**'),
  ].join('\n')
}

/** Names each release and machine that the sections were measured with. */
function describeOrigins(page: string, sections: readonly SectionName[]): string {
  const originOf = (section: SectionName) => {
    const isSeparate = new RecordedBlock(page, section).find(/^(Measured separately)/) !== noFigure
    const block = new RecordedBlock(page, isSeparate ? section : 'method')
    const machine = block.find(/(\d+ CPU cores \(.*?\))[.,] /)
    if (machine === noFigure) throw new Error(`the section ${section} does not name its machine`)
    return { machine, release: block.find(/preforkd (\d\S*\w)/) }
  }
  const origins = sections.map(originOf)
  const list = (items: readonly string[]) => new Intl.ListFormat('en-GB').format(items)
  const distinct = (items: readonly string[]) =>
    [...new Set(items)].sort(new Intl.Collator('en', { numeric: true }).compare)
  const releaseNames = distinct(origins.map(({ release }) => release))
  const machines = distinct(origins.map(({ machine }) => machine))
  const origin = `preforkd ${list(releaseNames)}, on ${machines.join(' or ')}`
  if (releaseNames.length === 1 && machines.length === 1)
    return wrapText(`The figures are from ${origin}.`)
  return wrapText(`The figures come from different runs, so compare only within a row. The runs
    used ${origin}.`)
}

function cellIn(table: string, column: string): Row['figureOf'] {
  return (block, server) => block.cell(table, serverNames[server], column)
}

/** Leaves out what follows the figure in its cell, such as a latency or the quartiles. */
function figureIn(table: string, column: string): Row['figureOf'] {
  return (block, server) => cellIn(table, column)(block, server).replace(/,? .*/, '')
}

/** A row in which preforkd gains is followed by one in which it gains little or nothing. */
function headlineRows(page: string): Row[] {
  const maxLoad = new RecordedBlock(page, 'overload').find(/Recovery from (\S+)/)
  const deploySeconds = new RecordedBlock(page, 'deploys').find(/first (\d+) s of each deploy/)
  const ordinaryCpu = figureIn(rateScenario(ordinaryRates.low), 'CPU per request, us')
  return [
    {
      title: 'Requests delayed by blocking ones, behind nginx (lower is better)',
      section: 'latency',
      figureOf: figureIn(latencyRoutes.fourWorkers.title, 'Delayed'),
    },
    {
      title: 'The same on a busy machine',
      section: 'latency',
      figureOf: figureIn(busyScenario(latencyRoutes.fourWorkers), 'Delayed'),
    },
    {
      title: `Share of capacity served in time at ${maxLoad} overload (higher is better)`,
      section: 'overload',
      figureOf: figureIn(overloadRoutes.direct.title, maxLoad),
    },
    {
      title: 'The same behind nginx',
      section: 'overload',
      figureOf: figureIn(overloadRoutes.nginx.title, maxLoad),
    },
    {
      title: `Requests lost in ${deploySeconds} s to a release that answers 500`,
      section: 'deploys',
      figureOf: figureIn('Failed requests', releases.errors.title),
    },
    {
      title: 'The same if it crashes at start',
      section: 'deploys',
      figureOf: figureIn('Failed requests', releases.crash.title),
    },
    {
      title: 'CPU microseconds per new connection, Express at full load',
      section: 'throughput',
      figureOf: figureIn(traffics['express-new'].title, 'CPU per request, us'),
    },
    {
      title: 'CPU microseconds per request of an ordinary app',
      section: 'ordinary',
      figureOf: ordinaryCpu,
    },
    {
      title: 'The same with `--kid-output inherit`',
      section: 'ordinary',
      figureOf: (block, server) => ordinaryCpu(block, server === 'preforkd' ? 'inherit' : server),
    },
    ...workerTables.flatMap(handlerRows),
    {
      title: 'Settled memory in MB, with 4 Express workers',
      section: 'memory',
      figureOf: figureIn('PSS in MB', 'Settled'),
    },
    { title: 'Peak memory in MB', section: 'memory', figureOf: peakMemoryOf },
  ]
}

/** The other servers run the echo in `node:net`, so they have the same figure in both rows. */
function handlerRows({ title, clients }: ClassicTable): Row[] {
  const cpuOf =
    (ownRow: string): Row['figureOf'] =>
    (block, server) =>
      block.cell(title, server === 'preforkd' ? ownRow : serverNames[server], cpuColumn)
  return [
    {
      title: `CPU microseconds per echo of a TCP handler, ${clients} clients`,
      section: 'classic',
      figureOf: cpuOf(handlerRow.title),
    },
    {
      title: 'The same with a blocking handler',
      section: 'classic',
      figureOf: cpuOf(blockingHandlerRow.title),
    },
  ]
}

/** A server that fails requests may need less memory for that reason. */
function peakMemoryOf(block: RecordedBlock, server: Server): string {
  const peak = cellIn('PSS in MB', 'Peak')(block, server)
  const failed = [
    cellIn('PSS in MB', 'Failed requests')(block, server),
    block.find(/Failed requests: (\S+)\./),
  ].find((count) => /^[1-9]/.test(count))
  return peak === noFigure || failed === undefined ? peak : `${peak} (failed requests: ${failed})`
}

const furtherRows: readonly Row[] = [
  {
    title: 'Express requests/s, with keep-alive',
    section: 'throughput',
    figureOf: figureIn(traffics.express.title, 'Requests/s'),
  },
  {
    title: 'The same on new connections',
    section: 'throughput',
    figureOf: figureIn(traffics['express-new'].title, 'Requests/s'),
  },
  {
    title: 'CPU microseconds per new connection, light load',
    section: 'light-load',
    figureOf: figureIn('Light load', 'CPU per request, us'),
  },
  {
    title: 'Seconds until 4 workers listen',
    section: 'start',
    figureOf: figureIn('Server', 'Start time in s'),
  },
]

function quoteRestarts(block: RecordedBlock): string {
  return [...block.paragraphsWith('|'), ...block.paragraphsWith('The app gets')].join('\n')
}

function quoteLogLines(block: RecordedBlock): string {
  const rate = block.find(/in order, at (\S+) lines/)
  if (rate === noFigure) return wrapText('The run at full speed has failed or is missing.')
  return wrapText(`At full speed, the parent logged ${rate} JSON lines per second, and lost none.`)
}

function quoteClassic(block: RecordedBlock): string {
  const rateOf = (row: string) => block.cell(workerTables[0].title, row, 'Connections/s')
  return wrapText(`A blocking handler served ${rateOf('Blocking handler')} echo connections per
    second, and an asynchronous one ${rateOf('Handler')}. SCHED_NONE served ${rateOf('SCHED_NONE')},
    and Perl's Net::Server::PreFork ${rateOf('Net::Server::PreFork')}.`)
}

function quoteMemory(block: RecordedBlock): string {
  const sizeOf = (column: string) => block.cell('PSS in MB', serverNames.preforkd, column)
  return wrapText(`With a small Express app, the parent settled at ${sizeOf('Of that, supervisor')}
    MB (PSS), and each kid at ${sizeOf('Each worker')} MB.`)
}
