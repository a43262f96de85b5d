/**
 * Types the commands of docs/tutorial.md, and compares their output with the page. The last step
 * needs systemd: `npm run suite -- outside startup/tutorial` types that one too.
 */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { asOrdinaryUser, makeUserDirectory } from '../cli/user-session.js'
import { freePorts, shortTempDirectory } from '../harness/addresses.js'
import { CliRun } from '../harness/run.js'
import { cliPath } from '../harness/test-process.js'
import { skipIfMissing } from '../process/peers.js'
import { readTutorialSteps, stepSeparator, toScript } from './tutorial-steps.js'

t.test('tutorial: the commands print what it shows', { skip: skipIfMissing('curl') }, async (t) => {
  const home = shortTempDirectory(t)
  for (const directory of ['', '.local', '.local/bin']) makeUserDirectory(join(home, directory))
  const command = `#!/bin/sh\nexec '${process.execPath}' '${cliPath}' "$@"\n`
  writeFileSync(join(home, '.local/bin/preforkd'), command, { mode: 0o755 })
  const steps = readTutorialSteps().filter(({ commands }) => !commands.includes('systemctl'))
  t.ok(steps.length >= 7, `${steps.length} steps`)
  const port = String(await freePorts())
  const shell = new CliRun(t, [toScript(steps).replaceAll('3000', port)], {
    node: 'sh',
    program: '-c',
    cwd: home,
    env: { HOME: home, XDG_RUNTIME_DIR: home },
    ...asOrdinaryUser,
  })
  t.equal(await shell.end(t, 120_000), 0, `exit code; stderr: ${shell.stderr}`)
  const outputs = shell.stdout
    .replaceAll(`127.0.0.1:${port}`, '127.0.0.1:3000')
    .split(stepSeparator)
  for (const [index, { commands, output }] of steps.entries()) {
    t.match(outputs[index], output, commands.split('\n', 1).join())
  }
  t.match(shell.stdout, / info {2}kid \d \| GET \/\n/, 'the log has the request')
})
