/**
 * HTTP/2 responses that never end: a draining kid signals the program, which notifies their
 * clients.
 */

import { once } from 'node:events'
import { connect } from 'node:http2'
import { text } from 'node:stream/consumers'
import { withTimeout } from '../../support/harness/processes.js'
import { fixture, withServer } from '../../support/harness/test-server.js'

const app = fixture('listening/endless.js')

for (const [what, path] of [
  ['the gRPC health stream', '/grpc.health.v1.Health/Watch'],
  ['a subscription without recent traffic', '/news'],
]) {
  withServer(
    `stop: clients of ${what} are notified of the shutdown`,
    { app, kids: 1, stopTimeout: 3_600_000 },
    async (t, served) => {
      const session = connect(`http://${served.server.status().listeners[0]?.address}`)
      const stream = session.request({ ':path': path })
      await withTimeout(once(stream, 'response'), 'the response to start')
      const fullBody = text(stream)
      const stopped = served.server.stop()
      t.equal(await withTimeout(fullBody, 'the shutdown notice'), 'SERVING NOT_SERVING')
      session.close()
      await withTimeout(stopped, 'the server to stop')
    },
  )
}
