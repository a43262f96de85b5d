/** Answers over HTTP/2 that never end: the program hears that its kid must leave, and tells their clients. */

import { once } from 'node:events'
import { connect } from 'node:http2'
import { text } from 'node:stream/consumers'
import { within } from '../harness/processes.js'
import { fixture, withServer } from '../harness/served.js'

const app = fixture('listening/endless.js')

for (const [what, path] of [
  ['the health of a server of gRPC', '/grpc.health.v1.Health/Watch'],
  ['a subscription on which nothing has passed for some time', '/news'],
]) {
  withServer(
    `clients that watch ${what} hear that it ends`,
    { app, kids: 1, stopTimeout: 3_600_000 },
    async (t, served) => {
      const session = connect(`http://${served.server.status().listeners[0]?.address}`)
      const stream = session.request({ ':path': path })
      await within(once(stream, 'response'), 'the answer to begin')
      const all = text(stream)
      const stopped = served.server.stop()
      t.equal(await within(all, 'the news'), 'SERVING NOT_SERVING')
      session.close()
      await within(stopped, 'the server to stop')
    },
  )
}
