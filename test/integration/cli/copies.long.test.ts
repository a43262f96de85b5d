/** What the commands say about apps that run as several copies, cannot, or fork their own. */

import { test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { Account, appSource } from './account.js'

const portIn = (summary: string) => Number(/:(\d+),/.exec(summary)?.[1])

test('--daemon: notes that the app runs as one copy, unless --single is set', async (t) => {
  const account = new Account(t, { 'server.js': appSource })
  const notice = /the app runs as one copy.* share no memory, use --kids auto/
  t.match(await account.run(['-d', 'server.js']), {
    exit: 0,
    stdout: /^ready .*\n$/,
    stderr: notice,
  })
  await account.output(['stop'])
  t.match(await account.output(['logs']), notice)
  await account.waitUntilEmpty()
  t.match(await account.run(['--single', '-d', 'server.js']), { exit: 0, stderr: /^$/ })
  t.match(await account.output(['status']), /^kids +1 of at most 1:/m)
  await account.output(['stop'])
  await account.waitUntilEmpty()
})

test('--daemon: if a lock lets only one kid start, suggests --single and exits with 3, but serves', async (t) => {
  const lock = "require('node:fs').mkdirSync('LOCK');"
  const account = new Account(t, { 'server.js': lock + appSource })
  const { exit, stdout, stderr } = await account.run(['-d', '--start-kids', '2', 'server.js'])
  t.equal(exit, 3)
  t.match(stderr, /only kid 1 is up, and the others keep dying .*EEXIST.* use --single .*\n$/)
  t.equal(await fetchBody(portIn(stdout), '/'), 'ok')
  await account.output(['stop'])
  await account.waitUntilEmpty()
  t.equal(account.readLog('shop').match(/--single/g)?.length, 1)
})

test('--listen: if the app opens one more address, the start and a reload name it', async (t) => {
  const account = new Account(t, {
    'server.js': `${appSource}.on('listening', () => require('node:net').createServer().listen('admin.sock'))`,
  })
  const advice = /admin\.sock is not in listen, so only one kid can open it; add it/
  const flags = ['--listen', '127.0.0.1:0', '--start-kids', '2']
  const start = await account.run(['-d', ...flags, 'server.js'])
  const reload = await account.run(['reload'])
  t.match(start, { exit: 3, stderr: advice })
  t.match(reload, { exit: 1, stderr: advice })
  await account.output(['stop'])
  await account.waitUntilEmpty()
  t.notMatch(start.stderr + reload.stderr + account.readLog('shop'), '--single')
})

test('--daemon: exits with 0 if only two of three initial kids can start', async (t) => {
  const limit = `const fs = require('node:fs')
    try { fs.mkdirSync('A') } catch { fs.mkdirSync('B') };`
  const account = new Account(t, { 'server.js': limit + appSource })
  t.match(await account.run(['-d', '--start-kids', '3', 'server.js']), { exit: 0, stderr: /^$/ })
  await account.output(['stop'])
  await account.waitUntilEmpty()
  t.match(account.readLog('shop'), 'ready: 2 kids')
})

test('app with cluster.fork(): status notes that it sizes the pool, and resize fails', async (t) => {
  const source = `const cluster = require('node:cluster')
    if (cluster.isPrimary) cluster.fork()
    else { ${appSource} }`
  const account = new Account(t, { 'server.js': source })
  t.match(await account.run(['-d', '--kids', 'auto', 'server.js']), { exit: 0, stderr: /^$/ })
  t.match(await account.output(['status']), /^kids +2 \(the app forks, and decides their/m)
  t.match(await account.run(['ctl', 'resize', '+1']), { exit: 1, stderr: /no resize: the app/ })
  t.match(await account.run(['ctl', 'upgrade']), { exit: 0, stderr: /^$/ })
  await account.output(['stop'])
  await account.waitUntilEmpty()
})

test('an app with maxConnections 0 or null becomes ready', async (t) => {
  for (const limit of [0, null]) {
    const source = appSource.replace(
      /require\('node:http'\)(.*)\.listen/,
      `Object.assign(require('node:http')$1, { maxConnections: ${limit} }).listen`,
    )
    const account = new Account(t, { 'server.js': source })
    const summary = await account.output(['-d', '--single', 'server.js'])
    // As under node, 0 drops every connection since Node.js 21.
    if (limit === null) t.equal(await fetchBody(portIn(summary), '/'), 'ok')
    await account.output(['stop'])
    await account.waitUntilEmpty()
  }
})
