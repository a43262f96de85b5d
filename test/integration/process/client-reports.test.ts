/** The clients that a real kid lists when the parent requests a report. */

import type { Server } from '../../../src/parent/server/server.js'
import { rawGet } from '../../support/clients/raw-http.js'
import { defaultTimeoutMs } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import { withServer } from '../../support/harness/test-server.js'

withServer(
  'client report: lists the client of a running request, but not of an idle connection',
  httpApp('repeats'),
  async (t, served) => {
    await served.client({ send: rawGet('/') }).waitFor(/\[\]$/)
    const busyClient = served.client()
    busyClient.send('POST /raw HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n')
    await served.logged(/^listens to the socket$/)
    await served.until(
      () => served.server.status().kids[0]?.held === 1,
      'the request to take a slot',
    )
    // The public types omit methods that only the admin interface calls.
    const report = await (served.server as unknown as Server).requestConnectionReport(
      1,
      defaultTimeoutMs,
    )
    const addresses = report?.clients.map(({ text }) => text)
    t.strictSame(addresses, [`127.0.0.1:${busyClient.socket.localPort}`])
    busyClient.send('.')
    await busyClient.waitFor(/heard \.$/)
  },
)
