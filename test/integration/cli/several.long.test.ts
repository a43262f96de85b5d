/**
 * Several servers under one command: one dies and is restarted, an invalid one harms no other, and
 * a stop leaves nothing behind.
 */

import { execFileSync } from 'node:child_process'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { Client } from '../../support/clients/tcp.js'
import { fakeServiceManager } from '../../support/fakes/service-manager.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'
import { assertCheckFails, CliRun, fixture } from '../../support/harness/run.js'
import { socketPath } from '../../support/harness/test-server.js'

const handler = fixture('handlers/says-its-pid.js')
const serverConfig = (name: string, more = {}) => ({
  name,
  handler,
  listen: '127.0.0.1:0',
  kids: 1,
  ...more,
})

/** A configuration file that the test can rewrite. */
function createConfigFile(t: Test) {
  const file = join(t.testdir(), 'preforkd.config.json')
  const writeConfig = (servers: readonly object[]) => writeFileSync(file, JSON.stringify(servers))
  return { file, write: writeConfig, flags: ['--config', file] }
}

/** The `ready` log lines of a server so far, with each parent's pid and addresses. */
function readyLines({ log }: CliRun, name: string): { pid: number; addresses: string[] }[] {
  const ready = log.filter((line) => line.name === name && line.msg.startsWith('ready: '))
  return ready as unknown as { pid: number; addresses: string[] }[]
}

/** Waits for a server's `times`-th start and returns its response. */
async function ask(run: CliRun, name: string, times = 1): Promise<string> {
  await waitUntil(() => readyLines(run, name).length >= times, `${name} to be up`)
  return (await clientOf(run, name, times).outcome).text
}

function clientOf(run: CliRun, name: string, times = 1): Client {
  return new Client(readyLines(run, name)[times - 1]?.addresses[0])
}

test('several servers: each runs and restarts independently, and a stop ends them all', async (t) => {
  const { write, flags } = createConfigFile(t)
  write([serverConfig('web'), serverConfig('api'), serverConfig('bad', { slots: 0 })])
  const path = socketPath(t)
  const systemd = fakeServiceManager(path)
  const notifications: string[] = []
  const readNotifications = () => {
    for (let text = systemd.next(); text !== undefined; text = systemd.next())
      notifications.push(text)
  }
  // Poll often, because the notify socket holds only a few messages.
  const pollTimer = setInterval(readNotifications, 20)
  t.teardown(() => {
    clearInterval(pollTimer)
    systemd.close()
  })
  const run = new CliRun(t, flags, { env: { NOTIFY_SOCKET: path } })
  await run.logged(/^up: web, api; not up: bad$/)
  t.match(await ask(run, 'web'), /^\d+\n$/)
  const api = await ask(run, 'api')

  process.kill(readyLines(run, 'web')[0]?.pid as number, 'SIGKILL')
  t.match(await ask(run, 'web', 2), /^\d+\n$/, 'the killed server was restarted')
  t.equal(await ask(run, 'api'), api, 'the other server was not affected')

  write([serverConfig('web'), serverConfig('bad'), serverConfig('new')])
  run.signal('SIGHUP')
  t.match(await ask(run, 'new'), /^\d+\n$/, 'a reload starts a newly added server')
  t.match(await ask(run, 'bad'), /^\d+\n$/, 'a reload starts a server that was fixed')
  await waitUntil(
    () => run.log.some((line) => line.name === 'api' && line.msg === 'stopped'),
    'a stop',
  )
  await run.logged(/^reloaded: generation 2 is serving$/)

  process.kill(readyLines(run, 'new')[0]?.pid as number, 'SIGTERM')
  await run.logged(/^new was stopped$/)
  const supervisorTitle = execFileSync('ps', ['-o', 'args=', '-p', `${run.pid}`], {
    encoding: 'utf8',
  })
  t.match(supervisorTitle, /^preforkd: \d+ servers/, 'scripts find the supervisor by its title')
  run.signal('SIGHUP')
  t.match(await ask(run, 'new', 2), /^\d+\n$/, 'a reload restarts a stopped server')
  await waitUntil(
    () => notifications.filter((line) => line.startsWith('READY=1')).length === 3,
    'the reload',
  )

  await run.stop(t)
  readNotifications()
  const states = notifications
    .filter((line) => !line.startsWith('STATUS='))
    .map((line) => line.split('\n')[0])
  const reloadStates = ['RELOADING=1', 'READY=1']
  t.strictSame(states, ['READY=1', ...reloadStates, ...reloadStates, 'STOPPING=1'])
  t.ok(notifications.includes('STATUS=web: up, api: up, bad: failed'))
  const errorLines = run.stderr.split('\n').filter((line) => line.startsWith('preforkd: '))
  t.match(
    errorLines,
    [/^preforkd: slots in .* must be a whole number/],
    'only the invalid server printed an error',
  )
})

