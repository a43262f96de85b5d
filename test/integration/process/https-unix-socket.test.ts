/** An HTTPS program on a Unix socket, whose clients have no addresses. */

import { Connection, sendRequest } from '../../support/clients/http.js'
import { resolveEndpoint } from '../../support/clients/tcp.js'
import { fixture, socketPath, withServer } from '../../support/harness/test-server.js'

withServer(
  'app: an idle HTTPS client on a Unix socket does not hold the slot',
  (t) => {
    const path = socketPath(t)
    const app = fixture('listening/secure-path.js')
    return { app, appArgs: [path], listen: [`unix:${path}`], kids: 1, slots: 1 }
  },
  async (t, served) => {
    const address = { ...resolveEndpoint(served), secure: true }
    const first = new Connection(address)
    t.match(await first.request(), { status: 200 })
    t.match(await sendRequest(address), { status: 200 }, 'a second client is served')
    // Proves that the slot was not freed by Node's keep-alive timeout instead.
    t.match(await first.request(), { status: 200 }, 'the first connection is still open')
    await first.disconnect()
  },
)
