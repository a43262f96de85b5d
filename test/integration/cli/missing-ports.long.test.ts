/** `preforkd reload --force` names the ports that it has waited for in vain, and no others. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun, freePorts, runForStdout } from '../../support/harness/run.js'

interface Row {
  readonly old: string
  readonly next: string
  /** `PORT` and `OTHER` stand for the two ports. */
  readonly flags?: readonly string[]
  /** How the command names the second port, if it does. */
  readonly missing?: string
}

const both = 'open(port); open(port + 1)'
const inWorker = (code: string) => `if (cluster.isPrimary) cluster.fork(); else { ${code} }`
const shortWait = ['--ready-timeout', '8s']
const listenFlags = ['--listen', '127.0.0.1:PORT', '--listen', '127.0.0.1:OTHER']

const rows: Record<string, Row> = {
  'a dropped port is named': {
    old: both,
    next: 'open(port)',
    flags: shortWait,
    missing: 'port OTHER',
  },
  'a dropped port of the option listen is named': {
    old: both,
    next: 'open(port)',
    flags: [...shortWait, ...listenFlags],
    missing: 'port OTHER',
  },
  'a port that a cluster worker drops is named': {
    old: inWorker(both),
    next: inWorker('open(port)'),
    flags: shortWait,
    missing: 'port OTHER',
  },
  'a late port of the option listen is not named': {
    old: both,
    next: 'open(port); setTimeout(open, 1_500, port + 1)',
    flags: listenFlags,
  },
}

async function deployRow(t: Test, { old, next, flags = [], missing }: Row) {
  const port = await freePorts(2)
  const withPorts = (text: string) =>
    text.replace('PORT', `${port}`).replace('OTHER', `${port + 1}`)
  const cwd = shortTempDirectory(t)
  const writeApp = (name: string, code: string) =>
    writeFileSync(
      join(cwd, 'app.cjs'),
      `const cluster = require('node:cluster'), { createServer } = require('node:http')
      const port = ${port}, app = (req, res) => res.end('${name}')
      const open = (at, handler = app) => createServer(handler).listen(at, '127.0.0.1', () => console.log('opened'))
      ${code}`,
    )
  writeApp('old', old)
  const control = ['--control', join(cwd, 'control')]
  const args = ['--kids', '1', ...control, ...flags.map(withPorts), 'app.cjs']
  const run = new CliRun(t, args, { cwd })
  await run.ready()
  await run.logged(/^opened/, old.includes(both) ? 2 : 1)
  writeApp('new', next)
  const output = await runForStdout(t, ['reload', ...control, '--force'])
  t.strictSame(
    output.match(/^the new release .*/gm),
    missing === undefined ? null : [`the new release has not opened ${withPorts(missing)} so far`],
  )
  t.equal((await sendRequest(port, '/')).text, 'new')
  await run.stop(t)
}

test('reload --force', async (t) => {
  t.jobs = 4
  await Promise.all(
    Object.entries(rows).map(([title, row]) =>
      t.test(`reload --force: ${title}`, (t) => deployRow(t, row)),
    ),
  )
})
