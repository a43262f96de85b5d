/**
 * Tests the preloads for third-party suites: a plain program runs under each, and gets the expected
 * socket class.
 */

import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { test } from 'tap'
import { environmentFor } from './run.js'

const program = `const { createServer, get } = require('node:http')
const server = createServer(({ socket }, response) => {
  response.end(socket.constructor.name)
  server.close()
})
server.listen(0, () => get({ port: server.address().port }, (answer) => answer.pipe(process.stdout)))
`

for (const [by, socket] of [
  ['http', 'Socket'],
  ['program', 'ConnectionSocket'],
] as const) {
  void test(`Node.js test suite preload: serves a plain HTTP app in ${by} mode`, async (t) => {
    const file = join(t.testdir(), 'server.cjs')
    writeFileSync(file, program)
    const env = { PATH: process.env.PATH, ...environmentFor({ by }) }
    const { stdout } = await promisify(execFile)(process.execPath, [file], { env, timeout: 20_000 })
    t.equal(stdout, socket)
  })
}
