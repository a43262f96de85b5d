/** Unusual arguments of `listen()` that work under `node`. */

import { writeFileSync } from 'node:fs'
import net from 'node:net'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun, freePorts } from '../../support/harness/run.js'

function runApp(t: Test, source: string): CliRun {
  const cwd = shortTempDirectory(t)
  const server = "const server = require('node:http').createServer((_, res) => res.end('served'))"
  writeFileSync(join(cwd, 'server.cjs'), `${server}\n${source}`)
  return new CliRun(t, ['--kids', '1', 'server.cjs'], { cwd })
}

test('listen(): the link-local first address of a host name is skipped', async (t) => {
  const run = runApp(
    t,
    `const addresses = [{ address: 'fe80::1', family: 6 }, { address: '127.0.0.1', family: 4 }]
    require('node:dns').lookup = (host, options, callback = options) =>
      process.nextTick(callback, null, options.all ? addresses : addresses[0].address)
    server.listen(0, 'app.test')`,
  )
  await run.ready()
  t.has(run.address(), { host: '127.0.0.1' })
  t.equal(await fetchBody(run.address()), 'served')
  await run.stop(t)
})

test('listen(): a replaced dns.lookup may ignore `all`, as under Node.js 20', async (t) => {
  const run = runApp(
    t,
    `require('node:dns').lookup = (host, options, callback = options) =>
      process.nextTick(callback, null, '127.0.0.1', 4)
    server.listen(0, 'app.test')`,
  )
  await run.ready()
  t.equal(await fetchBody(run.address()), 'served')
  await run.stop(t)
})

for (const target of ['socket', '{ handle: socket }']) {
  test(`listen(${target}): a net.BoundSocket is served, and the log says why its kid is not up`, {
    skip: !('BoundSocket' in net) && 'this Node.js has no net.BoundSocket',
  }, async (t) => {
    const port = await freePorts()
    const run = runApp(
      t,
      `const socket = new (require('node:net').BoundSocket)({ host: '127.0.0.1', port: ${port} })
      server.listen(${target})`,
    )
    await run.logged(/^the app listens on a net\.BoundSocket, .*pass the port and host to listen/)
    t.equal(await fetchBody(`127.0.0.1:${port}`), 'served')
    run.signal('SIGTERM')
    t.equal(await run.end(t), 0)
  })
}
