/** Tests how the results of the benchmarks become tables and plots. */

import { test } from 'tap'
import { readText } from '../../docs-generator/pages.js'
import { clientTables, rowScenario } from '../classic-servers.js'
import { maxNoise } from '../noise.js'
import { fullPlan, quickPlan } from '../plan.js'
import { type Figures, type Results, type Sample, type Server, sectionNames } from '../results.js'
import { memoryServers } from '../scenarios.js'
import { renderBlocks, renderDatedBlocks, renderPlots, replaceBlocks } from './page.js'
import { renderQuotes } from './quotes.js'

const sample = (scenario: string, server: Server, figures: Figures, round = 0): Sample => ({
  scenario,
  server,
  round,
  figures,
})
const section = (...samples: Sample[]) => ({ samples, failures: [], seconds: 60 })
const rounds = (server: Server, rates: readonly (number | undefined)[]) =>
  rates.flatMap((perSecond, round) =>
    perSecond === undefined
      ? []
      : sample('Fastify, keep-alive', server, { perSecond, cpuUs: 20.04, failed: round }, round),
  )
const deploy = (failed: number, lastOldShare: number, lastNewShare: number) => ({
  sent: 2_000,
  failed,
  lastOldShare,
  lastNewShare,
  lastFailedShare: 1 - lastOldShare - lastNewShare,
})

const harmCell = (scenario: string, ...pair: [number, number, number][]) =>
  pair.map(([served, failed, p99Ms], index) =>
    sample(scenario, index === 0 ? 'preforkd' : 'fifo', {
      sent: served + failed,
      served,
      failed,
      p99Ms,
    }),
  )

