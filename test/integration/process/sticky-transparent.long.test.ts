/** A relayed request and its response are the same as under plain `node`, for any input. */

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2'
import { connect, type Socket } from 'node:net'
import type { Test } from 'tap'
import { portOf } from '../../support/clients/tcp.js'
import { freePort } from '../../support/harness/addresses.js'
import fc from '../../support/harness/fast-check.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import { TestProcess } from '../../support/harness/test-process.js'
import { fixture, withServer } from '../../support/harness/test-server.js'
import { repeatUntil, sessionProgram } from './sessions.js'

const app = fixture('listening/scripted.js')
const numRuns = Number(process.env.RUNS ?? 50)

const text = (characters: string) =>
  fc.string({ unit: fc.constantFrom(...characters), maxLength: 12 })
const value = text('aZ0 ,;="\t\x80\xa9\xc3\xe9\xff').map((each) => `a${each}z`)
const fields = (...names: string[]) =>
  fc.array(fc.tuple(fc.constantFrom(...names), value), { maxLength: 5 })
const uniqueFields = (...names: string[]) => fields(...names).map((all) => [...new Map(all)])
const sizes = fc.array(fc.constantFrom(1, 7, 1_000, 70_000), { maxLength: 3 })
const bodyOf = (size: number) => '0\r\n\r\n\x06\xff'.repeat(size).slice(0, size)
const fillers = (count: number) => Array.from({ length: count }, (_, i) => [`f${i}`, '1'])
const encodePlan = (plan: object) => Buffer.from(JSON.stringify(plan)).toString('base64')

/** A server, a session in it, and the pid that owns the session. */
interface Site {
  readonly port: number
  readonly id: string
  readonly owner: string
}

/** A test with the app under plain `node`, and in two kids. */
function withBoth(
  title: string,
  appArgs: readonly string[],
  body: (t: Test, plainPort: number, poolPort: number) => Promise<void>,
): void {
  withServer(title, { ...sessionProgram, app, appArgs }, async (t, served) => {
    const port = await freePort()
    const run = new TestProcess([process.execPath, app, ...appArgs], { env: { PORT: `${port}` } })
    try {
      await run.waitUntilListening(port)
      await body(t, port, portOf(served))
    } finally {
      await run.signalAndWait('SIGTERM')
    }
  })
}

/** Shows only the first difference, because a diff of long bodies takes minutes. */
function assertSame(actual: string, expected: string): void {
  if (actual === expected) return
  let at = 0
  while (actual[at] === expected[at]) at++
  const excerpt = (all: string) => all.slice(Math.max(0, at - 200), at + 200)
  assert.equal(excerpt(actual), excerpt(expected))
}

const http1Exchange = fc.record({
  method: fc.constantFrom('GET', 'HEAD', 'POST', 'DELETE'),
  path: text('a/?%=&'),
  headers: fields('A', 'a', 'Cookie', 'User-Agent', '7'),
  // Node.js limits a request to 1,000 headers, and its releases do that in different ways.
  fillerCount: fc.constantFrom(0, 0, 0, 40, 990, 1_005, 1_100),
  framing: fc.constantFrom('none', 'length', 'chunked'),
  sizes,
  trailers: fields('T', 'u'),
  plan: fc.record({
    status: fc.constantFrom(200, 200, 204, 304, 404, 599),
    reason: fc.option(value, { nil: undefined }),
    headers: fc
      .tuple(
        fields('B', 'b', '7', 'Set-Cookie', 'Content-Disposition', 'Date'),
        fc.constantFrom([], [], [['connection', 'keep-alive']], [['Keep-Alive', 'max=9']]),
      )
      .map(([others, hopByHop]) => [...hopByHop, ...others]),
    fillerCount: fc.constantFrom(0, 0, 3_000),
    framing: fc.constantFrom('length', 'chunked'),
    sizes,
    trailers: fields('T', 'u'),
  }),
})
type Http1Exchange = typeof http1Exchange extends fc.Arbitrary<infer Value> ? Value : never