test('several servers: SIGTERM to the group drops no client, even of a server that a reload removed', async (t) => {
  const { write, flags } = createConfigFile(t)
  const holdsConfig = { handler: fixture('handlers/holds.js') }
  write([serverConfig('stays', holdsConfig), serverConfig('goes', holdsConfig)])
  const run = new CliRun(t, flags)
  await run.logged(/^up: (stays, goes|goes, stays)$/)
  const clients = ['stays', 'goes'].map((name) => clientOf(run, name))
  for (const client of clients) await client.answered
  write([serverConfig('stays', holdsConfig)])
  run.signal('SIGHUP')
  await waitUntil(
    () => run.log.some(({ name, msg }) => name === 'goes' && /^stops/.test(msg)),
    'a stop',
  )
  // After this pause a second SIGTERM would force a quick stop, which takes less than a second.
  await letTimePass(1_000)
  for (const name of ['stays', 'goes'])
    process.kill(readyLines(run, name)[0]?.pid as number, 'SIGTERM')
  run.signal('SIGTERM')
  await letTimePass(1_000)
  for (const client of clients) {
    client.send('still there')
    await client.waitFor(/still there/)
    t.equal((await client.end()).result, 'ok')
  }
  t.equal(await run.end(t), 0)
})

test('several servers: reload and stop without a name apply to all of them', async (t) => {
  const { write, flags } = createConfigFile(t)
  write([serverConfig('web'), serverConfig('api')])
  const directory = shortTempDirectory(t)
  chmodSync(directory, 0o777)
  // Root would see other tests' servers too.
  const user = process.geteuid?.() === 0 ? { uid: 65_534 } : {}
  const runOptions = { env: { XDG_RUNTIME_DIR: directory }, ...user }
  const run = new CliRun(t, flags, runOptions)
  await run.logged(/^up: (web, api|api, web)$/)
  for (const [command, text] of [
    ['reload', 'reloaded'],
    ['stop', 'stopped'],
  ] as const) {
    const ctl = new CliRun(t, [command], runOptions)
    t.equal(await ctl.end(t), 0)
    const lines = ctl.stdout.trim().split('\n').sort()
    t.match(lines, [`api: ${text} (server api, pid `, `web: ${text} (server web, pid `])
  }
  t.equal(await run.end(t), 0)
})

test('several servers: the exit code is that of the first failed server', async (t) => {
  const { write, flags } = createConfigFile(t)
  write([
    serverConfig('web'),
    serverConfig('bad', { slots: 0 }),
    serverConfig('gone', { slots: 0 }),
  ])
  const run = new CliRun(t, flags)
  await run.logged(/^up: web; not up: bad, gone$/)
  run.signal('SIGTERM')
  t.equal(await run.end(t), 2)
})

test('several servers: they stop by themselves if their supervisor is killed', async (t) => {
  const { write, flags } = createConfigFile(t)
  write([serverConfig('a'), serverConfig('b')])
  const run = new CliRun(t, flags)
  await run.logged(/^up: a, b$/)
  run.signal('SIGKILL')
  t.equal(await run.end(t), 'SIGKILL')
})

test('several servers: --only, --check and --print-config work', async (t) => {
  const { file, write, flags } = createConfigFile(t)
  write([serverConfig('a'), serverConfig('b', { handler: '/nowhere.js' })])
  const checkRun = new CliRun(t, [...flags, '--check'])
  t.equal(await checkRun.end(t), 3)
  t.match(checkRun.stdout, /^a:\nconfiguration and handler are valid\n(memory .*\n)?b:\n$/)
  t.match(checkRun.stderr, /^preforkd: b: no kid can start: handler \/nowhere\.js does not exist$/m)

  const singleServerRun = new CliRun(t, [...flags, '--only', 'a', '--slots', '2', '--print-config'])
  t.equal(await singleServerRun.end(t), 0)
  t.match(singleServerRun.stdout, /\nslots +2 +flag\n.*\nname +"a" +file\n/s)

  const hint = 'choose one with --only, a or b'
  const slots = `--slots applies to one server, but ${file} defines several: ${hint}`
  await assertCheckFails(t, [...flags, '--slots', '2'], 2, slots)
  await assertCheckFails(t, [...flags, '--only', 'c'], 2, `${file} has no server "c", only a, b`)
  write([serverConfig('a'), serverConfig('a')])
  const duplicateError = `configuration file ${file} has two servers named "a"`
  await assertCheckFails(t, flags, 2, duplicateError)
})
