/** Debuggers of kids: where they listen, and what becomes of them when kids are replaced; run with the other tests. */

import { once } from 'node:events'
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { request } from 'node:http'
import { createServer } from 'node:net'
import { test } from 'tap'
import { isAlive, until } from '../harness/processes.js'
import { fixture, freePorts, Run, serve } from '../harness/run.js'

const host = '127.0.0.1'
const flags = ['--handler', fixture('handlers/says-its-index.js')]

/** Which of these processes listens on the port, as the kernel has it. */
function listensAt(port: number, pids: readonly number[]): number | undefined {
  const address = `:${port.toString(16).toUpperCase().padStart(4, '0')}`
  const rows = readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map((row) => row.trim().split(/\s+/))
  const listening = rows.filter(([, local, , state]) => local?.endsWith(address) && state === '0A')
  const sockets = listening.map((row) => `socket:[${row[9]}]`)
  return pids.find((pid) => descriptorsOf(pid).some((descriptor) => sockets.includes(descriptor)))
}

/** What each descriptor of a process is; nothing of one that has just gone. */
function descriptorsOf(pid: number): string[] {
  try {
    return readdirSync(`/proc/${pid}/fd`).map((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`))
  } catch {
    return []
  }
}

/** Attaches to the debugger, as a tool would; returns what detaches. */
async function attach(port: number): Promise<() => void> {
  const list = request({ host, port, path: '/json/list', agent: false }).end()
  const [response] = await once(list, 'response')
  let text = ''
  for await (const data of response) text += data
  const path = new URL(JSON.parse(text)[0].webSocketDebuggerUrl).pathname
  const key = { 'Sec-WebSocket-Key': 'AAAAAAAAAAAAAAAAAAAAAA==', 'Sec-WebSocket-Version': '13' }
  const headers = { Connection: 'Upgrade', Upgrade: 'websocket', ...key }
  const [, socket] = await once(request({ host, port, path, headers }).end(), 'upgrade')
  socket.on('error', () => {})
  return () => socket.destroy()
}

test('each kid has a debugger on a port of its own, which its successor gets', async (t) => {
  const port = await freePorts(2)
  const taken = createServer((socket) => socket.destroy()).listen(port, host)
  await once(taken, 'listening')
  const debugging = [...flags, '--kids', '2', `--inspect-kids=${port}`]
  const it = await serve(t, debugging)
  const listens = (count: number) => it.logged(/^debugger listens on /, count)
  /** Which kids have the debuggers. */
  const debugged = () => [port, port + 1].map((port) => listensAt(port, it.kids))
  const allAre = () => t.strictSame(debugged().map(Number).sort(), it.kids.sort())
  await it.logged(new RegExp(`^debugger waits for ${host}:${port}, which is taken$`))
  t.match(await it.ask(), /^(\d) \1 \d /, 'a kid serves without')
  taken.close()
  await listens(2)
  for (const at of [port, port + 1]) {
    const line = await it.logged(new RegExp(`^debugger listens on ${host}:${at}$`))
    t.match(line, { level: 30, kid: Number })
  }
  allAre()
  const check = new Run(t, ['--listen', `${host}:0`, ...debugging, '--check'])
  t.equal(await check.end(t), 0)
  t.match(check.stderr, /^memory .*\n$/, 'a check opens none')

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

  const detach = await attach(port)
  await it.logged(/^Debugger attached/)
  const [watched = 0] = debugged()
  it.signal('SIGTERM')
  await it.logged(/^Waiting for the debugger to disconnect/)
  t.ok(isAlive(watched), 'a kid that leaves waits for whoever is attached')
  detach()
  t.equal(await it.end(t), 0)
})

test('what others can reach is warned of', async (t) => {
  const port = await freePorts()
  const it = await serve(t, [...flags, `--inspect-kids=0.0.0.0:${port}`])
  await it.logged(/^debugger listens on 0\.0\.0\.0:/)
  await it.logged(/^inspectKids opens debuggers on 0\.0\.0\.0:\d+ and the ports after it: whoever/)
  await it.stop(t)
})
