/**
 * Servers that accept on inherited listeners themselves (option `server`): startup, restart, reload
 * and drain.
 */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fetchBody } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { skipIfMissing } from '../../support/harness/peers.js'
import { isAlive, waitUntil } from '../../support/harness/processes.js'
import { withServerUnless } from '../../support/harness/server-helpers.js'
import {
  fixture,
  type ServerOptions,
  withNewServer,
  withServer,
} from '../../support/harness/test-server.js'

const takesFd = fixture('servers/takes-fd.js')

/** Options for a chaussette-style server, which takes its descriptor as an argument. */
function serverOptions(changes: Partial<ServerOptions> = {}): ServerOptions {
  return {
    server: `${process.execPath} ${takesFd} --fd $(preforkd.sockets.web)`,
    listen: ['other=127.0.0.1:0', 'web=127.0.0.1:0'],
    kids: 2,
    ...changes,
  }
}

withServer(
  "server option: the command gets the named listener's descriptor, and no other settings",
  serverOptions(),
  async (t, served) => {
    const { text } = await served.exchange({ send: 'hello' }, 1)
    t.match(text, /^\d+ on 4: undefined undefined false none\n$/)
    t.ok(served.livePids.includes(Number.parseInt(text, 10)))
    t.match(
      served.server.status().kids.map(({ state }) => state),
      ['idle', 'idle'],
    )
    await served.assertCounters(t, { accepted: 0, orders: 0, deaths: 0 })
  },
)

withServer(
  "server option: the command gets systemd's LISTEN_FDS if it names no listener",
  serverOptions({ server: [process.execPath, takesFd, '--fd', '3'] }),
  async (t, served) => {
    t.match((await served.exchange({ send: 'hello' })).text, /^\d+ on 3: 2 other:web true none\n$/)
  },
)

withServer(
  'server option: a kid that dies is replaced',
  serverOptions({ kids: 1, logs: [/^kid 1 ended with exit code 9$/] }),
  async (t, served) => {
    await served.exchange({ send: 'die' }, 1)
    await served.event('gone', ({ kid }) => kid === 1)
    await served.event('idle', ({ kid }) => kid === 2)
    t.match((await served.exchange({ send: 'hello' }, 1)).text, new RegExp(`^${served.pid(2)} `))
  },
)

withServer(
  'server option: a reload starts new kids, drains the old ones and refuses no client',
  serverOptions({
    kids: 1,
    server: [process.execPath, takesFd, '--fd', '((preforkd.sockets.WEB))'],
  }),
  async (t, served) => {
    const heldClient = served.client({}, 1)
    await heldClient.connected
    // Clients are served throughout, by either generation.
    const reloaded = served.server.reload()
    while (served.server.status().kids.every(({ generation }) => generation < 2)) {
      t.equal((await served.exchange({ send: 'hello' }, 1)).result, 'ok')
    }
    await reloaded
    heldClient.send('hello')
    t.match(await heldClient.outcome, { result: 'ok' })
    await served.event('gone', ({ kid }) => kid === 1)
    t.match((await served.exchange({ send: 'hello' }, 1)).text, new RegExp(`^${served.pid(2)} `))
    await served.assertCounters(t, { deaths: 1, kills: {} })
  },
)

withNewServer(
  'server option: kids start warmupDelay apart',
  serverOptions({ kids: 3, warmupDelay: 200 }),
  async (t, served) => {
    const startedAt = performance.now()
    await served.server.start()
    // An event may be late, but never early.
    const spawnDelaysMs = served.seen('spawn').map(({ at }) => at - startedAt)
    t.equal(spawnDelaysMs.length, 3)
    for (const [i, time] of spawnDelaysMs.entries()) t.ok(time >= 200 * i - 1, `after ${time} ms`)
  },
)

withNewServer(
  'server option: an unknown listener name is rejected before anything starts',
  serverOptions({ server: 'true $(preforkd.sockets.wbe)' }),
  async (t, served) => {
    await t.rejects(served.server.start(), {
      name: 'UsageError',
      message:
        'server refers to $(preforkd.sockets.wbe), but the listeners are named other, web: put NAME= before an address in listen',
    })
  },
)

withNewServer(
  'server option: a command that exits at once fails the start with its stderr',
  serverOptions({
    server: 'sh -c "echo no such thing >&2; exit 3"',
    kids: 1,
    mayLog: [/^no such thing$/],
  }),
  async (t, served) => {
    await t.rejects(served.server.start(), { name: 'KidError', message: /no such thing/ })
  },
)

const app = `
import os
def app(environ, start_response):
    start_response('200 OK', [('Content-Type', 'text/plain'), ('Connection', 'close')])
    return [('%s %d' % (environ['PATH_INFO'], os.getppid())).encode()]
`

withServerUnless(
  skipIfMissing('gunicorn'),
  'server option: gunicorn serves on the inherited listener, and drains on stop',
  (t) => {
    const directory = shortTempDirectory(t)
    writeFileSync(join(directory, 'app.py'), app)
    return {
      server: `gunicorn --bind fd://$(preforkd.sockets.web) --workers 1 --chdir ${directory} app:app`,
      listen: 'web=127.0.0.1:0',
      mayLog: [/\[INFO\]/],
    }
  },
  async (t, served) => {
    const arbiter = served.pid(1)
    t.equal(await fetchBody(served, '/hello'), `/hello ${arbiter}`)
    await served.server.stop()
    t.notOk(isAlive(arbiter))
    t.strictSame(served.counters.kills, {}, 'it exited without being killed')
    await waitUntil(() => served.livePids.length === 0, 'all kids to exit')
  },
)
