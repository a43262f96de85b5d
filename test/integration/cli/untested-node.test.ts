/** A server on a release of Node.js that preforkd was not tested with. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { startServer } from '../../support/harness/run.js'

test('node internals: on an untested release, a kid warns of exactly what has changed', async (t) => {
  const cwd = shortTempDirectory(t)
  const preload = `
    Object.defineProperty(process.versions, 'node', { value: process.versions.node.replace(/\\..*/, '.999.0') })
    delete process._debugEnd`
  writeFileSync(join(cwd, 'future.cjs'), preload)
  writeFileSync(join(cwd, 'handler.mjs'), "export default (socket) => socket.end('served')")
  const run = await startServer(t, ['-r', './future.cjs', '--handler', 'handler.mjs'], { cwd })
  t.equal(await run.exchange(), 'served')
  await run.stop(t)
  const warnings = run.lines(/^untested Node\.js/)
  t.equal(warnings.length, 1, warnings.join('\n'))
  t.match(warnings[0], /\.999\.0 has changed process\._debugEnd\(\), which preforkd needs for/)
})
