/**
 * Tests the HTML report on sample results: its structure, tables, warnings and verdict, and the
 * rejection of invalid files.
 */

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { PreforkdError, UsageError } from '../../../../src/errors.js'
import type { ResultLine, RunLine } from '../../../../src/tools/herd/results.js'
import { baselineOf, cellsOf, metrics, ratioOf } from '../../../../src/tools/herd/show/figures.js'
import { missingOf } from '../../../../src/tools/herd/show/missing.js'
import { colourOf, themeCss } from '../../../../src/tools/herd/show/plots/theme.js'
import { parseResults, readResults } from '../../../../src/tools/herd/show/read-results.js'
import { reportOf } from '../../../../src/tools/herd/show/report.js'
import { verdictOf } from '../../../../src/tools/herd/show/verdict.js'
import { writeReport } from '../../../../src/tools/herd/show/write-report.js'
import { runShowing } from '../../../../src/tools/herd/showing.js'
import { strategyNames } from '../../../../src/tools/herd/strategies.js'
import { formatTables } from '../../../../src/tools/herd/table.js'
import { shortDirectory } from '../../../harness/places.js'
import { measurement, run, sampleRun, timeline } from './sample.js'
import { find, type Node, parseXml } from './xml.js'

function page(lines: readonly [RunLine, ...ResultLine[]]): Node {
  return parseXml(reportOf(lines))
}

function refusal(work: () => unknown): string {
  try {
    work()
    return 'nothing'
  } catch (error) {
    if (error instanceof PreforkdError) return error.message
    throw error
  }
}

