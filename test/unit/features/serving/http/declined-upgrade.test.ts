/** An Upgrade that the server does not take is served as an ordinary request. */

import { createServer, type RequestListener } from 'node:http'
import { text } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { http } from '../../../../../src/features/serving/http/index.js'
import {
  addUpgradeListener,
  type Upgrade,
} from '../../../../../src/features/serving/http/upgrades.js'
import { rawGet } from '../../../../support/clients/raw-http.js'
import { HttpTestServer } from './test-server.js'

const echo: RequestListener = async (request, response) => {
  response.end(`<${request.url} ${request.headers.upgrade} ${await text(request)}>`)
}

function serveWith(t: Test, upgrade: Upgrade): Promise<HttpTestServer> {
  const server = createServer(echo)
  addUpgradeListener(server, upgrade)
  return HttpTestServer.start(t, http(server, { keepAliveTimeout: 600_000 }))
}

const offer = (protocol: string) => `Connection: Upgrade\r\nUpgrade: ${protocol}\r\n`

test('HTTP upgrade: a declined request keeps its body, its order and its connection', async (t) => {
  const offers: unknown[] = []
  const server = await serveWith(t, async ({ headers }) => {
    offers.push(headers.upgrade)
    return false
  })
  const bodies = {
    none: '\r\n',
    length: 'Content-Length: 4\r\n\r\nbody',
    chunked: 'Transfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n0\r\n\r\n',
  }
  for (const protocol of ['h2c', 'HTTP/2.0, TLS/1.3', 'h2c, chat']) {
    for (const [name, rest] of Object.entries(bodies)) {
      // Node.js 26 reads the body of a real offer itself, while the app decides.
      if (protocol.includes('chat') && name !== 'none') continue
      const request = `POST /${name} HTTP/1.1\r\nHost: a\r\n${offer(protocol)}${rest}`
      const client = server.client(rawGet('/first') + request)
      await client.waitFor(new RegExp(`</${name} .*>`))
      const body = name === 'none' ? '' : 'body'
      if (name === 'none') {
        client.send(rawGet('/next'))
        await client.waitFor(/<\/next .*>/)
      }
      const responses = (await client.drop()).text.match(/<.*?>/g)?.slice(0, 2)
      t.strictSame(responses, ['</first undefined >', `</${name} undefined ${body}>`], protocol)
    }
  }
  t.strictSame(offers, ['h2c, chat'], 'the app never sees an offer of only HTTP versions')
})

test('HTTP upgrade: returning false does not decline it once the app has written to the socket', async (t) => {
  const server = await serveWith(t, (_, socket) => {
    socket.write('mine')
    socket.on('data', () => socket.end(' only')).resume()
    return false
  })
  const client = server.client(rawGet('/', offer('chat')))
  await client.answered
  client.send('hello')
  t.equal((await client.outcome).text, 'mine only')
})

test('HTTP upgrade: a declined request may follow one that was answered synchronously', async (t) => {
  const app: RequestListener = ({ url }, response) => response.end(`<${url}>`)
  const server = await HttpTestServer.start(t, http(app, { keepAliveTimeout: 600_000 }))
  const client = server.client(rawGet('/first') + rawGet('/second', offer('h2c')))
  await client.waitFor(/<\/second>$/)
  client.send(rawGet('/third'))
  await client.waitFor(/<\/third>$/)
  t.strictSame((await client.drop()).text.match(/<.*?>/g), ['</first>', '</second>', '</third>'])
})
