/** An app is not ended, or given up, for what `node` allows, and a restart repeats no request. */

import { once } from 'node:events'
import { readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { type Test, test } from 'tap'
import { Connection, fetchBody, sendRequest } from '../../support/clients/http.js'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { isAlive, letTimePass, signal, waitUntil } from '../../support/harness/processes.js'
import { CliRun, freePorts } from '../../support/harness/run.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

/** Runs an app in which `note` appends to a file, and `serve` responds with the pid. */
async function start(t: Test, body: string, flags: (port: number) => string[] = () => []) {
  const port = await freePorts(2)
  const sourceOf = (text: string) => `import { once } from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
const port = ${port}
const note = (text) => fs.appendFileSync('notes', text + ' ')
const serve = (at = port) => http.createServer((request, response) => {
  if (request.method === 'POST') note(request.url)
  response.end(String(process.pid))
}).listen(at, '127.0.0.1')
${text}`
  const deploy = new DeployDirectory(t, sourceOf(body))
  deploy.write('', 'notes')
  const args = ['--single', ...flags(port), deploy.handler]
  const run = new CliRun(t, args, { cwd: deploy.directory })
  const notes = () => readFileSync(deploy.path('notes'), 'utf8').split(' ').slice(0, -1)
  const noted = (count: number) => waitUntil(() => notes().length >= count, `${count} notes`)
  return { port, deploy, run, notes, noted, save: (text: string) => deploy.write(sourceOf(text)) }
}

const listenFlags = (port: number) => ['--listen', `127.0.0.1:${port}`]
const portChoosers = [
  ["the app's port", undefined],
  ['--listen', listenFlags],
] as const

for (const [title, flags] of portChoosers)
  test(`closed server: an app migrates, and then serves again (${title})`, async (t) => {
    const body = `process.on('SIGTERM', () => process.exit(0))
      const setup = serve()
      await once(setup, 'request')
      await new Promise((resolve) => setup.close(resolve))
      for (let step = 0; step < 4; step++) await sleep(300)
      const result = await fetch('http://127.0.0.1:' + port).catch(({ cause }) => cause.code)
      serve().on('listening', () => note(result))`
    const { port, run, notes, noted } = await start(t, body, flags)
    await run.ready()
    // The callback of close() waits for this connection.
    const browser = new Connection(port)
    const { text: pid } = await browser.request('/')
    await noted(1)
    t.strictSame([notes(), await fetchBody(port)], [['ECONNREFUSED'], pid])
    t.strictSame(run.lines(/leaves/), [])
    await run.stop(t)
  })

test('closed server: the kid is replaced once its work has ended', async (t) => {
  const body = `setInterval(() => {}, 100)
    const server = serve().once('request', () => server.close(() => setTimeout(note, 1_000, 'done')))`
  const { port, run, notes } = await start(t, body)
  await run.ready()
  const pid = await fetchBody(port)
  await run.logged(/^kid 1 leaves: .*stopped listening/)
  t.strictSame(notes(), ['done'])
  t.not(await fetchBody(port), pid)
  await run.stop(t)
})

for (const [title, body] of [
  [
    'a timer',
    `const loop = setInterval(() => {}, 1_000)
    process.on('SIGTERM', () => setTimeout(() => { note('saved'); clearInterval(loop) }, 1_500))
    note('started')`,
  ],
  [
    'a step that blocks',
    `process.on('SIGTERM', () => { note('saved'); process.exit(0) })
    note('started')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2_500)
    setInterval(() => {}, 1_000)`,
  ],
  [
    'a child process that outlasts its guaranteed time',
    `const { execFile } = await import('node:child_process')
    setInterval(() => {}, 1_000)
    process.on('SIGTERM', () => void execFile('sleep', ['3.5'], () => { note('saved'); process.exit(0) }))
    note('started')`,
  ],
] as const)
  test(`stop: the SIGTERM listener of a starting app may wait for ${title}`, async (t) => {
    const { run, notes, noted } = await start(t, body, () => ['--stop-timeout', '6s'])
    await noted(1)
    await run.stop(t)
    t.strictSame(notes(), ['started', 'saved'])
    t.strictSame(run.lines(/killed|without calling listen|before it was up/), [])
  })

test('stop: a starting app without a SIGTERM listener is ended at once', async (t) => {
  const body = "note('started'); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)"
  const { run, noted } = await start(t, body, () => ['--stop-timeout', '10m'])
  await noted(1)
  await run.stop(t)
  t.equal(run.lines(/^killed kid 1: stop timeout/).length, 1)
})

test('watch: each save restarts an app that never listens', async (t) => {
  const bot = (name: string) => `note('${name}'); setInterval(() => {}, 1_000)`
  const { run, port, save, notes, noted } = await start(t, bot('one'), () => ['--watch'])
  await noted(1)
  for (const [index, name] of ['two', 'three'].entries()) {
    save(bot(name))
    await noted(index + 2)
    t.equal(run.kids.length, 1)
  }
  t.strictSame(notes(), ['one', 'two', 'three'])
  save('serve()')
  await run.ready()
  t.match(await fetchBody(port), /^\d+$/)
  t.strictSame(run.lines(/failed|killed/), [])
  await run.stop(t)
})

test('watch: the first start may write into a watched directory', async (t) => {
  const body = "note('seeding'); await sleep(500); serve()"
  const { run, notes } = await start(t, body, () => ['--watch=.'])
  await run.logged(/^ready: |has changed/)
  t.strictSame([notes(), run.lines(/has changed/)], [['seeding'], []])
  await run.stop(t)
})

test('bot: an app that has run for 10 s without a port is restarted for ever', async (t) => {
  useRealTimeScale(t)
  const body = `const isFirst = fs.statSync('notes').size === 0
    note('run')
    await sleep(isFirst ? 10_100 : 0)
    throw new Error('the gateway is down')`
  const { run } = await start(t, body)
  const { msg } = await run.logged(/; retrying in /, 3)
  t.match(msg, /^the app has ended without having listened: .*the gateway is down/)
  await run.stop(t)
})

for (const [title, flags] of portChoosers)
  test(`check of the own port: is refused after a reload, an upgrade and a crash (${title})`, async (t) => {
    const body = `const check = (at) => once(net.connect(at, '127.0.0.1'), 'ready').then(() => 'taken', ({ code }) => code)
      const before = await check(port)
      await once(serve(), 'listening')
      note(before + ',' + (await fetch('http://127.0.0.1:' + port)).status)`
    const { port, run, notes, noted } = await start(t, body, flags)
    await run.ready()
    await noted(1)
    run.signal('SIGHUP')
    await run.logged(/^reloaded: /)
    await noted(2)
    await signal(Number(await fetchBody(port)), 'SIGKILL')
    await noted(3)
    run.signal('SIGUSR2')
    const { msg } = await run.logged(/^ready: /, 2)
    await noted(4)
    t.strictSame(notes(), Array(4).fill('ECONNREFUSED,200'))
    await signal(Number(/pid (\d+)/.exec(msg)?.[1]), 'SIGTERM')
    await run.end(t)
  })

test('check of the own port: a second port is refused until the app opens it', async (t) => {
  const body = `await once(serve(), 'request')
    const result = await fetch('http://127.0.0.1:' + (port + 1)).catch(({ cause }) => cause.code)
    serve(port + 1).on('listening', () => note(result))`
  const { port, run, notes, noted } = await start(t, body)
  await run.ready()
  const pid = await fetchBody(port)
  await noted(1)
  await fetchBody(port + 1)
  await signal(Number(pid), 'SIGKILL')
  await waitUntil(() => !isAlive(Number(pid)), 'the crash')
  await fetchBody(port)
  await noted(2)
  t.strictSame(notes(), ['ECONNREFUSED', 'ECONNREFUSED'])
  await run.stop(t)
})

test('SIGSTOP: one copy outlives acceptTimeout, but not hangTimeout', async (t) => {
  const { port, run } = await start(t, 'serve()', () => ['--hang-timeout', '4s'])
  await run.ready()
  const pid = await fetchBody(port)
  await signal(Number(pid), 'SIGSTOP')
  const waiting = fetchBody(port)
  await run.logged(/^kid 1 is stopped by a signal/)
  await signal(Number(pid), 'SIGCONT')
  t.equal(await waiting, pid)
  await signal(Number(pid), 'SIGSTOP')
  t.not(await fetchBody(port), pid)
  t.match(run.lines(/^killed/), [/did not answer within 4000 ms/])
  await run.stop(t)
})

for (const [flags, expected] of [
  [[], ['/closes', '/half-closes', '/waits']],
  [
    ['--skip-gone', 'off'],
    ['/closes', '/gives-up', '/half-closes', '/waits'],
  ],
] as const)
  test(`restart: runs ${expected.join(', ')} of the writes in the backlog`, async (t) => {
    const body = `while (fs.existsSync('hold')) await sleep(20)
      serve()`
    const { port, deploy, run, notes, noted } = await start(t, body, () => [...flags])
    await run.ready()
    const pid = Number(await fetchBody(port))
    deploy.write('', 'hold')
    await signal(pid, 'SIGKILL')
    await waitUntil(() => !isAlive(pid), 'the crash')
    const open = async () => {
      const socket = connect(port, '127.0.0.1').on('error', () => {})
      await once(socket, 'connect')
      return socket
    }
    const post = (path: string) => `POST ${path} HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n`
    const [givesUp, closes, halfCloses] = [await open(), await open(), await open()]
    givesUp.write(post('/gives-up'))
    closes.write(post('/closes'))
    closes.destroy()
    const response = once(halfCloses.end(post('/half-closes')), 'data')
    const waits = sendRequest(port, { method: 'POST', path: '/waits' })
    // The client's own timeout.
    await letTimePass(500)
    givesUp.destroy()
    rmSync(deploy.path('hold'))
    t.match(String(await response), /^HTTP\/1.1 200/)
    t.equal((await waits).status, 200)
    await noted(expected.length)
    await run.stop(t)
    t.strictSame(notes().sort(), expected)
  })
