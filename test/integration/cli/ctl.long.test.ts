/**
 * `preforkd ctl`, `list` and `top`, against a running server and against sockets that are not one.
 */

import { existsSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { ControlClient } from '../../../src/cli/ctl/client.js'
import { chooseServer, findServers, type ServerSelector } from '../../../src/cli/ctl/discovery.js'
import { ask, Subscription } from '../../support/clients/admin.js'
import {
  defaultTimeoutMs,
  isAlive,
  waitUntil,
  withTimeout,
} from '../../support/harness/processes.js'
import { CliRun, fixture, runForStdout, startServer } from '../../support/harness/run.js'
import { socketPath } from '../../support/harness/test-server.js'
import { ctlOutput } from './ctl-output.js'
import { noTerminal, preforkdCommand, Terminal } from './pseudo-terminal.js'

const withoutKids = ['--kid', 'exit 3', '--min-spare', '0', '--listen', '127.0.0.1:0']

/** Returns a command's output, or its exit code and error message. */
function ctl(control: ControlClient, line: string, json = false): Promise<string> {
  return ctlOutput(control, line, { json }).catch(
    ({ exitCode, message }) => `${exitCode}: ${message}`,
  )
}

test('ctl: shows and administers a server through a failed reload, an upgrade and a stop', async (t) => {
  const path = socketPath(t)
  const directory = t.testdir()
  const goodSource = 'export default (socket, kid) => { kid.label("at work"); socket.resume() }'
  const handler = join(directory, 'h.mjs')
  writeFileSync(handler, goodSource)
  const unixPath = `${path}.served`
  const addressFlags = [
    '--control',
    path,
    '--listen',
    `unix:${unixPath}`,
    '--status',
    '127.0.0.1:0',
  ]
  const flags = ['--kids', '2', '--name', 'c', '--messages', 'on']
  const run = await startServer(t, ['--handler', handler, ...addressFlags, ...flags])
  const control = new ControlClient(path, defaultTimeoutMs)
  const client = run.client()
  await client.connected
  await waitUntil(() => run.log.length > 0, 'a log')

  t.match(
    await ctl(control, 'status'),
    /^server +c, tcp:.*, pid \d+\nphase +running.*\nkids +2 of/s,
  )
  t.match(await ctl(control, 'kids'), /^kid +pid .*\n +1 +\d+ .*\n +2 +\d+ /)
  t.match(JSON.parse(await ctl(control, 'kids', true)), [{ number: 1 }, { number: 2 }])
  const trafficText = '0 (0 bytes) from the kid, 0 (0 bytes) to the kid, 0 bytes waiting, 0 lost'
  t.match(await ctl(control, 'kid 1'), /^kid +pid .*\n +1 +\d+ /)
  t.match(await ctl(control, 'kid 1'), `messages: ${trafficText}\n`)
  t.match(await ctl(control, 'listeners'), /^listener .*\n127\.0\.0\.1:\d+ .* 2048 /)
  t.match(await ctl(control, 'options'), /\nslots +1 +default\n.*\nname +"c" +flag\n/s)
  const serverSuffix = `(server c, pid ${run.pid})\n`
  t.equal(await ctl(control, 'resize +1'), `resized ${serverSuffix}`)
  t.equal(await ctl(control, 'resize -1'), `resized ${serverSuffix}`)
  t.equal(await ctl(control, 'kid 99'), '1: there is no kid 99: it has exited, or never existed')
  t.match(await ctl(control, 'resize'), /^1: by must be 1/)
  t.match(await ctl(control, 'kid'), /^2: expected a kid number/)
  t.match(await ctl(control, 'kids 3'), /^2: unexpected argument "3": ctl kids takes no arguments/)
  t.match(await ctl(control, 'toString'), /^2: ctl has no command "toString"/)

  await t.rejects(control.get('/tomorrow?kid=1'), {
    exitCode: 1,
    message: `the server at ${path} runs a different preforkd version, which does not support this command`,
  })

  writeFileSync(handler, 'export default 1')
  const failedReload = new CliRun(t, ['ctl', 'reload', '--control', path])
  t.equal(await failedReload.end(t), 1)
  t.match(failedReload.stderr, /^preforkd: reload failed: .*h\.mjs/)
  t.match(
    await ctl(control, 'upgrade'),
    /^1: the new parent ended with exit code 3 before it was up/,
  )
  t.ok([unixPath, path].every(existsSync), 'the old parent keeps its sockets')
  t.match(await ctl(control, 'status'), /; the last reload failed at [\d:]+: handler /)
  writeFileSync(handler, goodSource)
  t.match(await ctl(control, 'reload'), `reloaded ${serverSuffix.trim()}; /`)

  const events = new Subscription(path)
  t.equal(await ctl(control, 'upgrade'), `the new parent is up (server c, old pid ${run.pid})\n`)
  const { json: newParent } = await ask(path, '/status')
  t.not(newParent.pid, run.pid, 'the same socket leads to the new parent')
  t.match(newParent, { phase: 'running', name: 'c' })
  await client.drop()
  await waitUntil(() => !isAlive(run.pid), 'the old parent to end')
  await events.ended
  t.ok(existsSync(path), 'the old parent did not remove the socket')
  t.equal(await ctl(control, 'stop now'), `stopped (server c, pid ${newParent.pid})\n`)
  await waitUntil(() => run.livePids().length === 0, 'the new parent to end')
  t.notOk(existsSync(path))
  t.match(await ctl(control, 'status'), /^3: no server is listening on the control socket /)
})

test('ctl: detects a socket that is unresponsive or is not a control socket', async (t) => {
  const path = socketPath(t)
  const silentServer = createServer((socket) => socket.resume()).listen(path)
  await new Promise((resolve) => silentServer.once('listening', resolve))
  t.match(
    await ctl(new ControlClient(path, 50), 'status'),
    /^3: .* did not respond within 0\.05 s$/,
  )
  silentServer.removeAllListeners('connection')
  // The previous client may be accepted only now, after it has disconnected.
  silentServer.on('connection', (socket) =>
    socket
      .on('error', () => {})
      .resume()
      .end('220 mail\r\n'),
  )
  t.match(await ctl(new ControlClient(path), 'status'), /^3: the server at .* did not respond: /)
  await new Promise((resolve) => silentServer.close(resolve))
  const file = `${path}.file`
  writeFileSync(file, 'text')
  t.match(
    await ctl(new ControlClient(file), 'status'),
    /^(2: .* is not a socket|3: the server that created)/,
  )
  const message = await chooseServer({ pid: '0' }).catch(({ message }) => message)
  // Other tests' servers use the default directory too, and one of them refuses to report its
  // status.
  t.match(message, /^(no server with pid 0|a different preforkd version was installed)/)
})

/** The servers and this process must use the same control socket directory. */
const env = { XDG_RUNTIME_DIR: process.env.XDG_RUNTIME_DIR }

test("list command: finds this user's server in the default socket directory", async (t) => {
  const run = new CliRun(t, [...withoutKids, '--name', 'found'], { env })
  await run.ready()
  const list = JSON.parse(await runForStdout(t, ['list', '--json'], { env }))
  const listedServer = list.find(({ pid }: { pid: number }) => pid === run.pid)
  t.equal(listedServer.name, 'found')
  t.strictSame(listedServer.kids, [])
  const status = await runForStdout(t, ['ctl', 'status', '--pid', `${run.pid}`], { env })
  t.match(status, /^server +found, /)
  await run.stop(t)
  t.notOk((await findServers()).responsiveServers.some(({ report }) => report.pid === run.pid))
})

test('ctl: an unresponsive server is reported, and another with the same name is not selected', async (t) => {
  const name = `slow-${process.pid}`
  const flags = [...withoutKids, '--name', name]
  const slow = new CliRun(t, flags, { env })
  // With the same flags, it would find that it runs already.
  const other = new CliRun(t, [...flags, '--stop-timeout', '20s'], { env })
  await Promise.all([slow.ready(), other.ready()])
  const selectionError = (selector: ServerSelector) =>
    chooseServer(selector, 500).catch(({ message }) => message)
  slow.signal('SIGSTOP')
  t.match(
    await selectionError({ pid: `${slow.pid}` }),
    /^the server with pid \d+ is running but not responding: /,
  )
  t.match(await selectionError({ name }), `${slow.pid} (not responding)`)
  t.match(
    await selectionError({ name: `${name}0` }),
    /^no server with the name /,
    'the process title rules out other names',
  )
  slow.signal('SIGCONT')
  for (const run of [slow, other]) {
    await run.stop(t)
  }
})

/** Runs a command on a terminal, and types each step's keys once its pattern is shown. */
async function runOnTerminal(
  t: Test,
  args: string,
  steps: readonly [shown: RegExp, keys: string][],
) {
  const line = `stty cols 100 rows 30; exec ${preforkdCommand} ${args}`
  const user = new Terminal(t, line)
  for (const [pattern, keys] of steps) {
    await user.waitForOutput(pattern)
    user.type(keys)
  }
  return { code: await withTimeout(user.ended, 'the end'), shown: user.shown }
}

test('ctl and top: the prompt and the screen work on a terminal, and top restores it', {
  skip: noTerminal,
}, async (t) => {
  const path = socketPath(t)
  const run = await startServer(t, ['--handler', fixture('handlers/holds.js'), '--control', path])
  const prompt = await runOnTerminal(t, `ctl --control ${path}`, [
    [/preforkd> /, 'liste'],
    [/liste/, '\t'],
    [/ners/, '\r'],
    [/listener +address.*preforkd> /s, 'nonsense\r'],
    [/has no command "nonsense".*preforkd> /s, 'quit\r'],
  ])
  t.equal(prompt.code, 0)
  const top = await runOnTerminal(t, `top --control ${path}`, [
    [/1 kid of 1.*1 idle/s, '\x1b[B'],
    [/\[7m.* 1 /, 'k'],
    [/kill kid 1 and drop its connections\? y or n/, 'y'],
    [/killed kid 1/, 'h'],
    [/this help/, 'q'],
  ])
  t.equal(top.code, 0)
  t.ok(top.shown.endsWith('\x1b[?25h\x1b[?1049l'), 'the terminal is restored')
  await run.stop(t)
})
