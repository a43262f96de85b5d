/**
 * Tests the HTML report on sample results: its structure, tables, warnings and verdict, and the
 * rejection of invalid files.
 */

import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { PreforkdError, UsageError } from '../../../../../src/common/errors.js'
import type { ResultLine, RunLine } from '../../../../../src/tools/herd/results.js'
import {
  commonMetrics,
  findBaseline,
  groupMeasurements,
  ratioToBaseline,
} from '../../../../../src/tools/herd/show/aggregate.js'
import { describeMissingMeasurements } from '../../../../../src/tools/herd/show/missing-measurements.js'
import { colorClass, themeCss } from '../../../../../src/tools/herd/show/plots/theme.js'
import { parseResults, readResults } from '../../../../../src/tools/herd/show/read-results.js'
import { renderReport } from '../../../../../src/tools/herd/show/report.js'
import { buildVerdict, formatVerdict } from '../../../../../src/tools/herd/show/verdict.js'
import { writeReport } from '../../../../../src/tools/herd/show/write-report.js'
import { strategyByName, strategyNames } from '../../../../../src/tools/herd/strategies.js'
import { formatTables } from '../../../../../src/tools/herd/text-tables.js'
import { runViewCommand } from '../../../../../src/tools/herd/view-commands.js'
import {
  sampleMeasurement,
  sampleRun,
  sampleRunLine,
  sampleTimeline,
} from '../../../../support/fakes/herd-results.js'
import { shortTempDirectory } from '../../../../support/harness/addresses.js'
import { findElements, parseXml, type XmlNode } from '../../../../support/harness/xml.js'

function parseReport(lines: readonly [RunLine, ...ResultLine[]]): XmlNode {
  return parseXml(renderReport(lines))
}

function errorMessageOf(work: () => unknown): string {
  try {
    work()
    return 'nothing'
  } catch (error) {
    if (error instanceof PreforkdError) return error.message
    throw error
  }
}

