/** A user finds a running server from any session, and after its socket was deleted. */

import { chmodSync, existsSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { CliRun, runForStdout } from '../../support/harness/run.js'
import { UserSession } from './user-session.js'

const withoutKids = '--kid false --min-spare 0 --listen 127.0.0.1:0'
/** The environment of cron and `sudo -u`. */
const cron = { XDG_RUNTIME_DIR: undefined }

test('discovery: a server is found from cron and after a logout, and its sockets come back', async (t) => {
  const user = new UserSession(t)
  const server = user.start(`${withoutKids} --name shop`)
  await server.ready()
  t.equal(JSON.parse((await user.run('list --json')).stdout).length, 1, 'it is listed once')
  rmSync(user.runtimeDirectory, { recursive: true })
  t.match((await user.run('status')).stdout, /^server +shop/, 'after the logout')
  t.match((await user.run('status', 0, cron)).stdout, /^server +shop/, 'from cron')

  user.logIn()
  rmSync(user.persistentDirectory, { recursive: true })
  await server.logged(/^the control socket .* was deleted, and has been created again$/, 2)
  const directories = [join(user.runtimeDirectory, 'preforkd'), user.persistentDirectory]
  for (const directory of directories) t.strictSame(readdirSync(directory), [`${server.pid}.sock`])
  await user.run('stop shop', 0, cron)
  t.equal(await server.end(t), 0)
  for (const directory of directories) t.strictSame(readdirSync(directory), [])
})

test("discovery: ctl selects the login session's only server, although cron has started another", async (t) => {
  const user = new UserSession(t)
  const own = user.start(`${withoutKids} --name own`)
  // This directory is too long for a socket path.
  const longDirectory = user.path('x'.repeat(100))
  mkdirSync(longDirectory)
  chmodSync(longDirectory, 0o777)
  const other = user.start(`${withoutKids} --name other`, { XDG_RUNTIME_DIR: longDirectory })
  await Promise.all([own.ready(), other.ready()])
  t.strictSame(Object.keys(await user.list()).sort(), ['other', 'own'])
  t.match((await user.run('status')).stdout, /^server +own/)
  t.match((await user.run('status other')).stdout, /^server +other/)
  t.match((await user.run('status', 2, cron)).stderr, /several servers are running/)

  // As after a reboot.
  await other.signalAndWait('SIGKILL')
  t.strictSame(Object.keys(await user.list()), ['own'], 'a stale socket is ignored')
  const next = user.start(withoutKids, cron)
  await next.ready()
  t.notOk(existsSync(join(user.persistentDirectory, `${other.pid}.sock`)), 'a start removes it')
  for (const server of [own, next]) await server.stop(t)
})

test('discovery: neither a server nor a command uses a directory that is not private', async (t) => {
  const [owner, user] = [new UserSession(t), new UserSession(t)]
  const decoy = owner.start(withoutKids)
  await decoy.ready()
  symlinkSync(owner.persistentDirectory, user.persistentDirectory)
  const server = user.start(withoutKids, cron)
  await server.ready()
  t.match(server.lines(/^no control socket/), [/preforkd-\d+ is not a directory$/])
  await user.run('list', 3)
  chmodSync(owner.persistentDirectory, 0o750)
  await owner.run('list', 3, { XDG_RUNTIME_DIR: user.runtimeDirectory })
  for (const run of [decoy, server]) await run.stop(t)
})

test('discovery: a deleted custom control socket is recreated, and survives an upgrade', async (t) => {
  const user = new UserSession(t)
  const control = `--control ${user.path('control')}`
  const server = user.start(`${withoutKids} ${control}`)
  await server.ready()
  rmSync(user.path('control'))
  await server.logged(/has been created again$/)
  await user.run(`ctl upgrade ${control}`)
  await server.logged(/^stopped$/)
  await user.run(`stop ${control}`)
  await server.end(t)
  t.notOk(existsSync(user.path('control')))
})

test('discovery: root finds the server that a user has started from cron', {
  skip: process.geteuid?.() !== 0 && 'needs root',
}, async (t) => {
  const user = new UserSession(t)
  const server = user.start(withoutKids, cron)
  await server.ready()
  const env = { PREFORKD_TMPDIR: user.directory }
  t.match(await runForStdout(t, ['stop', '--pid', `${server.pid}`], { env }), /^stopped /)
  t.equal(await server.end(t), 0)
})

test("discovery: inside a project, a bare command selects that project's only server", async (t) => {
  const user = new UserSession(t, { 'shop/package.json': {}, 'blog/package.json': {} })
  const inside = (name: string) => ({ ...user.runOptions(), cwd: user.path(name) })
  const start = (name: string) => new CliRun(t, withoutKids.split(' '), inside(name))
  const [shop, blog] = [start('shop'), start('blog')]
  await Promise.all([shop.ready(), blog.ready()])
  t.match((await user.run('stop', 2)).stderr, /several servers are running/)
  t.match(await runForStdout(t, ['status'], inside('blog')), `pid ${blog.pid}`)
  t.match(await runForStdout(t, ['stop'], inside('shop')), `pid ${shop.pid}`)
  t.equal(await shop.end(t), 0)
  t.equal(await new CliRun(t, ['stop'], inside('shop')).end(t), 3, 'the other one is left alone')
  await blog.stop(t)
})
