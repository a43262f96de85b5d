/**
 * SIGHUP to a real server: new code without downtime, broken code without harm, and bursts of
 * signals.
 */

import { test } from 'tap'
import { DeployDirectory, handlerSource, ServerUnderLoad } from '../../support/harness/deploy.js'

const validConfiguration = 'export default { kids: 2, readyTimeout: "4s" }\n'

/** Broken deploys: the file, its contents, and the expected log line. */
const brokenDeploys: readonly [name: string, text: string, reason: RegExp][] = [
  [
    'handler.mjs',
    "throw new Error('I am broken')\n",
    /^reload failed: .*I am broken.*; generation \d keeps serving$/,
  ],
  [
    'handler.mjs',
    'export const setup = () => new Promise(() => setInterval(() => {}, 1e9))\nexport default () => {}\n',
    /^reload failed: .*did not start within readyTimeout.*; generation \d keeps serving$/,
  ],
  [
    'preforkd.config.mjs',
    'export default { kids: 0 }\n',
    /^no reload: kids in .*preforkd\.config\.mjs/,
  ],
  [
    'preforkd.config.mjs',
    'export default {\n',
    /^no reload: configuration file .* failed to load: SyntaxError/,
  ],
]

test('SIGHUP: serves the new handler, a broken deploy keeps the old kids, and no client fails', async (t) => {
  const deploy = new DeployDirectory(t)
  // After `readyTimeout`, a server is ready even with one kid, so the start gets a long one.
  deploy.write('export default { kids: 2, readyTimeout: "60s" }\n', 'preforkd.config.mjs')
  const config = ['--config', deploy.path('preforkd.config.mjs')]
  const server = new ServerUnderLoad(t, ['--handler', deploy.handler, ...config])
  await server.waitForLog(/^ready: 2 kids/)
  deploy.write(validConfiguration, 'preforkd.config.mjs')
  server.clients.begin(8)
  let [serves, reloads] = ['one', 0]
  for (const [name, text, reason] of brokenDeploys) {
    const oldKids = server.kids.sort()
    deploy.write(text, name)
    server.signal('SIGHUP')
    await server.waitForLog(reason)
    await server.waitForKids(2)
    t.same(server.kids.sort(), oldKids, 'only the old kids are running')
    await server.clients.waitForMore(20)
    t.match(await server.ask(), new RegExp(`^${serves} `))
    t.equal(server.lines(reason).length, 1, 'the reason is logged once')

    serves = `after ${name} ${reloads}`
    deploy.write(handlerSource(serves))
    deploy.write(validConfiguration, 'preforkd.config.mjs')
    server.signal('SIGHUP')
    await server.waitForLog(/^reloaded: generation \d is serving$/, ++reloads)
    await server.waitForVersion(serves)
    await server.waitForKids(2)
    t.notOk(
      server.kids.some((pid) => oldKids.includes(pid)),
      'all kids are new',
    )
  }
  t.equal(server.run.pid, server.parent, 'the parent is the same')

  t.comment('a hundred SIGHUPs in a row create only a few generations')
  const before = server.lines(/^reloads: /).length
  deploy.write(handlerSource('last'))
  for (let i = 0; i < 100; i++) {
    server.signal('SIGHUP')
    // Yield between signals, so that the kernel merges as few as possible.
    await new Promise((resolve) => setImmediate(resolve))
  }
  await server.waitForLog(/^reloaded: /, reloads + 1)
  await server.waitForVersion('last')
  await server.clients.waitForMore(20)
  await server.waitForKids(2)
  const generations = server.lines(/^reloads: /).length - before
  t.ok(generations <= 10, `${generations} generations`)
  await server.end(t)
})