const results: Results = {
  environment: {
    startedAt: '2026-01-02T03:04:05.000Z',
    cpuModel: 'Chip\u00ae 9',
    cpuCount: 2,
    versions: { 'Node.js': '22.1.0', preforkd: '1.10.0' },
  },
  plan: fullPlan,
  sections: {
    overload: section(
      sample('capacity', 'cluster-rr', { perSecond: 46.54 }),
      sample('Without a proxy, 5x', 'preforkd', { goodput: 0.874, p50Ms: 123.4, recoveryMs: 420 }),
      sample('Without a proxy, 5x', 'pm2', { goodput: 0, p50Ms: null, recoveryMs: null }),
      sample('Behind nginx, 5x', 'pm2', { goodput: 0.84, p50Ms: 812.4, recoveryMs: 0 }),
    ),
    harm: section(
      ...harmCell('cpu, new', [140, 0, 120], [140, 0, 100]),
      ...harmCell('cpu, kept-alive', [140, 0, 121], [140, 0, 100]),
      ...harmCell('export, new', [280, 0, 15], [280, 0, 5]),
      ...harmCell('writes, new', [106, 10, 990], [100, 16, 990]),
      ...harmCell('pool, new', [95, 745, 990], [100, 740, 500]),
      ...harmCell('pool, kept-alive', [94, 746, 990], [100, 740, 990]),
    ),
    latency: section(
      sample('4 nginx workers', 'preforkd', {
        p50Ms: 0.854,
        p90Ms: 1.97,
        p99Ms: 25,
        delayedShare: 0.04,
        failed: 0,
      }),
      ...[1.5, 31, 2].map((p90Ms, round) =>
        sample('4 nginx workers, by round', 'preforkd', { p90Ms }, round),
      ),
      sample('4 nginx workers, busy machine', 'preforkd', { delayedShare: 0.25 }),
      sample('4 nginx workers', 'watt', { p50Ms: 1, p90Ms: 30, p99Ms: 1_234.5, failed: 3 }),
    ),
    deploys: section(
      sample('Release answers 500', 'preforkd', deploy(12, 1, 0)),
      sample('Release answers 500', 'pm2', deploy(1_800, 0, 0)),
      sample('Release crashes at start', 'pm2', deploy(700, 0, 0)),
      sample('Good release', 'pm2', deploy(0, 0.5, 0.5)),
    ),
    restarts: section(
      sample('Quiet', 'node', { refused: 3, cut: 0, maxWaitMs: 12.4, restartMs: 80 }),
      ...[0, 2, 0].map((cut, round) =>
        sample(
          'With a slow request',
          'preforkd',
          { refused: 0, cut, maxWaitMs: 300 + round, restartMs: 8_240 },
          round,
        ),
      ),
    ),
    ordinary: section(
      sample('200 requests/s', 'preforkd', {
        cpuUs: 900,
        supervisorUs: 250,
        wakeups: 2.5,
        p50Ms: 12,
      }),
      sample('200 requests/s', 'cluster-rr', { cpuUs: 600 }),
      sample('200 requests/s', 'inherit', { cpuUs: 650 }),
    ),
    'log-lines': section(
      sample('Text', 'preforkd', { supervisorUs: 10, cpuUs: 15 }),
      sample('Text', 'pm2', { supervisorUs: 20, cpuUs: 40 }),
      sample('flood', 'preforkd', { perSecond: 30_000 }),
    ),
    throughput: section(
      ...rounds('preforkd', [10_000, 40_000, 33_000, 20_000, 60_000]),
      ...rounds('default', [18_000, 36_000, 27_000]),
      ...rounds('cluster-none', [20_000, 40_000, 30_000, 10_000, 50_000]),
      ...rounds('watt', [undefined, 10_000]),
      sample('Express, new connections', 'preforkd', { cpuUs: 298.4, perSecond: 9_000 }),
      sample('Express, keep-alive', 'preforkd', { perSecond: 28_000 }),
    ),
    pool: section(
      sample('Blocks for 30 ms', 'default', { kids: 12, perSecond: 400, totalMb: 150, failed: 0 }),
      sample('Blocks for 30 ms', 'preforkd', { kids: 16, perSecond: 500, totalMb: 200, failed: 7 }),
    ),
    fresh: section(sample('hello', 'preforkd', { perSecond: 1_500 })),
    classic: section(
      sample('Preforked, 32 clients: SCHED_NONE', 'cluster-none', { cpuUs: 80 }),
      sample('Preforked, 32 clients: node:cluster', 'cluster-rr', { cpuUs: 240 }),
      sample('Preforked, 32 clients: Handler', 'preforkd', { cpuUs: 100 }),
      sample('Preforked, 32 clients: Blocking handler', 'preforkd', {
        perSecond: 15_000,
        cpuUs: 40,
      }),
      sample('Preforked, 4 clients: Handler', 'preforkd', { cpuUs: 200 }),
      sample('A process per connection: tcpserver', 'tcpserver', { perSecond: 2_000, failed: 0 }),
      sample('A process per connection: Array', 'preforkd', { perSecond: 1_500, failed: 3 }),
      sample('A process per connection: Array, `--kids 2 --slots 4`', 'preforkd', { perSecond: 9 }),
      sample('A process per connection: Array, `--kids 4 --slots 4`', 'preforkd', {
        perSecond: 10,
      }),
    ),
    clients: section(),
    distant: section(
      sample('20 MB, one download: node', 'ports', { perSecond: 1.5 }),
      sample('20 MB, one download: TCP handler', 'preforkd', { perSecond: 1.2 }),
    ),
    'per-client': section(
      sample('10,000 other connections: the default', 'preforkd', { perSecond: 5_000 }),
      sample('10,000 other connections: `maxPerClient: 8`', 'preforkd', { perSecond: 2_000 }),
    ),
    features: section(
      sample('SCGI handler, small', 'node', { cpuUs: 50 }),
      sample('SCGI handler, small', 'preforkd', { cpuUs: 75 }),
      sample('SCGI handler, small', 'library', { cpuUs: 100 }),
      sample('`logs --since`, large', 'node', { cpuUs: 400_000 }),
      sample('`logs --since`, large', 'preforkd', { cpuUs: 200_000 }),
    ),
    memory: section(
      sample('express', 'preforkd', { supervisorMb: 25, workerMb: 37 }),
      sample('express', 'watt', { startMb: 300.4, peakMb: 410, totalMb: 350, supervisorMb: null }),
      ...[32, 64, 16].map((youngMb, round) =>
        sample('express', 'pm2', { totalMb: 150 + youngMb, youngMb, restMb: 150 }, round),
      ),
    ),
    start: section(
      sample('hello', 'pm2', { startMs: 1_234, supervisorCpuMs: 300.4, workerMb: 12.34 }),
    ),
    herd: section(
      sample('pool of 8', 'preforkd', { cpuUs: 300, switches: 4.26 }),
      sample('pool of 8', 'cluster-none', { cpuUs: 200, switches: 8.5 }),
      sample('pool of 64', 'preforkd', { cpuUs: 300 }),
      sample('pool of 64', 'cluster-none', { cpuUs: 400 }),
    ),
    parent: section(
      sample('pool of 8', 'preforkd', { cpuUs: 50 }),
      sample('pool of 256', 'preforkd', { cpuUs: 60 }),
    ),
    'light-load': section(
      sample('hello', 'preforkd', { cpuUs: 456.7, supervisorUs: 120, p50Ms: 0.5 }),
      sample('hello', 'cluster-rr', { cpuUs: 400 }),
    ),
  },
}
const emptyResults: Results = { ...results, sections: {} }

