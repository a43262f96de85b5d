/** An autoscaling pool, as its clients and its owner see it. */

import { once } from 'node:events'
import { connect } from 'node:net'
import { type Test, test } from 'tap'
import { hasFacility } from '../../../src/system/facilities.js'
import { Connection, sendRequest } from '../../support/clients/http.js'
import { CliRun, fixture } from '../../support/harness/run.js'

async function start(t: Test, ...flags: string[]): Promise<CliRun> {
  const run = new CliRun(t, ['--listen', '127.0.0.1:0', ...flags, fixture('listening/pool.cjs')])
  await run.ready()
  return run
}

/** Keeps `count` keep-alive clients busy until `end`, and returns the outcomes that they saw. */
async function requestUntil(run: CliRun, count: number, path: string, end: Promise<unknown>) {
  let isOver = false
  const outcomes = new Set()
  const clients = Array.from({ length: count }, async () => {
    while (!isOver) {
      const connection = new Connection(run.address())
      do {
        const { failed, status } = await connection.request(path)
        outcomes.add(failed ?? status)
      } while (!isOver && connection.isReusable)
      await connection.disconnect()
    }
  })
  await end.finally(() => {
    isOver = true
  })
  await Promise.all(clients)
  return [...outcomes]
}

const skip = !hasFacility('schedstat') && 'needs /proc/PID/schedstat'

test('autoscaling', { skip }, async (t) => {
  t.jobs = 4

  // Without the length of the backlog, kids accept one connection at a time.
  const backlog = { skip: !hasFacility('tcpInfo') && 'needs TCP_INFO' }
  void t.test(
    'autoscaling: requests that wait for I/O do not grow the pool',
    backlog,
    async (t) => {
      const run = await start(t, '--start-kids', '2')
      const requests = Array.from({ length: 800 }, () => sendRequest(run.address(), '/wait/5000'))
      t.strictSame([...new Set((await Promise.all(requests)).map(({ status }) => status))], [200])
      // Accepting them all may keep the kids busy for a moment. Apache's rule would start nine.
      t.ok(run.kids.length <= 6, `${run.kids.length} kids`)
      await run.stop(t)
    },
  )

  void t.test(
    'autoscaling: blocking requests grow the pool, and the log says so',
    backlog,
    async (t) => {
      const run = await start(t, '--start-kids', '1', '--max-kids', '3')
      const grown = run.logged(/the pool has grown to \d kids: .* blocked in synchronous calls/)
      t.strictSame(await requestUntil(run, 16, '/block/30', grown), [200])
      await run.stop(t)
    },
  )

  void t.test(
    "autoscaling: a handler's default pool serves clients that stay connected",
    async (t) => {
      const handler = 'examples/echo/handler.js'
      const run = new CliRun(t, ['--listen', '127.0.0.1:0', '--handler', handler])
      await run.ready()
      const sockets = Array.from({ length: 8 }, () => connect(run.address()).setEncoding('utf8'))
      const greetings = await Promise.all(sockets.map((socket) => once(socket, 'data')))
      t.equal(new Set(greetings.flat()).size, 8, 'each is greeted by a kid of its own')
      for (const socket of sockets) socket.end()
      await run.stop(t)
    },
  )

  for (const path of ['/wait/100', '/download/4000']) {
    void t.test(`autoscaling: the pool shrinks under steady ${path}, and cuts none`, async (t) => {
      // Half of stopTimeout limits how long a surplus kid keeps an idle connection.
      const timeouts = ['--leave-timeout', '2s', '--stop-timeout', '4m']
      const run = await start(t, '--start-kids', '3', '--max-spare', '2', ...timeouts)
      const retired = run.logged(/leaves: retire/, 1, 120_000)
      const outcomes = await requestUntil(run, 9, path, retired)
      t.strictSame(outcomes, [200], 'every request is answered', { log: run.lines(/^/) })
      await run.stop(t)
    })
  }
})
