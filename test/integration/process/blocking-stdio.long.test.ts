/** Writes to the parent block, so that an exit loses nothing. Writes to other pipes never do. */

import { type Test, test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { type CliRun, startServer } from '../../support/harness/run.js'

const printingPreload = "console.log('agent'); console.error('agent')"

/** With `clusterSettings`, the app serves in a cluster worker. */
function startApp(
  t: Test,
  preload: string,
  onRequest: string,
  clusterSettings?: string,
): Promise<CliRun> {
  const source = `const cluster = require('node:cluster'), settings = ${clusterSettings}
    if (settings && cluster.isPrimary) { cluster.setupPrimary(settings); cluster.fork() }
    else require('node:http').createServer((req, res) => { ${onRequest} }).listen(0)`
  const cwd = t.testdir({ 'agent.cjs': preload, 'app.cjs': source })
  return startServer(t, ['-r', './agent.cjs', 'app.cjs'], { cwd })
}

for (const [title, preload, settings] of [
  ['a kid whose preload has printed', printingPreload, undefined],
  ['a cluster worker', '', '{}'],
  ["a worker that is given the primary's streams", '', "{ stdio: [0, process.stdout, 2, 'ipc'] }"],
] as const)
  test(`output: ${title} loses no line at process.exit()`, async (t) => {
    const onRequest = `for (const print of [console.log, console.error])
        print(('row ' + 'x'.repeat(3000) + '\\n').repeat(100) + 'last')
      process.exit(1)`
    const run = await startApp(t, preload, onRequest, settings)
    await sendRequest(run.address())
    await run.logged(/^last$/, 2)
    t.equal(run.lines(/^row /).length, 200)
    await run.stop(t)
  })

for (const [title, preload, settings] of [
  ['a silent worker', '', '{ silent: true }'],
  ['a silent worker whose preload has printed', printingPreload, '{ silent: true }'],
  ['a worker with pipes as its stdio', '', "{ stdio: [0, 'pipe', null, 'ipc'] }"],
] as const)
  test(`output: ${title} serves although nobody reads its output`, async (t) => {
    const onRequest = `for (const print of [console.log, console.error]) print('x'.repeat(1e6))
      if (req.url === '/throw') throw new Error('x'.repeat(1e6))
      res.end()`
    const run = await startApp(t, preload, onRequest, settings)
    t.equal((await sendRequest(run.address())).status, 200)
    t.equal((await sendRequest(run.address(), '/throw')).status, 500, 'preforkd logs there too')
    await run.stop(t)
  })
