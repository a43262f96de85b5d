/** A pool that shrinks by itself closes only idle connections. */

import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:http2'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { Connection } from '../../support/clients/http.js'
import { portOf } from '../../support/clients/tcp.js'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture } from '../../support/harness/run.js'

const retirement = /kid \d+ leaves: retire/
const request = (path: string) => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`
const onDemandFlags = '--listen 127.0.0.1:0 --min-spare 0 --idle-timeout 100ms --max-kids 1'.split(
  ' ',
)

/** Starts an on-demand pool, and waits until its first kid has retired. */
async function startEmptyPool(t: Test, protocol: string): Promise<CliRun> {
  const run = new CliRun(t, [...onDemandFlags, fixture('listening/long-lived.cjs')], {
    env: { PROTOCOL: protocol },
  })
  await run.ready()
  await waitUntil(() => run.kids.length === 0, 'the pool to be empty')
  return run
}

/** Each waits for several of the pool's checks. A quiet raw connection is parked after 5 s. */
const liveClients = [
  ['a quiet raw connection', 'echo', 'ok', 9_000],
  ['a download', 'http', request('/download'), 3_000],
  ['a first request that has not arrived', 'http', '', 4_000],
  ['half a request', 'http', 'GET / HT', 4_000],
] as const

test('shrinking pool', async (t) => {
  t.jobs = 8
  for (const [title, protocol, send, waitMs] of liveClients) {
    void t.test(`shrinking pool: ${title} keeps its kid until the client leaves`, async (t) => {
      const run = await startEmptyPool(t, protocol)
      const retiredCount = run.lines(retirement).length
      const client = run.client({ send })
      await waitUntil(() => run.kids.length > 0, 'a kid to start')
      await letTimePass(waitMs)
      t.equal(run.lines(retirement).length, retiredCount, 'the kid stays', { log: run.outputTail })
      t.notOk(client.socket.closed, 'the client is connected')
      await client.end()
      await run.logged(retirement, retiredCount + 1)
      await run.stop(t)
    })
  }

  for (const job of ['timers', 'child']) {
    void t.test(
      `shrinking pool: a job (${job}) keeps its kid, background work does not`,
      async (t) => {
        const finishFile = join(t.testdir(), 'finish')
        // Under such a short timeout, a drain takes any child process for a long-lived helper.
        const flags = [
          ...onDemandFlags,
          '--leave-timeout',
          '2s',
          fixture('listening/runs-jobs.cjs'),
        ]
        const run = new CliRun(t, flags, { env: { JOB: job, FINISH_FILE: finishFile } })
        await run.ready()
        await run.exchange({ send: request('/') })
        const retiredCount = run.lines(retirement).length
        await letTimePass(3_000)
        t.equal(run.lines(retirement).length, retiredCount, 'the kid stays', {
          log: run.outputTail,
        })
        writeFileSync(finishFile, '')
        await run.logged(/the job is done/)
        await run.logged(retirement, retiredCount + 1)
        await run.stop(t)
      },
    )
  }

  void t.test("shrinking pool: an app's client may pause between its requests", async (t) => {
    const run = await startEmptyPool(t, 'http')
    const connection = new Connection(run.address())
    t.equal((await connection.request()).status, 200)
    await letTimePass(2_500)
    t.equal((await connection.request()).status, 200)
    await connection.disconnect()
    await run.stop(t)
  })

  void t.test('shrinking pool: an idle HTTP/1 connection does not keep its kid', async (t) => {
    const run = await startEmptyPool(t, 'http')
    t.match(await run.exchange({ send: request('/') }), /keep-alive.*ok$/s)
    await waitUntil(() => run.kids.length === 0, 'the kid to retire')
    await run.stop(t)
  })

  void t.test('shrinking pool: an idle HTTP/2 connection does not keep its kid', async (t) => {
    const run = await startEmptyPool(t, 'http2')
    const session = connect(`http://127.0.0.1:${portOf(run.address())}`)
    t.teardown(() => session.destroy())
    await once(session.request().resume(), 'end')
    await waitUntil(() => run.kids.length === 0, 'the kid to retire')
    await run.stop(t)
  })
})
