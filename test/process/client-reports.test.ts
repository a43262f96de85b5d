/** The clients that a real kid lists when the parent requests a report. */

import type { Preforker } from '../../src/parent/server/preforker.js'
import { get } from '../features/http/serving.js'
import { patience } from '../harness/processes.js'
import { withServer } from '../harness/served.js'
import { httpApp } from './usual.js'

withServer(
  'client report: lists the client in a slot, but not an idle connection',
  httpApp('repeats'),
  async (t, served) => {
    await served.client({ send: get('/') }).heard(/\[\]$/)
    const busy = served.client()
    busy.say('POST /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n')
    await served.logged(/^listens to the socket$/)
    await served.until(
      () => served.server.status().kids[0]?.held === 1,
      'the request to take a slot',
    )
    // The public types omit methods that only the admin interface calls.
    const told = await (served.server as unknown as Preforker).connectionsOf(1, patience)
    const named = told?.clients.map(({ text }) => text)
    t.strictSame(named, [`127.0.0.1:${busy.socket.localPort}`])
    busy.say('.')
    await busy.heard(/heard \.$/)
  },
)
