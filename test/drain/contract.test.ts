/** Every cell of the drain contract. `npm run suite -- drain` also measures the waits. */

import { test } from 'tap'
import { cliPath } from '../harness/test-process.js'
import { cells, titleOf } from './contract.js'
import { runCells } from './run-cell.js'

test('drain contract', async (t) => {
  const observations = runCells(cells, ({ maxWait }) => [
    cliPath,
    // A kid that wrongly waits for the long timeout outlasts the test's wait for its exit.
    `--stop-timeout=${maxWait === 'timeout' ? '25s' : '10m'}`,
  ])
  for (const [index, cell] of cells.entries()) {
    const seen = await observations[index]
    const title = `drain contract: ${titleOf(cell)}`
    if (seen === undefined || seen instanceof Error) t.error(seen, title)
    else
      t.strictSame(
        { result: seen.result, warns: seen.warnings.length > 0, isUnclean: seen.isUnclean },
        { result: cell.result, warns: cell.warns, isUnclean: false },
        title,
        { warnings: seen.warnings },
      )
  }
})