const tablesPage = readText('docs/dev/benchmarks.md')

/** The blocks of a run, and the quotes that follow from them. */
function renderAll(run: Results): Record<string, string> {
  const blocks = renderBlocks(run)
  return { ...blocks, ...renderQuotes(replaceBlocks(tablesPage, blocks)) }
}

/** Removes the padding of tables and the line breaks of prose. */
const collapseSpaces = (text = '') => text.replaceAll(/\s+/g, ' ')

const expectations: readonly [block: string, title: string, text: string][] = [
  ['method', 'the date and the duration', 'on 2026-01-02 and took 20 min'],
  ['method', 'the machine, in ASCII', '2 CPU cores (Chip 9). It used Node.js 22.1.0,'],
  ['method', 'the bounds for noise', 'other programs 5%, steal time 5%, late timers 2%.'],
  ['overload', 'the capacity', 'The capacity is 46.5 requests/s'],
  ['overload', 'a server that copes', '| preforkd | - | - | - | 87%, 123 ms | 0.4 s |'],
  ['overload', 'a server that collapses', '| pm2 | - | - | - | 0% | over 2 s |'],
  ['overload', 'a server that was not measured', '| Watt | - | - | - | - | - |'],
  ['harm', 'a gain', 'more in time | 1 |'],
  ['harm', 'a p99 within 20 % or 10 ms, and goodput within 5 %', '| No clear difference | 3 |'],
  ['harm', 'a p99 beyond 20 %', '| kept-alive | 140 | 140 / 140 | 121 / 100 |'],
  ['harm', 'goodput beyond 5 %', '| kept-alive | 840 | 94 / 100 |'],
  ['harm', 'the other counts', 'fewer | 1 | | Harm: higher p99 | 1 | | Not measured | 40 |'],
  [
    'latency',
    'all rounds and single ones',
    '| preforkd | 0.85 | 2.0 | 25.0 | 4% | 1.5-31.0 | 0 | 3 |',
  ],
  ['latency', 'failed requests', '| Watt | 1.0 | 30.0 | 1,235 | - | - | 3 |'],
  ['pool', 'ratios to the fixed pool', '| 12 / 16 | 0.80 (0.80-0.80) | 0.75 (0.75-0.75) | 0 / 7 |'],
  ['ordinary', 'the costs', '| preforkd | 900 | 1.50 (1.50-1.50) | 250 | 2.50 | 12.0 | - |'],
  ['log-lines', 'the costs', '| Text | 10.0 | 20.0 | 0.50 (0.50-0.50) | 15.0 / 40.0 |'],
  ['log-lines', 'the flood', 'in order, at 30,000 lines/s'],
  ['fresh', 'the rate', '| preforkd | 1,500 |'],
  ['deploys', 'a rejected release', '| preforkd | 12 of 2,000 (old release) | - | - |'],
  ['deploys', 'an outage', '| pm2 | 1,800 of 2,000 (errors) |'],
  ['deploys', 'an unfinished reload', '| 0 of 2,000 (old release and new release) |'],
  ['restarts', 'refused requests', '| Plain node | 3 | 0 | 12 | 0.1 |'],
  ['restarts', 'the worst count and the median wait', '| preforkd | 0 | 2 | 301 | 8.2 |'],
  ['restarts', 'a server that was not measured', '| pm2 in fork mode | - | - | - | - |'],
  [
    'throughput',
    'ratios within rounds',
    '| preforkd | 33,000 | 1.10 (1.00-1.20) | 20.0 | 10 | 5 |',
  ],
  ['throughput', 'no ratio for the baseline', '| SCHED_NONE | 30,000 | - |'],
  [
    'throughput',
    'a server that missed rounds',
    '| Watt | 10,000 | 0.25 (0.25-0.25) | 20.0 | 1 | 1 |',
  ],
  ['memory', 'a server without worker processes', '| Watt | 300 | 410 | 350 | - | - |'],
  ['memory', 'the young generations apart', '| pm2 | 166-214 | 32 | 16-64 | 150 |'],
  ['distant', 'a download', '| TCP handler | 1.20 | 0.80 (0.80-0.80) |'],
  ['per-client-headline', 'the cost', '500 us with `maxPerClient`, and 200 us without'],
  ['classic-headline', 'the best pool', '`--kids 4 --slots 4`, with 10 connections/s'],
  ['classic', 'the ratio to tcpserver', '| Array | 1,500 | 0.75 (0.75-0.75) | 3 | |'],
  ['classic', 'a missing server', 'not measured: Net::Server::PreFork; Handler, default pool;'],
  ['classic', 'CPU time', '| Blocking handler | 15,000 | - | 40 | 0.50 (0.50-0.50) |'],
  ['headlines', 'a handler', 'TCP handler, 32 clients | 100 | 240 | 80 | - | - |'],
  ['headlines', 'a blocking handler', 'blocking handler | 40 | 240 | 80 | - | - |'],
  ['headlines', 'a handler with few clients', 'TCP handler, 4 clients | 200 | - | - | - | - |'],
  [
    'features',
    'the command and the library',
    '| SCGI handler | 50.0 | 1.50 (1.50-1.50) | 2.00 (2.00-2.00) |',
  ],
  [
    'features',
    'a command without a library call',
    '| `logs --since` | 400,000 | 0.50 (0.50-0.50) | - |',
  ],
  ['start', 'time, CPU time and memory', '| pm2 | 1.23 (1.23-1.23) | 300 | - | - | 12.3 |'],
  ['herd', 'context switches', '| preforkd | - | 4.26 | - |'],
  ['herd', 'CPU time against the herd', '| preforkd / SCHED_NONE | - | 1.50 (1.50-1.50) | - |'],
  ['herd', 'the break-even', 'only from 64 kids on'],
  ['herd-headline', 'CPU time', '0.30 ms with preforkd, 0.40 in the herd'],
  ['parent', 'the growth', '| 50 | - | 60 | - | | Ratio to 8 kids | - | - | 1.20 (1.20-1.20) |'],
  ['light-load', 'CPU time and latency', '| preforkd | 457 | 120 | 1.14 (1.14-1.14) | 0.50 |'],
  ['headlines', 'goodput', 'overload (higher is better) | 87% | - | - | 0% | - |'],
  ['headlines', 'goodput behind nginx', 'The same behind nginx | - | - | - | 84% | - |'],
  ['headlines', 'delayed requests', 'nginx (lower is better) | 4% | - | - | - | - |'],
  ['headlines', 'delayed requests on a busy machine', 'machine | 25% | - | - | - | - |'],
  ['headlines', 'the cost of a request', 'ordinary app | 900 | 600 | - | - | - |'],
  ['headlines', 'lost requests', 'answers 500 | 12 | - | - | 1,800 | - |'],
  ['headlines', 'requests lost to a crash', 'crashes at start | - | - | - | 700 | - |'],
  ['headlines', 'a new connection', 'at full load | 298 | - | - | - | - |'],
  ['headlines', 'settled memory', 'Express workers | - | - | - | 182 | 350 |'],
  ['headlines', 'peak memory', 'Peak memory in MB | - | - | - | - | 410 |'],
  ['headlines', 'an inherited stdout', 'inherit` | 650 | 600 | - | - | - |'],
  ['headlines', 'one origin', 'The figures are from preforkd 1.10.0, on 2 CPU cores (Chip 9).'],
  ['results', 'a headline', 'Requests lost in 10 s to a release that answers 500 | 12 |'],
  [
    'results',
    'throughput',
    'keep-alive | 28,000 | - | - | - | - | | The same on new connections | 9,000',
  ],
  ['results', 'a light load', 'light load | 457 | 400 | - | - | - |'],
  ['results', 'the start', 'listen | - | - | - | 1.23 | - |'],
  ['restarts-quote', 'the quiet scene', '| Plain node | 3 | 0 | 12 | 0.1 |'],
  ['restarts-quote', 'the slow scene', '| preforkd | 0 | 2 | 301 | 8.2 |'],
  ['restarts-quote', 'the load', 'a request that takes 8 s has just begun'],
  ['log-lines-quote', 'the flood', 'logged 30,000 JSON lines'],
  ['classic-quote', 'a blocking handler', 'served 15,000 echo connections'],
  ['memory-quote', 'each process', 'at 25 MB (PSS), and each kid at 37 MB'],
  ['herd-quote', 'context switches', '| preforkd | - | 4.26 | - |'],
]

