/** Sticky sessions: which requests are relayed, and that neither app nor client can tell. */

import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import type { Connection } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { letTimePass, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { withServer } from '../../support/harness/test-server.js'
import {
  connectToKid,
  openPollingSession,
  openSession,
  pidOf,
  relaySocketOf,
  repeatUntil,
  sendToKid,
  sessionHandler,
  sessionProgram,
  twoKids,
} from './sessions.js'

/** Collects what a socket receives from now on. */
function collect(socket: Socket): { text: string; waitFor(part: string): Promise<void> } {
  const received = {
    text: '',
    waitFor: (part: string) => waitUntil(() => received.text.includes(part), `the text ${part}`),
  }
  socket.on('data', (chunk: Buffer) => {
    received.text += chunk.toString('latin1')
  })
  return received
}

/** Sends raw requests, and returns all that follows until the close, without what must vary. */
async function exchangeBytes({ socket, closed }: Connection, requests: string): Promise<string> {
  const received = collect(socket)
  const clientPort = `"remotePort":${socket.localPort}`
  socket.write(requests, 'latin1')
  await withTimeout(closed, 'the connection to close')
  // The relaying kid decides when the connection closes.
  return received.text
    .replace(/(Date|Keep-Alive|Connection): .*\r\n/g, '')
    .replaceAll(clientPort, 'the port of the client')
}

withServer(
  'sticky sessions: requests of every protocol reach their owner, and others are not relayed',
  { ...sessionProgram, sticky: 'cookie:sid' },
  async (t, served) => {
    const [owner, other] = served.livePids as [number, number]
    await sendToKid(served, owner, { path: '/describe?sid=a', headers: { Cookie: 'x=1' } })
    const madeUp = { 'Mcp-Session-Id': 'made-up' }
    await sendToKid(served, owner, { method: 'POST', path: '/parrot', headers: madeUp })
    t.strictSame(served.livePids.map(relaySocketOf), [undefined, undefined], 'nothing is open yet')

    const login = await sendToKid(served, owner, { path: '/login' })
    const stream = await connectToKid(served, owner)
    const events = collect(stream.socket)
    stream.socket.write('GET /sse HTTP/1.1\r\nHost: a\r\n\r\n')
    await events.waitFor('\n\n')
    const pollPath = await openPollingSession(served, owner)
    const requests = {
      MCP: { path: '/describe', headers: await openSession(served, owner) },
      'MCP over SSE': { method: 'POST', path: /data: (.*)/.exec(events.text)?.[1] as string },
      'Engine.IO': { path: pollPath.replace('/engine.io/', '/describe') },
      cookie: {
        path: '/describe',
        headers: { Cookie: `a=b; ${login.headers['set-cookie']?.split(';')[0]}` },
      },
    }
    for (const [name, request] of Object.entries(requests)) {
      const result = await sendToKid(served, other, request)
      t.strictSame([result.status, pidOf(result)], [200, owner], name)
    }
    t.equal(pidOf(await sendToKid(served, other, { path: '/describe' })), other, 'no session')
    const unknown = await sendToKid(served, other, { path: '/describe', headers: madeUp })
    t.strictSame([unknown.status, pidOf(unknown)], [404, other], 'an echoed id has no owner')
    await stream.disconnect()
  },
)

withServer(
  'sticky off: nothing is relayed',
  { ...sessionProgram, sticky: 'off' },
  async (t, served) => {
    const { owner, other, headers } = await twoKids(served)
    t.equal((await sendToKid(served, other, { path: '/describe', headers })).status, 404)
    t.equal(relaySocketOf(owner), undefined)
  },
)

for (const [kind, options] of Object.entries({
  program: sessionProgram,
  handler: sessionHandler,
})) {
  withServer(
    `sticky sessions ${kind}: a relayed request and response match a direct one`,
    options,
    async (t, served) => {
      const { owner, other, headers } = await twoKids(served)
      const head = (start: string, more = '') =>
        `${start}\r\nhOsT: a\r\nMCP-Session-ID: ${headers['Mcp-Session-Id']}\r\n${more}\r\n`
      const last = head('GET /describe HTTP/1.1', 'Connection: close\r\nX-Last: 1\r\n')
      const chunked = 'Transfer-Encoding: chunked\r\n'
      const exchanges = {
        'request headers': head('PUT /describe?a=%20 HTTP/1.1', 'X-A: 1\r\nx-a: \xe9\r\nX-B:\r\n'),
        'response headers and 103': head('GET /headers HTTP/1.1'),
        HEAD: head('HEAD /describe HTTP/1.1'),
        204: head('GET /empty HTTP/1.1'),
        'HTTP/1.0': head('GET /describe HTTP/1.0'),
        'a body': `${head('POST /echo HTTP/1.1', 'Content-Length: 2\r\n')}hi`,
        'an unread body': `${head('POST /empty HTTP/1.1', 'Content-Length: 2\r\n')}hi`,
        trailers: `${head('POST /echo HTTP/1.1', chunked)}2\r\nhi\r\n0\r\nX-Sum: 1\r\n\r\n`,
        '100 Continue': `${head('POST /echo HTTP/1.1', 'Expect: 100-continue\r\nContent-Length: 2\r\n')}hi`,
        'an app that destroys its socket': head('GET /destroy HTTP/1.1'),
      }
      for (const [name, request] of Object.entries(exchanges)) {
        const isLast = /destroys|1\.0/.test(name)
        const exchangeWith = (pid: number) =>
          repeatUntil(
            async () =>
              exchangeBytes(await connectToKid(served, pid), isLast ? request : request + last),
            (text) => isLast || text.includes('X-Last'),
          )
        const direct = await exchangeWith(owner)
        t.match(direct, `X-Pid: ${owner}`)
        t.equal(await exchangeWith(other), direct, name)
      }

      const sendPipeline = async () => {
        const connection = await connectToKid(served, other)
        const requests = [headers, {}, headers].map((each) =>
          connection.request({ path: '/', headers: each }),
        )
        return Promise.all(requests).finally(() => connection.disconnect())
      }
      const results = await repeatUntil(sendPipeline, (all) => all.every(({ failed }) => !failed))
      t.strictSame(results.map(pidOf), [owner, other, owner], 'a pipeline may mix kids')

      const { socket } = await connectToKid(served, other)
      const received = collect(socket)
      socket.write(`${head('GET / HTTP/1.1', 'Connection: Upgrade\r\nUpgrade: echo\r\n')}early`)
      await received.waitFor('early')
      socket.write('late')
      await received.waitFor('earlylate')
      t.match(received.text, new RegExp(`^HTTP/1.1 101 .*\r\nX-Pid: ${owner}\r\n`), 'an Upgrade')
      t.match(received.text, `"remotePort":${socket.localPort}`)
      socket.destroy()
      await served.logged(/^closed upgrade/)
    },
  )
}

withServer(
  'sticky sessions: bodies stream both ways, with backpressure',
  sessionProgram,
  async (t, served) => {
    const { owner, other, headers } = await twoKids(served)
    const part = randomBytes(100_000)
    let echoedBytes = 0
    const hash = createHash('sha1')
    // Each part is sent only when the previous one has come back.
    async function* parts() {
      for (let count = 1; count <= 10; count++) {
        hash.update(part)
        yield part
        await waitUntil(() => echoedBytes === count * part.length, 'the echo')
      }
    }
    const onBodyPart = ({ length }: Buffer) => {
      echoedBytes += length
      return undefined
    }
    const echo = await sendToKid(served, other, {
      path: '/echo',
      headers,
      body: parts(),
      onBodyPart,
    })
    t.match(echo, { failed: undefined, sum: hash.digest('hex') })

    // Neither side reads. Without backpressure, the relaying kid would buffer everything.
    const maxBufferedBytes = 64_000_000
    const { socket } = await connectToKid(served, other)
    socket.pause()
    socket.write(
      `POST /flood HTTP/1.1\r\nHost: a\r\nMcp-Session-Id: ${headers['Mcp-Session-Id']}\r\nContent-Length: 9999999999\r\n\r\n`,
    )
    let uploadedBytes = 0
    const upload = () => {
      uploadedBytes += part.length
      if (!socket.destroyed && uploadedBytes < maxBufferedBytes) socket.write(part, upload)
    }
    upload()
    let previous = ''
    let floodedBytes = 0
    await waitUntil(async () => {
      await letTimePass(200)
      floodedBytes = Number((await sendToKid(served, owner, { path: '/flooded' })).text)
      const isSteady = floodedBytes > 0 && previous === `${floodedBytes} ${uploadedBytes}`
      previous = `${floodedBytes} ${uploadedBytes}`
      return isSteady || floodedBytes >= maxBufferedBytes
    }, 'both directions to stall')
    t.ok(floodedBytes < maxBufferedBytes, `the response stalls after ${floodedBytes} bytes`)
    t.ok(uploadedBytes < maxBufferedBytes, `the request stalls after ${uploadedBytes} bytes`)
    socket.resetAndDestroy()
    await once(socket, 'close')
  },
)

withServer(
  "sticky sessions: a client disconnect closes the relayed request in the session's owner",
  sessionProgram,
  async (t, served) => {
    const { owner, other, headers } = await twoKids(served)
    const connection = await connectToKid(served, other)
    void connection.request({ path: '/hold', headers })
    await served.logged(/^holds \/hold/)
    await connection.disconnect()
    await served.logged(/^closed \/hold/)
    // Closing a long poll is no sign of overload.
    const poller = await connectToKid(served, other)
    void poller.request(await openPollingSession(served, owner))
    await served.logged(/^holds \/engine/)
    await poller.disconnect()
    await served.logged(/^closed \/engine/)
    await served.assertCounters(t, { gaveUp: 1, held: 0 })
  },
)

let accessLog = ''
withServer(
  "sticky sessions: a relayed request takes a slot and is logged only in the session's owner",
  (t) => {
    accessLog = join(shortTempDirectory(t), 'access')
    return { ...sessionHandler, slots: 1, accessLog, accessLogFormat: 'json' }
  },
  async (t, served) => {
    const { owner, other, headers } = await twoKids(served)
    const otherHeaders = await openSession(served, other)
    const pollPath = await openPollingSession(served, owner)
    const slotsOf = (pid: number) => served.server.status().kids.find((kid) => kid.pid === pid)
    const [poller, first, second, crosswise] = [
      await connectToKid(served, other),
      await connectToKid(served, other),
      await connectToKid(served, other),
      await connectToKid(served, owner),
    ]
    const poll = poller.request(pollPath)
    await served.logged(/^holds \/engine.io/)
    // The long poll has given back the only slot.
    void first.request({ path: '/hold', headers })
    await served.logged(/^holds \/hold/)
    const release = second.request({ path: '/release', headers })
    await served.until(() => slotsOf(owner)?.waiting === 1, 'a request to wait in the owner')
    await served.until(() => slotsOf(other)?.held === 0, 'the relaying kid to hold no slot')
    const result = await crosswise.request({ path: '/describe', headers: otherHeaders })
    t.equal(pidOf(result), other, 'a full kid relays, and a relaying kid serves')
    await first.disconnect()
    t.equal(pidOf(await release), owner)
    t.equal((await poll).text, 'released')
    await Promise.all([poller, second, crosswise].map((each) => each.disconnect()))

    const ownerNumber = slotsOf(owner)?.number
    await served.server.stop()
    const lines = readFileSync(accessLog, 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
    for (const url of [pollPath, '/hold', '/release']) {
      const matches = lines.filter((line) => line.url === url)
      t.strictSame(
        matches.map(({ kid, address }) => [kid, address]),
        [[ownerNumber, '127.0.0.1']],
        url,
      )
    }
    t.notMatch(JSON.stringify(served.log), pollPath.split('sid=')[1], 'the log has no session id')
  },
)

withServer(
  'sticky sessions: a relayed body arrives even if either side closes at once',
  sessionProgram,
  async (t, served) => {
    const { other, headers } = await twoKids(served)
    const start = `POST /beacon HTTP/1.1\r\nHost: a\r\nMcp-Session-Id: ${headers['Mcp-Session-Id']}\r\n`
    const closing = `${start}Connection: close\r\nContent-Length: 5\r\n\r\nfirst`
    t.match(await exchangeBytes(await connectToKid(served, other), closing), /^HTTP\/1.1 202/)
    await served.logged(/^got first/)
    const { socket } = await connectToKid(served, other)
    socket.end(`${start}Content-Length: 6\r\n\r\nsecond`)
    await served.logged(/^got second/)
  },
)
