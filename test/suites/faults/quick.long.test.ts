/** Runs the fast rows of the fault matrix. `npm run suite -- faults` runs all of them. */

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'tap'
import { signal } from '../../support/harness/processes.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'
import { columns } from './columns.js'
import { type RunnableRow, rowTitle, skipReason } from './row.js'
import { rows } from './rows.js'
import { deriveSeed, runRow, runSeed } from './run-row.js'

useRealTimeScale()

const seed = runSeed(1)

void test('fault matrix: the invariant checks report violations after a failing row', async (t) => {
  const row: RunnableRow = {
    number: 0,
    group: 'A',
    fault: 'a row that violates the invariants',
    inject: 'a handler that closes without a response and records its client twice',
    async run(testBed) {
      const path = testBed.path('handler.mjs')
      writeFileSync(
        path,
        `import { appendFileSync } from 'node:fs'
        export default (socket) => socket.once('data', (data) => {
          for (let i = 0; i < 2; i++) appendFileSync(process.env.FAULTS_LEDGER, parseInt(data) + ' 1\\n')
          socket.destroy()
        })`,
      )
      const server = await testBed.serve({ handler: path, kids: 1 })
      assert.equal(await server.client().ended, 'eof')
      await signal(server.pid, 'SIGKILL')
    },
  }
  const { violations, clients, servedTwice } = await runRow(row, seed)
  for (const [i, prefix] of ['T1: ended by itself with SIGKILL', 'T8', 'T5', 'T6'].entries()) {
    t.ok(violations[i]?.startsWith(prefix), `${prefix}: ${violations[i]}`)
  }
  t.match(
    { ...clients, again: servedTwice },
    { sent: 1, answered: 0, unexplained: { eof: 1 }, again: 1 },
  )
})

/**
 * The rows that run in every column: a kid dies, a kid tampers with the listener, and the parent
 * runs out of file descriptors.
 */
const allColumnRows = [2, 39, 46]

// Rows mostly wait for processes, so run three at a time, unless `npm run suite -- mutants` needs
// to know which row is running.
void test('fault matrix: no quick scenario violates an invariant', {
  jobs: process.env.ONE_BY_ONE === undefined ? 3 : 1,
}, async (t) => {
  for (const row of rows) {
    if (!('run' in row) || !row.quick) continue
    for (const column of allColumnRows.includes(row.number) ? columns : (['plain'] as const)) {
      // The fault does not apply to this column, on any machine.
      if (row.skipColumns?.[column] !== undefined) continue
      const skip = skipReason(row, column) ?? false
      void t.test(rowTitle(row, column), { skip, buffered: true }, async (t) => {
        const rowSeed = deriveSeed(seed, row.number, 0)
        const { violations, logTail } = await runRow(row, rowSeed, column)
        t.strictSame(violations, [], `row ${row.number} passes, SEED=${seed}`)
        if (violations.length > 0) t.comment(`seed of the row ${rowSeed}\n${logTail}`)
      })
    }
  }
})
