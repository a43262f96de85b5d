/**
 * Each way in which a kid can delay a client's code. That code still starts in a poll phase, so no
 * input overtakes its immediates: see fixtures/order/probe.js.
 */

import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import type { Test } from 'tap'
import { Connection, type HttpResult } from '../../support/clients/http.js'
import { portOf } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { blockEventLoop, letTimePass, signal } from '../../support/harness/processes.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import {
  fixture,
  type ServerOptions,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

const handler = fixture('order/probing-handler.js')
const httpApp = fixture('order/probing-http.js')
const tcpApp = fixture('order/probing-tcp.js')

/** The answer of an app whose two probes have passed. */
const bothInOrder = 'in order, in order'

function probing(options: ServerOptions) {
  return (t: Test): ServerOptions => ({
    kids: 1,
    env: { ORDER_DIR: shortTempDirectory(t) },
    mayLog: [/overload|block|stopped|SIGKILL|lost/],
    ...options,
  })
}

function repeat<T>(count: number, create: () => T): T[] {
  return Array.from({ length: count }, create)
}

/** The different texts of some responses. */
async function textsOf(results: readonly Promise<{ text: string }>[]): Promise<string[]> {
  return [...new Set((await Promise.all(results)).map((result) => result.text))]
}

/** Opens keep-alive connections, one after the other, so that no standing order accepts them. */
async function openParked(t: Test, served: TestServer, count: number): Promise<Connection[]> {
  const connections = repeat(count, () => new Connection(served))
  for (const connection of connections) await connection.request('/')
  t.teardown(() => Promise.all(connections.map((connection) => connection.disconnect())))
  return connections
}

/** Sends a request, and waits until the kid has read it. */
async function sendQueued(served: TestServer, connection: Connection, name: string) {
  const result = connection.request({ path: `/?${name}`, headers: { Connection: 'close' } })
  await served.logged(new RegExp(`^arrived /\\?${name}$`))
  return { result }
}

/** Takes a slot until SIGUSR2. */
async function holdSlot(served: TestServer): Promise<void> {
  served.client({ send: 'GET /hold HTTP/1.1\r\nHost: a\r\n\r\n' })
  await served.logged(/^holds 1$/)
}

withServer(
  'order of events: a postponed order accepts in a poll phase',
  probing({ app: httpApp, standingOrders: 'off' }),
  async (t, served) => {
    // After a turn of one second, a kid that runs ten requests more than usual accepts no more.
    const [blocker] = (await openParked(t, served, 1)) as [Connection]
    await blocker.request('/block?200')
    const blocked = blocker.request({ path: '/block?1000', headers: { Connection: 'close' } })
    await served.logged(/^arrived \/block\?1000$/)
    const holders = repeat(40, () => served.client({ send: 'GET /hold HTTP/1.0\r\n\r\n' }))
    await Promise.all([blocked, served.logged(/^holds 40$/)])
    await signal(served.pid(1), 'SIGUSR2')
    const responses = await textsOf(holders.map(({ outcome }) => outcome))
    t.strictSame([...new Set(responses.map((each) => each.split('\r\n\r\n')[1]))], [bothInOrder])
  },
)

withServer(
  'order of events: a request whose slot is freed by a timer starts in a poll phase',
  probing({ app: httpApp, slots: 1, standingOrders: 'off' }),
  async (t, served) => {
    const [connection] = (await openParked(t, served, 1)) as [Connection]
    await holdSlot(served)
    const { result } = await sendQueued(served, connection, 'queued')
    await signal(served.pid(1), 'SIGUSR2')
    t.equal((await result).text, bothInOrder)
  },
)

withServer(
  'order of events: a request that gets the slot of an expired reservation starts in a poll phase',
  probing({ app: httpApp, slots: 1, standingOrders: 'off' }),
  async (t, served) => {
    const [first, second] = (await openParked(t, served, 2)) as [Connection, Connection]
    await holdSlot(served)
    await sendQueued(served, first, 'first')
    const { result } = await sendQueued(served, second, 'second')
    await served.client().connected
    // The parent runs in this process, so it sends no order for the backlog meanwhile.
    process.kill(served.pid(1), 'SIGUSR2')
    blockEventLoop(500)
    t.equal((await result).text, bothInOrder)
  },
)

