/** The DevTools Protocol client, against a fake inspector that it must not trust. */

import { on, once } from 'node:events'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { type WebSocket, WebSocketServer } from 'ws'
import { requestClose } from '../../../../src/features/monitoring/stacks/inspection.js'
import { InspectorClient, parseMessage } from '../../../../src/system/processes/inspector-client.js'
import { withTimeout } from '../../../support/harness/processes.js'

async function startInspector(t: Test, options = {}) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0, ...options })
  await once(server, 'listening')
  t.teardown(async () => {
    for (const socket of server.clients) socket.terminate()
    await new Promise((resolve) => server.close(resolve))
  })
  return { server, address: `ws://127.0.0.1:${(server.address() as AddressInfo).port}/secret` }
}

async function connect(t: Test) {
  const { server, address } = await startInspector(t, { perMessageDeflate: true })
  const abort = new AbortController()
  const [[inspector], client] = await Promise.all([
    once(server, 'connection') as Promise<[WebSocket]>,
    withTimeout(InspectorClient.open(address, 200, abort.signal), 'the connection'),
  ])
  return { inspector, client, abort, address }
}

t.test('InspectorClient: matches responses to calls, and ignores other messages', async (t) => {
  const { inspector, client, address } = await connect(t)
  t.equal(client.address, address)
  t.equal(inspector.extensions, '', 'compression is not offered')
  const requests = on(inspector, 'message')
  const events: string[] = []
  client.on('Debugger.paused', (message) => events.push(String(message)))
  const calls = [client.call('A.a', { depth: 2 }), client.call('B.b'), client.call('C.c')]
  const request = JSON.parse((await withTimeout(requests.next(), 'a request')).value[0])
  t.strictSame(request, { id: 1, method: 'A.a', params: { depth: 2 } })
  const paused = '{"method":"Debugger.paused","id":1}'
  const noise = ['not JSON', 'null', '{}', '{"id":9}', '{"method":"Other.event","id":1}']
  const responses = ['{"id":3,"error":{}}', '{"id":2,"error":{"message":"busy"}}']
  for (const message of [...noise, paused, ...responses, '{"id":1,"result":7}']) {
    inspector.send(message)
  }
  const outcomes = calls.map((call) => call.catch((error) => error.code))
  t.strictSame(await withTimeout(Promise.all(outcomes), 'the responses'), [7, 'busy', 'failed'])
  t.strictSame(events, [paused])
})

type Connection = Awaited<ReturnType<typeof connect>>

for (const [cause, end] of Object.entries<(connection: Connection) => void>({
  'close()': ({ client }) => client.close(),
  'terminate()': ({ client }) => client.terminate(),
  'an abort': ({ abort }) => abort.abort(),
  "the kid's exit": ({ inspector }) => inspector.terminate(),
  'an oversized message': ({ inspector }) => inspector.send('x'.repeat(201)),
})) {
  t.test(`InspectorClient: after ${cause}, pending and later calls reject`, async (t) => {
    const connection = await connect(t)
    const { client, inspector } = connection
    const call = () => withTimeout(client.call('A.a'), 'the call').catch((error) => error.code)
    const pending = call()
    await withTimeout(once(inspector, 'message'), 'the request')
    end(connection)
    await withTimeout(client.closed, 'the end of the connection')
    t.strictSame([await pending, await call()], ['ECONNRESET', 'ECONNRESET'])
  })
}

t.test(
  'InspectorClient: an abort sends a close frame, and does not wait for the reply',
  async (t) => {
    const { client, inspector, abort } = await connect(t)
    const countHandles = (kind: string) =>
      process.getActiveResourcesInfo().filter((each) => each === kind).length
    inspector.pause()
    const pending = client.call('A.a').catch((error) => error.code)
    const expected = [countHandles('Timeout'), countHandles('TCPSocketWrap') - 1]
    abort.abort()
    t.strictSame(['Timeout', 'TCPSocketWrap'].map(countHandles), expected, 'the process may exit')
    t.equal(await withTimeout(pending, 'the call'), 'ECONNRESET')
    await client.closed
    client.on('A.late', () => t.fail('an event has arrived after the session'))
    inspector.send('{"method":"A.late"}')
    inspector.resume()
    const [code] = await withTimeout(once(inspector, 'close'), 'the close frame')
    t.equal(code, 1_005, 'without a close frame, the code is 1006')
  },
)

t.test('requestClose: sends no close frame to an inspector that is closing itself', async (t) => {
  const { client, inspector } = await connect(t)
  const closed = once(inspector, 'close')
  inspector.on('message', (request) => inspector.send(`{"id":${JSON.parse(`${request}`).id}}`))
  t.equal(await withTimeout(requestClose(client), 'the confirmation'), true)
  const [code] = await withTimeout(closed, 'the end of the connection')
  t.equal(code, 1_006, 'with a close frame, the code is 1005')
})

t.test('InspectorClient: open rejects if it was aborted, or is refused', async (t) => {
  const expected = { message: /^connecting to the inspector of a kid failed with / }
  const { address } = await startInspector(t)
  await t.rejects(InspectorClient.open(address, 200, AbortSignal.abort()), expected)
  const refusing = await startInspector(t, { path: '/another-secret' })
  const { signal } = new AbortController()
  await t.rejects(InspectorClient.open(refusing.address, 200, signal), expected)
})

t.test('parseMessage: returns only JSON objects', async (t) => {
  const parse = (text: string) => parseMessage(Buffer.from(text))
  t.strictSame(parse('{"id":1}'), { id: 1 })
  for (const text of ['null', '1', '"a"', '{']) t.equal(parse(text), undefined, text)
})
