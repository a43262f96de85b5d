/** The daily commands for a list of servers: names, start, reload, and a second start. */

import { test } from 'tap'
import { extractServerName } from '../../../src/cli/ctl/usage.js'
import { CliRun } from '../../support/harness/run.js'
import { UserSession } from './user-session.js'

const file = 'preforkd.config.json'
const job = (name: string, more = {}) => ({ name, app: './job.cjs', listen: 'off', ...more })
const jobFile = { 'job.cjs': 'setInterval(() => {}, 1000)' }

test('extractServerName: the word after the command is the server\'s name, except in "stop now"', async (t) => {
  for (const [line, flags, name, args] of [
    ['reload api', {}, 'api', 'reload'],
    ['stop now', {}, undefined, 'stop now'],
    ['stop api now', {}, 'api', 'stop now'],
    ['stop now api', {}, 'api', 'stop now'],
    ['stop', { name: 'now' }, 'now', 'stop'],
    ['reload', { only: 'api' }, 'api', 'reload'],
    ['stop api', { name: 'web' }, 'web', 'stop api'],
    ['stop api', { control: '/socket' }, undefined, 'stop api'],
    ['kill 3', {}, undefined, 'kill 3'],
  ] as const) {
    const invocation = extractServerName({ tool: 'ctl', args: line.split(' '), ...flags })
    t.strictSame([invocation.name, invocation.args.join(' ')], [name, args], line)
  }
  t.strictSame(extractServerName({ tool: 'top', args: ['api'] }), {
    tool: 'top',
    name: 'api',
    args: [],
  })
})

