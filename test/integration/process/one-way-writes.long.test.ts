/** How long a drain waits after a write that gets no response, or a late one. */

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { hasFacility } from '../../../src/system/facilities.js'
import { sendRequest } from '../../support/clients/http.js'
import { type CliRun, startServer } from '../../support/harness/run.js'

const [brokerPort, otherPort] = [8883, 5170]
const warning = /^the app has unfinished background work/
const stillWaits = /^the drain still waits.*a publish.*gets no response.*SIGTERM listener/
const servesMeanwhile = /^kid 1 waits for a response from/
const drains = {
  stop: { flags: [], signal: 'SIGTERM', end: /^stopped/ },
  reload: { flags: [], signal: 'SIGHUP', end: /^has exited/ },
  'single reload': { flags: ['--reload-step', '0'], signal: 'SIGHUP', end: /^has exited/ },
} as const

async function startPeer(t: Test, port: number) {
  // The port is fixed, so each test has its own loopback address.
  const host = `127.${randomInt(1, 255)}.${randomInt(255)}.1`
  const server = createServer({ pauseOnConnect: true, allowHalfOpen: true })
  await once(server.listen(port, host), 'listening')
  t.teardown(() => void server.close())
  return { host, server }
}

/** The app runs `work` after its response. The peer reads nothing until the test resumes it. */
async function serveAndDrain(
  t: Test,
  drain: keyof typeof drains,
  port: number,
  work: string,
  timeout = '1h',
) {
  const { host, server } = await startPeer(t, port)
  const source = `const done = () => console.log('is done')
    process.on('exit', () => console.log('has exited'))
    require('node:http').createServer((_, response) => {
      response.end()
      const peer = require('node:net').connect(${port}, '${host}', () => { ${work} })
    }).listen(0)`
  const { flags, signal, end } = drains[drain]
  const run = await startServer(t, [
    ...['--stop-timeout', timeout, '--leave-timeout', timeout, '--reload-check', 'off', ...flags],
    join(t.testdir({ 'app.cjs': source }), 'app.cjs'),
  ])
  const [[peer]] = await Promise.all([once(server, 'connection'), sendRequest(run.address(), '/')])
  t.teardown(() => void peer.destroy())
  run.signal(signal)
  async function finish(): Promise<CliRun> {
    await run.logged(end)
    if (drain === 'stop') t.equal(await run.end(t), 0)
    else await run.stop(t)
    return run
  }
  return { run, peer: peer.on('error', () => {}), finish }
}

test('one-way writes', { skip: !hasFacility('tcpInfo') && 'needs TCP_INFO' }, async (t) => {
  t.jobs = 4
  const call = "peer.once('data', done).write('call')"
  for (const [drain, title, port, work] of [
    ['stop', 'a log line', otherPort, "peer.write('line')"],
    ['single reload', 'a log line', otherPort, "peer.write('line')"],
    ['single reload', 'a publish', brokerPort, call],
  ] as const)
    void t.test(`${drain}: stops waiting for a response to ${title}, and warns`, async (t) => {
      const { finish } = await serveAndDrain(t, drain, port, work)
      t.match((await finish()).lines(warning).join(), /waitForWork.*pending: a response from/)
    })

  for (const [drain, title, port, work] of [
    ['stop', 'a slow call over a broker', brokerPort, call],
    ['reload', 'a slow call over a broker', brokerPort, call],
    ['single reload', 'a slow first response', otherPort, call],
  ] as const)
    void t.test(`${drain}: waits for ${title}, and says why`, async (t) => {
      const { run, peer, finish } = await serveAndDrain(t, drain, port, work)
      await run.logged(drain === 'single reload' ? servesMeanwhile : stillWaits)
      peer.write('result')
      await finish()
      t.strictSame([run.lines(/^is done/).length, run.lines(warning)], [1, []])
    })

  for (const [title, createApp] of [
    [
      'an event stream',
      "require('node:http').createServer((_, response) => serve(response.writeHead(200, { 'content-type': 'text/event-stream' })))",
    ],
    [
      'a raw connection',
      "require('node:net').createServer((socket) => socket.once('data', () => serve(socket)))",
    ],
  ] as const)
    void t.test(
      `single reload: waits for a call over a broker while ${title} is open`,
      async (t) => {
        const { host, server } = await startPeer(t, brokerPort)
        const source = `function serve(client) {
          client.write('wait')
          const peer = require('node:net').connect(${brokerPort}, '${host}')
          peer.once('data', (result) => client.end(result)).write('call')
        }
        ${createApp}.listen(0, '127.0.0.1')`
        const app = join(t.testdir({ 'app.cjs': source }), 'app.cjs')
        const run = await startServer(t, [
          '--single',
          '--leave-timeout',
          '1h',
          '--reload-check',
          'off',
          app,
        ])
        const client = connect(run.address())
        client.write('GET / HTTP/1.0\r\n\r\n')
        const received = text(client)
        const [peer] = await once(server, 'connection')
        peer.on('error', () => {})
        t.teardown(() => void peer.destroy())
        run.signal('SIGHUP')
        // Slower than the 5 s until a raw connection is quiet, plus the 3 s for its work.
        setTimeout(() => peer.write('result'), 10_000)
        t.match(await received, /waitresult$/)
        await run.stop(t)
      },
    )

  void t.test('single reload: waits until a large publish has been sent', async (t) => {
    const work = 'peer.write(Buffer.alloc(2e7), done)'
    const { run, peer, finish } = await serveAndDrain(t, 'single reload', brokerPort, work)
    await run.logged(servesMeanwhile)
    await Promise.all([once(peer.resume(), 'end'), finish()])
    t.equal(peer.bytesRead, 2e7)
  })

  void t.test('single reload: waits for a series of calls over a broker', async (t) => {
    const work = "let n = 0; peer.on('data', () => ++n < 10 ? peer.write('a') : done()).write('a')"
    const { peer, finish } = await serveAndDrain(t, 'single reload', brokerPort, work)
    peer.on('data', () => setTimeout(() => peer.write('result'), 500)).resume()
    t.equal((await finish()).lines(/^is done/).length, 1)
  })

  void t.test('stop: does not advise a longer stopTimeout for a broker', async (t) => {
    const { finish } = await serveAndDrain(t, 'stop', brokerPort, call, '8s')
    t.match((await finish()).lines(warning).join(), /is over \(a publish[^;]*listener\); pending/)
  })
})
