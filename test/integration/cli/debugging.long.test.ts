/**
 * `inspectKids`: where the kids' debuggers listen, and what happens to them when kids are replaced.
 */

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'tap'
import { InspectorClient } from '../../../src/system/processes/inspector-client.js'
import { Connection, fetchJson } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { isAlive, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { CliRun, fixture, freePorts, startServer } from '../../support/harness/run.js'
import { listeningPorts } from '../process/procfs.js'

const host = '127.0.0.1'
const flags = ['--handler', fixture('handlers/says-its-index.js')]

/** Attaches to the debugger like DevTools would. */
async function attach(port: number): Promise<Connection> {
  const [first] = await fetchJson<[{ webSocketDebuggerUrl: string }]>(port, '/json/list')
  const key = { 'Sec-WebSocket-Key': 'AAAAAAAAAAAAAAAAAAAAAA==', 'Sec-WebSocket-Version': '13' }
  const headers = { Connection: 'Upgrade', Upgrade: 'websocket', ...key }
  const connection = new Connection(port)
  await connection.request({ path: new URL(first.webSocketDebuggerUrl).pathname, headers })
  return connection
}

test('inspectKids: each kid has its own debugger port, which its successor takes over', async (t) => {
  const port = await freePorts(2)
  const portHolder = createServer((socket) => socket.destroy()).listen(port, host)
  await once(portHolder, 'listening')
  const debugFlags = [...flags, '--kids', '2', `--inspect-kids=${port}`]
  const server = await startServer(t, debugFlags)
  const waitForDebuggers = (count: number) => server.logged(/^debugger listens on /, count)
  /** The pid of the kid that listens on each debugger port. */
  const debuggerPids = () =>
    [port, port + 1].map((port) => server.kids.find((pid) => listeningPorts(pid).includes(port)))
  const assertAllHaveDebuggers = () =>
    t.strictSame(debuggerPids().map(Number).sort(), server.kids.sort())
  await server.logged(new RegExp(`^debugger waits for ${host}:${port}, which is taken$`))
  t.match(await server.exchange(), /^(\d) \1 \d /, 'a kid serves while it waits for its port')
  portHolder.close()
  await waitForDebuggers(2)
  for (const debuggerPort of [port, port + 1]) {
    const line = await server.logged(new RegExp(`^debugger listens on ${host}:${debuggerPort}$`))
    t.match(line, { level: 30, kid: Number })
  }
  assertAllHaveDebuggers()
  const checkRun = new CliRun(t, ['--listen', `${host}:0`, ...debugFlags, '--check'])
  t.equal(await checkRun.end(t), 0)
  t.match(checkRun.stderr, /^memory .*\n$/, '--check opens no debugger')

  const oldKids = server.kids
  server.signal('SIGHUP')
  await server.logged(/^reloaded: /)
  await waitUntil(() => !oldKids.some(isAlive), 'the old kids to go')
  await waitForDebuggers(4)
  assertAllHaveDebuggers()
  const [first = 0] = debuggerPids()
  process.kill(first, 'SIGKILL')
  await waitForDebuggers(5)
  assertAllHaveDebuggers()
  t.not(debuggerPids()[0], first)

  const tool = await attach(port)
  await server.logged(/^Debugger attached/)
  const [watched = 0] = debuggerPids()
  server.signal('SIGTERM')
  await server.logged(/^Waiting for the debugger to disconnect/)
  t.ok(isAlive(watched), 'a draining kid waits for the attached debugger')
  await tool.disconnect()
  t.equal(await server.end(t), 0)
})

test('inspectKids: a non-loopback address gets a warning', async (t) => {
  const port = await freePorts()
  const server = await startServer(t, [...flags, `--inspect-kids=0.0.0.0:${port}`])
  await server.logged(/^debugger listens on 0\.0\.0\.0:/)
  await server.logged(
    /^inspectKids opens debuggers on 0\.0\.0\.0:\d+ and the ports after it: anyone/,
  )
  await server.stop(t)
})

test('--inspect-brk: one kid waits for the debugger, and pauses in the first line of the app', async (t) => {
  const port = await freePorts(1)
  const app = join(shortTempDirectory(t), 'app.cjs')
  writeFileSync(app, "require('node:net').createServer().listen(0, '127.0.0.1')")
  const run = new CliRun(t, [`--inspect-brk=${port}`, app])
  await run.logged(new RegExp(`^kid 1 waits for a debugger on ${host}:${port}$`))
  await waitUntil(() => run.kids.some((pid) => listeningPorts(pid).includes(port)), 'the port')
  const [target] = await fetchJson<[{ webSocketDebuggerUrl: string }]>(port, '/json/list')
  const { pathname } = new URL(target.webSocketDebuggerUrl)
  const { signal } = new AbortController()
  const client = await InspectorClient.open(`ws://${host}:${port}${pathname}`, 1e7, signal)
  const urls = new Map<string, string>()
  client.on('Debugger.scriptParsed', (message) => {
    const { scriptId, url } = JSON.parse(`${message}`).params
    urls.set(scriptId, url)
  })
  const paused = new Promise<Buffer>((resolve) => client.on('Debugger.paused', resolve))
  await client.call('Debugger.enable')
  await client.call('Runtime.runIfWaitingForDebugger')
  const [{ location }] = JSON.parse(`${await withTimeout(paused, 'the pause')}`).params.callFrames
  t.match([urls.get(location.scriptId), location.lineNumber], [/app\.cjs$/, 0])
  client.close()
  await run.logged(/^ready: 1 kid /)
  await run.stop(t)
})
