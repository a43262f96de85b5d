/**
 * Tests upgrades under load from the last release to this checkout and back, and apps that use the
 * other release's modules.
 */

import { once } from 'node:events'
import { renameSync, symlinkSync } from 'node:fs'
import { connect } from 'node:http2'
import { text as readText } from 'node:stream/consumers'
import { type Test, test } from 'tap'
import { Connection } from '../../support/clients/http.js'
import { request } from '../../support/clients/scgi-requests.js'
import { makeCertificate } from '../../support/harness/certificates.js'
import { DeployDirectory, ServerUnderLoad } from '../../support/harness/deploy.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { type CliRun, freePorts, runForStdout, startServer } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'
import { ForkingServer } from '../process/units.js'
import { buildLastRelease, cliPathOf, currentCheckout, install, lastRelease } from './releases.js'

/** How many times a server is upgraded and downgraded. Use `ROUNDS=5` for measurements. */
const rounds = Number(process.env.ROUNDS ?? 1)

/** Both releases, and a symlink `current` that points to the last release at first. */
class Installations extends DeployDirectory {
  readonly program = cliPathOf(this.path('current'))

  constructor(t: Test, text?: string) {
    super(t, text)
    install(buildLastRelease(), this.path('last'))
    install(currentCheckout, this.path('today'))
    symlinkSync('last', this.path('current'))
  }

  /** Upgrades the server to this checkout and back, and runs `check` under each new parent. */
  async upgradeAndReturn(t: Test, run: CliRun, check: () => Promise<void>): Promise<void> {
    for (let round = 0; round < 2 * rounds; round++) {
      symlinkSync(round % 2 === 0 ? 'today' : 'last', this.path('next'))
      renameSync(this.path('next'), this.path('current'))
      const oldParent = newestParent(run)
      process.kill(oldParent, 'SIGUSR2')
      const { msg } = await run.logged(/^(ready: |upgrade failed)/, round + 2)
      t.match(msg, /^ready: 2 kids/)
      await waitUntil(() => !isAlive(oldParent), 'the old parent to end')
      await check()
    }
  }
}

function newestParent(run: CliRun): number {
  return Number(/, pid (\d+)/.exec(run.lines(/^ready: /).at(-1) ?? '')?.[1])
}

/** A handler that stores the first parent's pid, to show that `kid.store` survives an upgrade. */
const storeHandler = `export default async (socket, { store }) => {
  socket.on('error', () => {})
  await store.compareAndSet('first', undefined, process.ppid)
  socket.end('first ' + (await store.get('first')))
}\n`

const thereAndBack = `from ${lastRelease.version} to this release and back`

test(`upgrade: a handler goes ${thereAndBack}, without a failed client`, async (t) => {
  const deploy = new Installations(t, storeHandler)
  const pidFile = deploy.path('pid')
  const args = ['--handler', deploy.handler, '--kids', '2', '--messages', 'on']
  const server = await ServerUnderLoad.ready(t, [...args, '--pid-file', pidFile], undefined, {
    program: deploy.program,
  })
  const first = `first ${server.parent}`
  server.clients.begin(8)
  await server.clients.waitForMore(50)
  await deploy.upgradeAndReturn(t, server.run, async () => {
    t.equal(await server.ask(), first, 'the shared store has survived')
    await server.clients.waitForMore(50)
  })
  t.comment(`${server.clients.ledger.sent} clients`)
  await server.end(t, [pidFile, `${pidFile}.old`])
})

for (const [kind, workers] of [
  ['an app', []],
  ['an app that forks', ['web', 'web']],
] as const) {
  test(`upgrade: ${kind} goes ${thereAndBack}, without a failed request`, async (t) => {
    const deploy = new Installations(t)
    const plan = { port: await freePorts(), workers }
    const server = await ForkingServer.ready(t, plan, ['--kids', '2'], { program: deploy.program })
    const { run } = server
    await server.startTraffic()
    await deploy.upgradeAndReturn(t, run, async () => {
      const instances = (await server.meet(2)).map(({ instance }) => instance)
      t.strictSame(instances, ['0', '1'], 'both new processes serve')
    })
    await server.stopTraffic()
    process.kill(newestParent(run), 'SIGTERM')
    t.equal(await run.end(t), 0)
  })
}

const requestScgi = (run: CliRun) => run.exchange({ send: String(request()) })

