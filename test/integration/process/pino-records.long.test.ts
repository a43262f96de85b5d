/** What a user finds in the log of an app that uses pino. */

import { join } from 'node:path'
import { test } from 'tap'
import { startServer } from '../../support/harness/run.js'

const source = `const log = require('pino')({ level: 'debug', base: { hostname: 'web-3' } })
  log.debug('token')
  log.debug('token')
  log.info('last')
  require('node:http').createServer().listen(0)`

for (const [title, flags, expected] of [
  [
    'by default, one line names logLevel',
    [],
    ['log records of the app are hidden: set logLevel to debug to see them'],
  ],
  ['logLevel info hides them without a hint', ['--log-level', 'info'], []],
  ['logLevel debug shows them', ['--log-level', 'debug'], ['token', 'token']],
] as const)
  test(`debug records of pino: ${title}`, async (t) => {
    const run = await startServer(t, [...flags, join(t.testdir({ 'app.cjs': source }), 'app.cjs')])
    t.has(await run.logged(/^last$/), { hostname: 'web-3' })
    await run.stop(t)
    t.strictSame(run.lines(/^token$|are hidden/), expected)
  })