void test('bench rendering: each block shows the figures of its samples', async (t) => {
  const blocks = renderAll(results)
  for (const [block, title, text] of expectations)
    t.match(collapseSpaces(blocks[block]), text, `${block}: ${title}`)
  t.notMatch(blocks.method, 'Warning')
})

void test('bench rendering: the sentence on the herd agrees with the medians beside it', async (t) => {
  const rows: [cpuUsByRound: number[], sentence: string][] = [
    [[70, 80, 90, 95, 120], 'less CPU time than the herd only from 64 kids on'],
    [[70, 80, 90, 110, 120], 'less CPU time than the herd, but the rounds vary too much'],
    [[70, 80, 102, 110, 120], 'only breaks even with the herd at 64 kids'],
    [[70, 75, 119, 143, 150], 'more CPU time than the herd, but the rounds vary too much'],
    [[70, 105, 110, 115, 120], 'more CPU time than the herd.'],
    [[], 'The CPU times for 64 kids are incomplete.'],
  ]
  for (const [cpuUsByRound, sentence] of rows) {
    const samples = cpuUsByRound.flatMap((cpuUs, round) => [
      sample('pool of 64', 'preforkd', { cpuUs }, round),
      sample('pool of 64', 'cluster-none', { cpuUs: 100 }, round),
    ])
    const blocks = renderBlocks({ ...results, sections: { herd: section(...samples) } })
    for (const name of ['herd', 'herd-headline']) t.match(collapseSpaces(blocks[name]), sentence)
  }
})

