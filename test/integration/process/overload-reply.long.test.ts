/**
 * `overloadReply` with real clients: a 503 instead of a reset, and the limits of the lingering
 * close.
 */

import { once } from 'node:events'
import { Agent, type IncomingMessage, request } from 'node:http'
import type { Socket } from 'node:net'
import type { Test } from 'tap'
import { Client, connectTo, portOf, resolveEndpoint } from '../../support/clients/tcp.js'
import { listOpenFds, waitUntil } from '../../support/harness/processes.js'
import { httpApp, openHoldingClients } from '../../support/harness/server-helpers.js'
import { handlerOptions, type TestServer, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const mayLog = [/^shed \d+ connections?, /, /^overload /]
const abruptOptions = { ...handlerOptions('holds'), kids: 1, overload: 'abrupt', mayLog } as const
const busyResponse = { status: 503, retryAfter: '1' }
const uploadBody = Buffer.alloc(4_000_000)

/** Sends a request and resolves with its response or its error. */
async function ask(
  served: TestServer,
  method: string,
  body?: Buffer,
  agent: Agent | false = false,
) {
  const clientRequest = request({ host: '127.0.0.1', port: portOf(served), method, agent }).end(
    body,
  )
  const result: { status?: number | undefined; retryAfter?: string | undefined; error?: string } =
    {}
  clientRequest.on('error', ({ message }) => Object.assign(result, { error: message }))
  clientRequest.on('response', ({ statusCode, headers }: IncomingMessage) => {
    Object.assign(result, { status: statusCode, retryAfter: headers['retry-after'] })
  })
  clientRequest.on('response', (response) => response.resume())
  await new Promise((resolve) => clientRequest.on('close', resolve))
  return result
}

/** A client that keeps its side open after the server's FIN. */
function halfOpenClient(t: Test, served: TestServer): Socket {
  const socket = connectTo(resolveEndpoint(served), { allowHalfOpen: true })
  t.teardown(() => socket.destroy())
  return socket
}

withServer(
  "overloadReply 'http': clients get 503 with Retry-After, also while they upload",
  { ...abruptOptions, overloadReply: 'http' },
  async (t, served) => {
    await openHoldingClients(served, 1)
    for (const method of ['GET', 'HEAD'])
      t.strictSame(await ask(served, method), busyResponse, method)
    const uploads = await Promise.all([1, 2, 3, 4].map(() => ask(served, 'POST', uploadBody)))
    t.strictSame(uploads, Array(4).fill(busyResponse), 'POST')

    const lateClient = served.client()
    await served.assertCounters(t, { shed: 7 })
    lateClient.send('GET / HTTP/1.1\r\n\r\n')
    t.match(await lateClient.outcome, { result: 'ok', text: /^HTTP\/1.1 503 / }, 'a late request')

    const secureClient = new Client({ ...resolveEndpoint(served), secure: true })
    const [error] = await once(secureClient.socket, 'error')
    t.match(error.message, /disconnected before secure TLS/, 'TLS sees a close, not plain text')
    await secureClient.outcome
  },
)

withServer(
  'overloadReply with a text: a client that sends before it reads is not reset',
  { ...abruptOptions, overloadReply: 'busy\n' },
  async (t, served) => {
    await openHoldingClients(served, 1)
    const socket = halfOpenClient(t, served)
    await served.assertCounters(t, { shed: 1 })
    await new Promise((resolve) => socket.end(uploadBody, () => resolve(undefined)))
    t.equal(Buffer.concat(await socket.toArray()).toString(), 'busy\n')
  },
)

withServer(
  "overloadReply 'http': at most 512 connections linger, for a limited time and not after a stop",
  { ...abruptOptions, overloadReply: 'http' },
  async (t, served) => {
    await openHoldingClients(served, 1)
    const before = listOpenFds().length
    const clients = Array.from({ length: 540 }, () => served.client())
    await served.assertCounters(t, { shed: 540 })
    // Clients and parent share this process.
    const openCount = clients.filter(({ socket }) => !socket.destroyed).length
    t.ok(listOpenFds().length - before - openCount <= 512, 'the descriptors are limited')
    const outcomes = await Promise.all(clients.map(({ outcome }) => outcome))
    t.strictSame([...new Set(outcomes.map(({ result }) => result))], ['closed'])
    await waitUntil(() => listOpenFds().length <= before, 'the descriptors to be closed')

    const last = served.client()
    await served.assertCounters(t, { shed: 541 })
    await served.server.stop({ graceful: false })
    t.match(await last.outcome, { result: 'closed' })
  },
)

withServer(
  'shedAfter: an upload on a kept-alive connection gets 503 with Retry-After from its kid',
  { ...httpApp('does-as-told'), slots: 1, shedAfter: 100, overloadReply: 'http', mayLog },
  async (t, served) => {
    const agent = new Agent({ keepAlive: true })
    t.match(await ask(served, 'GET', undefined, agent), { status: 200 })
    await served.until(() => served.server.status().kids[0]?.parked === 1)
    served.client({ send: 'GET /wait HTTP/1.1\r\nHost: a\r\n\r\n' })
    // Not `held`: a connection whose request has not been read yet may lose its slot to the upload.
    await served.until(() => served.server.status().kids[0]?.label === 'GET /wait')
    t.strictSame(await ask(served, 'POST', uploadBody, agent), busyResponse)
    agent.destroy()
  },
)
