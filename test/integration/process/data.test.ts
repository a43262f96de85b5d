/** The option `data` reaches the kids of its generation, and shows nowhere else. */

import { readFileSync } from 'node:fs'
import { handlerOptions, type TestServer, withServer } from '../../support/harness/test-server.js'

const handler = handlerOptions('shows-its-data')
const askKid = async (served: TestServer) => JSON.parse((await served.exchange()).text)

// Larger than the buffer of a pipe, and than an environment variable may be.
const data = { key: 'sesame-\u{1f511}', rows: 'x'.repeat(1_000_000) }

withServer('data: belongs to a generation', { ...handler, kids: 1, data }, async (t, served) => {
  const { server } = served
  const first = await askKid(served)
  t.ok(first.isSame && JSON.stringify(first.data) === JSON.stringify(data), 'it is there in setup')
  const files = process.platform === 'linux' ? ['environ', 'cmdline'] : []
  const texts = files.map((name) => readFileSync(`/proc/${first.pid}/${name}`, 'utf8'))
  t.notMatch(JSON.stringify([texts, server.status(), server.options, served.log]), 'sesame')

  await server.reload({ data: { limit: 4 } })
  t.strictSame((await askKid(served)).data, { limit: 4 }, 'a reload replaces it')
  await t.rejects(server.reload({ data: { limit: new Set() } }), /data\.limit is an instance/)
  await server.reload({ slots: 2 })
  t.strictSame((await askKid(served)).data, { limit: 4 }, 'other reloads keep it')
  await server.reload({ data: undefined })
  t.equal((await askKid(served)).data, undefined, 'undefined removes it')
})

withServer(
  'data: reaches a blocking handler, even if it is falsy',
  { ...handler, kids: 1, blocking: 'on', data: 0 },
  async (t, served) => void t.has(await askKid(served), { data: 0, isSame: true }),
)
