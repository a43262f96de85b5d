/** What the clients of one copy get during its reload. The pid in each answer shows who served. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:http2'
import { type AddressInfo, createServer as createTcpServer, type Server } from 'node:net'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { Connection, fetchBody, sendRequest } from '../../support/clients/http.js'
import { portOf } from '../../support/clients/tcp.js'
import { posixSkipReason } from '../../support/harness/posix-only.js'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

/** By default, a kid that wrongly uses up its timeout outlasts the test's wait for the reload. */
async function startCopy(t: Test, env: NodeJS.ProcessEnv = {}, flags = '--leave-timeout 10m') {
  const args = `--listen 127.0.0.1:0 --reload-check off ${flags}`.split(' ')
  const run = new CliRun(t, [...args, fixture('drain/one-copy.js')], { env })
  await run.ready()
  const address = run.address()
  return {
    run,
    address,
    oldPid: `${run.kids[0]}`,
    /** Resolves once the app has the request. */
    async begin(path: string, method = 'GET') {
      const count = run.lines(new RegExp(`^got ${path}`)).length
      const response = sendRequest(address, { path, method })
      await run.logged(new RegExp(`^got ${path}`), count + 1)
      return { response }
    },
    async reloadUntil(pattern: RegExp) {
      run.signal('SIGHUP')
      await run.logged(pattern)
    },
    warnings: () => unexpectedWarnings(run.log).map(({ msg }) => msg),
  }
}

async function listen(t: Test, server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return (server.address() as AddressInfo).port
}

const waiting = /^kid 1 waits for/
const reloaded = /^reloaded/

