/** The name of a server in a log that its program brought along; `operating.test.ts` sees it elsewhere. */

import { pino } from 'pino'
import { createPreforker } from 'preforkd'
import { test } from 'tap'
import { fixture } from '../harness/run.js'

test('a logger that was brought along says the name too, which a reload cannot change', async (t) => {
  const lines: Record<string, unknown>[] = []
  const log = pino({ base: null }, { write: (line) => void lines.push(JSON.parse(line)) })
  const options = { handler: fixture('handlers/says-its-pid.js'), listen: '127.0.0.1:0', kids: 1 }
  const server = createPreforker({ ...options, log, name: 'shop' })
  await server.start()
  const message =
    'a reload cannot change name, from "shop" to "none": that takes a restart or an upgrade'
  await t.rejects(server.reload(options), { message })
  await server.stop()
  t.ok(lines.length > 1)
  t.ok(lines.every(({ name }) => name === 'shop'))
})
