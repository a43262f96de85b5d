/** Which requests the admin HTTP server passes to its routes, and how it refuses the others. */

import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import type { AdminClient } from '../../../../src/features/admin/acceptor.js'
import { AdminHttpServer } from '../../../../src/features/admin/http-server.js'
import type { AdminRequest, Routes } from '../../../../src/features/admin/route.js'
import type { ListenAddress } from '../../../../src/options/listen-address.js'
import { shortTempDirectory } from '../../../support/harness/addresses.js'
import { waitUntil, withTimeout } from '../../../support/harness/processes.js'
import { ScriptedServer } from '../scripted-server.js'

const echo = ({ isTrusted, kidNumber, body, lastEventId = '' }: AdminRequest) => ({
  body: `full=${isTrusted} n=${kidNumber} body=${body.length} id=${lastEventId}`,
})
const GET: Routes = {
  '/a': echo,
  '/kids/N': echo,
  '/active': ({ client }) => ({ body: { active: client.hasActiveRequest } }),
  '/bug': () => Promise.reject(new Error('secret')),
  '/broken-stream': () => ({
    async stream(response) {
      response.writeHead(200)
      throw new Error('secret')
    },
  }),
}
const control = undefined
const tcp = { kind: 'tcp', host: 'Own.test', port: 1 } as ListenAddress
const unix = { kind: 'unix' } as ListenAddress

/** Returns a function that sends text, and resolves to all that arrives before the close. */
async function listen(t: Test, onSocket: (socket: Socket) => void) {
  const path = join(shortTempDirectory(t), 's')
  const listener = createServer(onSocket).listen(path)
  t.teardown(() => listener.close())
  await once(listener, 'listening')
  return (request: string) => {
    const socket = connect(path)
    t.teardown(() => socket.destroy())
    socket.write(request)
    return withTimeout(text(socket), 'the end of the response')
  }
}

async function setUp(t: Test) {
  const host = new ScriptedServer({ statusHosts: ['listed.test'] })
  const server = new AdminHttpServer(host.view, { GET, POST: { '/b': echo, '/environment': echo } })
  const clients: AdminClient[] = []
  let address: ListenAddress | undefined
  const send = await listen(t, (socket) => {
    clients.unshift({ socket, lastProgressAt: 0 } as AdminClient)
    server.serveClient(clients[0] as AdminClient, address)
  })
  const request = (at: ListenAddress | undefined, line: string, header = 'X: y', body = '') => {
    address = at
    return send(`${line} HTTP/1.0\r\n${header}\r\n\r\n${body}`)
  }
  return { host, server, clients, send, request }
}

test('AdminHttpServer: checks the method, host, origin and size of each request', async (t) => {
  const { host, request } = await setUp(t)
  // biome-ignore format: a table
  for (const [address, line, header, status, body] of [
    [control, 'GET /kids/12', 'Last-Event-ID: 5', 200, 'full=true n=12 body=0 id=5'],
    [control, 'HEAD /a', 'Origin: x', 200, /\r\n\r\n$/],
    [control, 'GET /a', 'Origin: x', 200, 'full=true'],
    [control, 'POST /b', 'Origin: x', 403, 'requests from a browser'],
    [control, 'GET /b', undefined, 405, '/b requires method POST'],
    [control, 'POST /a', undefined, 405, '/a requires method GET'],
    [control, 'POST /x/../b', undefined, 404, '"there is no /x/../b"'],
    [control, 'POST /b', 'Content-Length: 4097', 413, 'exceed 4096 bytes'],
    [control, 'POST /environment', 'Content-Length: 2097153', 413, 'exceed 2097152 bytes'],
    [tcp, 'POST /environment', 'Content-Length: 4097', 413, 'exceed 4096 bytes'],
    [tcp, 'POST /b', undefined, 404, 'there is no /b here: use the control socket'],
    [tcp, 'GET /a', undefined, 200, 'full=false'],
    [tcp, 'GET /a', 'Host: other.test', 421, 'add it to statusHosts'],
    [tcp, 'GET /a', 'Host: OWN.test:80', 200, 'full=false'],
    [tcp, 'GET /a', 'Host: listed.test', 200, 'full=false'],
    [tcp, 'GET /a', 'Host: localhost', 200, 'full=false'],
    [tcp, 'GET /a', 'Host: 127.0.0.1:80', 200, 'full=false'],
    [tcp, 'GET /a', 'Host: [::1]:80', 200, 'full=false'],
    [unix, 'GET /a', 'Host: other.test', 200, 'full=false'],
  ] as const) {
    const response = await request(address, line, header)
    t.match([response.slice(9, 12), response], [`${status}`, body], `${line}, ${header}`)
  }
  const post = (path: string, size: number) =>
    request(control, `POST ${path}`, `Content-Length: ${size}`, 'x'.repeat(size))
  t.match(await post('/b', 4_096), 'body=0 ')
  t.match(await post('/environment', 4_097), 'body=4097 ')
  host.options = { ...host.options, statusFull: 'on' }
  t.match(await request(tcp, 'GET /a'), 'full=true')
})

test('AdminHttpServer: an internal error goes to the log, and not to the client', async (t) => {
  const { host, request } = await setUp(t)
  t.match(await request(control, 'GET /bug'), /^HTTP\/1.1 500 .*see its log"\}\n$/s)
  t.equal(await request(control, 'GET /broken-stream'), '')
  t.strictSame(host.lines, Array(2).fill('error: a request to the admin interface failed'))
})

test('AdminHttpServer: closes the connection after an unread body, and after end() was called', async (t) => {
  const { server, clients, send } = await setUp(t)
  const chunked = 'POST /b HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n'
  t.match(await send(chunked), /^HTTP\/1.1 413 .*Connection: close/s)
  server.end()
  const response = await send('GET /active HTTP/1.1\r\nHost: a\r\n\r\n')
  t.match(response, /Connection: close.*"active":true/s)
  await waitUntil(() => !clients[0]?.hasActiveRequest, 'the end of the request')
  t.ok(clients[0]?.lastProgressAt, 'a response counts as progress')
})
