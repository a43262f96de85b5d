/** What a drain makes of a connection that was awaiting a response when its kid came up. */

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { posixSkipReason } from '../../support/harness/posix-only.js'
import { type CliRun, fixture, startServer } from '../../support/harness/run.js'

/** Longer than a kid takes to exit if it does not wait. */
const commitMs = 1_500
const warning = /^the app has unfinished background work/
const pem = readFileSync(fixture('listening/localhost.pem'))

/** Answers the operation once the kid is up. Then sends a request, and stops the server. */
async function serveAndStop(t: Test, MODE: string, TRANSPORT: string): Promise<CliRun> {
  let peer: Socket | undefined
  const serve = (socket: Socket) => {
    peer = socket.on('error', () => {})
    socket.on('data', (query) => {
      if (String(query) === 'hello') socket.write('done')
      if (String(query).endsWith('commit')) setTimeout(() => socket.write('done'), commitMs).unref()
    })
  }
  const database =
    TRANSPORT === 'tls' ? createTlsServer({ key: pem, cert: pem }, serve) : createServer(serve)
  const address =
    TRANSPORT === 'unix' ? { path: `${shortTempDirectory(t)}/s` } : { host: '127.0.0.1', port: 0 }
  await once(database.listen(address), 'listening')
  t.teardown(() => void database.close())
  const DATABASE = JSON.stringify({ ...address, port: (database.address() as AddressInfo).port })
  const args = ['--stop-timeout', '1h', fixture('listening/queries-at-startup.js')]
  const run = await startServer(t, args, { env: { DATABASE, MODE, TRANSPORT } })
  peer?.write('done')
  await run.logged(/^was answered/)
  await run.exchange({ send: 'GET / HTTP/1.1\r\nHost: a\r\n\r\n' })
  await run.stop(t)
  return run
}

test('startup operations', async (t) => {
  t.jobs = 3
  for (const transport of ['tcp', 'unix', 'tls']) {
    const title = `stop: awaits a query that follows a startup query (${transport})`
    void t.test(title, { skip: posixSkipReason(title) }, async (t) => {
      const run = await serveAndStop(t, 'query', transport)
      t.equal(run.lines(/^has committed/).length, 1)
    })
  }

  for (const transport of ['tcp', 'unix']) {
    void t.test(`stop: does not await a BLPOP after a slow job (${transport})`, async (t) => {
      const run = await serveAndStop(t, 'consumer', transport)
      t.strictSame(run.lines(warning), [])
    })
  }

  void t.test('stop: does not await a BLPOP with a PING behind it', async (t) => {
    const run = await serveAndStop(t, 'pinging consumer', 'unix')
    t.strictSame(run.lines(warning), [])
  })

  void t.test('stop: briefly awaits a query on a connection that was never idle', async (t) => {
    const run = await serveAndStop(t, 'busy', 'unix')
    t.equal(run.lines(/^has committed/).length, 1)
  })

  void t.test('stop: warns when it cuts a connection that was never idle', async (t) => {
    const run = await serveAndStop(t, 'long poll', 'unix')
    t.match(run.lines(warning).join(), /is over; pending: a response .*taken for a long poll/)
  })
})
