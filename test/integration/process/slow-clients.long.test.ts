/** What an app's clients lose, and what they cost, if they do not read or have left. */

import { once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import t, { type Test } from 'tap'
import { freePort, shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { posixSkipReason } from '../../support/harness/posix-only.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture } from '../../support/harness/run.js'

const app = fixture('drain/slow-clients.js')
const ignore = () => {}

async function start(t: Test, kind: string, flags: string[] | 'plain', variables = {}) {
  const address = { host: '127.0.0.1', port: await freePort() }
  const env = { PORT: String(address.port), ...variables }
  const run =
    flags === 'plain'
      ? new CliRun(t, [kind], { env, program: app })
      : new CliRun(t, ['--kids', '1', '--reload-check', 'off', ...flags, app, kind], { env })
  await (flags === 'plain' ? run.waitForOutput('app is up') : run.ready())
  return { run, address }
}

for (const kind of ['http', 'https']) {
  t.test(
    `${kind} app: stalled "Connection: close" clients do not count, as under node`,
    async (t) => {
      const { cert, key } = makeCertificate(shortTempDirectory(t))
      for (const flags of ['plain' as const, []]) {
        const { run, address } = await start(t, kind, flags, { TLS_CERT: cert, TLS_KEY: key })
        const request = (path: string) => {
          const socket =
            kind === 'http'
              ? connect(address)
              : connectTls({ ...address, rejectUnauthorized: false })
          socket.write(`GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`)
          return socket.on('error', ignore)
        }
        const stalled = []
        for (let count = 1; count <= 4; count++) {
          stalled.push(request('/'))
          await run.waitForOutput('sent', count)
        }
        t.match(await text(request('/count')), /count 1$/)
        for (const socket of stalled) t.ok((await text(socket)).length > 1_500_000)
        await run.stop(t)
      }
    },
  )
}

const cutsOf = (run: CliRun) =>
  run.lines(/^the shutdown is out of time/).map((line) => line.split('pending: ')[1])

t.test('raw clients that stall or have left', { jobs: 8 }, async (t) => {
  for (const [drain, signal, kind] of [
    ['reload', 'SIGHUP', 'pushes'],
    ['stop', 'SIGTERM', 'pushes'],
    ['stop', 'SIGTERM', 'ends a download'],
  ] as const) {
    const title = `${drain}: a raw connection is not quiet while the kernel holds its output, in an app that ${kind}`
    void t.test(title, { skip: posixSkipReason(title) }, async (t) => {
      const { run, address } = await start(t, kind, ['--stop-timeout', '2m'])
      const socket = connect(address).on('error', ignore)
      await once(socket, 'readable')
      run.signal(signal)
      await waitUntil(() => /still closing|app has closed/.test(run.outputTail), 'the signal')
      t.notMatch(run.outputTail, 'app has closed')
      socket.on('data', () => socket.write('ack')).write('ack')
      await waitUntil(() => socket.destroyed || socket.bytesRead === 1_500_000, 'the download')
      t.equal(socket.bytesRead, 1_500_000)
      socket.destroy()
      if (drain === 'reload') await run.stop(t)
      else t.equal(await run.end(t), 0)
    })
  }

  const title = 'stop: a raw client that never takes its output leaves time for the shutdown code'
  void t.test(title, { skip: posixSkipReason(title) }, async (t) => {
    const { run, address } = await start(t, 'pushes', ['--stop-timeout', '14s'])
    const socket = connect(address).on('error', ignore)
    await once(socket, 'readable')
    await run.stop(t)
    t.match(run.outputTail, 'app has closed')
    t.strictSame(cutsOf(run), ["a stalled client's output"])
    socket.destroy()
  })

  for (const kind of [
    'never reads',
    'reads late',
    'reads from an interval',
    'greets and reads from an interval',
  ]) {
    void t.test(
      `stop: ends in time after a Unix client has left an app that ${kind}`,
      async (t) => {
        const SOCKET = join(shortTempDirectory(t), 's')
        const { run } = await start(t, kind, ['--stop-timeout', '22s'], { SOCKET })
        const socket = connect(SOCKET)
        await new Promise((resolve) => socket.write('a job', resolve))
        if (kind !== 'reads from an interval') await once(socket, 'data')
        socket.destroy()
        await run.stop(t)
        t.strictSame(cutsOf(run), kind === 'never reads' ? ["a client's unread input"] : [])
        t.equal(run.outputTail.includes('got a job'), kind !== 'never reads')
      },
    )
  }
})

const leftToKernelTitle =
  '--single reload: logs once how many responses are left to the kernel, which delivers them'
t.test(leftToKernelTitle, { skip: posixSkipReason(leftToKernelTitle) }, async (t) => {
  // A TCP client's receive buffer may grow until it holds the whole response.
  const SOCKET = join(shortTempDirectory(t), 's')
  const { run } = await start(t, 'ends', ['--single'], { SOCKET })
  const sockets = [connect(SOCKET), connect(SOCKET)]
  await Promise.all(sockets.map((socket) => once(socket, 'readable')))
  run.signal('SIGHUP')
  await run.logged(/^reloaded/)
  for (const socket of sockets) t.equal((await text(socket)).length, 190_000)
  await run.stop(t)
  const reports = run.log.filter(({ event }) => event === 'preforkd.shutdown.left_to_kernel')
  t.strictSame(
    reports.map(({ responses }) => responses),
    [2],
  )
})
