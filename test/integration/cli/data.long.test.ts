/** The option `data` in a configuration file, through a reload, a rollback and an upgrade. */

import { test } from 'tap'
import { Client } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, runForStdout } from '../../support/harness/run.js'
import { Site } from './releases.js'

const handler = fixture('handlers/shows-its-data.js')
const configFile = (config: object) => ({ 'preforkd.config.json': JSON.stringify(config) })
const readData = async (run: CliRun) => JSON.parse(await run.exchange()).data

test('data: a rollback restores it, an upgrade reads it again, and no output has it', async (t) => {
  const site = new Site(t)
  site.link('one', configFile({ handler, kids: 1, data: [' sesame-1 '] }))
  const run = await site.start(['--log-level', 'trace'], site.inside)
  t.strictSame(await readData(run), [' sesame-1 '])
  site.link('two', configFile({ handler, kids: 1, data: 'sesame-2' }))
  t.match(await site.ctl('reload'), /^reloaded/)
  t.equal(await readData(run), 'sesame-2')
  await runForStdout(t, ['rollback', '--control', site.path('control')])
  t.strictSame(await readData(run), [' sesame-1 '])

  const printed = await runForStdout(t, ['--print-config'], site.inside)
  t.match(printed, /^data +\(not shown\) +file$/m)
  const status = await site.status()

  try {
    t.match(await site.ctl('upgrade'), /^the new parent is up/)
    t.equal(await readData(run), 'sesame-2')
  } finally {
    await site.ctl('stop')
  }
  await run.end(t)
  t.notMatch(JSON.stringify([printed, status, run.stdout, run.stderr]), 'sesame')
})

test('data: each server of a list has its own', async (t) => {
  const site = new Site(t)
  const names = ['data-a', 'data-b']
  const listenOf = (name: string) => `unix:${site.path(name)}`
  const servers = names.map((name) => ({
    name,
    handler,
    kids: 1,
    listen: listenOf(name),
    data: name,
  }))
  site.link('one', configFile(servers))
  const run = new CliRun(t, [], site.inside)
  await waitUntil(() => run.lines(/^ready: /).length === names.length, 'both servers')
  for (const name of names)
    t.equal(JSON.parse((await new Client(listenOf(name)).outcome).text).data, name)
  await run.stop(t)
})
