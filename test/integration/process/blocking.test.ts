/** Blocking handlers: their API, and how a kid survives misbehaving clients and handlers. */

import { portOf } from '../../support/clients/tcp.js'
import { handlerOptions, withServer } from '../../support/harness/test-server.js'

const blockingOptions = { ...handlerOptions('blocks-as-told'), blocking: 'on', kids: 1 } as const

withServer(
  'blocking: a handler reads lines, writes, reports addresses and resets',
  blockingOptions,
  async (t, served) => {
    const lines = await served.exchange({ send: 'lines\none\r\ntwo\nthree', halfClose: true })
    t.strictSame([lines.result, lines.text], ['ok', '[one][two][three]'])
    t.equal((await served.exchange({ send: 'program\n' })).text, 'from a program\n')
    const client = served.client({ send: 'addresses\n' })
    await client.connected
    const { localPort, localAddress } = client.socket
    const { text } = await client.outcome
    t.strictSame(JSON.parse(text), {
      remoteAddress: localAddress,
      remotePort: localPort,
      localAddress: '127.0.0.1',
      localPort: portOf(served),
    })
    t.equal((await served.exchange({ send: 'resets\n' })).result, 'reset')
    const outcomes = await Promise.all([1, 2, 3].map(() => served.exchange({ send: 'later\n' })))
    t.strictSame(
      outcomes.map(({ text }) => text),
      Array(3).fill('later, 1 at once'),
      'an async handler also serves one connection at a time',
    )
    await served.until(() => served.counters.done === 7)
    t.equal(served.counters.deaths, 0)
  },
)

withServer(
  'blocking: with several slots, a kid accepts a batch and serves it sequentially',
  { ...blockingOptions, slots: 8, connectionTimeout: '1m', standingOrders: 'off' },
  async (t, served) => {
    const first = served.client({ send: 'lines\n' })
    await served.until(() => served.counters.accepted === 1)
    const otherClients = Array.from({ length: 20 }, () => served.client({ send: 'later\n' }))
    for (const { connected } of otherClients) await connected
    t.equal(served.counters.orders, 1, 'a busy kid gets no order')
    first.socket.end()
    for (const { outcome } of otherClients) t.equal((await outcome).text, 'later, 1 at once')
    await served.until(() => served.counters.done === 21)
    t.ok(served.counters.orders <= 5, `${served.counters.orders} orders for 21 connections`)
  },
)

withServer(
  'blocking: connectionTimeout kills the kid, and counts separately for each connection of a batch',
  {
    ...blockingOptions,
    slots: 8,
    connectionTimeout: 2_000,
    logs: [/^killed kid 1: connection timeout/, /^kid 1 died: 1 connection lost, at: hangs$/],
  },
  async (t, served) => {
    const first = served.client({ send: 'lines\n' })
    await served.until(() => served.counters.accepted === 1)
    const clients = [...Array(6).fill('pauses'), 'hangs'].map((command) =>
      served.client({ send: `${command}\n` }),
    )
    for (const { connected } of clients) await connected
    first.socket.end()
    const responses = await Promise.all(clients.map(async ({ outcome }) => (await outcome).text))
    t.strictSame(
      responses,
      [...Array(6).fill('paused'), ''],
      '2.4 s of pauses in total, each within the timeout',
    )
    await served.until(() => served.counters.deaths === 1)
  },
)

withServer(
  'blocking: the handler sees the PROXY addresses, and never a connection without a header',
  { ...blockingOptions, proxyProtocol: 'required', trustedProxies: '127.0.0.1' },
  async (t, served) => {
    const header = 'PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n'
    const { text } = await served.exchange({ send: `${header}addresses\n` })
    t.strictSame(JSON.parse(text), {
      remoteAddress: '192.0.2.1',
      remotePort: 1234,
      localAddress: '192.0.2.2',
      localPort: 80,
    })
    const inPieces = served.client({ send: header.slice(0, 20) })
    await served.until(() => served.counters.accepted === 2)
    inPieces.send(`${header.slice(20)}lines\none\n`)
    await inPieces.waitFor(/one/)
    t.equal((await inPieces.end()).text, '[one]')
    t.equal((await served.exchange({ send: 'lines\none\n' })).text, '', 'without a header')
    t.equal((await served.exchange({ send: header.slice(0, 20), halfClose: true })).text, '')
    await served.logged(/it did not send a valid PROXY header/)
    await served.logged(/it closed before sending a complete PROXY header/)
    t.equal(served.counters.deaths, 0)
  },
)

withServer(
  'blocking: an untrusted proxy gets no response',
  { ...blockingOptions, proxyProtocol: 'required', trustedProxies: '192.0.2.1' },
  async (t, served) => {
    const header = 'PROXY TCP4 192.0.2.1 192.0.2.2 1234 80\r\n'
    t.equal((await served.exchange({ send: `${header}addresses\n` })).text, '')
    await served.logged(/127\.0\.0\.1 is not in trustedProxies/)
  },
)

withServer(
  'blocking: a handler that waits for its client sees kid.signal, and its read continues',
  blockingOptions,
  async (t, served) => {
    for (const [generation, drain] of [
      () => served.server.reload(),
      () => served.server.stop(),
    ].entries()) {
      const client = served.client({ send: 'obeys\n' })
      await client.waitFor(/begins/)
      const drained = drain()
      await client.waitFor(/signal/)
      client.send('last\n')
      t.equal((await client.outcome).text, '[begins][signal][last]', `generation ${generation + 1}`)
      await drained
    }
    t.equal(served.counters.lost, 0)
  },
)