t.test('herd report: is complete and loads no external resources', async (t) => {
  const text = reportOf(sampleRun())
  const html = parseXml(text)
  const names = new Set(find(html, {}).map(({ name }) => name))
  for (const name of ['script', 'link', 'img', 'iframe', 'object']) t.notOk(names.has(name), name)
  t.notMatch(text, /https?:|url\(|@import/, 'no external URLs')
  for (const { attributes } of find(html, { name: 'a' })) {
    const target = attributes.href?.slice(1)
    t.equal(
      find(html, {}).filter(({ attributes }) => attributes.id === target).length,
      1,
      `${target}`,
    )
  }
  t.match(find(html, { class: 'machine' })[0]?.text, `AMD EPYC <&"'>, 8 GiB`)
  t.equal(find(html, { name: 'h1' }).length, 1)
  t.equal(find(html, { name: 'svg' }).length, 29)
  t.equal(find(html, { name: 'table' }).length, 7, 'a table for each shape, two for the sweep')
  t.match(html.text, 'Node.js v20.20.2 has no listen({ reusePort: true })')
})

t.test('herd report: shows ratios, or "not resolved" if the rounds disagree', async (t) => {
  const at = (strategy: 'accept' | 'poll' | 'flock', round: number, switches: number) =>
    measurement(strategy, 'trickle', 8, round, {
      perConnection: {
        ...measurement(strategy, 'trickle').perConnection,
        ...{ kidSwitchesVoluntary: switches, kidSwitchesInvoluntary: 0 },
      },
    })
  const rounds = [1, 2, 3]
  const lines = rounds.flatMap((round) => [
    at('accept', round, 2),
    at('poll', round, 8 + round),
    at('flock', round, round),
  ])
  const html = page([run, ...lines])
  const rows = find(html, { name: 'tr' }).filter(({ text }) => /^(accept|poll|flock)/.test(text))
  const first = rows.map((row) => find(row, { name: 'td' })[0]?.text)
  t.strictSame(first, ['2', '109 \u2013 11\u00d7 5', '21 \u2013 3not resolved'])

  const cells = cellsOf(lines)
  const [accept, poll] = cells
  if (accept === undefined || poll === undefined) throw new Error('no cells')
  t.equal(baselineOf(poll, cells), accept)
  t.equal(baselineOf(accept, cells), undefined)
  t.strictSame(ratioOf(poll, accept, metrics.switches), {
    ...{ median: 5, least: 4.5, most: 5.5, resolved: true },
  })
  const two = cellsOf(lines.filter(({ round }) => round < 3))
  const few = ratioOf(
    two[1] as (typeof two)[number],
    two[0] as (typeof two)[number],
    metrics.switches,
  )
  t.equal(few?.resolved, false, 'two rounds are too few')
})

t.test('herd report: a busy machine gets a warning instead of a verdict', async (t) => {
  const lines = (others: number) =>
    ['poll', 'accept', 'queue'].map((name, at) =>
      measurement(name as 'poll', 'trickle', 8, 1, { others: at === 0 ? 0 : others }),
    )
  const busy =
    'The machine was too busy to measure: other programs used 60 % of its cores. Run this again when it is idle.'
  t.equal(verdictOf(lines(0.6)), busy)
  t.ok(formatTables(lines(0.6)).startsWith(busy))
  t.notMatch(`${verdictOf(lines(0.1))} ${formatTables(lines(0.1))}`, /too busy/)
})

t.test('herd report: involuntary context switches do not count as wakeups', async (t) => {
  const line = measurement('accept', 'trickle', 8, 1)
  const switches = metrics.switches(line)
  const perConnection = {
    ...line.perConnection,
    ...{ kidSwitchesInvoluntary: 7, parentSwitchesInvoluntary: 7 },
  }
  t.equal(metrics.switches({ ...line, perConnection }), switches)
})

t.test('herd report: warnings appear next to the affected table and plots', async (t) => {
  const client = { cpuUsPerConnection: 9, busy: 0.99, saturated: true }
  const warnings = ['3 connections failed. <b>', 'The client was the bottleneck.']
  const html = page([
    run,
    measurement('accept', 'open', 8, 1, { client, failed: 3, warnings }),
    measurement('accept', 'open', 8, 2, { warnings: ['7 connections failed. <b>'] }),
    measurement('poll', 'open', 8, 1),
  ])
  const [table] = find(html, { class: 'care' }).filter(
    ({ attributes }) => attributes.id === 'care-open-8',
  )
  t.strictSame(table === undefined ? [] : find(table, { name: 'li' }).map(({ text }) => text), [
    '3 connections failed. <b> Similar warnings apply to: accept (2 rounds).',
    'The client was the bottleneck. Similar warnings apply to: accept.',
  ])
  t.equal(find(html, { class: 'mark' }).length, 1)
  t.match(html.text, 'failures: accept under open with 8 kids.')
})

t.test('herd report: an interrupted run shows its partial results', async (t) => {
  t.match(page([run]).text, 'interrupted before anything was measured')
  const html = page([run, measurement('epoll', 'trickle'), timeline('epoll', 8, 3)])
  t.match(
    html.text,
    'Not measured, because the run was interrupted: accept, poll, epollexclusive, ',
  )
  t.match(html.text, 'Measured in fewer than 3 rounds: epoll. Nothing was measured under open, ')
  t.equal(find(html, { name: 'table' }).length, 1)
  t.match(
    formatTables([run, measurement('epoll', 'trickle')]),
    /interrupted: accept, poll, .*preforkd/,
  )
  t.strictSame(missingOf(run, sampleRun()), [])
})

t.test(
  'herd report: plots come before tables, and each strategy has a distinct color',
  async (t) => {
    const text = reportOf(sampleRun())
    t.ok(text.lastIndexOf('<svg') < text.indexOf('<table'))
    const classes = strategyNames.map(colourOf)
    const css = themeCss(':root').split('@media')
    for (const theme of css) {
      const colours = classes.map((name) => new RegExp(`--${name}:(#\\w+);`).exec(theme)?.[1])
      t.notOk(colours.includes(undefined))
      t.equal(new Set(colours).size, strategyNames.length)
    }
  },
)

t.test('herd report: the verdict is derived from the measurements', async (t) => {
  const [, ...lines] = sampleRun()
  const number = String.raw`\d+(\.\d+)?`
  t.match(
    verdictOf(lines),
    new RegExp(
      `^Poll and epoll have a herd, ${number} to ${number} context switches per connection with 64 kids waiting; ` +
        `flock lies in between, with ${number}; accept, epollexclusive, reuseport, command and queue need ${number} to ${number} regardless of the number of waiting kids; ` +
        `among the servers, cluster-none has a herd, .*; preforkd and cluster-rr need .*; ` +
        `when 1 % of the connections occupy a kid for a long time, p99 of the others is ${number} \u00b5s under accept but ${number} ms under reuseport.$`,
    ),
  )
  const trickle = lines.filter((line) => line.type === 'measurement' && line.shape === 'trickle')
  t.match(verdictOf(trickle), /^Poll and epoll have a herd, .* with 8 kids waiting; accept, /)
  t.match(verdictOf([measurement('epoll', 'trickle', 4)]), /^This run is too small for a verdict/)
  t.match(verdictOf([]), /^This run is too small/)
})

const fileOf = (lines: readonly object[]) =>
  lines.map((line) => `${JSON.stringify(line)}\n`).join('')

t.test('parseResults: reads back what was written', async (t) => {
  const lines = sampleRun(1)
  t.strictSame(parseResults(fileOf(lines), 'f'), lines)
  const { format, ...first } = run
  t.equal(format, 1)
  // Files from the first release have no `format`, and the final newline may be missing.
  t.strictSame(parseResults(JSON.stringify(first), 'f'), [first])
})

t.test('herd report: omits the queue plot if there are no backlog samples', async (t) => {
  const seen = measurement('accept', 'stall')
  t.ok(seen.queueDepth.length > 0)
  t.match(page([run, seen]).text, 'Queue depth over time')
  t.notMatch(page([run, { ...seen, queueDepth: [] }]).text, 'Queue depth over time')
})

t.test('parseResults: rejects an invalid file and names the line', async (t) => {
  const good = JSON.stringify(run)
  const some = measurement('accept', 'open')
  const because = (...lines: string[]) => refusal(() => parseResults(lines.join('\n'), 'f.jsonl'))
  const other = (changes: object) => because(good, JSON.stringify({ ...some, ...changes }))
  for (const [said, expected] of [
    [because(''), 'f.jsonl is empty: there are no results to draw'],
    [because('# Notes'), 'f.jsonl, line 1 is truncated or not JSON'],
    [because(good, JSON.stringify(some).slice(0, 200)), 'f.jsonl, line 2 is truncated or not JSON'],
    [
      because(JSON.stringify(some)),
      'f.jsonl, line 1: the first line must be the run, not a measurement',
    ],
    [
      because(JSON.stringify({ type: 'run', format: 2, rounds: {} })),
      'f.jsonl was written by a later release of preforkd: use that release to draw it',
    ],
    [because(good, good), 'f.jsonl, line 2: a second run; each run needs its own file'],
    [because(good, '', good), 'f.jsonl, line 2 is truncated or not JSON'],
    [because('[]'), /^f.jsonl, line 1 is not a valid result: /],
    [because('{"level":30,"msg":"ready"}'), /^f.jsonl, line 1 is not a valid result: type: /],
    [other({ strategy: 'magic' }), /^f.jsonl, line 2 is not a valid result: strategy: /],
    [other({ kids: 65 }), /line 2 is not a valid result: kids: /],
    [other({ connections: -1 }), /: connections: /],
    [other({ kidsAccepted: new Array(9).fill(1) }), /: kidsAccepted: /],
    [other({ histogram: [['1', 2]] }), /: histogram.0.0: /],
    [because(good, JSON.stringify({ ...timeline('poll', 2, 2), kids: 1 })), /line 2 .*: wakes: /],
  ] as const) {
    if (typeof expected === 'string') t.equal(said, expected)
    else t.match(said, expected)
  }
})

t.test(
  'writeReport: writes the page and plots, removes only old plots, and reports write errors',
  async (t) => {
    const into = shortDirectory(t)
    const out = join(into, 'new')
    t.equal(writeReport(out, sampleRun(1)), join(out, 'report.html'))
    t.strictSame(readdirSync(out).sort(), ['plots', 'report.html'])
    const plots = join(out, 'plots')
    t.equal(readdirSync(plots).length, 29)
    for (const name of readdirSync(plots))
      t.equal(parseXml(readFileSync(join(plots, name), 'utf8')).name, 'svg')
    writeFileSync(join(plots, 'mine.svg'), '')
    writeReport(out, [run, measurement('accept', 'burst')])
    t.strictSame(readdirSync(plots), ['drain-burst-8-lab.svg', 'mine.svg'])
    writeFileSync(join(into, 'file'), '')
    t.match(
      refusal(() => writeReport(join(into, 'file'), [run])),
      /^cannot create the directory .*file: /,
    )
  },
)

t.test('herd report: reads a results file and writes the report next to it', async (t) => {
  const into = shortDirectory(t)
  const file = join(into, 'results.jsonl')
  writeFileSync(file, fileOf(sampleRun(1)))
  const written = t.capture(process.stdout, 'write')
  const shown = runShowing({ show: 'report', file })
  written.restore()
  t.equal(await shown, 0)
  t.strictSame(written.args(), [[`${join(into, 'report.html')}\n`]])
  t.ok(existsSync(join(into, 'report.html')))
  t.equal(
    refusal(() => readResults(join(into, 'none'))),
    `cannot read ${join(into, 'none')}: ENOENT`,
  )
  await t.rejects(runShowing({ show: 'report', file: into }), UsageError)
})
