/**
 * Reading the PROXY header from real sockets: what the next reader sees, and what closes the
 * connection.
 */

import { once } from 'node:events'
import { createServer as createHttpServer, type IncomingMessage } from 'node:http'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import type { Test } from 'tap'
import { test } from 'tap'
import { closedEarlyReason } from '../../../../../src/features/serving/proxy-protocol/header-reader.js'
import { receiveProxyHeader } from '../../../../../src/features/serving/proxy-protocol/receive.js'
import { parseTrustedProxies } from '../../../../../src/options/trusted-networks.js'
import { isReadable, peek } from '../../../../../src/system/descriptors.js'
import { FakeClock, runTurns } from '../../../../support/harness/fake-clock.js'
import { waitUntil, withTimeout } from '../../../../support/harness/processes.js'
import { socketPath } from '../../../../support/harness/test-server.js'
import { failsWith, fakeCalls } from '../../../system/fakes.js'
import { connectPair } from '../../socket-pair.js'
import { ipv4Bytes, version2Header, withChecksum } from './headers.js'

const tcp4Header = Buffer.from('PROXY TCP4 192.168.0.1 192.168.0.11 56324 443\r\n')
const unknownHeader = Buffer.from('PROXY UNKNOWN\r\n')

interface Options {
  readonly trusted?: string[]
  readonly timeout?: number
  readonly path?: string
}

/**
 * Starts a server that strips the header and passes the socket to `after`. Returns a function that
 * connects to it.
 */
async function serve(t: Test, after: (socket: Socket) => void, options: Options = {}) {
  const { trusted = ['loopback'], timeout, path } = options
  let arrivedSocket: Socket | undefined
  let outcome = Promise.resolve('')
  const server = createServer((socket) => {
    arrivedSocket = socket
    outcome = receiveProxyHeader(socket, parseTrustedProxies(trusted), timeout).then((result) =>
      result === 'ok' ? result : result.message,
    )
    void outcome.then((result) => {
      if (result === 'ok') after(socket)
    })
  })
  server.listen(path === undefined ? { port: 0, host: '127.0.0.1' } : { path })
  await once(server, 'listening')
  t.teardown(async () => {
    server.close()
    await withTimeout(once(server, 'close'), 'the server to close')
  })
  /**
   * Sends each piece after the previous one was read, then ends, resets or keeps the connection.
   */
  return async (pieces: readonly Uint8Array[], end: 'end' | 'stay' | 'reset' = 'end') => {
    const client =
      path === undefined ? connect((server.address() as AddressInfo).port) : connect({ path })
    client.setNoDelay(true).setTimeout(10_000, () => client.destroy(new Error('took too long')))
    let text = ''
    client.setEncoding('utf8').on('data', (chunk) => {
      text += chunk
    })
    client.on('error', () => {})
    const closed = new Promise((resolve) => client.once('close', resolve))
    arrivedSocket = undefined
    await once(client, 'connect')
    await waitUntil(() => arrivedSocket !== undefined, 'the connection to arrive')
    const socket = arrivedSocket as unknown as Socket
    const clientPort = client.localPort as number
    for (const [number, piece] of pieces.entries()) {
      if (number === pieces.length - 1 && end === 'end') client.end(piece)
      else client.write(piece)
      const { fd = -1 } = Reflect.get(socket, '_handle') ?? {}
      if (number < pieces.length - 1 || end === 'reset') {
        await waitUntil(() => socket.destroyed || !isReadable(fd), 'the bytes to be read')
      }
    }
    if (end === 'reset') client.resetAndDestroy()
    await closed
    return { text, outcome: await outcome, socket, clientPort }
  }
}

/** The bytes whole, split in two at every position, and byte by byte. */
function allSplits(bytes: Buffer): Buffer[][] {
  const singleByteChunks = [...bytes].map((byte) => Buffer.from([byte]))
  const twoWaySplits = singleByteChunks
    .slice(1)
    .map((_, at) => [bytes.subarray(0, at + 1), bytes.subarray(at + 1)])
  return [[bytes], ...twoWaySplits, singleByteChunks]
}

function addresses(socket: Socket): unknown[] {
  const { remoteFamily, remoteAddress, remotePort, localFamily, localAddress, localPort } = socket
  return [remoteFamily, remoteAddress, remotePort, localFamily, localAddress, localPort]
}

const proxiedAddresses = ['IPv4', '192.168.0.1', 56324, 'IPv4', '192.168.0.11', 443]