/** How the last exchange of a connection ends it. */
const endings = ['client', 'HTTP/1.0', 'app', 'eof'] as const
type Ending = (typeof endings)[number]

function formatRequest(exchange: Http1Exchange, id: string, ending: Ending | undefined): string {
  const lines = (all: readonly string[][]) => all.map((pair) => `${pair.join(': ')}\r\n`).join('')
  const { method, path, headers, fillerCount, framing, trailers } = exchange
  const plan = { ...exchange.plan }
  if (ending !== undefined) plan.headers = plan.headers.filter(([name]) => name !== 'connection')
  if (ending === 'app') plan.headers = [['Connection', 'close'], ...plan.headers]
  const isEof = ending === 'eof'
  const parts = framing === 'none' ? [] : exchange.sizes.map(bodyOf)
  const head = lines([
    ['Host', 'a'],
    ['Mcp-Session-Id', id],
    ['X-Plan', encodePlan(isEof ? { ...plan, status: 200, framing: 'eof' } : plan)],
    ...(ending === 'client' ? [['Connection', 'close']] : []),
    ...headers,
    ...fillers(fillerCount),
    ...(framing === 'length' ? [['Content-Length', `${parts.join('').length}`]] : []),
    ...(framing === 'chunked' ? [['Transfer-Encoding', 'chunked']] : []),
  ])
  const chunks = parts.map((part) => `${part.length.toString(16)}\r\n${part}\r\n`).join('')
  const body = framing === 'chunked' ? `${chunks}0\r\n${lines(trailers)}\r\n` : parts.join('')
  const version = ending === 'HTTP/1.0' ? ending : 'HTTP/1.1'
  return `${isEof ? 'POST' : method} /${path} ${version}\r\n${head}\r\n${body}`
}

/** Sends a request for /pid or /session, whose response ends with the pid. */
async function askPid(socket: Socket, line: string): Promise<string> {
  socket.write(`${line} HTTP/1.1\r\nHost: a\r\n\r\n`)
  return String((await once(socket, 'data'))[0])
}

async function openHttp1Site(port: number): Promise<Site> {
  const socket = connect(port, '127.0.0.1')
  const response = await askPid(socket, 'POST /session')
  socket.destroy()
  const [, id = '', owner = ''] = /Mcp-Session-Id: (\S+).*(pid \d+\.)/s.exec(response) ?? []
  return { port, id, owner }
}

/** Returns all bytes of the responses. With `isRelayed`, connects to a kid that is not the owner. */
async function exchangeHttp1({ port, owner }: Site, requests: string, isRelayed: boolean) {
  let socket!: Socket
  await waitUntil(async () => {
    socket?.destroy()
    socket = connect(port, '127.0.0.1').on('error', () => {})
    return !(await askPid(socket, 'GET /pid')).endsWith(owner) || !isRelayed
  }, 'a connection to another kid')
  let received = ''
  socket.on('data', (chunk) => {
    received += chunk.toString('latin1')
  })
  socket.write(requests, 'latin1')
  await withTimeout(
    new Promise((resolve) => socket.on('close', resolve)),
    'the last response',
  ).finally(() => socket.destroy())
  // A local client may be a proxy, and gets a longer timeout than from Node.js.
  return received.replace(/(Keep-Alive: timeout=)\d+/g, '$1')
}

/** Node.js 22 and later reject such a request, and may reset the connection while doing so. */
const rejectsManyHeaders = Number.parseInt(process.versions.node, 10) > 20

withBoth('sticky sessions: HTTP/1 is relayed byte for byte', [], async (t, plainPort, poolPort) => {
  const plain = await openHttp1Site(plainPort)
  const pool = await openHttp1Site(poolPort)
  const accepted = http1Exchange.filter((each) => !rejectsManyHeaders || each.fillerCount < 1_000)
  const pipelines = fc.array(accepted, { minLength: 1, maxLength: 3 })
  let answerCount = 0
  await fc.assert(
    fc.asyncProperty(pipelines, fc.constantFrom(...endings), async (exchanges, ending) => {
      const format = ({ id }: Site) =>
        exchanges
          .map((each, i) =>
            formatRequest(each, id, i === exchanges.length - 1 ? ending : undefined),
          )
          .join('')
      const expected = await exchangeHttp1(plain, format(plain), false)
      const relayed = await repeatUntil(
        () => exchangeHttp1(pool, format(pool), true),
        (received) => received === expected,
      )
      assertSame(relayed, expected)
      answerCount += expected.split('X-Seen: ').length - 1
    }),
    { numRuns, endOnFailure: true },
  )
  t.ok(answerCount > numRuns, 'the app has answered the requests')
})

