/** With leaveTimeout, streams that last longer than stopTimeout survive reloads. */

import { fetchBody } from '../../support/clients/http.js'
import { withTimeout } from '../../support/harness/processes.js'
import { fixture, withServer } from '../../support/harness/test-server.js'

const timeouts = { kids: 1, stopTimeout: 500, leaveTimeout: '30s' } as const

for (const [what, serves] of Object.entries({
  'an HTTP app': { handler: fixture('handlers/streams.js'), protocol: 'http' as const },
  'a program that calls listen()': { app: fixture('listening/streams.js'), listen: '127.0.0.1:0' },
})) {
  withServer(
    `leaveTimeout: streams of ${what} survive three reloads`,
    { ...serves, ...timeouts },
    async (t, served) => {
      const streams: Promise<string>[] = []
      for (const durationMs of [4_000, 2_000, 2_000, 2_000]) {
        if (streams.length > 0) await served.server.reload()
        const started = new Promise((begun) => {
          streams.push(fetchBody(served, { path: `/${durationMs}`, onHeaders: begun }))
        })
        await withTimeout(started, 'a stream to begin')
      }
      t.same(await Promise.all(streams), Array(4).fill('begun ended'))
      t.equal(served.counters.lost, 0)
    },
  )
}

withServer(
  'leaveTimeout: a reload that raises it lets the requests of the old kids finish',
  { app: fixture('listening/streams.js'), kids: 1, leaveTimeout: 500 },
  async (t, served) => {
    let body: Promise<string> | undefined
    await new Promise((onHeaders) => {
      body = fetchBody(served, { path: '/4000', onHeaders })
    })
    await served.server.reload({ leaveTimeout: '5m' })
    t.equal(await body, 'begun ended')
  },
)

withServer(
  "leaveTimeout: a reload that lowers it still runs the old kids' SIGTERM listeners",
  {
    app: fixture('drain/app.js'),
    env: { ROW: 'event stream', LISTENER: '1' },
    kids: 1,
    leaveTimeout: '5m',
    // The stream is cut, and the app may exit before its kid has reported that.
    mayLog: [/the shutdown is out of time/, /exited during its drain: 1 connection lost/],
  },
  async (t, served) => {
    served.client().send('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
    await served.logged(/^holding/)
    await served.server.reload({ leaveTimeout: '6s' })
    await served.logged(/^saved/)
    await served.event('gone')
    t.strictSame(served.seen('kill'), [])
  },
)