test('PROXY protocol: an HTTP server sees its requests, however the bytes are split', async (t) => {
  const seenRequests: string[] = []
  const httpServer = createHttpServer(async (request: IncomingMessage, response) => {
    let body = ''
    for await (const chunk of request) body += chunk
    seenRequests.push(
      `${request.url} ${body} ${request.socket.remoteAddress}:${request.socket.remotePort}`,
    )
    response.end(`${request.url};`)
  })
  const ask = await serve(t, (socket) => httpServer.emit('connection', socket))
  const requests =
    'POST /a HTTP/1.1\r\nHost: h\r\nContent-Length: 5\r\n\r\nhello' +
    'GET /b HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n'
  for (const header of [tcp4Header, withChecksum()]) {
    for (const pieces of allSplits(Buffer.concat([header, Buffer.from(requests)]))) {
      const { text, outcome } = await ask(pieces)
      const label = `cut at ${pieces[0]?.length}`
      if (outcome !== 'ok' || !text.endsWith('/b;')) t.fail(`${label}: ${outcome}, ${text}`)
      // Both requests may be in progress at once.
      const requested = seenRequests.splice(0).sort().join()
      if (requested !== '/a hello 192.168.0.1:56324,/b  192.168.0.1:56324') {
        t.fail(`${label}: ${requested}`)
      }
    }
  }
  t.pass()
})

/** Different ways to read a socket to its end. */
const readers: Record<string, (socket: Socket, end: (text: string) => void) => unknown> = {
  data(socket, end) {
    let text = ''
    socket.setEncoding('utf8').on('data', (chunk) => {
      text += chunk
    })
    socket.on('end', () => end(text))
  },
  readable(socket, end) {
    let text = ''
    socket.on('readable', () => {
      for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) text += chunk
    })
    socket.on('end', () => end(text))
  },
  async iteration(socket, end) {
    let text = ''
    for await (const chunk of socket.iterator({ destroyOnReturn: false })) text += chunk
    end(text)
  },
  pipe(socket) {
    socket.pipe(socket)
  },
}

for (const [name, read] of Object.entries(readers)) {
  test(`PROXY protocol: a handler that reads by ${name} sees the whole payload and EOF`, async (t) => {
    const ask = await serve(t, (socket) => {
      // Without this, the socket would end its side before the echo is written.
      socket.allowHalfOpen = true
      read(socket, (text) => socket.end(text))
    })
    const withHeader = (rest: string) => Buffer.concat([tcp4Header, Buffer.from(rest)])
    // With a large payload, only its beginning is read together with the header.
    for (const pieces of [
      ...allSplits(withHeader('hello')),
      [tcp4Header],
      [withHeader('x'.repeat(3_000_000))],
    ]) {
      const { text, socket } = await ask(pieces)
      const expected = Buffer.concat(pieces).toString('latin1', tcp4Header.length)
      if (text !== expected) t.fail(`cut at ${pieces[0]?.length}: ${text.length} bytes`)
      if (`${addresses(socket)}` !== `${proxiedAddresses}`) t.fail(`${addresses(socket)}`)
      if (socket.bytesRead !== expected.length) t.fail(`${socket.bytesRead} bytes read`)
    }
    t.pass()
  })
}

test('PROXY protocol: the bytes after the header stay in the kernel, for a child process', async (t) => {
  const buffer = Buffer.alloc(100)
  const ask = await serve(t, (socket) => {
    const { fd } = Reflect.get(socket, '_handle')
    socket.end(buffer.toString('latin1', 0, peek(fd, buffer))).resume()
  })
  for (const header of [tcp4Header, withChecksum()]) {
    const bytes = Buffer.concat([header, Buffer.from('hello')])
    for (const pieces of [[bytes], [bytes.subarray(0, 20), bytes.subarray(20)]])
      t.equal((await ask(pieces)).text, 'hello')
  }
})

test('PROXY protocol: a handler can write first to a client that sends only the header', async (t) => {
  const ask = await serve(t, (socket) => socket.end('hello'))
  t.equal((await ask([tcp4Header])).text, 'hello')
  t.equal((await ask([tcp4Header], 'stay')).text, 'hello')
})