withServer(
  'order of events: in newest-first mode, connections and requests start in a poll phase',
  probing({ app: httpApp, slots: 1, standingOrders: 'off' }),
  async (t, served) => {
    const [oldest, ...impatient] = (await openParked(t, served, 12)) as [Connection, Connection]
    await holdSlot(served)
    const results = [(await sendQueued(served, oldest, 'oldest')).result]
    for (const [index, each] of impatient.entries()) await sendQueued(served, each, `${index}`)
    // Clients have given up only if they have waited, and a queue must last to be an overload.
    for (const group of [impatient.slice(0, 1), impatient.slice(1)]) {
      await letTimePass(300)
      await Promise.all(group.map((connection) => connection.disconnect()))
    }
    await served.until(() => served.server.status().newestFirst, 'newest first')
    for (const name of ['newer', 'newest'])
      results.push((await sendQueued(served, new Connection(served), name)).result)
    await signal(served.pid(1), 'SIGUSR2')
    t.strictSame(await textsOf(results), [bothInOrder])
  },
)

for (const [when, freesSlot] of [
  ['when a close event frees a slot', true],
  ['without a slot after a second', false],
] as const) {
  withServer(
    `order of events: a parked TCP connection resumes in a poll phase ${when}`,
    probing({ app: tcpApp, slots: 1, standingOrders: 'off' }),
    async (t, served) => {
      const parked = served.client({ send: 'first\n' })
      await parked.waitFor(/\n/)
      await served.client({ send: 'hold\n' }).waitFor(/\n/)
      parked.send('second\n')
      await served.until(() => served.server.status().kids[0]?.waiting === 1)
      if (freesSlot) await signal(served.pid(1), 'SIGUSR2')
      await parked.waitFor(/\n.*\n/)
      t.equal((await parked.end()).text, `${bothInOrder}\n`.repeat(2))
    },
  )
}

withServer(
  'order of events: a connection that waits for a new listen() starts in a poll phase, unread',
  probing({ app: tcpApp }),
  async (t, served) => {
    await served.client({ send: 'relisten\n' }).answered
    const waiting = served.client({ send: 'hello\n' })
    await served.until(() => served.counters.accepted === 2)
    await signal(served.pid(1), 'SIGUSR2')
    t.equal(await waiting.answered, `${bothInOrder}\n`)
  },
)

withServer(
  "order of events: the connections of a blocking kid's batch start in a poll phase",
  probing({ handler, blocking: 'on', slots: 4 }),
  async (t, served) => {
    t.strictSame(await textsOf(repeat(12, () => served.exchange())), ['in order'])
  },
)

const proxyHeader = 'PROXY TCP4 192.0.2.1 192.0.2.2 1000 2000\r\n'

withServer(
  'order of events: after a PROXY header, early or late, the handler starts in a poll phase',
  probing({ handler, proxyProtocol: 'required' }),
  async (t, served) => {
    const late = served.client()
    await served.until(() => served.counters.accepted === 1)
    const early = repeat(8, () => served.exchange({ send: proxyHeader }))
    late.send(proxyHeader)
    t.strictSame(await textsOf([late.outcome, ...early]), ['in order'])
  },
)

withServerUnless(
  skipIfMissing('openssl'),
  'order of events: after a TLS handshake, the handler starts in a poll phase',
  (t) => {
    const { cert, key } = makeCertificate(shortTempDirectory(t))
    return probing({ handler, listen: '127.0.0.1:0?tls', tlsCert: cert, tlsKey: key })(t)
  },
  async (t, served) => {
    const options = { port: portOf(served), host: '127.0.0.1', rejectUnauthorized: false }
    const answers = await Promise.all(repeat(8, () => text(connectTls(options))))
    t.strictSame([...new Set(answers)], ['in order'])
  },
)

withServer(
  'order of events: a request that a relay gives back starts in a poll phase',
  probing({ app: httpApp, kids: 2, pick: 'fair', standingOrders: 'off' }),
  async (t, served) => {
    const [owner, other] = served.livePids as [number, number]
    /** A suspended kid gets no connection. */
    const connectWithout = async (pid: number, path: string) => {
      const connection = new Connection(served)
      t.teardown(() => connection.disconnect())
      await signal(pid, 'SIGSTOP')
      await connection.request({ method: 'POST', path })
      await signal(pid, 'SIGCONT')
      return connection
    }
    await connectWithout(other, '/session')
    const connection = await connectWithout(owner, '/')
    const headers = { 'Mcp-Session-Id': 'a-session-of-this-kid' }
    const describe = ({ text, headers }: HttpResult) => [Number(headers['x-pid']), text]
    t.strictSame(describe(await connection.request({ path: '/', headers })), [owner, bothInOrder])
    await signal(owner, 'SIGSTOP')
    const unread = connection.request({ path: '/?unread', headers })
    await served.logged(/^arrived \/\?unread$/)
    await signal(owner, 'SIGKILL')
    t.strictSame(describe(await unread), [other, bothInOrder])
    await connection.disconnect()
  },
)
