/** A server rotates its access log by size. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { readOrEmpty } from '../../../src/system/processes/proc.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { waitUntil } from '../../support/harness/processes.js'
import { startServer } from '../../support/harness/run.js'

test('accessLogMaxSize: rotates the access log', async (t) => {
  const directory = shortTempDirectory(t)
  const [path, handler] = [join(directory, 'access.log'), join(directory, 'h.mjs')]
  writeFileSync(path, 'x'.repeat(1_000_000))
  writeFileSync(handler, 'export default (_, response) => response.end()')
  const flags = ['--access-log', path, '--access-log-max-size', '1MB']
  const server = await startServer(t, ['--handler', handler, '--protocol', 'http', ...flags])
  const [address] = (await server.ready()).addresses
  await (await fetch(`http://${address}/cart`, { headers: { connection: 'close' } })).text()
  await waitUntil(() => readOrEmpty(`${path}.1`).length === 1_000_000, 'the rotation')
  await server.stop(t)
  t.match(readOrEmpty(path), /^127\.0\.0\.1 .*"GET \/cart /)
})
