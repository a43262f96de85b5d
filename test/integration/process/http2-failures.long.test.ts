/** Whatever happens to an HTTP/2 request, its client can tell, and the kid lives on. */

import { once } from 'node:events'
import { type ClientHttp2Session, connect, constants } from 'node:http2'
import { createConnection } from 'node:net'
import { portOf } from '../../support/clients/tcp.js'
import { withTimeout } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import { withServer } from '../../support/harness/test-server.js'

const options = httpApp('fails-on-http2')
const reset = `reset ${constants.NGHTTP2_INTERNAL_ERROR}`

/** Returns the body of a 200, any other status, or the code of a reset. A POST never ends. */
async function ask(session: ClientHttp2Session, path: string, method = 'GET'): Promise<string> {
  const stream = session.request({ ':path': path, ':method': method }).on('error', () => {})
  let status: number | undefined
  let body = ''
  stream.on('response', (headers) => (status = headers[':status']))
  stream.on('data', (chunk) => (body += chunk))
  await withTimeout(new Promise((resolve) => stream.on('close', resolve)), `the end of ${path}`)
  if (stream.rstCode) return `reset ${stream.rstCode}`
  return status === 200 && method !== 'HEAD' ? body : `${status}`
}

withServer(
  'HTTP/2: HEAD is answered, and an error of the app fails only its request',
  { ...options, mayLog: [/the app failed/] },
  async (t, { server }) => {
    const session = connect(server.url)
    const pid = await ask(session, '/')
    const rows: [path: string, method: string, result: string][] = [
      ['/', 'HEAD', '200'],
      ['/half', 'GET', reset],
      ['/stream/throw', 'GET', '500'],
      ['/stream/throw', 'HEAD', '500'],
      ['/stream/reject', 'GET', '500'],
      ['/stream/destroy', 'GET', reset],
      ['/', 'GET', pid],
    ]
    for (const [path, method, result] of rows)
      t.equal(await ask(session, path, method), result, `${method} ${path}`)
    session.destroy()
  },
)

withServer(
  'HTTP/2: a reset of running and waiting streams does not crash the kid',
  options,
  async (t, served) => {
    const other = connect(served.server.url)
    const pid = await ask(other, '/')
    const socket = createConnection(portOf(served), '127.0.0.1')
    const leaver = connect(served.server.url, { createConnection: () => socket })
    leaver.on('error', () => {})
    await ask(leaver, '/')
    const streams = ['/stream/reset', '/', '/'].map((path) =>
      leaver.request({ ':path': path }).on('error', () => {}),
    )
    const ping = () => new Promise((resolve) => leaver.ping(resolve))
    // A PING overtakes the frames that are queued with it.
    await ping().then(ping)
    streams[1]?.close(constants.NGHTTP2_PROTOCOL_ERROR)
    await ping().then(ping)
    socket.resetAndDestroy()
    await once(socket, 'close')
    t.equal(await ask(other, '/'), pid)
    other.destroy()
  },
)

withServer(
  "HTTP/2: after a timeout, the client can tell, and the app's late answer is discarded",
  {
    ...options,
    slots: 10,
    connectionTimeout: 1_000,
    requestTimeout: 200,
    mayLog: [/connectionTimeout/],
  },
  async (t, { server }) => {
    const session = connect(server.url)
    const pid = await ask(session, '/')
    const results = await Promise.all([
      ask(session, '/hold'),
      ask(session, '/hold', 'HEAD'),
      ask(session, '/stream/hold'),
      ask(session, '/stream/half'),
      ask(session, '/hold', 'POST'),
      ask(session, '/upload', 'POST'),
    ])
    t.strictSame(results, ['503', '503', '503', reset, '408', '408'])
    t.strictSame([await ask(session, '/late'), await ask(session, '/')], [pid, pid])
    t.equal(await ask(session, '/uploads'), 'aborted', 'a cut upload does not look whole')
    session.destroy()
  },
)
