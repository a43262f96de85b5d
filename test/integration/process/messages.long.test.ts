/**
 * Messages between the embedding program and real kids: both directions, broadcasts, the store, and
 * misbehaving kids.
 */

import type { KidMessage } from 'preforkd'
import { waitUntil } from '../../support/harness/processes.js'
import {
  foreignKidOptions,
  handlerOptions,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

const baseOptions = { ...handlerOptions('talks'), kids: 2, messages: 'on' } as const

/** Collects the messages that the server receives from now on. */
function collectMessages({ server }: TestServer): KidMessage[] {
  const received: KidMessage[] = []
  server.on('message', (message) => void received.push(message))
  return received
}

/** Makes some kid call a method of `kid`, and returns the result. */
async function callInKid(served: TestServer, method: string, ...args: unknown[]): Promise<string> {
  const client = served.client()
  client.send(JSON.stringify([method, ...args]))
  await client.waitFor(/\n$/)
  await client.end()
  return (await client.outcome).text.trim()
}

withServer('messages: send and ask work in both directions', baseOptions, async (t, served) => {
  const { server } = served
  const received = collectMessages(served)
  t.equal(await callInKid(served, 'send', 'greeting', { a: [1] }), 'true')
  await waitUntil(() => received.length === 1, 'a message')
  t.match(received, [{ type: 'greeting', data: { a: [1] } }])
  const kid = received[0]?.kid ?? 0
  t.equal(server.send(kid, 'note', 'x'), true)
  t.strictSame(await server.ask(kid, 'heard'), ['x'])
  t.equal(await server.ask(kid, 'type', Buffer.of(1)), 'bytes')
  await t.rejects(server.ask(kid, 'fail'), { code: 'REFUSED', message: 'not today' })
  await t.rejects(server.ask(77, 'heard'), { code: 'CLOSED', message: 'there is no kid 77' })
  t.equal(server.send(77, 'note'), false)

  server.answer('config', ({ kid, data }) => ({ kid, of: data }))
  t.match(JSON.parse(await callInKid(served, 'ask', 'config', 'shop')), { of: 'shop' })
  t.equal(await callInKid(served, 'ask', 'other'), 'no handler is registered for "other"')
})

withServer(
  'messages: a broadcast reaches all kids, and askAll collects their replies',
  baseOptions,
  async (t, served) => {
    const { server } = served
    server.broadcast('note', 1)
    t.equal(await callInKid(served, 'broadcast', 'note', 2), 'true')
    await callInKid(served, 'broadcast', 'note', 3)
    // A kid's broadcast may still be in transit.
    let all = await server.askAll('heard')
    while ([...all.answers.values()].some(({ length }) => length < 3))
      all = await server.askAll('heard')
    t.strictSame([...all.answers].sort(), [
      [1, [1, 2, 3]],
      [2, [1, 2, 3]],
    ])
    t.strictSame(all.missing, [])
    const blocked = server.ask(1, 'block', 1_000)
    const partialReplies = await server.askAll('type', 'x', { timeout: 700 })
    t.strictSame(partialReplies, { answers: new Map([[2, 'string']]), missing: [1] })
    await blocked
  },
)

withServer(
  'messages: those that a kid sends while exiting are delivered',
  baseOptions,
  async (t, served) => {
    const received = collectMessages(served)
    await served.server.reload()
    await waitUntil(() => received.length === 2, 'both messages')
    t.match(received, [{ type: 'last' }, { data: 'words' }])
  },
)

withServer(
  'kid.store: is shared by all kids and the embedding program',
  baseOptions,
  async (t, served) => {
    const { store } = served.server
    const sums = await Promise.all(
      Array.from({ length: 10 }, () =>
        callInKid(served, 'store', 'increment', 'n', 1, { expires: 60_000 }),
      ),
    )
    t.strictSame(
      sums.map(Number).sort((a, b) => a - b),
      [1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
    )
    t.equal(store.get('n'), 10)
    t.equal(await callInKid(served, 'store', 'set', 'flags', { dark: true }), 'null')
    t.strictSame(store.get('flags'), { dark: true })
    t.equal(await callInKid(served, 'store', 'compareAndSet', 'flags', { dark: false }, 1), 'false')
    t.equal(
      await callInKid(served, 'store', 'compareAndSet', 'none', undefined, 1),
      'false',
      'null is a value',
    )
    t.equal(await callInKid(served, 'store', 'get', 'flags'), '{"dark":true}')
    t.equal(await callInKid(served, 'store', 'delete', 'flags'), 'true')
    t.equal(await callInKid(served, 'store', 'get', 'flags'), 'null')
    t.match(
      await callInKid(served, 'store', 'set', 'x'.repeat(2_000), 1),
      /at most 1024 characters/,
    )
  },
)

withServer(
  'messages: without the option, each call names it in its error',
  { ...handlerOptions('says-its-pid'), kids: 1 },
  async (t, { server }) => {
    t.throws(
      () => server.broadcast('note'),
      /messages are disabled: start the server with messages on/,
    )
    await t.rejects(server.askAll('note'), /start the server with messages on/)
  },
)

withServer(
  'messages: a kid that sends a malformed one is killed',
  {
    ...foreignKidOptions('garbles'),
    kids: 2,
    messages: 'on',
    logs: [/^killed kid 1: bad message: /],
  },
  async (t, served) => {
    const { detail } = await served.event('kill')
    t.match(detail, /^the other side sent a message of 1751477356 bytes, but the limit is 1048576/)
    await served.event('idle', ({ kid }) => kid === 3)
    t.match(await served.exchange(), { result: 'ok' })
  },
)

withServer(
  'messages: the queue to a kid that does not read is bounded, and losses are logged',
  {
    ...foreignKidOptions('behaves'),
    kids: 1,
    messages: 'on',
    logs: [/^\d+ messages to kids were lost: they are not being read, or are too long$/],
  },
  async (t, served) => {
    const { server } = served
    const data = Buffer.alloc(1_000_000)
    let acceptedCount = 0
    for (let i = 0; i < 20; i++) if (server.send(1, 'x', data)) acceptedCount++
    t.ok(acceptedCount < 2)
    await served.logged(/were lost/)
    t.match(await served.exchange(), { result: 'ok' })
  },
)

withServer(
  'messages: those sent before a SIGKILL arrive, even with a slow listener',
  { ...baseOptions, kids: 1, logs: [/^kid 1 ended by SIGKILL/] },
  async (_, served) => {
    const received = collectMessages(served)
    served.server.on('message', () => {
      for (const until = performance.now() + 0.5; performance.now() < until; );
    })
    // As many as fit in the pipe buffer.
    const flood = served.server.ask(1, 'flood', { count: 900, bytes: 10 })
    flood.catch(() => {})
    await served.logged(/^the flood has left$/)
    process.kill(served.pid(1) as number, 'SIGKILL')
    await waitUntil(() => received.length === 900, 'all messages')
  },
)

for (const [when, leaves] of [
  ['', false],
  [', even if the kid exits at once', true],
] as const) {
  withServer(
    `messages: a kid's send queue is bounded, and losses are logged${when}`,
    {
      ...baseOptions,
      kids: 1,
      logs: [
        /^\d+ messages from kids were lost: the kids sent faster than the parent could receive, /,
      ],
    },
    async (t, served) => {
      const received = collectMessages(served)
      const flood = served.server.ask(1, 'flood', { count: 40, bytes: 1_000_000 })
      if (leaves) await Promise.all([flood, served.server.reload()])
      const { lost } = (await served.logged(/were lost/)) as unknown as { lost: number }
      const floodCount = () => received.filter(({ type }) => type === 'flood').length
      await waitUntil(
        () => floodCount() + lost === 40,
        'every message to arrive or be counted as lost',
      )
      t.ok(lost > 10)
      await flood
    },
  )
}