/**
 * For each entry point of the package: an app that imports it from its own copy, its flags, and a
 * client that expects "hello".
 */
const apps: Record<string, [text: string, flags: string[], ask: (run: CliRun) => Promise<string>]> =
  {
    'http and metrics': [
      `import { createServer } from 'node:http'
    import { http, kidOf } from 'preforkd/http'
    import { shareMetrics } from 'preforkd/metrics'
    export const setup = (kid) => shareMetrics(kid, { getMetricsAsJSON: () => [] })
    export default http(createServer((request, response) => {
      kidOf(request).label(request.url)
      if (request.url === '/') response.end('hello')
      else if (request.url === '/echo') request.pipe(response)
      // An app that does not listen for close keeps the only slot for 30 s after its client has gone.
      else response.on('close', () => {}).write('never ends')
    }))`,
      ['--protocol', 'http', '--messages', 'on'],
      async (run) => {
        const [gone, kept] = [new Connection(run.address()), new Connection(run.address())]
        await gone.request({ path: '/endless', onBodyPart: () => gone.disconnect('reset') })
        await Promise.all([kept.request({ path: '/' }), kept.request({ path: '/' })])
        return (await kept.request({ path: '/echo', body: 'hello' })).text
      },
    ],
    scgi: [
      `import { scgi } from 'preforkd/scgi'
    export default scgi((env, body, out) => void out.end('hello'))`,
      [],
      requestScgi,
    ],
    blocking: [
      `import { produceCgiLike } from 'preforkd/blocking'
    export default produceCgiLike((env, size, { print }) => print('\\nhello'))`,
      ['--protocol', 'scgi', '--blocking', 'on'],
      requestScgi,
    ],
  }

for (const [name, [text, flags, ask]] of Object.entries(apps)) {
  const title = `mixed releases (${name}): the app, the server and ctl may each be ${lastRelease.version} or this release`
  test(title, async (t) => {
    for (const [server, app] of [
      [currentCheckout, buildLastRelease()],
      [buildLastRelease(), currentCheckout],
    ] as const) {
      const deploy = new DeployDirectory(t, text)
      install(app, deploy.path('node_modules/preforkd'))
      const controlArgs = ['--control', deploy.path('control')]
      const args = ['--handler', deploy.handler, ...flags, ...controlArgs]
      const run = await startServer(t, args, { program: cliPathOf(server) })
      t.match(await ask(run), 'hello')
      const kids = await runForStdout(t, ['ctl', 'kids', ...controlArgs], {
        program: cliPathOf(app),
      })
      t.match(kids, /^kid +pid .*\n +1 /, 'preforkd ctl of the other release finds the first kid')
      await run.stop(t)
      t.strictSame(unexpectedWarnings(run.log), [])
    }
  })
}

test('mixed releases (HTTP/2 over TLS): a canceled request and a closed socket free the only slot', async (t) => {
  const { cert, key } = makeCertificate(t.testdir())
  const source = `import { readFileSync } from 'node:fs'
    import { createSecureServer } from 'node:http2'
    import { http } from 'preforkd/http'
    const pair = { cert: readFileSync('${cert}'), key: readFileSync('${key}') }
    export default http(createSecureServer(pair, (request, response) => {
      if (request.url === '/') response.end('hello')
      else response.on('close', () => {}).write('never ends')
    }))`
  for (const [server, app] of [
    [currentCheckout, buildLastRelease()],
    [buildLastRelease(), currentCheckout],
  ] as const) {
    const deploy = new DeployDirectory(t, source)
    install(app, deploy.path('node_modules/preforkd'))
    const args = ['--handler', deploy.handler, '--protocol', 'http', '--kids', '1', '--slots', '1']
    const run = await startServer(t, args, { program: cliPathOf(server) })
    const { host, port } = run.address() as { host: string; port: number }
    for (let i = 0; i < 2; i++) {
      const session = connect(`https://${host}:${port}`, { rejectUnauthorized: false })
      const endless = session.request({ ':path': '/endless' })
      await once(endless, 'data')
      endless.destroy()
      t.equal(await readText(session.request({ ':path': '/' })), 'hello')
      await new Promise<void>((resolve) => session.close(resolve))
    }
    // The kid exits only if the TLS socket has reported its close to the connection that owns it.
    await run.stop(t)
    t.strictSame(unexpectedWarnings(run.log), [])
  }
})
