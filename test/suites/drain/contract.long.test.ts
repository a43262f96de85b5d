/** Every cell of the drain contract. `npm run suite -- drain` also measures the waits. */

import { test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { fixture, startServer } from '../../support/harness/run.js'
import { cliPath } from '../../support/harness/test-process.js'
import { cells, titleOf } from './contract.js'
import { runCells } from './run-cell.js'

test('drain: the log names a long timer that it drops, with and without a listener', async (t) => {
  for (const LISTENER of ['', '1']) {
    const env = { ROW: 'imminent cron job', LISTENER }
    const run = await startServer(t, ['--leave-timeout', '2m', fixture('drain/app.js')], { env })
    await fetchBody(run.address())
    run.signal('SIGHUP')
    await run.logged(/^background work ends with the kid: a timer of 22 s for finish .*waitForWork/)
    await run.stop(t)
  }
})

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
