/** Malformed HTTP requests are rejected, their connection is closed, and the kid keeps serving. */

import type { IncomingMessage, ServerResponse } from 'node:http'
import t from 'tap'
import { fetchBody } from '../../../../support/clients/http.js'
import { chunkedPost, malformedRequests } from './malformed.js'
import { serve } from './test-server.js'

for (const [when, app] of Object.entries({
  'after the body': (request: IncomingMessage, response: ServerResponse) =>
    request.resume().on('end', () => response.end('done')),
  'before the body': (_: IncomingMessage, response: ServerResponse) => response.end('done'),
})) {
  t.test(`malformed HTTP: is rejected when the app responds ${when}`, async (t) => {
    const testServer = await serve(t, app)
    for (const [name, [status, bytes]] of Object.entries(malformedRequests)) {
      const { result, text } = await testServer.ask(bytes)
      t.notMatch(result, 'timeout', `${name}: the connection is closed`)
      const statuses = [...text.matchAll(/HTTP\/1\.1 (\d+)/g)].map(([, code]) => Number(code))
      // An app that does not wait for the body has responded before the error is found. Then the
      // connection just closes.
      const isLateBodyError =
        statuses[0] === 200 && when === 'before the body' && /chunk|coding|trailer/i.test(name)
      t.strictSame(statuses, status === 0 ? [] : [isLateBodyError ? 200 : status], name)
    }
    t.equal(await fetchBody(testServer.port), 'done', 'the kid keeps serving')
    t.strictSame(testServer.log, [], 'client errors are not logged')
  })
}

t.test('malformed HTTP: half a request followed by EOF gets a 400', async (t) => {
  const testServer = await serve(t, (_: IncomingMessage, res: ServerResponse) => res.end('done'))
  const client = testServer.client('GET / HT')
  t.match((await client.end()).text, /^HTTP\/1\.1 400 /)
})

t.test('HTTP: a client that disconnects at any point is not logged', async (t) => {
  const request = chunkedPost('4\r\nfour\r\n0\r\n\r\n')
  const testServer = await serve(t, (req: IncomingMessage, res: ServerResponse) => {
    res.write('begun')
    req.resume().on('end', () => setImmediate(() => res.end('done')))
  })
  for (let length = 1; length <= request.length; length += 7) {
    const client = testServer.client(request.slice(0, length))
    await client.connected
    if (length % 2 === 0) await client.drop()
    else client.socket.resetAndDestroy()
    await client.outcome
  }
  t.equal(await fetchBody(testServer.port), 'begundone')
  t.strictSame(testServer.log, [])
})
