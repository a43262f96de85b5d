/** A relayed HTTP/1 response is whole, or its client can tell. */

import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { portOf } from '../../support/clients/tcp.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { type TestServer, withServer } from '../../support/harness/test-server.js'
import { sessionHandler, twoKids } from './sessions.js'

/** Connects to the kid with this pid, with HTTP/1.1 so that the connection stays open. */
async function connectSocketToKid(served: TestServer, pid: number): Promise<Socket> {
  const sockets: Socket[] = []
  await waitUntil(async () => {
    const socket = connect(portOf(served), '127.0.0.1').setEncoding('latin1')
    sockets.push(socket)
    socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n')
    const [head] = await withTimeout(once(socket, 'data'), 'a response')
    return head.includes(`X-Pid: ${pid}\r\n`) && !head.includes('Connection: close')
  }, `a connection to the kid ${pid}`)
  for (const miss of sockets.slice(0, -1)) miss.destroy()
  return sockets.at(-1) as Socket
}

withServer(
  'sticky sessions: an HTTP/1.0 client gets a reset if the owner cuts its response or crashes',
  { ...sessionHandler, slots: 4, keepAliveTimeout: '10m', mayLog: [/SIGKILL|lost/] },
  async (t, served) => {
    const { owner, other, headers } = await twoKids(served)
    const ask = async (path: string, onBody = () => {}) => {
      const socket = await connectSocketToKid(served, other)
      const session = `Mcp-Session-Id: ${headers['Mcp-Session-Id']}`
      socket.write(`POST ${path} HTTP/1.0\r\n${session}\r\nContent-Length: 5\r\n\r\nwhole`)
      let text = ''
      socket.on('data', (chunk) => (text += chunk)).once('data', onBody)
      // libuv reports an RST that arrives together with data as an EOF. Only a write then fails.
      const ending = new Promise((resolve) => {
        socket.on('error', () => resolve('reset'))
        socket.prependListener('end', () =>
          socket.write('\r\n', (error) => resolve(error ? 'reset' : 'end')),
        )
      })
      const how = await withTimeout(ending, 'the end of the connection')
      socket.destroy()
      return how === 'end' ? text.slice(text.indexOf('\r\n\r\n') + 4) : how
    }
    t.equal(await ask('/echo'), 'whole')
    t.equal(await ask('/destroy'), 'reset')
    t.equal(await ask('/events', () => process.kill(owner, 'SIGKILL')), 'reset')
  },
)

withServer(
  'sticky sessions: sendTimeout frees the owner of a relayed response that nobody reads',
  { ...sessionHandler, sendTimeout: 100, keepAliveTimeout: '10m' },
  async (t, served) => {
    const { other, headers } = await twoKids(served)
    const socket = (await connectSocketToKid(served, other)).on('error', () => {})
    const session = `Mcp-Session-Id: ${headers['Mcp-Session-Id']}`
    socket.write(`GET /flood HTTP/1.1\r\nHost: a\r\n${session}\r\n\r\n`)
    await withTimeout(once(socket, 'data'), 'the response')
    socket.pause()
    await served.until(() => {
      const { counters, kids } = served.server.status()
      return counters.cut > 0 && kids.every(({ held }) => held === 0)
    }, 'the relay to cut the connection, and the owner to release its slot')
    t.pass()
    socket.destroy()
  },
)
