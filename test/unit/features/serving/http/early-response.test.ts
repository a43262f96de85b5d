/** A forced `Connection: close` does not cut a request body that the app is reading. */

import { Agent, type IncomingMessage, request, type ServerResponse } from 'node:http'
import { test } from 'tap'
import { countMatches, rawGet, rawPost } from '../../../../support/clients/raw-http.js'
import { waitUntil } from '../../../../support/harness/processes.js'
import { serve } from './test-server.js'

const longKeepAlive = { keepAliveTimeout: 600_000 }

function createStore(order: 'reads first' | 'answers first' | 'never reads') {
  const store = {
    text: '',
    app(req: IncomingMessage, res: ServerResponse) {
      if (order === 'answers first') res.writeHead(202).end()
      if (order !== 'never reads') req.on('data', (data) => (store.text += data))
      if (order !== 'answers first') res.writeHead(202).end()
    },
  }
  return store
}

test('forced close: a Node.js client goes on uploading after an early response', async (t) => {
  const store = createStore('reads first')
  const testServer = await serve(t, store.app, longKeepAlive)
  testServer.isNearParkedLimit = true
  const agent = new Agent({ keepAlive: true })
  const upload = request({ port: testServer.port, host: '127.0.0.1', method: 'POST', agent })
  upload.write('ab')
  const response = await new Promise<IncomingMessage>((done) => upload.on('response', done))
  await response.toArray()
  upload.end('cd')
  await waitUntil(() => store.text === 'abcd', 'the whole body')
  t.equal(response.headers.connection, 'keep-alive')
  t.strictSame(testServer.closeReasons, [])
  agent.destroy()
})

test('forced close: an app that begins to read after its response gets the whole body', async (t) => {
  const store = createStore('answers first')
  const testServer = await serve(t, store.app, longKeepAlive)
  testServer.isNearParkedLimit = true
  const client = testServer.client(rawPost(4, 'ab'))
  await client.waitFor(/ 202 /)
  client.socket.write('cd')
  await waitUntil(() => store.text === 'abcd' && testServer.parked === 1, 'the body and the slot')
  t.match((await client.end()).text, /Connection: close/)
})

test('forced close: a later response closes the connection of an early one', async (t) => {
  const chunkedPost = 'POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n'
  for (const next of [rawGet(), rawPost(2, 'cd'), chunkedPost]) {
    const store = createStore('reads first')
    const testServer = await serve(t, store.app, longKeepAlive)
    testServer.isNearParkedLimit = true
    // A chunked body counts as still arriving, although this one comes with its head.
    const client = testServer.client(chunkedPost)
    await client.waitFor(/ 202 /)
    client.socket.write(next)
    const { text } = await client.outcome
    t.strictSame([countMatches(text, / 202 /), countMatches(text, /Connection: close/)], [2, 1])
  }
})

test('forced close: does not wait for a body that has arrived, or that the app does not read', async (t) => {
  for (const [order, length] of [
    ['reads first', 2],
    ['never reads', 4],
  ] as const) {
    const testServer = await serve(t, createStore(order).app, longKeepAlive)
    testServer.isNearParkedLimit = true
    t.match((await testServer.ask(rawPost(length, 'ab'))).text, /Connection: close/, order)
  }
})