void test('bench rendering: a flood without a result is not quoted as free of loss', async (t) => {
  const lines = section(sample('Text', 'preforkd', { supervisorUs: 10, cpuUs: 15 }))
  const blocks = renderAll({ ...results, sections: { ...results.sections, 'log-lines': lines } })
  t.equal(blocks['log-lines-quote']?.trim(), 'The run at full speed has failed or is missing.')
})

void test('bench rendering: the repeat of a harmed case counts, whichever way it falls', async (t) => {
  const rows = [
    [100, 'fewer | 0 |', '100 / 100 | 500 / 500 | No clear difference |'],
    [40, 'fewer | 1 |', '40 / 100 | 500 / 500 | Harm: serves fewer |'],
  ] as const
  for (const [served, ...texts] of rows) {
    const harm = section(
      ...harmCell('stall, new', [70, 30, 500], [100, 0, 500]),
      ...harmCell('stall, new, alone', [served, 100 - served, 500], [100, 0, 500]),
    )
    const block = collapseSpaces(renderBlocks({ ...results, sections: { harm } }).harm)
    for (const text of texts) t.match(block, text)
  }
})

void test('bench rendering: failed requests have a column only if the servers differ', async (t) => {
  const render = (failedInWatt: number) => {
    const samples = memoryServers.map((server) =>
      sample('express', server, {
        totalMb: 1,
        peakMb: 2,
        failed: server === 'watt' ? failedInWatt : 0,
      }),
    )
    const { memory, headlines } = renderAll({
      ...results,
      sections: { memory: section(...samples) },
    })
    return collapseSpaces(`${memory}${headlines}`)
  }
  t.match(
    render(0),
    /Workers \| \|.* Failed requests: 0\. .* Peak memory in MB \| 2 \| 2 \| - \| 2 \| 2 \|/,
  )
  t.match(render(9), /Workers \| Failed requests \|.* 9 \|.* 2 \(failed requests: 9\)/)
})

