/** What a graceful stop does for the clients that are already waiting, with real kids. */

import { existsSync } from 'node:fs'
import { fetchBody } from '../../support/clients/http.js'
import { waitUntil } from '../../support/harness/processes.js'
import {
  fixture,
  socketPath,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

const request = (durationMs: number) =>
  `GET /${durationMs} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`
const streams = fixture('handlers/streams.js')
const oneSlot = { kids: 1, slots: 1, stopTimeout: '5m' } as const

/** Fills the only slot, and lets `count` more clients connect. */
async function fillBacklog(served: TestServer, count: number) {
  const first = served.client()
  first.send(request(600_000))
  await first.waitFor(/begun/)
  const waiting = Array.from({ length: count }, () => served.client())
  for (const client of waiting) client.send(request(0))
  await Promise.all(waiting.map(({ connected }) => connected))
  return waiting
}

for (const [what, serves] of Object.entries({
  'a handler': { handler: streams, protocol: 'http' as const },
  'an app': { app: streams },
})) {
  withServer(
    `stop: the waiting clients of ${what} are served by kids that die and recycle, at a Unix socket without a file`,
    (t) => ({
      ...serves,
      ...oneSlot,
      listen: `unix:${socketPath(t)}`,
      maxConnections: 2,
      mayLog: [/^kid 1 (died|ended)/],
    }),
    async (t, served) => {
      const path = served.server.url.replace(/^.*unix:/, '')
      t.ok(existsSync(path))
      const waiting = await fillBacklog(served, 3)
      const stopped = served.server.stop()
      await waitUntil(() => !existsSync(path), 'the socket file to be removed')
      process.kill(served.pid(1), 'SIGKILL')
      for (const { outcome } of waiting) t.match((await outcome).text, /ended/)
      await stopped
    },
  )
}

for (const kind of ['TCP', 'Unix']) {
  withServer(
    `stop: the log counts the waiting clients that are reset, for ${kind}`,
    (t) => ({
      app: streams,
      ...oneSlot,
      listen: kind === 'TCP' ? '127.0.0.1:0' : `unix:${socketPath(t)}`,
      autoRestart: 'off',
      logs: [/^the stop resets 3 waiting connections at \S+ that no kid has accepted$/],
      mayLog: [/^kid 1 (died|ended)/],
    }),
    async (t, served) => {
      await fillBacklog(served, 3)
      const stopped = served.server.stop()
      await served.logged(/^stops gracefully/)
      process.kill(served.pid(1), 'SIGKILL')
      await stopped
      t.equal(served.counters.spawns, 1)
    },
  )
}

withServer(
  'stop: the log names each request that it waits for once',
  { app: streams, kids: 1, stopTimeout: '5m', unfinished: true },
  async (t, served) => {
    for (const path of ['/600001', '/600002']) {
      await new Promise((onHeaders) => fetchBody(served, { path, onHeaders }).catch(() => {}))
    }
    void served.server.stop()
    const { msg } = await served.logged(/^waits for 1 kid/)
    t.match(msg, /connections: kid 1, \d+ s: GET \/600001, GET \/600002$/)
  },
)
