/** What a graceful stop does for the clients that are already waiting, with real kids. */

import { once } from 'node:events'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { fetchBody } from '../../support/clients/http.js'
import {
  fixture,
  socketPath,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

const request = (durationMs: number) =>
  `GET /${durationMs} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n`
const streams = fixture('listening/streams.js')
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
  'a handler': { handler: fixture('handlers/streams.js'), protocol: 'http' as const },
  'an app': { app: streams },
})) {
  withServer(
    `stop: the waiting clients of ${what} are served by kids that die and recycle, at a Unix socket that takes no new client`,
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
      await t.rejects(once(connect(path), 'connect'), { code: /ENOENT|ECONNREFUSED/ })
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

for (const when of ['before', 'during']) {
  withServer(
    `stop: a kid that is spawned ${when} it can chmod its socket file, which takes no new client`,
    (t) => {
      const path = socketPath(t)
      return {
        app: fixture('listening/chmods-socket.cjs'),
        ...oneSlot,
        listen: `unix:${path}`,
        env: { SOCKET: path },
        mayLog: [/^kid 1 (died|ended)/, /^overload/],
      }
    },
    async (t, served) => {
      const path = served.server.url.replace(/^.*unix:/, '')
      writeFileSync(`${path}.hold`, '')
      const send = 'POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n'
      await served.client({ send }).waitFor(/100 Continue/)
      const waiting = served.client({ send: request(0) })
      await waiting.connected
      if (when === 'during') void served.server.stop()
      process.kill(served.pid(1), 'SIGKILL')
      await served.event('spawn', ({ kid }) => kid === 2)
      const stopped = served.server.stop()
      await t.rejects(once(connect(path), 'connect'), { code: 'ECONNREFUSED' })
      rmSync(`${path}.hold`)
      t.match((await waiting.outcome).text, /ended/)
      await stopped
      t.notOk(existsSync(path))
    },
  )
}