test("PROXY protocol: the socket reports the header's addresses, or the real ones if it has none", async (t) => {
  const ask = await serve(t, (socket) => socket.end())
  t.strictSame(
    addresses((await ask([version2Header(0x21, 0x11, ipv4Bytes)])).socket),
    proxiedAddresses,
  )
  const unixHeader = version2Header(0x21, 0x31, Array(216).fill(0))
  t.strictSame(addresses((await ask([unixHeader])).socket), Array(6).fill(undefined))
  for (const header of [unknownHeader, version2Header(0x20, 0x11, ipv4Bytes)]) {
    const seenAddresses: unknown[] = []
    const ask = await serve(t, (socket) => {
      seenAddresses.push(...addresses(socket))
      socket.end()
    })
    const { clientPort } = await ask([header])
    t.match(seenAddresses, ['IPv4', '127.0.0.1', clientPort, 'IPv4', '127.0.0.1', Number])
  }
})

test('PROXY protocol: an invalid or late header closes the connection before the handler sees it', async (t) => {
  const ask = await serve(t, (socket) => t.fail(`seen: ${socket.read()}`), { timeout: 200 })
  const closedPrefix = 'the connection of 127.0.0.1 was closed: '
  const garbageResult = await ask([Buffer.from('GET / HTTP/1.1\r\n\r\n')], 'stay')
  t.equal(
    garbageResult.outcome,
    `${closedPrefix}it did not send a valid PROXY header: neither PROXY nor the version 2 signature`,
  )
  t.equal((await ask([Buffer.from('PROXY TCP4 x')], 'stay')).text, '')
  const timeoutMessage = `${closedPrefix}its PROXY header was not complete within 200 ms`
  t.equal((await ask([], 'stay')).outcome, timeoutMessage)
  t.equal((await ask([tcp4Header.subarray(0, -1)], 'stay')).outcome, timeoutMessage)
  const endedMessage = `${closedPrefix}it closed before sending a complete PROXY header`
  t.equal((await ask([tcp4Header.subarray(0, -1)])).outcome, endedMessage)
  t.equal((await ask([tcp4Header.subarray(0, -1)], 'reset')).outcome, endedMessage)
})

test('PROXY protocol: a header that has arrived is read before a late timeout fires', async (t) => {
  const clock = new FakeClock(t)
  const { socket, peer } = connectPair(t)
  const outcome = receiveProxyHeader(socket, parseTrustedProxies(['unix']), 50)
  peer.write(tcp4Header)
  clock.advance(50)
  t.equal(await outcome, 'ok')
  await runTurns()
  t.notOk(socket.destroyed)
})

test('PROXY protocol: without a spare descriptor, a late header is still read in a poll phase', async (t) => {
  const { socket, peer } = connectPair(t)
  fakeCalls(t, { duplicate: failsWith('EMFILE') })
  const outcome = receiveProxyHeader(socket, parseTrustedProxies(['unix']))
  peer.write(`${tcp4Header}hello`)
  t.equal(await outcome, 'ok')
  const events: string[] = []
  setImmediate(() => events.push('immediate'))
  await once(socket, 'data')
  t.strictSame(events, ['immediate'])
})

test('PROXY protocol: an untrusted peer is closed without being read', async (t) => {
  const askUntrusted = await serve(t, () => t.fail('believed'), { trusted: ['10.0.0.0/8', 'unix'] })
  const { outcome, socket } = await askUntrusted([tcp4Header], 'stay')
  t.equal(outcome, 'the connection of 127.0.0.1 was closed: it is not in trustedProxies')
  t.equal(socket.destroyed, true)
})

test('PROXY protocol: a proxy that sends its header and resets has closed early', async (t) => {
  const server = createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1')
  const [[socket]] = await Promise.all([once(server, 'connection'), once(client, 'connect')])
  await new Promise((resolve) => client.write(unknownHeader, resolve))
  client.resetAndDestroy()
  // The getter `remoteAddress` would cache the address.
  await waitUntil(() => socket._handle.getpeername({}) !== 0, 'the reset to arrive')
  t.strictSame(await receiveProxyHeader(socket, parseTrustedProxies(['loopback'])), {
    message: `the connection of a client was closed: ${closedEarlyReason}`,
    mayBeHealthCheck: true,
  })
})

test('PROXY protocol: Unix socket peers are trusted only if trustedProxies has unix or loopback', async (t) => {
  const path = socketPath(t)
  const askTrusting = await serve(t, (socket) => socket.end(`${socket.remoteAddress}`), { path })
  t.equal((await askTrusting([tcp4Header])).text, '192.168.0.1')
  const otherPath = `${path}2`
  const askDistrusting = await serve(t, () => t.fail('believed'), {
    path: otherPath,
    trusted: ['127.0.0.1'],
  })
  t.equal(
    (await askDistrusting([tcp4Header], 'stay')).outcome,
    'the connection of a client was closed: it is not in trustedProxies',
  )
})
