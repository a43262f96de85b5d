/** A file that exports its app, and calls `listen()` only after preforkd has served that export. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun, freePorts } from '../../support/harness/run.js'

/** The first request stands in for a database that is slow to connect. */
const source = `const { createServer } = require('node:http')
const own = createServer((_, response) => response.end('by itself'))
module.exports = (req, res) => {
  own.listen(process.env.PORT, () => res.setHeader('connection', 'close').end('exported'))
}`

test('exported app: gives up its port when the app calls listen() after all', async (t) => {
  const path = join(shortTempDirectory(t), 'app.cjs')
  writeFileSync(path, source)
  const run = new CliRun(t, ['--kids', '1', path], { env: { PORT: `${await freePorts()}` } })
  await run.ready()
  t.match((await sendRequest(run, '/')).text, /exported$/)
  t.match((await sendRequest(run, '/')).text, /by itself$/)
  await run.stop(t)
})
