/** An HTTPS program on a Unix socket, whose clients have no addresses. */

import { ask, Connection } from '../clients/http.js'
import { placeOf } from '../clients/tcp.js'
import { fixture, socketPath, withServer } from '../harness/served.js'

withServer(
  'app: an idle HTTPS client on a Unix socket does not hold the slot',
  (t) => {
    const path = socketPath(t)
    const app = fixture('listening/secure-path.js')
    return { app, appArgs: [path], listen: [`unix:${path}`], kids: 1, slots: 1 }
  },
  async (t, served) => {
    const place = { ...placeOf(served), secure: true }
    const first = new Connection(place)
    t.match(await first.ask(), { status: 200 })
    t.match(await ask(place), { status: 200 }, 'a second client is served')
    // Proves that the slot was not freed by Node's keep-alive timeout instead.
    t.match(await first.ask(), { status: 200 }, 'the first connection is still open')
    await first.leave()
  },
)
