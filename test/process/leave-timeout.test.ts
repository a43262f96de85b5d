/** With leaveTimeout, streams that last longer than stopTimeout survive reloads. */

import { fetchBody } from '../clients/http.js'
import { withTimeout } from '../harness/processes.js'
import { fixture, withServer } from '../harness/test-server.js'

const timeouts = { kids: 1, stopTimeout: 500, leaveTimeout: '30s' } as const

for (const [what, serves] of Object.entries({
  'an HTTP app': { handler: fixture('handlers/streams.js'), protocol: 'http' as const },
  'a program that calls listen()': { app: fixture('handlers/streams.js'), listen: '127.0.0.1:0' },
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
