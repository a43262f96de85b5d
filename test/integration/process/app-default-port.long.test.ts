/** Without `listen`, the library serves an app on the port that the app has chosen. */

import { test } from 'tap'
import { freePort } from '../../support/harness/addresses.js'
import { fixture, TestServer } from '../../support/harness/test-server.js'

test('createPreforker: an app without listen is served on its own port', async (t) => {
  const port = await freePort()
  const app = fixture('listening/own-port.cjs')
  const served = new TestServer({ app, listen: undefined, env: { PORT: `${port}` } })
  try {
    await served.server.start()
    t.has(served.server.address, { port })
    t.equal((await served.exchange()).text, 'hello\n')
  } finally {
    await served.close(t)
  }
})
