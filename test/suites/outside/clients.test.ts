/**
 * Tests that the fixed-rate clients detect every kind of server error, and that only a deliberate
 * outage explains one.
 */

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'tap'
import { now } from '../../support/clients/http.js'
import { resolveEndpoint } from '../../support/clients/tcp.js'
import { LoadClients } from './clients.js'
import { summarizeLoad } from './losses.js'

void test('load clients: count every kind of server error as unexplained, unless an outage matches it', async (t) => {
  const started: number[] = []
  const server = createServer((request, response) => {
    const number = Number(request.url?.split('?')[1])
    started.push(number, ...(number === 3 ? [number] : []))
    if (number === 4) response.statusCode = 502
    if (number === 5) request.socket.destroy()
    else if (number === 6) response.writeHead(200, { 'Content-Length': 9 }).write('6 ')
    else response.end(`${number === 7 ? 8 : number} old`)
    if (number === 6) setImmediate(() => request.socket.destroy())
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close())
  const { port } = server.address() as AddressInfo
  const targets = [resolveEndpoint(port)]
  const startedAt = now()
  const clients = new LoadClients({
    to: targets,
    rate: 50,
    seconds: 60,
    keepAlive: true,
    postEvery: 3,
    expectEcho: true,
  })
  await clients.waitForResponses(
    40,
    'answers',
    ({ release, isKept }) => release === 'old' && isKept === true,
  )
  await clients.end()
  const host = { name: 'one', startedRequests: () => started }
  const unexplainedLosses = {
    'GET status 502 by nobody': 1,
    'GET closed by nobody': 1,
    'POST closed within the answer by nobody': 1,
    'GET the answer of another request by nobody': 1,
  }
  const summary = summarizeLoad(clients, [host])
  t.match(summary, { lost: 4, twice: 1 })
  t.strictSame(summary.unexplained, unexplainedLosses)
  const unexplainedWithOutage = (name: string, begins: number, ends: number) =>
    summarizeLoad(clients, [host], { host: name, from: begins, to: ends }).unexplained
  t.strictSame(
    unexplainedWithOutage('one', now() + 1_000, now() + 2_000),
    unexplainedLosses,
    'an outage at a different time',
  )
  t.strictSame(
    unexplainedWithOutage('two', startedAt, now()),
    unexplainedLosses,
    'an outage of a different host',
  )
  t.strictSame(unexplainedWithOutage('one', startedAt, now()), {})
})
