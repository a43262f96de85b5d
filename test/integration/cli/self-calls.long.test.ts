/** A request of the only copy calls the app's own port, while a reload waits for that request. */

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { fetchBody, fetchJson } from '../../support/clients/http.js'
import { waitUntil } from '../../support/harness/processes.js'
import { Account } from './account.js'

/** The page makes calls before the drain and in it. The drain shows in a closed idle connection. */
const app = `const http = require('node:http')
  const { once } = require('node:events')
  const call = (target, path, agent = false) => new Promise((resolve) =>
    http.get({ ...target, path, agent }, (response) => resolve(response.resume().statusCode))
      .on('error', ({ code }) => resolve(code)))
  async function serve({ url }, response) {
    if (url === '/late') require('node:fs').writeFileSync('late', '')
    if (url === '/held') await once(server, 'release')
    if (url !== '/page') return response.end('ok')
    const tcp = { host: '127.0.0.1', port: server.address().port }
    const held = call(tcp, '/held')
    await once(server, 'request')
    const pooled = call(tcp, '/', new http.Agent({ keepAlive: true }))
    const [{ socket }] = await once(server, 'request')
    await pooled
    require('node:fs').writeFileSync('waiting', '')
    await once(socket, 'close')
    const late = await Promise.all([
      call(tcp, '/late'),
      call({ socketPath: 'app.sock' }, '/late'),
      fetch('http://localhost:' + tcp.port + '/late').catch(({ cause }) => cause.code),
    ])
    server.emit('release')
    response.end(JSON.stringify({ late, held: await held }))
  }
  const server = http.createServer({ keepAliveTimeout: 60_000 }, serve).listen(0, process.argv[2])
  http.createServer(serve).listen('app.sock')`

for (const [command, ...host] of [['reload', '127.0.0.1'], ['ctl upgrade']] as const)
  test(`${command}: calls that nobody can accept fail, and an accepted one is served`, async (t) => {
    const account = new Account(t, { 'server.js': app })
    const summary = await account.output(['-d', '--single', 'server.js', ...host])
    const port = Number(/:(\d+)\b/.exec(summary.replace('[::]', ''))?.[1])
    const page = fetchJson(port, '/page')
    await waitUntil(() => existsSync(join(account.project, 'waiting')), 'the first calls')
    // Without `--force`, the copy would wait for the page, which waits for the drain.
    const [result] = await Promise.all([page, account.output([...command.split(' '), '--force'])])
    t.strictSame(result, { late: Array(3).fill('ECONNREFUSED'), held: 200 })
    t.equal(await fetchBody(port, '/'), 'ok')
    await account.output(['stop'])
    await account.waitUntilEmpty()
    t.notOk(
      existsSync(join(account.project, 'late')),
      'the next kid serves no call that has failed',
    )
  })

test('a call that waits in the backlog when the drain begins is reset', async (t) => {
  // The page has the only slot, so its call is not accepted.
  const source = `const http = require('node:http')
    const server = http.createServer((request, response) => {
      if (request.url !== '/page') return response.end()
      http.get({ host: '127.0.0.1', port: server.address().port }, () => response.end('served'))
        .on('finish', () => require('node:fs').writeFileSync('waiting', ''))
        .on('error', ({ code }) => response.end(code))
    }).listen(0, '127.0.0.1')`
  const account = new Account(t, { 'server.js': source })
  const summary = await account.output(['-d', '--single', '--slots', '1', 'server.js'])
  const page = fetchBody(Number(/:(\d+),/.exec(summary)?.[1]), '/page')
  await waitUntil(() => existsSync(join(account.project, 'waiting')), 'the call')
  const [result] = await Promise.all([page, account.output(['reload'])])
  t.equal(result, 'ECONNRESET')
  await account.output(['stop'])
  await account.waitUntilEmpty()
})
