/** SCGI over real sockets: valid and invalid requests, and handlers or clients that fail. */

import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { listParameters, type Produce, scgi } from 'preforkd/scgi'
import { type Test, test } from 'tap'
import { badRequests, request } from '../../../../support/clients/scgi-requests.js'
import { letTimePass, waitUntil, withTimeout } from '../../../../support/harness/processes.js'
import { ScgiTestServer } from './test-server.js'

const okHeader = 'Status: 200 OK\r\nContent-Type: text/plain\r\n\r\n'
const errorResponse = (status: string) =>
  `Status: ${status}\r\nContent-Type: text/plain\r\n\r\n${status}\n`
const badRequestAnswer = { text: errorResponse('400 Bad Request'), error: undefined }

/** A handler that responds with the body's size and hash. */
const hashingHandler: Produce = async (env, body, out) => {
  const hash = createHash('sha256')
  let size = 0
  for await (const piece of body) {
    hash.update(piece)
    size += piece.length
  }
  out.end(`${okHeader}${env.REQUEST_URI} ${size} ${hash.digest('hex')}`)
}

/** Wraps a handler to record its failures. */
function recordFailures(run: Produce) {
  const failures: unknown[] = []
  const produce: Produce = async (...args) => {
    try {
      await run(...args)
    } catch (error) {
      failures.push(error)
      throw error
    }
  }
  return { produce, failures }
}

const serveOnUnix = (t: Test, produce: Produce) => ScgiTestServer.start(t, scgi(produce))
const serveOnTcp = (t: Test, produce: Produce) => ScgiTestServer.start(t, scgi(produce), 'tcp')

const hashOf = (body: Buffer | string) => createHash('sha256').update(body).digest('hex')

test('SCGI: a request is answered, even if the client half-closes or sends more than the body', async (t) => {
  const bytes = request('body', { REQUEST_URI: '/42' })
  for (const [kind, send, more] of [
    ['unix', 'write', 0],
    ['tcp', 'end', 0],
    ['tcp', 'write', 1_000_000],
  ] as const) {
    const testServer = await ScgiTestServer.start(t, scgi(hashingHandler), kind)
    const { socket, answer } = testServer.client()
    socket[send](Buffer.concat([bytes, Buffer.alloc(more, 'x')]))
    t.strictSame(await answer, { text: `${okHeader}/42 4 ${hashOf('body')}`, error: undefined })
    t.strictSame(testServer.log, [])
  }
})

test('SCGI: listParameters prints the parameters sorted and escaped', async (t) => {
  const testServer = await serveOnUnix(t, listParameters)
  const env = { B: 'line\r\nX: "y"', A: '', 'a: 1\nb': 'x', ['__proto__']: 'p' }
  const { text } = await testServer.ask(request('', env))
  t.equal(
    text,
    [
      'Content-Type: text/plain; charset=utf-8\r\n\r',
      'A: ""',
      'B: "line\\r\\nX: \\"y\\""',
      'CONTENT_LENGTH: "0"',
      'SCGI: "1"',
      '__proto__: "p"',
      '"a: 1\\nb": "x"',
      '',
    ].join('\n'),
  )
})

test('SCGI: each invalid request gets a 400, and the next valid one is served', async (t) => {
  const testServer = await serveOnTcp(t, hashingHandler)
  for (const { title, bytes } of badRequests) {
    t.strictSame(await testServer.ask(bytes), badRequestAnswer, title)
  }
  t.equal(testServer.log.length, badRequests.length)
  t.ok(testServer.log.every(({ level }) => level === 20))
  t.match(await testServer.ask(request()), { text: /^Status: 200/ })
})

test('SCGI: a truncated header gets a 400, and a silent client gets nothing', async (t) => {
  const testServer = await serveOnUnix(t, hashingHandler)
  const earlyClient = testServer.client()
  earlyClient.socket.end('24:CONTENT_LENGTH')
  t.strictSame(await earlyClient.answer, badRequestAnswer)
  const silentClient = testServer.client()
  silentClient.socket.end()
  t.strictSame(await silentClient.answer, { text: '', error: undefined })
  t.strictSame(
    testServer.log.map(({ reason }) => reason),
    ['the header is incomplete'],
  )
})