test('server list: a server can be stopped, shown and started again by its name', async (t) => {
  // A file named like a server must not keep `start` from bringing that server back.
  const user = new UserSession(t, { ...jobFile, 'b.js': '', [file]: [job('a'), job('b')] })
  const list = user.start('')
  await list.logged(/^up: a, b$/)
  t.match((await user.run('stop b')).stdout, /^stopped \(server b, pid \d+\)\n$/)
  t.match(
    (await user.run('list')).stdout,
    /^ *pid +name +phase +up +kids +conn\/s +address +crashes +last crash +restarts +cpu +memory +req\/s +health.*\n *\d+ +a .*\n$/,
  )
  t.match((await user.run('list --all')).stdout, /\n *- +b +stopped /)
  t.match((await user.run('status')).stdout, /^server +a, .*\n\nserver +b\nphase +stopped\n$/s)
  t.match((await user.run('status b', 3)).stderr, /b is not running \(stopped\): preforkd start b/)
  t.match((await user.run('reload')).stderr, /^b: stays stopped/)
  t.match(await user.list(), { a: { restarts: 1 }, b: { pid: null, phase: 'stopped' } })

  t.match((await user.run('start b')).stdout, /^started \(server b, pid \d+\)\n$/)
  t.match((await user.run('start a')).stdout, /^already running \(server a, /)
  t.match(await user.list(), { b: { phase: 'running', restarts: 1 } })
  await user.run('stop b now')
  t.match((await user.run('restart b')).stdout, /^started /)
  await user.run('stop')
  t.equal(await list.end(t), 0)

  t.match((await user.run('start a --kids 1', 2)).stderr, /as in preforkd start --daemon a\n$/)
  const onlyA = user.start('start a')
  await onlyA.logged(/^up: a$/)
  t.match(await user.list(), { a: { phase: 'running' }, b: { phase: 'stopped' } })
  await onlyA.stop(t)
})

test('server list: reload starts added servers, and reports removed and failed ones', async (t) => {
  const user = new UserSession(t, { ...jobFile, [file]: [job('a'), job('old')] })
  const list = user.start('')
  await list.logged(/^up: a, old$/)
  user.write(file, [job('a'), job('new'), job('bad', { slots: 0 })])
  const reload = await user.run('reload', 1)
  t.match(reload.stdout.trim().split('\n').sort(), [
    /^a: reloaded /,
    /^new: started /,
    /^old: removed from .* but still running: preforkd stop old stops it$/,
  ])
  t.match(reload.stderr, /^preforkd: bad: the server has ended by exit code 2/)
  t.match(await user.list(), { old: { generation: 1 }, bad: { phase: 'failed' } })
  await user.run('stop old')

  user.write(file, '[')
  t.match((await user.run(`reload --pid ${list.pid}`, 1)).stderr, /failed to load/)
  user.write(file, [job('a'), job('new'), job('bad')])
  t.match((await user.run(`reload --pid ${list.pid}`)).stdout, /^bad: started /m)
  t.strictSame(Object.keys(await user.list()).sort(), ['a', 'bad', 'new'])
  await list.stop(t)
})

test('server list: stop also ends a server that keeps failing to start', async (t) => {
  const servers = [job('a'), job('loop', { listen: 'unix:/nonexistent/socket' })]
  const user = new UserSession(t, { ...jobFile, [file]: servers })
  const list = user.start('')
  await list.logged(/^loop has ended by exit code 4: restarting it in /)
  await list.logged(/^up: a; not up: loop$/)
  t.match((await user.run('stop')).stdout, /^loop: stopped /m)
  await list.end(t)
})

test('server list: next to another server, an ambiguous command fails and suggests --pid', async (t) => {
  const user = new UserSession(t, { ...jobFile, [file]: [job('a'), job('b')] })
  const list = user.start('')
  await list.logged(/^up: a, b$/)
  const elsewhere = new UserSession(t, { ...jobFile, [file]: job('other') })
  const other = new CliRun(t, [], { ...user.runOptions(), cwd: elsewhere.directory })
  await other.ready()
  const hint = new RegExp(`several servers are running.*; --pid ${list.pid} selects all servers`)
  t.match((await user.run('stop', 2)).stderr, hint)
  t.match((await user.run('reload')).stdout.trim().split('\n').sort(), [/^a: /, /^b: /])
  await other.stop(t)

  const neighbor = user.start('--only a --name copy')
  await neighbor.ready()
  t.match((await user.run('reload', 2)).stderr, hint)
  t.match((await user.run('status')).stdout, /^server +a, .*\nserver +b, /s)
  await user.run(`stop --pid ${list.pid}`)
  t.equal(await list.end(t), 0)
  await neighbor.stop(t)
})

test('server list: of two simultaneous starts, one reports that the servers are already running', async (t) => {
  const user = new UserSession(t, { ...jobFile, [file]: [job('a'), job('b')] })
  const runs = [user.start(''), user.start('')]
  const second = await Promise.race(runs.map((run) => run.ended.then(() => run)))
  t.equal(second.exit, 0)
  t.match(second.stderr, /^preforkd: already running: a.*, b.* from .*; nothing was started/)
  const [first] = runs.filter((run) => run !== second)
  await first?.logged(/^up: a, b$/)
  t.match((await user.run('--only a')).stderr, /^preforkd: already running: a \(pid \d+\)/)
  t.match((await user.run('--check')).stdout, /^a:\nconfiguration is valid\nb:\n/)
  await first?.stop(t)
})

test('server list: a server started with --only reloads and upgrades, and is not started twice', async (t) => {
  const user = new UserSession(t, { ...jobFile, [file]: [job('a'), job('b')] })
  const single = user.start('--only a')
  await single.ready()
  await user.run('reload')
  await user.run('ctl upgrade')
  await single.logged(/^stopped$/)
  t.strictSame(Object.keys(await user.list()), ['a'])
  const list = user.start('')
  await list.logged(/^up: b$/)
  t.match(list.stderr, /^preforkd: already running: a \(pid \d+\); starting only b$/m)
  await user.run('stop a')
  await single.end(t)
  await list.stop(t)
})

test('start NAME: starts a single server from its configuration, or reports that it already runs', async (t) => {
  const user = new UserSession(t, { ...jobFile, [file]: job('shop') })
  const server = user.start('start shop')
  await server.logged(/^ready: /)
  t.match((await user.run('start shop')).stdout, /^already running /)
  t.match((await user.run('')).stderr, /^preforkd: already running: shop /)
  await server.stop(t)
})
