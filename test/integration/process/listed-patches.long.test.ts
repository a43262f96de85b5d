/** Compares the built-in objects of real kids with plain node's, and with the table of patches. */

import { type Test, test } from 'tap'
import { nodeInternals } from '../../../src/kid/lifecycle/node-internals.js'
import { Client } from '../../support/clients/tcp.js'
import { CliRun, fixture, freePorts } from '../../support/harness/run.js'

const app = fixture('patches/reports-changes.cjs')
const preload = ['--require', fixture('patches/builtins.cjs')]

/** Without `args`, it runs plain node. */
async function listChanges(t: Test, args: string[] | undefined, FORKS = ''): Promise<string[]> {
  const port = await freePorts(1)
  const env = { PORT: `${port}`, FORKS }
  const run = args
    ? new CliRun(t, ['--kids', '1', ...preload, ...args], { env })
    : new CliRun(t, [], { env, flags: preload, program: app })
  await (args ? run.ready() : run.waitForOutput('<up>'))
  const header = args?.includes('--proxy-protocol') ? 'PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n' : ''
  const send = `${header}GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`
  t.match((await new Client(port, { send }).outcome).text, /ok$/)
  await run.signalAndWait('SIGTERM')
  return [...new Set((run.stdout + run.stderr).match(/(?<=<changed )[^>]+/g))]
}

/** Whether a patch names both the property and its owner, as in "connect() of net.Socket". */
function isListed(path: string): boolean {
  const words = path
    .replace('.prototype.', '.')
    .replace('[[Prototype]]', 'prototype')
    .replace(/Symbol\(preforkd\..*/, 'preforkd')
    .replace(/Symbol\(\w+\.(\w+)\)/, '$1')
    .split(/\W+/)
  return nodeInternals.some(
    ({ kind, name }) => kind === 'patch' && words.every((word) => name.split(/\W+/).includes(word)),
  )
}

test('node internals: the table lists every built-in that differs from plain node', async (t) => {
  const [plain, plainCluster] = await Promise.all([
    listChanges(t, undefined),
    listChanges(t, undefined, 'yes'),
  ])
  const modes = [
    ['an app', [app]],
    ['an app with more features', ['--watch', '--proxy-protocol', 'required', app]],
    ['an app as a worker', ['--cluster-primary', 'off', app]],
    ['an app that forks', [app], 'yes'],
    ['a handler', ['--protocol', 'http', '--handler', app]],
  ] as const
  await Promise.all(
    modes.map(async ([title, args, forks]) => {
      const changes = await listChanges(t, [...args], forks)
      const patches = changes.filter((path) => !(forks ? plainCluster : plain).includes(path))
      t.ok(patches.includes('process.emit'), `${title}: the comparison finds patches`)
      t.strictSame(
        patches.filter((path) => !isListed(path)),
        [],
        title,
      )
    }),
  )
})
