/** A tracer that owns a port runs only in kids, however it is named and a parent is started. */

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { type Test, test } from 'tap'
import { freePorts } from '../../support/harness/addresses.js'
import { Account } from './account.js'
import { fetchReport, reportingApp, stopServers, upgradeServer } from './reporting-app.js'

const skip = process.platform !== 'linux' && 'only Linux can do that'
const lacksConfigFiles =
  !/config-file/.test(spawnSync(process.execPath, ['--help'], { encoding: 'utf8' }).stdout) &&
  'this Node.js has no config files'
const preloadFlag = '--require=./tracer.cjs'
const server = { name: 'a', app: 'server.js', single: 'on', reloadCheck: 'off' }

async function createTracedAccount(t: Test, config: object): Promise<Account> {
  return new Account(t, {
    'server.js': reportingApp('[globalThis.isTraced, env.NODE_OPTIONS]'),
    'tracer.cjs': `globalThis.isTraced = true
      require('node:fs').appendFileSync('loads', process.argv[1] + '\\n')
      require('node:net').createServer().listen(${await freePorts()}, '127.0.0.1').unref()`,
    'traced.env': `NODE_OPTIONS=${preloadFlag}`,
    'node.config.json': JSON.stringify({ nodeOptions: { require: ['./tracer.cjs'] } }),
    'c.json': JSON.stringify(config),
  })
}

/** Node.js loads the tracer into the typed command before preforkd can prevent it. */
function assertNoParentWasTraced(t: Test, account: Account): void {
  const [, ...later] = readFileSync(account.path('loads'), 'utf8').trim().split('\n')
  t.strictSame([...new Set(later)], [account.path('server.js')])
}

for (const { name, flags = [], env = {}, report = `true,${preloadFlag}`, lacks = false } of [
  { name: 'NODE_OPTIONS', env: { NODE_OPTIONS: preloadFlag } },
  { name: '--env-file', flags: ['--env-file', 'traced.env'] },
  {
    name: 'node.config.json',
    flags: ['--experimental-default-config-file'],
    report: 'true,',
    lacks: lacksConfigFiles,
  },
]) {
  test(`a tracer from ${name} runs only in kids, in a daemon, its restart and its upgrade`, {
    skip: skip || lacks,
  }, async (t) => {
    const account = await createTracedAccount(t, server)
    await account.output(['--daemon', ...flags, '--config', 'c.json'], { env })
    t.equal(await fetchReport(account), report)
    await account.output(['restart'])
    t.equal(await fetchReport(account), report)
    await upgradeServer(account)
    t.equal(await fetchReport(account), report)
    await stopServers(account)
    assertNoParentWasTraced(t, account)
  })
}

test('a tracer from --env-file runs only in the kids of a list, until the file drops it', {
  skip,
}, async (t) => {
  const account = await createTracedAccount(t, [server])
  await account.output(['--daemon', '--env-file=traced.env', '--config', 'c.json'])
  t.equal(await fetchReport(account), `true,${preloadFlag}`)
  account.write('traced.env', 'A=1')
  await account.output(['reload', 'a'])
  t.equal(await fetchReport(account), ',')
  await stopServers(account)
  assertNoParentWasTraced(t, account)
})
