/** A broken kid does not attract the clients, in each way to serve that can report a failure. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { PreforkerOptions } from 'preforkd'
import { request } from '../../support/clients/scgi-requests.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { type TestServer, withServer } from '../../support/harness/test-server.js'

const httpRequest = (word: string): string => `GET /${word} HTTP/1.0\r\n\r\n`
const scgiRequest = (word: string): string => String(request('', { REQUEST_URI: `/${word}` }))
const tcpRequest = (word: string): string => `/${word}`

/** After `/break`, a kid fails at once. The others respond and, unless they block, stay busy. */
const prelude = `
  import cluster from 'node:cluster'
  import { once } from 'node:events'
  import { createServer } from 'node:http'
  let isBroken = false
  const fails = (path) => (isBroken ||= String(path) === '/break')
  const check = (path) => { if (fails(path)) throw new Error('broken') }
  const listener = (status) => ({ url }, response) =>
    void (fails(url) ? response.writeHead(status).end() : response.write('healthy'))
`

function withCode(
  title: string,
  code: string,
  options: PreforkerOptions,
  body: Parameters<typeof withServer>[2],
): void {
  withServer(
    title,
    (t) => {
      const path = join(shortTempDirectory(t), 'main.mjs')
      writeFileSync(path, prelude + code)
      return {
        ...(code.startsWith('export') ? { handler: path } : { app: path }),
        // The scoreboard classifies the requests. Setting its option ties this test to that feature.
        slowAfter: 'off',
        // A late order would send a client to a second kid.
        lateAfter: '900ms',
        mayLog: [/failed/],
        unfinished: true,
        ...options,
      }
    },
    body,
  )
}

/** Breaks one kid, and counts how many of the next `count` clients reach it. */
async function countFailures(
  served: TestServer,
  format: (word: string) => string,
  count: number,
): Promise<number> {
  await served.exchange({ send: format('break') })
  let failures = 0
  for (let i = 0; i < count; i++) {
    await served.until(() => served.counters.done + served.counters.cut > failures)
    const text = await served.client({ send: format('hold') }).answered.catch(() => '')
    if (!text.includes('healthy')) failures++
  }
  return failures
}

const pool = { kids: 2, slots: 32 }
const ways: [string, string, PreforkerOptions, (word: string) => string][] = [
  ['an app', 'createServer(listener(500)).listen(0)', { kids: 2 }, httpRequest],
  [
    'an app that forks',
    `if (cluster.isPrimary) for (const _ of [1, 2]) cluster.fork()
    else createServer(listener(500)).listen(0)`,
    {},
    httpRequest,
  ],
  ['an HTTP handler', 'export default listener(502)', { ...pool, protocol: 'http' }, httpRequest],
  [
    'an SCGI handler',
    `export default async (env, body, output) => {
      check(env.REQUEST_URI)
      output.write('Status: 200\\r\\n\\r\\nhealthy')
      await once(output, 'close')
    }`,
    { ...pool, protocol: 'scgi' },
    scgiRequest,
  ],
  [
    'a TCP handler',
    `export default async (socket) => {
      check(await once(socket, 'data'))
      socket.write('healthy')
      await once(socket, 'close')
    }`,
    pool,
    tcpRequest,
  ],
  [
    'a blocking handler',
    `export default (connection) => {
      check(connection.read())
      connection.write('healthy')
    }`,
    { kids: 2, blocking: 'on' },
    tcpRequest,
  ],
]

for (const [way, code, options, format] of ways) {
  withCode(
    `${way}: a broken kid of two gets at most about half`,
    code,
    options,
    async (t, served) => {
      const failures = await countFailures(served, format, 20)
      t.ok(failures <= 13, `${failures} of 20 clients failed`)
    },
  )
}

withCode(
  'a kid that answers 503 is still chosen by its load',
  'export default listener(503)',
  { ...pool, protocol: 'http' },
  async (t, served) => {
    const refusals = await countFailures(served, httpRequest, 20)
    t.ok(refusals >= 18, `${refusals} of 20 clients reached it`)
  },
)
