/** An upgrade from the latest release to this checkout and back, under load; and what a release says of one it cannot read. */

import { renameSync, symlinkSync } from 'node:fs'
import { type Test, test } from 'tap'
import { Connection } from '../clients/http.js'
import { isAlive, until } from '../harness/processes.js'
import { Run } from '../harness/run.js'
import { Deploy, Signalled } from '../process/deploy.js'
import { commandOf, install, release, today } from './releases.js'

/** How often a server goes there and back: `ROUNDS=5` for figures. */
const rounds = Number(process.env.ROUNDS ?? 1)

/** A folder whose link `current` leads to one of several releases. */
class Releases extends Deploy {
  constructor(t: Test, releases: Readonly<Record<string, string>>, text?: string) {
    super(t, text)
    for (const [name, from] of Object.entries(releases)) install(from, this.path(name))
  }

  /** From now on, the command is that of this release. */
  use(name: string): void {
    symlinkSync(name, this.path('next'))
    renameSync(this.path('next'), this.path('current'))
  }

  get program(): string {
    return commandOf(this.path('current'))
  }
}

/** What the kids share outlives an upgrade: the pid of the first parent. */
const remembers = `export default async (socket, { store }) => {
  socket.on('error', () => {})
  await store.compareAndSet('first', undefined, process.ppid)
  socket.end('first ' + (await store.get('first')))
}\n`

test('a server of the latest release is upgraded to this one and back, and no client fails', async (t) => {
  const old = await release(t)
  if (old === undefined) return
  const deploy = new Releases(t, { old, today }, remembers)
  deploy.use('old')
  const pidFile = deploy.path('pid')
  const args = ['--handler', deploy.handler, '--kids', '2', '--messages', 'on']
  const server = new Signalled(t, [...args, '--pid-file', pidFile], undefined, {
    program: deploy.program,
  })
  await server.said(/^ready: /)
  const first = `first ${server.parent}`
  server.clients.begin(8)
  await server.clients.more(50)
  for (let round = 0; round < 2 * rounds; round++) {
    deploy.use(round % 2 === 0 ? 'today' : 'old')
    const before = server.parent
    server.signal('SIGUSR2')
    await server.said(/^(ready: |upgrade failed)/, round + 2)
    t.same(server.lines(/^upgrade failed/), [])
    await until(() => !isAlive(before), 'the old parent to end')
    t.equal(await server.ask(), first, 'what kids share is still there')
    await server.clients.more(50)
  }
  t.comment(`${server.clients.ledger.sent} clients`)
  await server.end(t, [pidFile, `${pidFile}.old`])
})

const web = `import { createServer } from 'node:http'
import { http, kidOf } from 'preforkd/http'
const server = createServer((request, response) => {
  kidOf(request).label(request.url)
  response.end('hello')
})
export default http(server)\n`

test('an app, its server and the command that steers it may have different releases of preforkd', async (t) => {
  const old = await release(t)
  if (old === undefined) return
  for (const [server, app] of [
    [today, old],
    [old, today],
  ] as const) {
    const deploy = new Deploy(t, web)
    install(app, deploy.path('node_modules/preforkd'))
    const control = ['--control', deploy.path('control')]
    const args = ['--handler', deploy.handler, '--protocol', 'http', '--listen', '127.0.0.1:0']
    const run = new Run(t, [...args, ...control, '--kids', '1'], { program: commandOf(server) })
    await run.ready()
    const connection = new Connection(run.address())
    for (let request = 0; request < 3; request++) {
      t.equal((await connection.ask({ path: '/' })).text, 'hello')
    }
    const ctl = new Run(t, ['ctl', 'kids', ...control], { program: commandOf(app) })
    t.equal(await ctl.end(t), 0)
    t.match(ctl.stdout, /^kid +pid .*\n +1 /, 'preforkd ctl of the other release finds its way')
    await run.stop(t)
    t.strictSame(
      run.log.filter(({ level }) => level > 40),
      [],
    )
  }
})
