/** How connections take turns with a blocking handler, and how each one is closed. */

import { getHeapSpaceStatistics } from 'node:v8'
import { type Test, test } from 'tap'
import { ConnectionError } from '../../../../../src/features/serving/blocking/errors.js'
import {
  type BlockingHandler,
  serveSequentially,
} from '../../../../../src/features/serving/blocking/serve-sequentially.js'
import type { Serve } from '../../../../../src/kid/runtime/contract.js'
import {
  close,
  openSocketPair,
  pollPeerState,
  waitForDescriptor,
} from '../../../../../src/system/descriptors.js'
import { defaultTimeoutMs, waitUntil } from '../../../../support/harness/processes.js'
import { acceptConnection } from '../../../system/sockets.js'
import { createLoggingKid, recordEvents } from '../handlers/fakes.js'

/** Starts serving a new client, which has already sent `request`. */
async function connect(t: Test, serve: Serve, request = '') {
  const { fd, theirs: client } = await acceptConnection(t)
  let received = ''
  client.on('data', (data) => (received += data))
  client.on('error', ({ code }: NodeJS.ErrnoException) => (received += code))
  const response = async () => {
    await waitUntil(() => client.closed, 'the client to close')
    return received
  }
  if (request !== '') {
    client.write(request)
    waitForDescriptor(fd, 'readable', defaultTimeoutMs)
  }
  const { kid, lines } = createLoggingKid()
  const { events, names } = recordEvents()
  const connection = serve(fd, kid)
  connection.start(events)
  return { fd, connection, client, response, lines, events: names }
}

/** A handler whose calls stay pending until the test settles them. */
function createPendingHandler() {
  const calls: { resolve(value: unknown): void; reject(error: Error): void }[] = []
  const serve = serveSequentially(
    () => new Promise((resolve, reject) => calls.push({ resolve, reject })),
  )
  return { serve, calls }
}

test('blocking handler: its connection is closed however it ends', async (t) => {
  const failure = 'error: the handler failed; its connection is closed'
  const table: [string, BlockingHandler, string[]][] = [
    ['it returns', () => 'ignored', []],
    ['it resolves', async () => {}, []],
    ['it throws', () => JSON.parse('a bug'), [failure]],
    ['it rejects', async () => JSON.parse('a bug'), [failure]],
    [
      'its client fails',
      () => Promise.reject(new ConnectionError('EPIPE', 'gone')),
      ['debug: the connection has ended: gone'],
    ],
  ]
  for (const [title, end, logLines] of table) {
    const serve = serveSequentially((connection, kid) => {
      connection.write('hello')
      return end(connection, kid)
    })
    for (const turn of ['first', 'second']) {
      const { response, lines, events } = await connect(t, serve)
      t.strictSame(
        [await response(), lines, events],
        ['hello', logLines, ['complete', 'closed']],
        `${title}, ${turn} connection`,
      )
    }
  }
})

test('blocking handler: unread input does not destroy the response', async (t) => {
  const serve = serveSequentially((connection) => connection.write('hello'))
  const { response, events } = await connect(t, serve, 'never read')
  t.strictSame(events, ['complete'], 'the socket lingers without a slot')
  t.equal(await response(), 'hello')
  await waitUntil(() => events.includes('closed'), 'the socket to close')
})

test('blocking handler: asynchronous calls never overlap, and start in order', async (t) => {
  const { serve, calls } = createPendingHandler()
  const [first, dropped, third, fourth] = [
    await connect(t, serve),
    await connect(t, serve),
    await connect(t, serve),
    await connect(t, serve),
  ]
  dropped.connection.destroy()
  t.strictSame([await dropped.response(), calls.length], ['ECONNRESET', 1])
  calls[0]?.resolve(undefined)
  t.strictSame([await first.response(), calls.length], ['', 2])

  third.connection.destroy()
  third.connection.destroy()
  calls[1]?.reject(new Error('its connection is gone'))
  t.strictSame([await third.response(), calls.length, third.lines], ['ECONNRESET', 3, []])

  fourth.connection.destroy()
  calls[2]?.resolve(undefined)
  await fourth.response()
  t.strictSame(fourth.events, ['complete', 'closed'], 'a late result changes nothing')
})

test("blocking handler: its client's address is reported, and disconnects polled, only while it runs", async (t) => {
  const { serve } = createPendingHandler()
  const { fd, connection, client, events } = await connect(t, serve)
  t.equal(connection.client, `127.0.0.1:${client.localPort}`)
  connection.onTick?.()
  t.strictSame(events, [])
  client.resetAndDestroy()
  await waitUntil(() => pollPeerState(fd) === 'gone', 'the reset')
  connection.onTick?.()
  connection.destroy()
  connection.onTick?.()
  t.strictSame([events, connection.client], [['clientGone', 'complete', 'closed'], ''])
})

test("blocking handler: finished connections do not reach V8's old generation", async (t) => {
  const oldBytes = () =>
    getHeapSpaceStatistics().find(({ space_name }) => space_name === 'old_space')?.space_used_size
  // 80 MB in all, which fill the young generation several times.
  const serve = serveSequentially((each) => Object.assign(each, { state: Array(2_000).fill(0) }))
  const { kid } = createLoggingKid()
  let [growthBytes, lastBytes] = [0, Number(oldBytes())]
  for (let i = 0; i < 5_000; i++) {
    const [client, fd] = openSocketPair()
    close(client)
    serve(fd, kid).start(recordEvents().events)
    // A major collection in between must not hide the growth.
    growthBytes += Math.max(0, Number(oldBytes()) - lastBytes)
    lastBytes = Number(oldBytes())
  }
  t.ok(growthBytes < 10e6, `${growthBytes} bytes`)
})
