/**
 * `inspectKids`: where the kids' debuggers listen, and what happens to them when kids are replaced.
 */

import { once } from 'node:events'
import { createServer } from 'node:net'
import { test } from 'tap'
import { Connection, jsonOf } from '../clients/http.js'
import { isAlive, until } from '../harness/processes.js'
import { fixture, freePorts, Run, serve } from '../harness/run.js'
import { listeningPorts } from '../process/kernel.js'

const host = '127.0.0.1'
const flags = ['--handler', fixture('handlers/says-its-index.js')]

/** Attaches to the debugger like DevTools would. */
async function attach(port: number): Promise<Connection> {
  const [first] = await jsonOf<[{ webSocketDebuggerUrl: string }]>(port, '/json/list')
  const key = { 'Sec-WebSocket-Key': 'AAAAAAAAAAAAAAAAAAAAAA==', 'Sec-WebSocket-Version': '13' }
  const headers = { Connection: 'Upgrade', Upgrade: 'websocket', ...key }
  const connection = new Connection(port)
  await connection.ask({ path: new URL(first.webSocketDebuggerUrl).pathname, headers })
  return connection
}

test('inspectKids: each kid has its own debugger port, which its successor takes over', async (t) => {
  const port = await freePorts(2)
  const taken = createServer((socket) => socket.destroy()).listen(port, host)
  await once(taken, 'listening')
  const debugging = [...flags, '--kids', '2', `--inspect-kids=${port}`]
  const it = await serve(t, debugging)
  const listens = (count: number) => it.logged(/^debugger listens on /, count)
  /** The pid of the kid that listens on each debugger port. */
  const debugged = () =>
    [port, port + 1].map((port) => it.kids.find((pid) => listeningPorts(pid).includes(port)))
  const allAre = () => t.strictSame(debugged().map(Number).sort(), it.kids.sort())
  await it.logged(new RegExp(`^debugger waits for ${host}:${port}, which is taken$`))
  t.match(await it.ask(), /^(\d) \1 \d /, 'a kid serves while it waits for its port')
  taken.close()
  await listens(2)
  for (const at of [port, port + 1]) {
    const line = await it.logged(new RegExp(`^debugger listens on ${host}:${at}$`))
    t.match(line, { level: 30, kid: Number })
  }
  allAre()
  const check = new Run(t, ['--listen', `${host}:0`, ...debugging, '--check'])
  t.equal(await check.end(t), 0)
  t.match(check.stderr, /^memory .*\n$/, '--check opens no debugger')

  const old = it.kids
  it.signal('SIGHUP')
  await it.logged(/^reloaded: /)
  await until(() => !old.some(isAlive), 'the old kids to go')
  await listens(4)
  allAre()
  const [first = 0] = debugged()
  process.kill(first, 'SIGKILL')
  await listens(5)
  allAre()
  t.not(debugged()[0], first)

  const tool = await attach(port)
  await it.logged(/^Debugger attached/)
  const [watched = 0] = debugged()
  it.signal('SIGTERM')
  await it.logged(/^Waiting for the debugger to disconnect/)
  t.ok(isAlive(watched), 'a draining kid waits for the attached debugger')
  await tool.leave()
  t.equal(await it.end(t), 0)
})

test('inspectKids: a non-loopback address gets a warning', async (t) => {
  const port = await freePorts()
  const it = await serve(t, [...flags, `--inspect-kids=0.0.0.0:${port}`])
  await it.logged(/^debugger listens on 0\.0\.0\.0:/)
  await it.logged(/^inspectKids opens debuggers on 0\.0\.0\.0:\d+ and the ports after it: anyone/)
  await it.stop(t)
})
