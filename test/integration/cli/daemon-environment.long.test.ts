/** A daemon runs with the variables that its user has set, or the command says why not. */

import { rmSync, symlinkSync } from 'node:fs'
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

const update = ['restart', '--update-env']
const withNodeEnv = (NODE_ENV: string) => ({ env: { NODE_ENV } })

test('--update-env: the variables of npm start apply on top, and a warning names them', async (t) => {
  const account = new Account(t, {
    'server.js': reportingApp("[env.NODE_ENV, env.npm_lifecycle_event, env.PATH.split(':', 2)]"),
    // It changes a variable, so a reload computes the environment in a second process.
    'preforkd.config.mjs': "process.env.PATH += ':/last'; export default {}",
  })
  account.write('package.json', { scripts: { start: 'NODE_ENV=production node server.js' } })
  await account.output([...serverFlags, 'npm', 'start'])
  const env = { NODE_ENV: 'shell', npm_lifecycle_event: 'deploy', PATH: `/new:${process.env.PATH}` }
  const warning = /--update-env does not change NODE_ENV, because the server's script/
  const rest = `start,${account.path('node_modules/.bin')},/new`
  t.match(await account.output(update, { env }), warning)
  t.equal(await fetchReport(account), `production,${rest}`)

  account.write('package.json', { scripts: { start: 'node server.js' } })
  await upgradeServer(account)
  t.equal(await fetchReport(account), `shell,${rest}`, 'the script no longer overrides it')
  account.write('package.json', { scripts: { start: 'NODE_ENV=again node server.js' } })
  t.match(await upgradeServer(account, ['--update-env'], { env }), warning)
  t.equal(await fetchReport(account), `again,${rest}`)
  await stopServers(account)
})

test('--update-env: only a success rewrites the NODE_ENV of start NAME and startup', async (t) => {
  const account = new Account(t, {
    'server.js': reportingApp(
      '[env.NODE_ENV, env.KEY, env.PORT, /expose-gc/.test(env.NODE_OPTIONS)]',
    ),
  })
  await account.output([...serverFlags, 'server.js'])
  await account.output(update, {
    env: { NODE_ENV: 'production', KEY: 'secret', PORT: '1', NODE_OPTIONS: '--expose-gc' },
  })
  t.equal((await account.run(update, withNodeEnv('bad'))).exit, 1)
  t.match(await account.output(['startup']), 'NODE_ENV=production')
  await stopServers(account)
  await account.output(['start', 'a'])
  t.equal(await fetchReport(account), 'production,,,false')
  await upgradeServer(account, ['--update-env'], withNodeEnv('staging'))
  t.match(await account.output(['startup']), 'NODE_ENV=staging')
  await stopServers(account)
})

test('--update-env: the saved NODE_ENV survives a resume and the rollback of a later deploy', async (t) => {
  const account = new Account(t)
  for (const release of [1, 2]) account.write(`${release}/server.js`, reportingApp('env.NODE_ENV'))
  symlinkSync('1', account.path('current'))
  await account.output([...serverFlags, 'current/server.js'], withNodeEnv('production'))
  await account.output(update, withNodeEnv('staging'))
  for (const command of ['park', 'resume']) await account.output(['ctl', command])
  rmSync(account.path('current'))
  symlinkSync('2', account.path('current'))
  for (const command of ['reload', 'rollback']) {
    t.notMatch(await account.output([command]), '--update-env')
    t.equal(await fetchReport(account), 'staging', command)
    t.match(await account.output(['startup']), 'NODE_ENV=staging', command)
  }
  await stopServers(account)
})

test('--update-env: a list saves a NODE_ENV that all its servers have, even stopped ones', async (t) => {
  const account = new Account(t, {
    'server.js': reportingApp('env.NODE_ENV'),
    'preforkd.config.json': listConfig,
  })
  await account.output(['-d'])
  await account.output(['stop', 'b'])
  await account.output(update, withNodeEnv('production'))
  await account.output([...update, 'a'], withNodeEnv('own'))
  t.equal((await account.run(update, withNodeEnv('bad'))).exit, 1)
  t.match(await account.output(['startup']), 'NODE_ENV=production')
  await stopServers(account)
  for (const [name, value] of Object.entries({ a: 'own', b: 'production' })) {
    await account.output(['start', name])
    t.equal(await fetchReport(account, name), value)
    await stopServers(account)
  }
})