test('SCGI: a truncated body fails the reader and gets a 400', async (t) => {
  const { produce, failures } = recordFailures(hashingHandler)
  const testServer = await serveOnUnix(t, produce)
  const client = testServer.client()
  client.socket.end(request('body').subarray(0, -1))
  t.strictSame(await client.answer, badRequestAnswer)
  t.match(failures, [{ code: 'ERR_SCGI_SHORT_BODY', message: 'the body ended after 3 of 4 bytes' }])
  const goneClient = testServer.client()
  goneClient.socket.write(request('body').subarray(0, -1))
  await once(goneClient.socket, 'connect')
  goneClient.socket.destroy()
  await waitUntil(() => testServer.complete.length === 2, 'the connection to be accepted')
  await withTimeout(Promise.all(testServer.complete), 'the connection to be complete')
  t.equal(failures.length, 2)
  t.ok(
    testServer.log.every(({ level }) => level === 20),
    'client errors are logged only at debug level',
  )
})

test('SCGI: a disconnect does not crash a reader that has no error listener', async (t) => {
  const testServer = await serveOnUnix(t, async (_env, body) => {
    await new Promise((resolve) => body.on('data', () => {}).on('close', resolve))
  })
  const client = testServer.client()
  client.socket.end(request('body').subarray(0, -1))
  t.strictSame(await client.answer, badRequestAnswer)
})

test('SCGI: a response that has begun is reset if the body is truncated', async (t) => {
  const testServer = await serveOnTcp(t, async (_env, body, out) => {
    out.write(okHeader)
    await pipeline(body, out)
  })
  const client = testServer.client()
  client.socket.write(request('body').subarray(0, -1))
  // Wait first, because Node.js reports bytes and a reset that arrive together as bytes and EOF.
  await client.waitForText('bod')
  client.socket.end()
  t.equal((await client.answer).error, 'ECONNRESET')
})

test('SCGI: a handler that fails before writing gets a 500, and is logged', async (t) => {
  const failingHandlers: Record<string, Produce> = {
    throws: () => {
      throw new Error('broken')
    },
    rejects: async () => {
      throw new Error('broken')
    },
    pipeline: (_env, _body, out) => pipeline(new PassThrough().destroy(new Error('broken')), out),
    corked: (_env, _body, out) => {
      out.cork()
      throw new Error('broken')
    },
  }
  for (const [name, produce] of Object.entries(failingHandlers)) {
    const testServer = await serveOnUnix(t, produce)
    const answer = await testServer.ask(request('unread'))
    t.strictSame(
      answer,
      { text: errorResponse('500 Internal Server Error'), error: undefined },
      name,
    )
    t.match(testServer.log, [
      { level: 50, msg: 'the SCGI handler failed', err: { message: 'broken' } },
    ])
  }
})

test('SCGI: a handler without any output gives a 500, and is logged', async (t) => {
  const handlers: Produce[] = [() => {}, (_env, _body, out) => void out.end('')]
  for (const produce of handlers) {
    const testServer = await serveOnTcp(t, produce)
    const text = errorResponse('500 Internal Server Error')
    t.strictSame(await testServer.ask(request()), { text, error: undefined })
    t.match(testServer.log, [{ level: 50, msg: /^the SCGI handler failed: it returned/ }])
  }
})

test("SCGI: a pipe that the handler's return cuts is reset, with one warning", async (t) => {
  const testServer = await serveOnTcp(t, async (_env, body, out) => {
    out.write(okHeader)
    await body.toArray()
    new PassThrough().pipe(out)
  })
  for (const turn of ['first', 'second']) {
    const client = testServer.client()
    client.socket.write(request('body').subarray(0, -1))
    await client.waitForText(okHeader)
    client.socket.write('y')
    t.equal((await client.answer).error, 'ECONNRESET', turn)
  }
  t.strictSame(
    testServer.log.map(({ level, msg }) => [level, msg.split(':')[0]]),
    [[40, 'a response was lost']],
  )
})

test("SCGI: a write after the handler's return gets a warning", async (t) => {
  const testServer = await serveOnTcp(t, (_env, _body, out) => {
    out.write(okHeader)
    out.on('close', () => out.end('too late'))
  })
  await testServer.ask(request())
  await waitUntil(() => testServer.log.length > 0, 'the warning')
  t.match(testServer.log, [{ level: 40, msg: /^a response was lost/ }])
})

test('SCGI: a handler that fails after writing has its connection reset', async (t) => {
  const lateHandler: Produce = async (_env, body, out) => {
    out.write(`${okHeader}half of`)
    for await (const _ of body);
    throw new Error('broken')
  }
  for (const [kind, error] of [
    ['tcp', 'ECONNRESET'],
    ['unix', undefined],
  ] as const) {
    const testServer = await ScgiTestServer.start(t, scgi(lateHandler), kind)
    const client = testServer.client()
    client.socket.write(request('body').subarray(0, -1))
    await client.waitForText('half of')
    client.socket.write('y')
    t.strictSame(await client.answer, { text: `${okHeader}half of`, error })
    t.match(testServer.log, [{ level: 50, err: { message: 'broken' } }])
  }
})

