/**
 * Each way to run an app, through each way in which its database can fail. The servers have neither
 * `control` nor `status`, and nobody helps them to recover.
 */

import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { get } from 'node:http'
import { createServer, type Socket } from 'node:net'
import { createPreforker, type PreforkerEvents, type PreforkerOptions } from 'preforkd'
import { type Test, test } from 'tap'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { waitUntil } from '../../support/harness/processes.js'

/** The longest backoff, the end of a crash loop, and 30 s of good health. */
const recoveryTimeoutMs = 150_000

const sources = {
  // Like a real driver, it ends the process if the connection closes or a query times out.
  'db.mjs': `import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { connect } from 'node:net'
appendFileSync('starts', 'x')
const socket = connect('db.sock').setMaxListeners(0)
await once(socket, 'connect')
socket.on('close', () => { throw new Error('the database has gone') })
export async function query() {
  socket.write('?')
  if (String(await once(socket, 'data')).includes('!')) return
  await new Promise((_, reject) => setTimeout(reject, 2_000, new Error('the query timed out')))
}
setInterval(query, 500)`,
  'handler.mjs': `import { query } from './db.mjs'
export default (request, response) => query().then(() => response.end(), () => {})`,
  'app.mjs': `import { createServer } from 'node:http'
import handle from './handler.mjs'
createServer(handle).listen(0)`,
  'forks.mjs': `import cluster from 'node:cluster'
if (cluster.isPrimary) cluster.on('exit', () => setTimeout(() => cluster.fork(), 1_000)).fork()
else await import('./app.mjs')`,
}

const ways: Record<string, (path: (name: string) => string) => PreforkerOptions> = {
  'an app': (path) => ({ app: path('app.mjs'), kids: 1 }),
  single: (path) => ({ app: path('app.mjs'), single: 'on' }),
  'an app that forks': (path) => ({ app: path('forks.mjs'), single: 'off' }),
  'a handler': (path) => ({ handler: path('handler.mjs'), protocol: 'http', kids: 1 }),
  'a worker': (path) => ({ app: path('db.mjs'), listen: 'off' }),
}

const faults = ['is late at the start', 'restarts', 'stays away', 'stalls'] as const

/**
 * What a client gets during the fault, the title of the first alert, and the most starts of the
 * app. A cell with a title has exactly two alerts, and one without has none.
 */
type Cell = readonly [client: 'served' | 'closed' | '-', health: string, maxStarts: number]

const [noStart, crashing] = ['No kid can start', 'Kids keep crashing']

// biome-ignore format: a table
const table: Record<string, readonly Cell[]> = {
  //                    is late at the start     restarts           stays away                stalls
  'an app':            [['served', noStart, 4],  ['served', '', 2], ['closed', noStart, 12],  ['closed', crashing, 6]],
  single:              [['served', noStart, 4],  ['served', '', 2], ['closed', noStart, 18],  ['closed', crashing, 6]],
  'an app that forks': [['served', noStart, 10], ['served', '', 2], ['closed', crashing, 14], ['closed', crashing, 6]],
  'a handler':         [['served', noStart, 4],  ['served', '', 2], ['closed', noStart, 12],  ['closed', crashing, 6]],
  'a worker':          [['-', noStart, 4],       ['-', '', 2],      ['-', noStart, 6],        ['-', crashing, 5]],
}

/** While it stalls, it says so instead of staying silent, so that a busy machine is no stall. */
class Database {
  isStalled = false
  answerCount = 0
  readonly #sockets = new Set<Socket>()
  readonly server = createServer((socket) => {
    this.#sockets.add(socket.on('error', () => {}))
    socket.on('data', () => {
      if (!this.isStalled) this.answerCount++
      socket.write(this.isStalled ? '.' : '!')
    })
  })

  dropClients(): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}

function request(socketPath: string): Promise<string> {
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(recoveryTimeoutMs)
    get({ socketPath, agent: false, signal }, (response) =>
      resolve(response.resume().statusCode === 200 ? 'served' : 'failed'),
    ).on('error', () => resolve(signal.aborted ? 'hung' : 'closed'))
  })
}

async function checkCell(
  t: Test,
  way: string,
  fault: (typeof faults)[number],
  cell: Cell,
  onFaultEnded: () => void,
) {
  const [expectedClient, title, maxStarts] = cell
  const label = `${way}, whose database ${fault}`
  const waitFor = (isDone: () => boolean, what: string) =>
    waitUntil(isDone, `${label}: ${what}`, recoveryTimeoutMs)
  const deploy = new DeployDirectory(t)
  for (const [name, source] of Object.entries(sources)) deploy.write(source, name)
  const database = new Database()
  const alerts: PreforkerEvents['health'][0][] = []
  const server = createPreforker({
    listen: `unix:${deploy.path('web.sock')}`,
    chdir: deploy.directory,
    retryStart: 'on',
    readyTimeout: recoveryTimeoutMs,
    logLevel: 'silent',
    onHealth: (health) => alerts.push(health),
    ...ways[way]?.((name) => deploy.path(name)),
  })
  const ask = async () => (expectedClient === '-' ? '-' : request(deploy.path('web.sock')))
  try {
    if (fault !== 'is late at the start') database.server.listen(deploy.path('db.sock'))
    const started = server.start()
    if (fault !== 'is late at the start') await started
    if (fault === 'stays away') database.server.close()
    if (fault === 'stalls') database.isStalled = true
    else database.dropClients()
    await (title === '' ? once(server, 'crash') : waitFor(() => alerts.length > 0, 'the alert'))
    const client = ask()
    if (expectedClient === 'closed') await client

    Object.assign(database, { isStalled: false, answerCount: 0 })
    if (!database.server.listening) database.server.listen(deploy.path('db.sock'))
    onFaultEnded()
    await waitFor(() => database.answerCount > 2 && alerts.length !== 1, 'the recovery')
    t.equal(await client, expectedClient, `${label}: the client`)
    t.match(await ask(), /^(served|-)$/, `${label}: a later client`)
    const goodTitle = expectedClient === '-' ? 'Running' : 'Serving'
    t.strictSame(
      alerts.map((alert) => alert.title),
      title === '' ? [] : [title, goodTitle],
      `${label}: the alerts`,
    )
    if (title !== '')
      t.match(
        alerts[0]?.error,
        fault === 'stalls' ? /timed out/ : /ENOENT db\.sock/,
        `${label}: the cause`,
      )
    const starts = readFileSync(deploy.path('starts')).length
    t.ok(starts <= maxStarts, `${label}: ${starts} starts`)
  } finally {
    await server.stop({ graceful: false })
    database.server.close()
  }
}

test('outages: each kind of server reports a failing database once, and recovers', {
  timeout: 400_000,
}, async (t) => {
  const checks: Promise<unknown>[] = []
  // A row has one fault at a time, which limits the CPU usage. Its waits for recovery overlap.
  const rows = Object.entries(table).map(async ([way, cells]) => {
    for (const [column, fault] of faults.entries()) {
      await new Promise<void>((next) => {
        const check = checkCell(t, way, fault, cells[column] as Cell, next)
        checks.push(check.catch((error) => t.error(error)).finally(next))
      })
    }
  })
  await Promise.all(rows)
  await Promise.all(checks)
})
