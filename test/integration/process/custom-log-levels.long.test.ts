/** A user's pino logger need not have the level `trace`. */

import { pino } from 'pino'
import { createPreforker } from 'preforkd'
import { test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { httpApp } from '../../support/harness/server-helpers.js'

test('log: a logger with only custom levels below 10 does not crash the parent', async (t) => {
  const customLevels = { debug: 1, info: 2, warn: 3, error: 4, fatal: 5 }
  const log = pino({ customLevels, useOnlyCustomLevels: true }, { write() {} })
  const server = createPreforker({ ...httpApp('whence'), listen: '127.0.0.1:0', log } as never)
  await server.start()
  t.teardown(() => server.stop())
  t.match(await sendRequest(server.url.replace(/^\w+:\/\//, '')), { status: 200 })
})
