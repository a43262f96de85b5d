/** A program of HTTPS at a Unix socket, whose clients have no addresses. */

import { ask, Connection } from '../clients/http.js'
import { placeOf } from '../clients/tcp.js'
import { fixture, socketPath, withServer } from '../harness/served.js'

withServer(
  'an idle client by a Unix socket need not end before the next has the slot',
  (t) => {
    const path = socketPath(t)
    const app = fixture('listening/secure-path.js')
    return { app, appArgs: [path], listen: [`unix:${path}`], kids: 1, slots: 1 }
  },
  async (t, served) => {
    const place = { ...placeOf(served), secure: true }
    const first = new Connection(place)
    t.match(await first.ask(), { status: 200 })
    t.match(await ask(place), { status: 200 }, 'another')
    // Node.js ends an idle connection after some seconds, which would free the slot too.
    t.match(await first.ask(), { status: 200 }, 'the first again')
    await first.leave()
  },
)
