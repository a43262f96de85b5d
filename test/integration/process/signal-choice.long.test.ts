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

for (const ending of ['process.exit()', "process.kill(process.pid, 'SIGINT')", 'return'])
  test(`stop: signal-exit does not cut a once('SIGINT') listener that ends with ${ending}`, async (t) => {
    const source = `process.once('SIGINT', async () => {
        await require('node:timers/promises').setTimeout(300)
        console.log('got saved')
        ${ending}
      })
      require('signal-exit').onExit(() => console.log('got onExit'))
      require('node:http').createServer().listen(0)`
    const run = await startServer(t, [join(t.testdir({ 'app.cjs': source }), 'app.cjs')])
    await run.stop(t)
    t.strictSame(run.lines(/^got /), ['got saved', 'got onExit'])
  })
