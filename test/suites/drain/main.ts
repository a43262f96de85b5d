/**
 * `npm run suite -- drain [--only PATTERN] [node | CHECKOUT]`: measures the drain contract with the
 * default timeouts. It can also record plain `node`, which only stops, or another built release.
 */

import { parseArgs } from 'node:util'
import { cliPathOf, currentCheckout } from '../../integration/release/releases.js'
import { cells, isHandler, titleOf } from './contract.js'
import { runCells } from './run-cell.js'

/** For the polls, and for the exit itself. */
const toleranceSeconds = 1.5

const { values, positionals } = parseArgs({
  options: { only: { type: 'string', default: '' } },
  allowPositionals: true,
})
const [subject = currentCheckout] = positionals
const selected = cells
  .filter((cell) => new RegExp(values.only).test(titleOf(cell)))
  .filter(({ cause, serves }) => subject !== 'node' || (cause === 'stop' && !isHandler(serves)))
const observations = runCells(selected, () => (subject === 'node' ? [] : [cliPathOf(subject)]))

let keptCount = 0
for (const [index, cell] of selected.entries()) {
  const seen = await observations[index]
  if (seen === undefined || seen instanceof Error) {
    console.log(`${titleOf(cell)}: ${seen?.message}`)
    continue
  }
  const { result, waitSeconds, warnings, isUnclean } = seen
  const warns = warnings.length > 0
  const isLate = typeof cell.maxWait === 'number' && waitSeconds > cell.maxWait + toleranceSeconds
  const isKept = result === cell.result && warns === cell.warns && !isLate && !isUnclean
  if (isKept) keptCount++
  const text = `${result} ${waitSeconds.toFixed(1)}${warns ? ' warns' : ''}${isUnclean ? ' unclean' : ''}`
  const difference = isKept ? '' : `DIFFERS ${warnings[0] ?? ''}`
  console.log(`${titleOf(cell).padEnd(48)}${text.padEnd(25)}${difference}`.trimEnd())
}
console.log(`${keptCount} of ${selected.length} cells keep the contract`)
if (keptCount < selected.length) process.exitCode = 1
