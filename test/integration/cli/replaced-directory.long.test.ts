/** Deploys that put another directory at the path of the working directory. */

import { renameSync, rmSync, symlinkSync } from 'node:fs'
import { test } from 'tap'
import { Account } from './account.js'
import {
  fetchReport,
  listConfig,
  reportingApp,
  serverFlags,
  stopServers,
  upgradeServer,
} from './reporting-app.js'

const warning = /the directory \S+\/shop was replaced: the new one is used/

/** Moves the project to `shop-before-N`, and writes release N at its path. */
function deploy(account: Account, release: number, config?: string): void {
  renameSync(account.project, `${account.project}-before-${release}`)
  account.write('page', `page${release}`)
  account.write('server.js', reportingApp(`'code${release} ' + require('fs').readFileSync('page')`))
  if (config !== undefined) account.write('preforkd.config.json', config)
}

test('replaced directory: a reload, an upgrade and a new kid use the new one', async (t) => {
  const account = new Account(t)
  deploy(account, 1)
  await account.output([...serverFlags, 'server.js'])
  deploy(account, 2)
  t.match(await account.output(['reload']), warning)
  t.equal(await fetchReport(account), 'code2 page2')
  t.match(await account.run(['rollback']), { exit: 1, stderr: /the same directory/ })

  deploy(account, 3)
  await account.output(['ctl', 'kill', '2'])
  t.equal(await fetchReport(account), 'code3 page3', 'a new kid does not mix two releases')
  rmSync(`${account.project}-before-3`, { recursive: true })
  t.match(await upgradeServer(account), warning)
  t.equal(await fetchReport(account), 'code3 page3')

  const cwd = `${account.project}-renamed`
  renameSync(account.project, cwd)
  t.equal(await upgradeServer(account, [], { cwd }), '')
  t.equal(await fetchReport(account), 'code3 page3', 'a renamed directory stays in use')
  await stopServers(account, { cwd })
})

test('replaced directory: a symlink in its place is followed, without a rollback', async (t) => {
  const account = new Account(t)
  deploy(account, 1)
  await account.output([...serverFlags, 'server.js'])
  deploy(account, 2)
  renameSync(account.project, `${account.project}-2`)
  symlinkSync('shop-2', account.project)
  await account.output(['reload', 'a'])
  t.equal(await fetchReport(account), 'code2 page2')
  t.match(await account.run(['rollback', 'a']), { exit: 1, stderr: /replaced by a symlink/ })
  rmSync(account.project)
  symlinkSync('shop-before-2', account.project)
  await account.output(['reload', 'a'])
  t.equal(await fetchReport(account), 'code1 page1')
  await stopServers(account)
})

test('replaced directory: a list starts and reloads its servers in the new one', async (t) => {
  const account = new Account(t)
  deploy(account, 1, listConfig)
  await account.output(['-d'])
  await account.output(['stop', 'b'])
  deploy(account, 2, listConfig)
  t.match(await account.run(['start', 'b']), { exit: 0, stderr: warning })
  t.equal(await fetchReport(account, 'b'), 'code2 page2')
  t.match(await account.output(['reload']), warning)
  t.equal(await fetchReport(account), 'code2 page2')
  await stopServers(account)

  const oldShell = { cwd: `${account.project}-before-2`, env: { PWD: account.project } }
  const { stderr } = await account.run(['start', '-d', 'a'], oldShell)
  t.match(stderr, /but this command is in \S+shop-before-2, and starts it there/)
  await stopServers(account, oldShell)
})