t.test('herd report: is complete and loads no external resources', async (t) => {
  const text = renderReport(sampleRun())
  const html = parseXml(text)
  const names = new Set(findElements(html, {}).map(({ name }) => name))
  for (const name of ['script', 'link', 'img', 'iframe', 'object']) t.notOk(names.has(name), name)
  t.notMatch(text, /https?:|url\(|@import/, 'no external URLs')
  for (const { attributes } of findElements(html, { name: 'a' })) {
    const target = attributes.href?.slice(1)
    t.equal(
      findElements(html, {}).filter(({ attributes }) => attributes.id === target).length,
      1,
      `${target}`,
    )
  }
  t.match(findElements(html, { class: 'machine' })[0]?.text, `AMD EPYC <&"'>, 8 GiB`)
  t.equal(findElements(html, { name: 'h1' }).length, 1)
  t.equal(findElements(html, { name: 'svg' }).length, 29)
  t.equal(
    findElements(html, { name: 'table' }).length,
    8,
    'the verdict, a table for each shape, two for the sweep',
  )
  t.match(html.text, 'Node.js v20.20.2 has no listen({ reusePort: true })')
})

t.test('herd report: explains each strategy before the first plot', async (t) => {
  const [run, ...lines] = sampleRun()
  const tooSmall = [sampleMeasurement('accept', 'trickle', 2)]
  for (const rest of [lines, tooSmall]) {
    const html = parseReport([run, ...rest])
    const [firstHeading] = findElements(html, { name: 'h2' })
    const opening = html.text.slice(0, html.text.indexOf(firstHeading?.text ?? ''))
    for (const name of run.options.strategies)
      t.equal(opening.split(name + strategyByName(name).description).length, 2, name)
  }
})

t.test('herd report: shows ratios, or "not resolved" if the rounds disagree', async (t) => {
  const buildMeasurement = (
    strategy: 'accept' | 'poll' | 'flock',
    round: number,
    switches: number,
  ) =>
    sampleMeasurement(strategy, 'trickle', 8, round, {
      perConnection: {
        ...sampleMeasurement(strategy, 'trickle').perConnection,
        kidSwitchesVoluntary: switches,
        kidSwitchesInvoluntary: 0,
      },
    })
  const rounds = [1, 2, 3]
  const lines = rounds.flatMap((round) => [
    buildMeasurement('accept', round, 2),
    buildMeasurement('poll', round, 8 + round),
    buildMeasurement('flock', round, round),
  ])
  const html = parseReport([sampleRunLine, ...lines])
  const rows = findElements(findElements(html, { name: 'table' })[1] as XmlNode, {
    name: 'tr',
  }).filter(({ text }) => /^(accept|poll|flock)/.test(text))
  const firstColumn = rows.map((row) => findElements(row, { name: 'td' })[0]?.text)
  t.strictSame(firstColumn, ['2', '109 \u2013 11\u00d7 5', '21 \u2013 3not resolved'])

  const cells = groupMeasurements(lines)
  const [accept, poll] = cells
  if (accept === undefined || poll === undefined) throw new Error('no cells')
  t.equal(findBaseline(poll, cells), accept)
  t.equal(findBaseline(accept, cells), undefined)
  t.strictSame(ratioToBaseline(poll, accept, commonMetrics.switches), {
    median: 5,
    min: 4.5,
    max: 5.5,
    isSignificant: true,
  })
  const twoRoundCells = groupMeasurements(lines.filter(({ round }) => round < 3))
  const fewRoundsRatio = ratioToBaseline(
    twoRoundCells[1] as (typeof twoRoundCells)[number],
    twoRoundCells[0] as (typeof twoRoundCells)[number],
    commonMetrics.switches,
  )
  t.equal(fewRoundsRatio?.isSignificant, false, 'two rounds are too few')
})

t.test('herd report: a busy machine gets a warning and a verdict without times', async (t) => {
  const lines = (others: number) =>
    ['poll', 'accept', 'queue'].map((name, at) =>
      sampleMeasurement(name as 'poll', 'trickle', 8, 1, { others: at === 0 ? 0 : others }),
    )
  const busyWarning =
    'The machine was too busy to measure: other programs used 60 % of its cores. The counts of context switches still hold, but a herd may look smaller than it is. For the times, run this again when the machine is idle.'
  const { warning, rows } = buildVerdict(lines(0.6))
  t.equal(warning, busyWarning)
  t.strictSame(rows[0], ['strategy', 'herd', 'kids', 'switches', 'range'])
  t.strictSame(
    rows.slice(1).map(([, herd]) => herd),
    ['unknown', 'yes', 'unknown'],
  )
  t.ok(formatTables(lines(0.6)).startsWith(busyWarning))
  t.notMatch(formatTables(lines(0.1)), /too busy/)
  const [run] = sampleRun()
  const busyPage = renderReport([run, ...lines(0.6)])
  t.match(busyPage, /too busy to measure.*Verdict: /s, 'the warning comes first')
  t.notMatch(busyPage, 'class="verdict"')
  t.match(renderReport([run, ...lines(0.1)]), 'class="verdict"')
})

t.test('herd report: involuntary context switches do not count as wakeups', async (t) => {
  const line = sampleMeasurement('accept', 'trickle', 8, 1)
  const switches = commonMetrics.switches(line)
  const perConnection = {
    ...line.perConnection,
    kidSwitchesInvoluntary: 7,
    parentSwitchesInvoluntary: 7,
  }
  t.equal(commonMetrics.switches({ ...line, perConnection }), switches)
})

t.test('herd report: warnings appear next to the affected table and plots', async (t) => {
  const client = { cpuUsPerConnection: 9, busy: 0.99, saturated: true }
  const warnings = ['3 connections failed. <b>', 'The client was the bottleneck.']
  const html = parseReport([
    sampleRunLine,
    sampleMeasurement('accept', 'open', 8, 1, { client, failed: 3, warnings }),
    sampleMeasurement('accept', 'open', 8, 2, { warnings: ['7 connections failed. <b>'] }),
    sampleMeasurement('poll', 'open', 8, 1),
  ])
  const [table] = findElements(html, { class: 'care' }).filter(
    ({ attributes }) => attributes.id === 'care-open-8',
  )
  t.strictSame(
    table === undefined ? [] : findElements(table, { name: 'li' }).map(({ text }) => text),
    [
      '3 connections failed. <b> Similar warnings apply to: accept (2 rounds).',
      'The client was the bottleneck. Similar warnings apply to: accept.',
    ],
  )
  t.equal(findElements(html, { class: 'mark' }).length, 1)
  t.match(html.text, 'failures: accept under open with 8 kids.')
})

t.test('herd report: an interrupted run shows its partial results', async (t) => {
  t.match(parseReport([sampleRunLine]).text, 'interrupted before anything was measured')
  const html = parseReport([
    sampleRunLine,
    sampleMeasurement('epoll', 'trickle'),
    sampleTimeline('epoll', 8, 3),
  ])
  t.match(
    html.text,
    'Not measured, because the run was interrupted: accept, poll, epollexclusive, ',
  )
  t.match(html.text, 'Measured in fewer than 3 rounds: epoll. Nothing was measured under open, ')
  t.equal(findElements(html, { name: 'table' }).length, 2)
  t.match(
    formatTables([sampleRunLine, sampleMeasurement('epoll', 'trickle')]),
    /interrupted: accept, poll, .*preforkd/,
  )
  t.strictSame(describeMissingMeasurements(sampleRunLine, sampleRun()), [])
})

t.test('describeMissingMeasurements: gives the real cause, and finds every gap', async (t) => {
  const describe = (changes: Partial<RunLine['options']>, ...lines: ResultLine[]) => {
    const plan = { strategies: ['accept', 'poll'], shapes: ['trickle'], rounds: 1 } as const
    const options = { ...sampleRunLine.options, ...plan, ...changes }
    return describeMissingMeasurements({ ...sampleRunLine, options }, lines).join(' ')
  }
  const both = [sampleMeasurement('accept', 'trickle'), sampleMeasurement('poll', 'trickle')]
  const failed = { type: 'unavailable', strategy: 'poll', reason: '' } as const
  t.equal(describe({}, ...both), '')
  t.equal(describe({}, sampleMeasurement('accept', 'trickle'), failed), '')
  t.match(describe({ strategies: [] }), 'no strategy could run')
  t.match(describe({ strategies: ['poll'] }, failed), 'no strategy could run')
  t.match(describe({ quick: true }), 'ran out of time')
  t.match(describe({ kids: [8, 16] }, ...both), /missing, .*poll with 16 kids/)
  t.match(
    describe({ shapes: ['trickle', 'open'] }, ...both, sampleMeasurement('accept', 'open')),
    /interrupted: poll with 8 kids\.$/,
  )
})

t.test('buildVerdict: a measurement without a connection gives no verdict', async (t) => {
  const line = sampleMeasurement('epoll', 'trickle', 8, 1, { connections: 0 })
  const perConnection = { ...line.perConnection, kidSwitchesVoluntary: 0 }
  t.strictSame(buildVerdict([{ ...line, perConnection }]).rows, [])
})

t.test(
  'herd report: plots come before the detailed tables, and each strategy has a distinct color',
  async (t) => {
    const text = renderReport(sampleRun())
    t.ok(text.lastIndexOf('<svg') < text.indexOf('<table', text.indexOf('</table')))
    const classes = strategyNames.map(colorClass)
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
  const namesWith = (answer: string, from: readonly ResultLine[]) =>
    buildVerdict(from).rows.flatMap(([name, herd]) => (herd === answer ? [name] : []))
  t.strictSame(namesWith('yes', lines), ['cluster-none', 'poll', 'epoll'])
  t.strictSame(namesWith('partly', lines), ['flock'])
  const trickle = lines.filter((line) => line.type === 'measurement' && line.shape === 'trickle')
  t.strictSame(namesWith('yes', trickle), ['cluster-none', 'poll', 'epoll'])
  for (const tooFew of [[], [sampleMeasurement('epoll', 'trickle', 4)]])
    t.match(formatVerdict(buildVerdict(tooFew)), /^This run is too small for a verdict/)
})

t.test('herd report: only a quick run marks its CPU times as cold', async (t) => {
  const [run, ...lines] = sampleRun()
  for (const quick of [true, false]) {
    const { rows } = buildVerdict([{ ...run, options: { ...run.options, quick } }, ...lines])
    t.equal(rows[0]?.[5], quick ? 'cold CPU' : 'CPU')
  }
})

t.test('herd report: opens with the table that ends the terminal output', async (t) => {
  const lines = sampleRun()
  const verdict = buildVerdict(lines)
  const text = formatVerdict(verdict)
  t.ok(formatTables(lines).endsWith(text))
  t.notMatch(text, /.{81}/, 'it fits in 80 columns')
  t.match(text, /^ +reuseport +no .* \d+ ms$/m, 'it shows who waits behind slow connections')
  const explanations = [
    '',
    ...verdict.findings.map(({ cell }) => strategyByName(cell.strategy).description),
  ]
  t.equal(
    findElements(parseReport(lines), { name: 'table' })[0]?.text,
    verdict.rows.flatMap(([name, ...cells], i) => [name, explanations[i], ...cells]).join(''),
  )
})

const toJsonLines = (lines: readonly object[]) =>
  lines.map((line) => `${JSON.stringify(line)}\n`).join('')

t.test('parseResults: reads back what was written', async (t) => {
  const lines = [...sampleRun(1), sampleMeasurement('poll', 'open', 8, 2, { others: 0.9 })]
  t.strictSame(parseResults(toJsonLines(lines), 'f'), lines)
  const { format, ...first } = sampleRunLine
  t.equal(format, 1)
  // Files from the first release have no `format`, and the final newline may be missing.
  t.strictSame(parseResults(JSON.stringify(first), 'f'), [first])
})

t.test('herd report: omits the queue plot if there are no backlog samples', async (t) => {
  const stallMeasurement = sampleMeasurement('accept', 'stall')
  t.ok(stallMeasurement.queueDepth.length > 0)
  t.match(parseReport([sampleRunLine, stallMeasurement]).text, 'Queue depth over time')
  t.notMatch(
    parseReport([sampleRunLine, { ...stallMeasurement, queueDepth: [] }]).text,
    'Queue depth over time',
  )
})

t.test('parseResults: rejects an invalid file and names the line', async (t) => {
  const validLine = JSON.stringify(sampleRunLine)
  const measurement = sampleMeasurement('accept', 'open')
  const errorForLines = (...lines: string[]) =>
    errorMessageOf(() => parseResults(lines.join('\n'), 'f.jsonl'))
  const errorForChanges = (changes: object) =>
    errorForLines(validLine, JSON.stringify({ ...measurement, ...changes }))
  for (const [actual, expected] of [
    [errorForLines(''), 'f.jsonl is empty: there are no results to draw'],
    [errorForLines('# Notes'), 'f.jsonl, line 1 is truncated or not JSON'],
    [
      errorForLines(validLine, JSON.stringify(measurement).slice(0, 200)),
      'f.jsonl, line 2 is truncated or not JSON',
    ],
    [
      errorForLines(JSON.stringify(measurement)),
      'f.jsonl, line 1: the first line must be the run, not a measurement',
    ],
    [
      errorForLines(JSON.stringify({ type: 'run', format: 2, rounds: {} })),
      'f.jsonl was written by a later release of preforkd: use that release to draw it',
    ],
    [
      errorForLines(validLine, validLine),
      'f.jsonl, line 2: a second run; each run needs its own file',
    ],
    [errorForLines(validLine, '', validLine), 'f.jsonl, line 2 is truncated or not JSON'],
    [errorForLines('[]'), /^f.jsonl, line 1 is not a valid result: /],
    [errorForLines('{"level":30,"msg":"ready"}'), /^f.jsonl, line 1 is not a valid result: type: /],
    [errorForChanges({ strategy: 'magic' }), /^f.jsonl, line 2 is not a valid result: strategy: /],
    [errorForChanges({ kids: 65 }), /line 2 is not a valid result: kids: /],
    [errorForChanges({ connections: -1 }), /: connections: /],
    [errorForChanges({ kidsAccepted: new Array(9).fill(1) }), /: kidsAccepted: /],
    [errorForChanges({ histogram: [['1', 2]] }), /: histogram.0.0: /],
    [
      errorForLines(validLine, JSON.stringify({ ...sampleTimeline('poll', 2, 2), kids: 1 })),
      /line 2 .*: wakes: /,
    ],
  ] as const) {
    if (typeof expected === 'string') t.equal(actual, expected)
    else t.match(actual, expected)
  }
})

t.test(
  'writeReport: writes the page and plots, removes only old plots, and reports write errors',
  async (t) => {
    const directory = shortTempDirectory(t)
    const outDirectory = join(directory, 'new')
    t.equal(writeReport(outDirectory, sampleRun(1)), join(outDirectory, 'report.html'))
    t.strictSame(readdirSync(outDirectory).sort(), ['plots', 'report.html'])
    const plots = join(outDirectory, 'plots')
    t.equal(readdirSync(plots).length, 29)
    for (const name of readdirSync(plots))
      t.equal(parseXml(readFileSync(join(plots, name), 'utf8')).name, 'svg')
    writeFileSync(join(plots, 'mine.svg'), '')
    writeReport(outDirectory, [sampleRunLine, sampleMeasurement('accept', 'burst')])
    t.strictSame(readdirSync(plots), ['drain-burst-8-lab.svg', 'mine.svg'])
    writeFileSync(join(directory, 'file'), '')
    t.match(
      errorMessageOf(() => writeReport(join(directory, 'file'), [sampleRunLine])),
      /^cannot create the directory .*file: /,
    )
  },
)

t.test('herd report: reads a results file and writes the report next to it', async (t) => {
  const directory = shortTempDirectory(t)
  const file = join(directory, 'results.jsonl')
  writeFileSync(file, toJsonLines(sampleRun(1)))
  const stdoutWrites = t.capture(process.stdout, 'write')
  const shown = runViewCommand({ subcommand: 'report', file })
  stdoutWrites.restore()
  t.equal(await shown, 0)
  t.strictSame(stdoutWrites.args(), [[`${join(directory, 'report.html')}\n`]])
  t.ok(existsSync(join(directory, 'report.html')))
  t.equal(
    errorMessageOf(() => readResults(join(directory, 'none'))),
    `cannot read ${join(directory, 'none')}: ENOENT`,
  )
  await t.rejects(runViewCommand({ subcommand: 'report', file: directory }), UsageError)
})

t.test('herd report: a run that ended at unequal sizes is compared at equal ones', async (t) => {
  const [run, ...all] = sampleRun()
  t.match(buildVerdict(all).caption, 'with 64 idle kids')
  const lines = all.filter(
    (line) => line.type === 'measurement' && (line.strategy !== 'cluster-none' || line.kids <= 8),
  )
  const { caption, rows } = buildVerdict(lines)
  t.strictSame(
    rows.slice(1).map(([, , kids]) => kids),
    buildVerdict(all)
      .rows.slice(1)
      .map(() => '8'),
  )
  t.match(
    caption,
    /^Verdict: with 8 idle kids, .* with preforkd, and [\d.]+ with cluster-none \(a herd\)\.$/,
  )
  const { text } = parseReport([run, ...lines])
  t.match(text, caption)
})