test('SCGI: an ended response is delivered in full, even if the handler then throws', async (t) => {
  const testServer = await serveOnTcp(t, (_env, _body, out) => {
    out.end(`${okHeader}${'x'.repeat(300_000)}`)
    throw new Error('broken')
  })
  const { text, error } = await testServer.ask(request())
  t.strictSame([text.length, error], [okHeader.length + 300_000, undefined])
  t.match(testServer.log, [{ level: 50, err: { message: 'broken' } }])
})

test('SCGI: a response ends when the handler settles, or earlier if the handler calls end()', async (t) => {
  let release = () => {}
  const testServer = await serveOnUnix(t, (env, _body, out) => {
    out.write(okHeader)
    if (env.ENDS === undefined) return undefined
    out.end('done')
    return new Promise<void>((resolve) => {
      release = resolve
    })
  })
  t.equal((await testServer.ask(request())).text, okHeader)
  const client = testServer.client()
  client.socket.write(request('', { ENDS: 'early' }))
  await once(client.socket, 'end')
  let isComplete = false
  void testServer.complete[1]?.then(() => {
    isComplete = true
  })
  await letTimePass(20)
  t.notOk(isComplete, 'the connection is not complete while its handler is busy')
  release()
  await withTimeout(testServer.complete[1] as Promise<void>, 'the connection to be complete')
})

test('SCGI: an unread body does not prevent the response', async (t) => {
  const testServer = await serveOnTcp(t, (_env, _body, out) => void out.end(`${okHeader}no`))
  const { text, error } = await testServer.ask(request(Buffer.alloc(8_000_000)))
  t.strictSame({ text, error }, { text: `${okHeader}no`, error: undefined })
})

test('SCGI: a client that sends faster than the handler reads gets backpressure', async (t) => {
  let release = () => {}
  const released = new Promise<void>((resolve) => {
    release = resolve
  })
  const testServer = await serveOnUnix(t, async (env, body, out, kid) => {
    await once(body, 'readable')
    await released
    await hashingHandler(env, body, out, kid)
  })
  const content = Buffer.alloc(8_000_000, 'x')
  const client = testServer.client()
  client.socket.write(request(content, { REQUEST_URI: '/' }))
  await once(client.socket, 'connect')
  await letTimePass(100)
  t.ok(client.socket.writableLength > 0, 'the client still has unsent data')
  release()
  t.equal((await client.answer).text, `${okHeader}/ 8000000 ${hashOf(content)}`)
})

test('SCGI: a handler that writes faster than the client reads gets backpressure', async (t) => {
  let taken = 0
  const testServer = await serveOnUnix(t, async (_env, _body, out) => {
    const piece = Buffer.alloc(100_000, 'x')
    async function* endless() {
      yield okHeader
      for (let i = 0; i < 100; i++) {
        taken++
        yield piece
      }
    }
    await pipeline(endless, out)
  })
  const client = testServer.client()
  client.socket.pause()
  client.socket.write(request())
  await waitUntil(() => taken > 0, 'the handler to write')
  await letTimePass(100)
  t.ok(taken < 50, `${taken} pieces of 100 were written`)
  client.socket.resume()
  t.equal((await client.answer).text.length, okHeader.length + 10_000_000)
})

test('SCGI: a client that reads nothing hits sendTimeout', async (t) => {
  for (const end of [true, false]) {
    const { produce, failures } = recordFailures(async (_env, _body, out) => {
      const largeBody = Buffer.alloc(64_000_000)
      if (end) out.end(largeBody)
      else await new Promise((_, reject) => out.on('error', reject).write(largeBody))
    })
    const testServer = await ScgiTestServer.start(t, scgi(produce, { sendTimeout: 50 }))
    const client = testServer.client()
    client.socket.pause()
    client.socket.write(request())
    await waitUntil(() => testServer.complete.length > 0, 'the connection to be accepted')
    await withTimeout(Promise.all(testServer.complete), 'the connection to be complete')
    client.socket.resume()
    await client.answer
    if (end) continue
    t.match(failures, [{ code: 'ERR_SCGI_SEND_TIMEOUT' }])
    t.match(testServer.log, [{ level: 20, reason: 'the client read nothing for 50 ms' }])
  }
})

