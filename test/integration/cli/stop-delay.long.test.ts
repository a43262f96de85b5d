/**
 * `stopDelay`: what a server does between SIGTERM and its stop, so that load balancers notice in
 * time.
 */

import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { DeployDirectory, ServerUnderLoad } from '../../support/harness/deploy.js'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'

const app = `export default (request, response) => response.end(String(process.pid))`

async function serve(t: Test, ...extraFlags: string[]) {
  const deploy = new DeployDirectory(t, app)
  const [status, agent] = [deploy.path('status'), deploy.path('agent')]
  const addressFlags = ['--status', `unix:${status}`, '--agent', `unix:${agent}`]
  const poolFlags = ['--protocol', 'http', '--kids', '2']
  const server = await ServerUnderLoad.ready(t, [
    '--handler',
    deploy.handler,
    ...poolFlags,
    ...addressFlags,
    ...extraFlags,
  ])
  return { server, status, agent }
}

/** Sends one request with `Connection: keep-alive`. */
const get = ({ run }: ServerUnderLoad) =>
  sendRequest(run, { path: '/', headers: { Connection: 'keep-alive' } })

test('stopDelay: after SIGTERM the server reports not ready but keeps serving', async (t) => {
  const { server, status, agent } = await serve(t, '--stop-delay', '1h')
  t.match(await sendRequest(status, '/readyz'), { status: 200 })
  t.equal((await get(server)).headers.connection, 'keep-alive')
  server.signal('SIGTERM')
  t.match(await server.waitForLog(/stopDelay/), /^delaying the stop by 3600 s, /)
  t.match(await sendRequest(status, '/readyz'), { status: 503, text: /is stopping/ })
  t.equal(await text(connect(agent)), 'drain\n')
  t.match(await get(server), { status: 200, headers: { connection: 'close' } })

  t.comment('a kid that dies is replaced, and its successor also closes connections')
  const before = server.kids
  for (const pid of before) process.kill(pid, 'SIGKILL')
  await waitUntil(
    () => server.kids.every((pid) => !before.includes(pid)),
    'the old kids to be gone',
  )
  await server.waitForKids(2)
  t.match(await get(server), { status: 200, headers: { connection: 'close' } })

  t.comment('neither another SIGTERM nor a SIGHUP changes anything')
  await letTimePass(1_001)
  server.signal('SIGTERM')
  server.signal('SIGHUP')
  t.match(await get(server), { status: 200, headers: { connection: 'close' } })
  t.same(server.lines(/^(stops|reloads)/), [])

  server.signal('SIGINT')
  t.equal(await server.run.end(t), 0)
  t.equal(server.lines(/^stops at once/).length, 1)
})

test('stopDelay: afterwards the server stops gracefully, with the full stopTimeout', async (t) => {
  const { server } = await serve(t, '--stop-delay', '400ms', '--stop-timeout', '20s')
  const startedAt = performance.now()
  server.signal('SIGTERM')
  await server.waitForLog(/^stops gracefully/)
  t.ok(performance.now() - startedAt >= 399)
  t.equal(await server.run.end(t), 0)
  t.same(
    server.lines(/^(delaying|stop)/).map((line) => line.split(/[ :]/)[0]),
    ['delaying', 'stops', 'stopped'],
  )
})

test('stopDelay: --check prints the grace period that a supervisor must allow', async (t) => {
  const { handler } = new DeployDirectory(t, app)
  const timeFlags = ['--stop-delay', '10s', '--stop-timeout', '20s']
  const run = new CliRun(t, ['--handler', handler, '--protocol', 'http', ...timeFlags, '--check'])
  t.equal(await run.end(t), 0)
  t.match(run.stderr, /^(memory .*\n)?a stop takes up to 30 s: .* to 35\n$/)
})
