/** A command whose output does not fit into a pipe. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { statusResponse } from '../../support/fakes/fixed-reports.js'
import { startMockControl } from '../../support/fakes/mock-control.js'
import { withTimeout } from '../../support/harness/processes.js'
import { cliPathOf, currentCheckout } from '../release/releases.js'

const name = 'x'.repeat(4_000_000)

async function startStatusCommand(t: Test) {
  const { path } = await startMockControl(t, { '/status': statusResponse({ name }) })
  const args = [cliPathOf(currentCheckout), 'status', '--json', '--control', path]
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  t.teardown(() => void child.kill())
  const exitCode = withTimeout(once(child, 'exit'), 'the end of status').then(([code]) => code)
  return { stdout: child.stdout, exitCode }
}

test('CLI: a command writes all of its output before it exits', async (t) => {
  const { stdout, exitCode } = await startStatusCommand(t)
  t.ok((await text(stdout)).includes(`"${name}"`))
  t.equal(await exitCode, 0)
})

test('CLI: a command with queued output exits when its reader leaves', async (t) => {
  const { stdout, exitCode } = await startStatusCommand(t)
  stdout.once('data', () => stdout.destroy())
  t.equal(await exitCode, 0)
})