void test('bench rendering: only a section from a separate run has its own date', async (t) => {
  t.equal(
    Object.values(renderBlocks(results))
      .join()
      .match(/2026-01-02/g)?.length,
    1,
  )
  t.match(renderDatedBlocks(results).memory, 'Measured separately, on 2026-01-02')
})

void test('bench rendering: the verdict of a control goes with every copy of its figures', async (t) => {
  for (const [control, text, mark] of [
    [{}, /^These figures were taken without a control/, ''],
    [{ noise: maxNoise, isRepeat: true }, /^Control: .* second run/, ''],
    [{ noise: { ...maxNoise, steal: 0.2 } }, /Unresolved.* steal time 20.0%/, ' **unresolved**'],
  ] as const) {
    const memory = { ...section(sample('express', 'watt', { peakMb: 410 })), ...control }
    const blocks = renderAll({ ...results, sections: { memory, herd: memory } })
    t.match(collapseSpaces(blocks.memory), text)
    t.match(collapseSpaces(blocks.headlines), `Peak memory in MB${mark} | - | - | - | - | 410 |`)
    for (const name of ['herd-headline', 'memory-quote'])
      t.equal(blocks[name]?.includes('Unresolved'), mark !== '', name)
  }
})

void test('bench rendering: the geometric mean of two builds leaves out the lone client', async (t) => {
  const samples = clientTables.flatMap((table) =>
    Object.entries({ Handler: 1, 'Blocking handler': 4 }).flatMap(([title, perSecond]) => [
      sample(rowScenario(table, title), 'preforkd', { perSecond }),
      sample(rowScenario(table, title), 'before', { perSecond: table.clients === 1 ? 9 : 1 }),
    ]),
  )
  const { clients } = renderBlocks({ ...results, sections: { clients: section(...samples) } })
  t.match(collapseSpaces(clients), 'the 6 ratios to the other build is 2.00.')
})

const failures = [
  { server: 'watt', message: 'one' },
  { server: 'watt', message: 'two' },
] as const
const flawedRuns: readonly [title: string, changes: Partial<Results>, warning: string][] = [
  ['a quick run', { plan: quickPlan }, 'This was a quick run'],
  ['an interrupted run', { sections: { overload: section() } }, 'missing: harm, latency,'],
  [
    'a failed server',
    { sections: { ...results.sections, start: { ...section(), failures } } },
    'missing: start (Watt).',
  ],
]

