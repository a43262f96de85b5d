/** One short run each of the lab, an upgrade and the README. Long tests cover the variants. */

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { root } from '../../docs-generator/pages.js'
import { DeployDirectory, handlerSource, ServerUnderLoad } from '../../support/harness/deploy.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { Reader } from '../docs/reader.js'

test('herd lab: measures more context switches in a herd than in a blocking accept', async (t) => {
  const size = ['--shapes', 'trickle', '--kids', '8', '--rounds', '1', '--seconds', '0.1']
  const run = new CliRun(t, ['herd', '--strategies', 'accept,poll', ...size])
  t.equal(await run.end(t, 120_000), 0)
  const verdict =
    /Verdict: with 8 idle kids, .* ([\d.]+) context switches with accept, and ([\d.]+) with poll/
  const [, accept, poll] = verdict.exec(run.stdout.replaceAll('\n', ' ')) ?? []
  t.ok(Number(poll) > Number(accept), `${poll} against ${accept}`)
})

test('upgrade: a new parent takes over under load, and no client fails', async (t) => {
  const deploy = new DeployDirectory(t, handlerSource('one'))
  const server = await ServerUnderLoad.ready(t, ['--handler', deploy.handler, '--kids', '1'])
  const oldParent = server.parent
  server.clients.begin(2)
  await server.clients.waitForMore(5)
  deploy.write(handlerSource('two'))
  server.signal('SIGUSR2')
  await server.waitForLog(/^ready: /, 2)
  await waitUntil(() => !isAlive(oldParent), 'the old parent to end')
  await server.waitForVersion('two')
  await server.end(t)
})

test('README: the first handler answers a client', async (t) => {
  const readme = readFileSync(join(root, 'README.md'), 'utf8')
  const reader = await Reader.create(t)
  reader.saveFilesOf(readme)
  const server = reader.start(/npx preforkd --handler .+/.exec(readme)?.[0] ?? '')
  await server.ready()
  t.match(await server.exchange(), /^hello from kid \d+\s*$/)
  await server.stop(t)
})
