/** Which of its listeners an app gets in a stop, if one of its libraries has loaded signal-exit. */

import { join } from 'node:path'
import { test } from 'tap'
import { startServer } from '../../support/harness/run.js'

for (const [code, expected] of [
  ["on('SIGINT')", 'SIGINT'],
  ["on('SIGINT'); on('SIGINT'); on('SIGTERM')", 'SIGTERM'],
  ["process.removeAllListeners('SIGTERM'); on('SIGTERM')", 'SIGTERM'],
])
  test(`stop: beside signal-exit, an app with ${code} gets ${expected}`, async (t) => {
    const source = `require('signal-exit').onExit(() => console.log('got onExit'))
      const on = (name) => process.on(name, () => { console.log('got', name); process.exit() })
      ${code}
      require('node:http').createServer().listen(0)`
    const run = await startServer(t, [join(t.testdir({ 'app.cjs': source }), 'app.cjs')])
    await run.stop(t)
    t.strictSame(run.lines(/^got /), [`got ${expected}`, 'got onExit'])
  })
