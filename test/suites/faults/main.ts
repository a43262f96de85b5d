/**
 * `npm run suite -- faults`: runs the rows of the fault matrix in each column and prints a table.
 * Exits with 1 if any failed.
 */

import { spawnSync } from 'node:child_process'
import { parseArgs } from 'node:util'
import { confineIfRoot } from '../../support/runner/pid-namespace.mjs'
import { type Column, columns } from './columns.js'
import { writeResult } from './results.js'
import { type RunnableRow, rowTitle, skipReason } from './row.js'
import { rows } from './rows.js'
import { deriveSeed, runRow, runSeed } from './run-row.js'
import { soakRows } from './scenarios/soak.js'
import { Tally } from './tally.js'

const usage = `npm run suite -- faults [OPTIONS]
  --rows 1,5,20-30   only these numbers
  --columns A,B      only these of ${columns.join(', ')}
  --quick            only those that npm test -- --all runs
  --minutes N        one fault after another for so long, in each column: leaks show after half an hour
  --repeats N        runs of each scenario, unless its row sets fewer (default 1)
  --jobs N           so many rows at the same time; times are then longer (default 1)
  --seed S           the seed of the run (default SEED, or the clock)
  --keep             keeps the figures in .results
`

const { values } = parseArgs({
  options: {
    rows: { type: 'string' },
    columns: { type: 'string', default: columns.join() },
    quick: { type: 'boolean', default: false },
    minutes: { type: 'string' },
    repeats: { type: 'string', default: '1' },
    jobs: { type: 'string', default: '1' },
    seed: { type: 'string' },
    keep: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
if (values.help) {
  process.stdout.write(usage)
  process.exit(0)
}

const ownCommand = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
const confinedCommand = confineIfRoot(ownCommand)
if (confinedCommand !== ownCommand) {
  const [program = '', ...programArgs] = confinedCommand
  process.exit(spawnSync(program, programArgs, { stdio: 'inherit' }).status ?? 1)
}

/** Whether a number is in a list of ranges such as `1,5,20-30`. */
function isInRanges(ranges: string, number: number): boolean {
  return ranges.split(',').some((range) => {
    const [from = Number.NaN, to = from] = range.split('-').map(Number)
    return number >= from && number <= to
  })
}

const seed = values.seed === undefined ? runSeed() : Number(values.seed)
const repeats = Number(values.repeats)
const seconds = values.minutes === undefined ? undefined : Number(values.minutes) * 60
const rowRanges = seconds === undefined ? values.rows : String(soakRows[0]?.number)
const selectedRows = rows.filter(
  (row) =>
    (rowRanges === undefined || isInRanges(rowRanges, row.number)) &&
    (!values.quick || ('quick' in row && row.quick === true)),
)
const selectedColumns = values.columns.split(',') as Column[]
const unknownColumns = selectedColumns.filter((column) => !columns.includes(column))
if (unknownColumns.length > 0) {
  process.stderr.write(`faults: there is no column ${unknownColumns.join()}\n${usage}`)
  process.exit(2)
}
const tally = new Tally()

interface Cell {
  readonly row: RunnableRow
  readonly column: Column
}

async function runRepeatedly({ row, column }: Cell): Promise<void> {
  const repeatCount = Math.min(repeats, row.repeats ?? repeats)
  const title = rowTitle(row, column)
  // If a cell takes the run down, the output still names it.
  console.log(`started ${title}`)
  const startedAt = performance.now()
  for (let repeat = 0; repeat < repeatCount; repeat++) {
    const result = await runRow(row, deriveSeed(seed, row.number, repeat), column, seconds)
    tally.record(row, column, result)
    if (result.violations.length === 0) continue
    const reproduction = `--rows ${row.number} --columns ${column} --seed ${seed}, repeat ${repeat}, seed of the row ${result.seed}`
    console.log(`FAILED ${title} (${reproduction})`)
    for (const violation of result.violations) console.log(`  ${violation}`)
    console.log(result.logTail)
  }
  const elapsedSeconds = ((performance.now() - startedAt) / 1000).toFixed(1)
  console.log(`${title}: ${repeatCount} times in ${elapsedSeconds} s`)
}

console.log(`seed ${seed}`)
/** Runs the cells with the given concurrency. */
async function runAll(cells: readonly Cell[], jobs: number): Promise<void> {
  const pendingCells = cells.values()
  const jobRuns = Array.from({ length: jobs }, async () => {
    // All jobs share one iterator, so each cell runs once.
    for (const cell of pendingCells) await runRepeatedly(cell)
  })
  await Promise.all(jobRuns)
}

const cells: Cell[] = []
for (const row of selectedRows) {
  for (const column of selectedColumns) {
    const reason = skipReason(row, column)
    if (reason !== undefined) tally.skip(row, column, reason)
    else cells.push({ row: row as RunnableRow, column })
  }
}
const isExclusive = ({ row }: Cell) => row.exclusive === true
await runAll(
  cells.filter((cell) => !isExclusive(cell)),
  Number(values.jobs),
)
await runAll(cells.filter(isExclusive), 1)
console.log(`\n${tally}`)
const figures = { seed, ...tally.figures() }
const args = process.argv.slice(2).filter((arg) => arg !== '--keep')
const command = ['npm run suite -- faults', ...args].join(' ')
if (values.keep) console.log(`figures: ${writeResult({ name: 'faults', command, figures })}`)
process.exitCode = tally.failed ? 1 : 0
