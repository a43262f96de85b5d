/**
 * Tests upgrades under load from each release to this checkout and back, and apps that use another
 * release's modules.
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
import { type CliRun, runForStdout, startServer } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'
import {
  buildRelease,
  cliPathOf,
  currentCheckout,
  firstRelease,
  install,
  nameRelease,
  releases,
  sampleReleases,
  skipWithoutHistory,
} from './releases.js'

/** How many times a server is upgraded and downgraded. Use `ROUNDS=5` for measurements. */
const rounds = Number(process.env.ROUNDS ?? 1)

const laterReleases = sampleReleases(releases.filter((commit) => commit !== firstRelease))

/** A directory whose `current` symlink points to one of several releases. */
class ReleaseDirectory extends DeployDirectory {
  constructor(t: Test, releases: Readonly<Record<string, string>>, text?: string) {
    super(t, text)
    for (const [name, from] of Object.entries(releases)) install(from, this.path(name))
  }

  /** Points `current` to this release. */
  use(name: string): void {
    symlinkSync(name, this.path('next'))
    renameSync(this.path('next'), this.path('current'))
  }

  get program(): string {
    return cliPathOf(this.path('current'))
  }
}

/** A handler that stores the first parent's pid, to show that `kid.store` survives an upgrade. */
const storeHandler = `export default async (socket, { store }) => {
  socket.on('error', () => {})
  await store.compareAndSet('first', undefined, process.ppid)
  socket.end('first ' + (await store.get('first')))
}\n`

// The first release cannot read today's handover, so there is no way back to it.
test(`upgrade: from ${nameRelease(firstRelease)} to this release, without a failed client`, {
  skip: skipWithoutHistory,
}, async (t) => {
  const deploy = new ReleaseDirectory(t, {
    old: buildRelease(firstRelease),
    today: currentCheckout,
  })
  deploy.use('old')
  const pidFile = deploy.path('pid')
  const args = ['--handler', deploy.handler, '--kids', '2', '--pid-file', pidFile]
  const server = new ServerUnderLoad(t, args, undefined, { program: deploy.program })
  await server.waitForLog(/^ready: /)
  const oldParent = server.parent
  server.clients.begin(8)
  await server.clients.waitForMore(50)
  deploy.use('today')
  server.signal('SIGUSR2')
  t.match(await server.waitForLog(/^(ready: |upgrade failed)/, 2), /^ready: /)
  await waitUntil(() => !isAlive(oldParent), 'the old parent to end')
  await server.clients.waitForMore(50)
  await server.end(t, [pidFile, `${pidFile}.old`])
})

for (const commit of laterReleases) {
  test(`upgrade: from ${nameRelease(commit)} to this release and back, without a failed client`, {
    skip: skipWithoutHistory,
  }, async (t) => {
    const oldRelease = buildRelease(commit)
    const deploy = new ReleaseDirectory(
      t,
      { old: oldRelease, today: currentCheckout },
      storeHandler,
    )
    deploy.use('old')
    const pidFile = deploy.path('pid')
    const args = ['--handler', deploy.handler, '--kids', '2', '--messages', 'on']
    const server = new ServerUnderLoad(t, [...args, '--pid-file', pidFile], undefined, {
      program: deploy.program,
    })
    await server.waitForLog(/^ready: /)
    const first = `first ${server.parent}`
    server.clients.begin(8)
    await server.clients.waitForMore(50)
    for (let round = 0; round < 2 * rounds; round++) {
      deploy.use(round % 2 === 0 ? 'today' : 'old')
      const before = server.parent
      server.signal('SIGUSR2')
      await server.waitForLog(/^(ready: |upgrade failed)/, round + 2)
      t.same(server.lines(/^upgrade failed/), [])
      await waitUntil(() => !isAlive(before), 'the old parent to end')
      t.equal(await server.ask(), first, 'the shared store has survived')
      await server.clients.waitForMore(50)
    }
    t.comment(`${server.clients.ledger.sent} clients`)
    await server.end(t, [pidFile, `${pidFile}.old`])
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

for (const commit of laterReleases) {
  for (const [name, [text, flags, ask]] of Object.entries(apps)) {
    const title = `mixed releases (${name}): the app, the server and ctl may each be ${nameRelease(commit)} or this release`
    test(title, { skip: skipWithoutHistory }, async (t) => {
      for (const [server, app] of [
        [currentCheckout, buildRelease(commit)],
        [buildRelease(commit), currentCheckout],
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
}

test('mixed releases (HTTP/2 over TLS): a canceled request and a closed socket free the only slot', {
  skip: skipWithoutHistory,
}, async (t) => {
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
    [currentCheckout, buildRelease('d96444e4')],
    [buildRelease('d96444e4'), currentCheckout],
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
