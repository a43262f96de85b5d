/** A drain delivers a WebSocket's output, but no such client can hold up the app or others. */

import { once } from 'node:events'
import { get } from 'node:http'
import type { Socket } from 'node:net'
import { type Test, test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { portOf } from '../../support/clients/tcp.js'
import { posixSkipReason } from '../../support/harness/posix-only.js'
import { letTimePass, withTimeout } from '../../support/harness/processes.js'
import { CliRun, fixture } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

/** By default, a step that used its whole time would outlast every timeout of these tests. */
async function start(t: Test, flags: string, env = {}): Promise<CliRun> {
  const timeout = flags.includes('--stop-timeout') ? [] : ['--stop-timeout', '10m']
  const args = ['--listen', '127.0.0.1:0', ...timeout, ...flags.split(' ')]
  const run = new CliRun(t, [...args, fixture('drain/websockets.js')], { env })
  await run.ready()
  return run
}

/** The client reads nothing until `readAll`, which sends heartbeats and counts the bytes. */
async function openWebSocket(t: Test, run: CliRun, path: string) {
  const headers = { Connection: 'Upgrade', Upgrade: 'ws' }
  const request = get({ host: '127.0.0.1', port: portOf(run), path, headers, agent: false })
  const upgrade = await withTimeout(once(request, 'upgrade'), 'the upgrade')
  const [, socket, head] = upgrade as [unknown, Socket, Buffer]
  socket.on('error', () => {}).pause()
  t.teardown(() => socket.destroy())
  const closed = new Promise((resolve) => socket.on('close', resolve))
  const readAll = async () => {
    let byteCount = head.length
    socket.on('data', ({ length }) => {
      byteCount += length
      if (socket.writable) socket.write('heartbeat')
    })
    socket.resume()
    await withTimeout(closed, 'the WebSocket to close')
    return byteCount
  }
  return { socket, readAll }
}

const warningsOf = (run: CliRun) => unexpectedWarnings(run.log).map(({ msg }) => msg)
const cutWarning = `the shutdown is out of time: step "finish requests" is over; pending: a WebSocket's output`

test('drain: WebSockets', async (t) => {
  t.jobs = 5

  void t.test(
    "drain: a heartbeat after a WebSocket's close does not reset its output",
    async (t) => {
      const run = await start(t, '--kids 1')
      const { readAll } = await openWebSocket(t, run, '/medium')
      run.signal('SIGTERM')
      await run.waitForOutput('document saved')
      t.equal(await readAll(), 500_000)
      t.equal(await run.end(t), 0)
      t.strictSame(warningsOf(run), [])
    },
  )

  void t.test('drain: the output of a relayed WebSocket is delivered', async (t) => {
    const run = await start(t, '--kids 2 --pick fair')
    const query = '?EIO=4&transport=polling'
    const { sid } = JSON.parse((await fetchBody(run, `/engine.io/${query}`)).slice(1))
    const clients = []
    // The kids take turns, so the one without the session gets some.
    for (let i = 0; i < 3; i++)
      clients.push(await openWebSocket(t, run, `/large${query}&sid=${sid}`))
    run.signal('SIGTERM')
    await letTimePass(1_000)
    const byteCounts = await Promise.all(clients.map(({ readAll }) => readAll()))
    t.strictSame(byteCounts, Array(3).fill(16_000_000))
    t.equal(await run.end(t), 0)
  })

  void t.test(
    'drain: a stalled WebSocket does not delay the reload of one copy, and its loss is logged',
    async (t) => {
      const run = await start(t, '--single')
      await openWebSocket(t, run, '/large')
      run.signal('SIGHUP')
      await run.logged(/^reloaded/)
      await run.stop(t)
      t.strictSame(warningsOf(run), [cutWarning])
    },
  )

  const kernelTitle = 'drain: a reload of one copy logs what the kernel has yet to send'
  void t.test(kernelTitle, { skip: posixSkipReason(kernelTitle) }, async (t) => {
    const run = await start(t, '--single')
    await openWebSocket(t, run, '/medium')
    run.signal('SIGHUP')
    await run.logged(/^reloaded/)
    await run.stop(t)
    t.strictSame(warningsOf(run), [cutWarning])
  })

  void t.test(
    'drain: a stalled WebSocket leaves time for the save that follows its close',
    async (t) => {
      const run = await start(t, '--kids 1 --stop-timeout 8s', { SAVE_MS: '1500' })
      await openWebSocket(t, run, '/large')
      run.signal('SIGHUP')
      await run.waitForOutput('document saved')
      await run.logged(/pending: a WebSocket's output$/)
      await run.stop(t)
      t.strictSame(run.lines(/^killed kid/), [])
    },
  )

  void t.test(
    "drain: a feed that never catches up does not hold up the app's shutdown code",
    async (t) => {
      const run = await start(t, '--single', { LISTENER: '1' })
      const { socket } = await openWebSocket(t, run, '/feed')
      const interval = setInterval(() => socket.read(), 10)
      t.teardown(() => clearInterval(interval))
      await run.stop(t)
      t.match(run.stdout + run.stderr, 'app has closed')
      t.strictSame(warningsOf(run), [cutWarning])
    },
  )
})