test('--update-env: a failed update does not reach a stopped server of a list', async (t) => {
  const account = new Account(t, {
    'server.js': reportingApp('env.NODE_ENV'),
    'preforkd.config.json': listConfig,
  })
  await account.output(['-d'], withNodeEnv('good'))
  await account.output(['stop', 'b'])
  t.equal((await account.run(update, withNodeEnv('bad'))).exit, 1)
  await account.output(['start', 'b'])
  t.equal(await fetchReport(account, 'b'), 'good')
  await stopServers(account)
})

test('--daemon: refuses an env file on stdin, which the daemon does not inherit', async (t) => {
  const account = new Account(t, { 'server.js': reportingApp('1') })
  account.write('preforkd.config.json', { envFile: '/dev/stdin' })
  t.match(await account.run([...serverFlags, 'server.js']), {
    exit: 2,
    stderr: /envFile \/dev\/stdin is a pipe that is empty/,
  })
})

test('PREFORKD_ALLOW_FROM: warns if it is empty, unless the file sets allowFrom', async (t) => {
  const account = new Account(t, { 'handler.mjs': 'export default (socket) => socket.end()' })
  const flags = ['--handler', 'handler.mjs', '--listen', '127.0.0.1:0']
  const env = { PREFORKD_ALLOW_FROM: ' ' }
  const warning = /PREFORKD_ALLOW_FROM is empty, so every client is admitted/
  t.match(await account.run(['--check', ...flags], { env }), { exit: 0, stderr: warning })
  t.match(await account.run([...serverFlags, ...flags], { env }), { exit: 0, stderr: warning })
  t.match(await account.output(['reload']), warning)
  account.write('preforkd.config.json', { allowFrom: ['loopback'] })
  t.notMatch(await account.output(['reload']), warning)
  await stopServers(account)
  t.match(account.readLog('a'), warning)
})

test('rollback: says that the variables of a later --update-env return, and they do', async (t) => {
  const account = new Account(t)
  for (const release of [1, 2]) account.write(`${release}/server.js`, reportingApp('env.KEY'))
  symlinkSync('1', account.path('current'))
  await account.output([...serverFlags, 'current/server.js'], { env: { KEY: 'revoked' } })
  rmSync(account.path('current'))
  symlinkSync('2', account.path('current'))
  await account.output(update, { env: { KEY: 'rotated' } })
  t.match(await account.output(['rollback']), /return with the next reload or upgrade; to undo/)
  t.equal(await fetchReport(account), 'revoked')
  await account.output(['reload'])
  t.equal(await fetchReport(account), 'rotated')
  await stopServers(account)
})

test('rollback: names each kind of start that uses the variables of a later --update-env', async (t) => {
  const servers = [{ name: 'a', app: 'current/server.js', kids: 1, reloadCheck: 'off' }]
  const account = new Account(t, { 'preforkd.config.json': JSON.stringify(servers) })
  for (const release of [1, 2])
    account.write(`${release}/server.js`, reportingApp('[env.NODE_ENV, env.KEY]'))
  const link = (release: string) => {
    rmSync(account.path('current'), { force: true })
    symlinkSync(release, account.path('current'))
  }
  link('1')
  await account.output(['-d'], { env: { NODE_ENV: 'old', KEY: 'old' } })
  link('2')
  await account.output(update, { env: { NODE_ENV: 'new', KEY: 'new' } })
  t.match(
    await account.output(['rollback']),
    '; the list uses them when it restarts the server; preforkd start NAME and preforkd startup will use its NODE_ENV; to undo that, repeat --update-env with the old values',
  )
  t.equal(await fetchReport(account), 'old,old')
  t.match(await account.output(['startup']), 'NODE_ENV=new')
  link('1')
  await account.output(update, { env: { NODE_ENV: 'old', KEY: 'old' } })
  t.match(await account.output(['startup']), 'NODE_ENV=old', 'the advice works')
  await stopServers(account)
})