test('SCGI: a client that disconnects ends the handler that writes to it', async (t) => {
  // Either a failed write or the socket reports it, whichever comes first.
  for (const kind of ['tcp', 'unix'] as const) {
    const { produce, failures } = recordFailures(async (_env, _body, out) => {
      async function* endless() {
        for (;;) yield Buffer.alloc(10_000)
      }
      await pipeline(endless, out)
    })
    const testServer = await ScgiTestServer.start(t, scgi(produce), kind)
    const client = testServer.client()
    client.socket.write(request())
    await once(client.socket, 'data')
    client.socket.destroy()
    await withTimeout(Promise.all(testServer.complete), 'the connection to be complete')
    t.equal(failures.length, 1, kind)
    t.match(testServer.log, [{ level: 20, reason: /^the connection closed before the response/ }])
  }
})

/**
 * Sends the first `initialBytes` of a request, then one byte at a time until it times out. Returns
 * the log.
 */
async function trickle(t: Test, limits: object, bytes: Buffer, initialBytes: number) {
  const testServer = await ScgiTestServer.start(t, scgi(hashingHandler, limits))
  const client = testServer.client()
  let sentBytes = initialBytes
  client.socket.write(bytes.subarray(0, sentBytes))
  const timer = setInterval(() => client.socket.write(bytes.subarray(sentBytes, ++sentBytes)), 2)
  await client.waitForText('Timeout\n')
  clearInterval(timer)
  client.socket.end()
  t.equal((await client.answer).text, errorResponse('408 Request Timeout'))
  return testServer.log
}

test('SCGI: a header or body that trickles in too slowly gets a 408', async (t) => {
  const longText = 'x'.repeat(9_000)
  t.match(await trickle(t, { headersTimeout: 100 }, request('', { X: longText }), 1), [
    { level: 20, reason: 'the header did not arrive within 100 ms' },
  ])
  t.match(await trickle(t, { requestTimeout: 100 }, request(longText), 40), [
    { level: 20, reason: /^timed out after receiving \d+ of 9000/ },
  ])
})

test("SCGI: a handler that reads late or never does not use up the client's timeout", async (t) => {
  const testServer = await ScgiTestServer.start(
    t,
    scgi(
      async (env, body, out, kid) => {
        if (env.READS !== undefined) await once(body, 'readable')
        await letTimePass(600)
        if (env.READS === undefined) out.end(`${okHeader}unread`)
        else await hashingHandler(env, body, out, kid)
      },
      { requestTimeout: 400 },
    ),
    'tcp',
  )
  const content = Buffer.alloc(1_000_000)
  const [unread, read] = await Promise.all([
    testServer.ask(request(content)),
    testServer.ask(request(content, { READS: 'late', REQUEST_URI: '/' })),
  ])
  t.equal(unread?.text, `${okHeader}unread`)
  t.equal(read?.text, `${okHeader}/ 1000000 ${hashOf(content)}`)
})

test('SCGI: maxHeaderBytes and maxHeaders are enforced', async (t) => {
  const testServer = await ScgiTestServer.start(
    t,
    scgi(hashingHandler, { maxHeaderBytes: 30, maxHeaders: 2 }),
  )
  t.match(await testServer.ask(request()), { text: /^Status: 200/ })
  t.strictSame(await testServer.ask(request('', { A: '' })), badRequestAnswer)
  t.strictSame(await testServer.ask(request('', { LONG: 'x'.repeat(10) })), badRequestAnswer)
  t.match(testServer.log, [
    { reason: 'there are more than 2 headers' },
    { reason: 'the header is longer than 30 bytes' },
  ])
})

test('SCGI: an invalid option gets an error that names it', async (t) => {
  const durationError = 'must be a number of milliseconds from 1 to 2073600000, or 0 for off'
  for (const [options, message] of [
    [{ maxHeaderBytes: 0 }, 'maxHeaderBytes must be a whole number from 1 to 16777216, not 0'],
    [{ maxHeaders: 1.5 }, 'maxHeaders must be a whole number from 2 to 1000000, not 1.5'],
    [{ sendTimeout: -1 }, `sendTimeout ${durationError}, not -1`],
    [{ requestTimeout: '1s' }, `requestTimeout ${durationError}, not 1s`],
    [{ headersTimeout: Number.NaN }, `headersTimeout ${durationError}, not NaN`],
    [{ bodyTimeout: 1 }, 'scgi has no option bodyTimeout'],
  ] as const) {
    t.throws(() => scgi(listParameters, options as object), { name: 'UsageError', message })
  }
  t.doesNotThrow(() => scgi(listParameters, { maxHeaders: undefined }))
})