test('one copy', async (t) => {
  t.jobs = 5

  void t.test('one copy: new clients are served while an earlier request runs', async (t) => {
    const { run, address, oldPid, begin, reloadUntil, warnings } = await startCopy(t)
    const { response } = await begin('/hold')
    await reloadUntil(waiting)
    t.has(await new Connection(address).request('/'), {
      text: oldPid,
      headers: { connection: 'close' },
    })
    t.equal(await fetchBody(address, '/release'), oldPid)
    t.has(await response, { status: 200, text: oldPid })
    await run.logged(reloaded)
    t.not(await fetchBody(address), oldPid)
    await run.stop(t)
    t.strictSame(warnings(), [])
  })

  void t.test('one copy: a long poll that returns at once goes to the new kid', async (t) => {
    const { run, address, oldPid, reloadUntil } = await startCopy(t)
    const [poller, releaser] = [new Connection(address), new Connection(address)]
    const firstPoll = poller.request('/hold')
    await run.logged(/^got \/hold/)
    await reloadUntil(waiting)
    void releaser.request('/release')
    t.has(await firstPoll, { text: oldPid, headers: { connection: 'close' } })
    const secondPoll = sendRequest(address, '/hold')
    await run.logged(/^got \/hold/, 2)
    await run.logged(reloaded)
    const newPid = await fetchBody(address, '/release')
    t.has(await secondPoll, { status: 200, text: newPid })
    await run.stop(t)
  })

  void t.test('one copy: it keeps serving through all steps of a job', async (t) => {
    const { run, address, reloadUntil, warnings } = await startCopy(t)
    await fetchBody(address)
    await fetchBody(address, '/job')
    await reloadUntil(reloaded)
    const order = run.lines(/^job done|^kid 1 leaves/).map((line) => line.slice(0, 8))
    t.strictSame(order, ['job done', 'kid 1 le'])
    await run.stop(t)
    t.strictSame(warnings(), [])
  })

  void t.test('one copy: an endless request is cut, but a later one is answered', async (t) => {
    const copy = await startCopy(t, {}, '--leave-timeout 8s')
    const endless = await copy.begin('/events', 'POST')
    await copy.reloadUntil(waiting)
    const later = copy.run.client({ send: 'POST /late HTTP/1.1\r\nHost: a\r\n' })
    await copy.run.logged(/^kid 1 leaves/)
    later.send('Content-Length: 0\r\n\r\n')
    t.match((await later.outcome).text, new RegExp(`^HTTP/1.1 200.*${copy.oldPid}$`, 's'))
    t.equal((await endless.response).failed !== undefined, true)
    await copy.run.logged(reloaded)
    await copy.run.stop(t)
    t.match(copy.warnings(), [/is over; pending: an open connection$/])
  })

  void t.test('one copy: a GET whose client has gone holds nobody up', async (t) => {
    const { run, address, begin, reloadUntil, warnings } = await startCopy(t)
    await begin('/hold')
    await reloadUntil(waiting)
    const client = run.client({ send: 'GET /hang HTTP/1.1\r\nHost: a\r\n\r\n' })
    await run.logged(/^got \/hang/)
    await client.drop()
    await fetchBody(address, '/release')
    await run.logged(reloaded)
    t.strictSame(warnings(), [])
    await run.stop(t)
  })

  const hangTitle = 'one copy: an app that answers nothing gets no new client'
  void t.test(hangTitle, { skip: posixSkipReason(hangTitle) }, async (t) => {
    const { run, address, oldPid, begin, reloadUntil } = await startCopy(
      t,
      {},
      '--leave-timeout 6s',
    )
    await begin('/hang')
    await letTimePass(1_200)
    await begin('/hang')
    await reloadUntil(waiting)
    const { status, text } = await sendRequest(address)
    t.strictSame([status, text === oldPid], [200, false])
    await run.stop(t)
  })

  for (const BOT of ['fetch', 'http'])
    void t.test(`one copy: a loop of long polls with ${BOT} delays no reload`, async (t) => {
      let pollCount = 0
      let answerPoll = () => {}
      const api = createServer((_, response) => {
        pollCount++
        answerPoll = () => response.end()
      })
      const API = `http://127.0.0.1:${await listen(t, api)}`
      t.teardown(() => api.closeAllConnections())
      const { run, address, reloadUntil, warnings } = await startCopy(t, { BOT, API })
      await fetchBody(address)
      for (const count of [1, 2, 3]) {
        await waitUntil(() => pollCount === count, 'the next poll')
        if (count < 3) answerPoll()
      }
      await reloadUntil(reloaded)
      await run.stop(t)
      t.match(warnings(), [/unfinished background work.*pending: a response from 127/])
    })

  void t.test(
    'one copy: an unanswered write beside an event stream delays no reload',
    async (t) => {
      const sink = createTcpServer((socket) => socket.on('error', () => {}).resume())
      const copy = await startCopy(t, { SINK: `${await listen(t, sink)}` })
      const stream = await copy.begin('/events')
      await copy.reloadUntil(reloaded)
      t.equal((await stream.response).status, 200)
      t.strictSame(copy.run.lines(waiting), [])
      await copy.run.stop(t)
    },
  )

  void t.test('one copy: keep-alive clients lose no request in three reloads', async (t) => {
    const { run, address } = await startCopy(t)
    let isOver = false
    const statuses: number[] = []
    const clients = Array.from({ length: 8 }, async (_, index) => {
      let connection = new Connection(address)
      for (let count = 0; count < 10_000 && !isOver; count++) {
        if (!connection.isReusable) connection = new Connection(address)
        statuses.push((await connection.request('/')).status)
        await letTimePass(20 * index)
      }
      await connection.disconnect()
    })
    for (const count of [1, 2, 3]) {
      run.signal('SIGHUP')
      await run.logged(reloaded, count)
    }
    isOver = true
    await Promise.all(clients)
    t.strictSame([...new Set(statuses)], [200])
    await run.stop(t)
  })

  void t.test(
    'one copy: an old HTTP/2 session serves on, and its later request is not overdue',
    async (t) => {
      const copy = await startCopy(t, { PROTOCOL: 'http2' }, '--leave-timeout 8s')
      const session = connect(`http://127.0.0.1:${portOf(copy.run)}`).on('error', () => {})
      t.teardown(() => session.destroy())
      const post = (path: string) =>
        session.request({ ':method': 'POST', ':path': path }).on('error', () => {})
      post('/hang').end()
      await copy.run.logged(/^got \/hang/)
      await copy.reloadUntil(waiting)
      for (const path of ['/first', '/second']) t.equal(await text(post(path).end()), copy.oldPid)
      const later = post('/upload')
      await copy.run.logged(/^kid 1 leaves/)
      await letTimePass(500)
      t.equal(await text(later.end()), copy.oldPid)
      await copy.run.logged(reloaded)
      await copy.run.stop(t)
    },
  )
})