void test('bench rendering: the page and the README warn about a flawed run', async (t) => {
  for (const [title, changes, warning] of flawedRuns) {
    const { method, headlines } = renderAll({ ...results, ...changes })
    t.match(collapseSpaces(method), warning, title)
    t.match(collapseSpaces(headlines), warning, title)
  }
})

void test('bench rendering: missing figures never show as NaN, in a table or a plot', async (t) => {
  for (const each of [results, emptyResults]) {
    for (const [name, text] of Object.entries({ ...renderAll(each), ...renderPlots(each) }))
      t.notMatch(text, /NaN|undefined|null|Infinity/, name)
  }
})

void test('bench rendering: a plot has a marker for each figure', async (t) => {
  const countMarkers = (each: Results) =>
    Object.values(renderPlots(each)).map((svg) => svg.match(/<path [^>]*fill="#/g)?.length)
  t.strictSame(countMarkers(emptyResults), [6, 6], 'only those of the legend')
  t.strictSame(countMarkers(results), [6 + 3, 6 + 6])
})

void test('bench rendering: only the text between the markers is replaced', async (t) => {
  const block = (name: string, text: string) =>
    `<!-- Made by npm run bench: ${name}. Do not edit. -->\n${text}<!-- end -->\n`
  const page = `a\n${block('x', 'old\n')}b\n${block('y', '')}c\n`
  t.equal(
    replaceBlocks(page, { x: '$& 1\n', y: '2\n' }),
    `a\n${block('x', '\n$& 1\n\n')}b\n${block('y', '\n2\n\n')}c\n`,
  )
  t.match(replaceBlocks(page, { x: '1\n', y: '2\n' }, ['y']), /old.*\n2\n/s, 'only some blocks')
  t.throws(() => replaceBlocks(page, { x: '' }), /no benchmark writes the block y/)
})

void test('bench rendering: the pages have a marker for every generated block', async (t) => {
  const blocksIn = (page: string) =>
    readText(page).match(/(?<=^<!-- Made by npm run bench: )[\w-]+/gm)
  t.strictSame(blocksIn('docs/dev/benchmarks.md'), ['method', ...sectionNames])
  t.strictSame(
    blocksIn('docs/reference/performance.md'),
    Object.keys(renderQuotes(tablesPage)).filter((name) => name !== 'headlines'),
  )
  t.strictSame(blocksIn('README.md'), ['herd-headline', 'headlines'])
  t.strictSame(blocksIn('docs/reference/other-programs.md'), ['classic-headline'])
  t.strictSame(blocksIn('docs/reference/client-limits.md'), ['per-client-headline'])
})

void test('bench rendering: the quotes are up to date (fix: npm run bench -- --quote)', async (t) => {
  const quotes = renderQuotes(tablesPage)
  for (const page of ['README.md', 'docs/reference/performance.md'])
    t.equal(readText(page), replaceBlocks(readText(page), quotes, Object.keys(quotes)), page)
})

void test('bench rendering: a run of one section changes only its rows, and names its origin', async (t) => {
  const fullRun = replaceBlocks(tablesPage, renderBlocks(results))
  const blocks = renderDatedBlocks({
    ...results,
    environment: {
      ...results.environment,
      cpuModel: 'Other(R) 7',
      versions: { preforkd: '1.9.0' },
    },
    sections: { memory: section(sample('express', 'watt', { peakMb: 533 })) },
  })
  const headlines = collapseSpaces(
    renderQuotes(replaceBlocks(fullRun, blocks, ['memory'])).headlines,
  )
  t.match(headlines, /answers 500 \| 12 \|.* 533 \| The figures come from different runs/)
  t.match(headlines, '1.9.0 and 1.10.0, on 2 CPU cores (Chip 9) or 2 CPU cores (Other(R) 7).')
})

void test('bench rendering: a figure without its machine is not quoted', async (t) => {
  const memory = 'Measured separately, on 2026-01-02 with preforkd 1.9.0.\n'
  const page = replaceBlocks(tablesPage, { memory }, ['memory'])
  t.throws(() => renderQuotes(page), /the section memory does not name its machine/)
})