const http2Exchange = fc.record({
  headers: uniqueFields('a', 'b', 'cookie', 'user-agent'),
  fillerCount: fc.constantFrom(0, 0, 300),
  sizes,
  trailers: uniqueFields('t', 'u'),
  plan: fc.record({
    status: fc.constantFrom(200, 404, 599),
    headers: uniqueFields('b', 'a', 'set-cookie', 'content-disposition'),
    fillerCount: fc.constantFrom(0, 0, 300),
    framing: fc.constantFrom('length', 'chunked'),
    sizes,
    trailers: uniqueFields('t', 'u'),
  }),
})

/** Returns the headers in their order, the body, the trailers and the reset code. */
async function askHttp2(
  session: ClientHttp2Session,
  headers: readonly string[][],
  parts: readonly string[] = [],
  trailers: readonly string[][] = [],
) {
  const result = {
    headers: [] as [string, unknown][],
    body: '',
    trailers: [] as unknown[],
    code: 0,
  }
  const allHeaders = { ':method': 'POST', ...Object.fromEntries(headers) }
  const stream = session.request(allHeaders, { waitForTrailers: true }).on('error', () => {})
  stream.on('wantTrailers', () => stream.sendTrailers(Object.fromEntries(trailers)))
  stream.on('response', (received) => result.headers.push(...Object.entries(received)))
  stream.on('trailers', (received) => result.trailers.push(...Object.entries(received)))
  stream.on('data', (chunk: Buffer) => {
    result.body += chunk.toString('latin1')
  })
  for (const part of parts) stream.write(part, 'latin1')
  await withTimeout(new Promise((resolve) => stream.end().on('close', resolve)), 'the response')
  return { ...result, code: stream.rstCode }
}

withBoth(
  'sticky sessions: HTTP/2 is relayed with its headers, bodies and trailers',
  ['http2'],
  async (_, plainPort, poolPort) => {
    const sessions: ClientHttp2Session[] = []
    const open = (port: number) => {
      sessions.push(connectHttp2(`http://127.0.0.1:${port}`, { maxHeaderListPairs: 2_000 }))
      return sessions.at(-1) as ClientHttp2Session
    }
    const createSession = async (session: ClientHttp2Session) => {
      const { headers, body } = await askHttp2(session, [[':path', '/session']])
      return { session, id: `${new Map(headers).get('mcp-session-id')}`, owner: body }
    }
    try {
      const plain = await createSession(open(plainPort))
      const pool = await createSession(open(poolPort))
      await waitUntil(async () => {
        pool.session = open(poolPort)
        return (await askHttp2(pool.session, [[':path', '/pid']])).body !== pool.owner
      }, 'a connection to another kid')
      await fc.assert(
        fc.asyncProperty(http2Exchange, async ({ headers, fillerCount, sizes, trailers, plan }) => {
          const ask = ({ session, id }: typeof plain) => {
            const ours = Object.entries({ 'mcp-session-id': id, 'x-plan': encodePlan(plan) })
            const all = [...ours, ...headers, ...fillers(fillerCount)]
            return askHttp2(session, all, sizes.map(bodyOf), trailers)
          }
          const expected = await ask(plain)
          assert.ok(new Map(expected.headers).has('x-seen'))
          assertSame(JSON.stringify(await ask(pool)), JSON.stringify(expected))
        }),
        { numRuns, endOnFailure: true },
      )
    } finally {
      for (const session of sessions) session.destroy()
    }
  },
)
