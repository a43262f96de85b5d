/**
 * SIGHUP to a real server: new code without downtime, broken code without harm, and bursts of
 * signals.
 */

import { test } from 'tap'
import { Deploy, Signalled, version } from '../process/deploy.js'

const configured = 'export default { kids: 2, readyTimeout: "4s" }\n'

/** Broken deploys: the file, its contents, and the expected log line. */
const broken: readonly [name: string, text: string, reason: RegExp][] = [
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
  const deploy = new Deploy(t)
  deploy.write(configured, 'preforkd.config.mjs')
  const config = ['--config', deploy.path('preforkd.config.mjs')]
  const server = new Signalled(t, ['--handler', deploy.handler, ...config])
  await server.said(/^ready: 2 kids/)
  server.clients.begin(8)
  let [serves, reloads] = ['one', 0]
  for (const [name, text, reason] of broken) {
    const old = server.kids.sort()
    deploy.write(text, name)
    server.signal('SIGHUP')
    await server.said(reason)
    await server.haveKids(2)
    t.same(server.kids.sort(), old, 'only the old kids are running')
    await server.clients.more(20)
    t.match(await server.ask(), new RegExp(`^${serves} `))
    t.equal(server.lines(reason).length, 1, 'the reason is logged once')

    serves = `after ${name} ${reloads}`
    deploy.write(version(serves))
    deploy.write(configured, 'preforkd.config.mjs')
    server.signal('SIGHUP')
    await server.said(/^reloaded: generation \d is serving$/, ++reloads)
    await server.serves(serves)
    await server.haveKids(2)
    t.notOk(
      server.kids.some((pid) => old.includes(pid)),
      'all kids are new',
    )
  }
  t.equal(server.run.pid, server.parent, 'the parent is the same')

  t.comment('a hundred SIGHUPs in a row create only a few generations')
  const before = server.lines(/^reloads: /).length
  deploy.write(version('last'))
  for (let i = 0; i < 100; i++) {
    server.signal('SIGHUP')
    // Yield between signals, so that the kernel merges as few as possible.
    await new Promise((resolve) => setImmediate(resolve))
  }
  await server.said(/^reloaded: /, reloads + 1)
  await server.serves('last')
  await server.clients.more(20)
  await server.haveKids(2)
  const generations = server.lines(/^reloads: /).length - before
  t.ok(generations <= 10, `${generations} generations`)
  await server.end(t)
})
