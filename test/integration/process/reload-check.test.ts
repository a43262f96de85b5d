/** The library's `reload()` under real traffic: the default check, a canary, and `promote()`. */

import { once } from 'node:events'
import { KidError, UsageError } from 'preforkd'
import { request } from '../../support/clients/scgi-requests.js'
import { Traffic } from '../../support/clients/traffic.js'
import { waitUntil } from '../../support/harness/processes.js'
import { withServer } from '../../support/harness/test-server.js'
import { Site } from '../cli/releases.js'

const releaseFiles = (body: string) => ({
  'server.js': `require('node:http').createServer((req, res) => { ${body} }).listen(0)`,
})

let site: Site
withServer(
  'reload() rejects a release that responds with 500, and promote() completes a canary',
  (t) => {
    site = new Site(t)
    site.link('one', releaseFiles("res.end('one')"))
    return {
      app: site.path('current', 'server.js'),
      kids: 1,
      // The scoreboard counts the responses. Setting its option ties this test to that feature.
      slowAfter: 'off',
      logs: [/^reload failed/],
    }
  },
  async (t, served) => {
    const { server } = served
    const traffic = new Traffic(served, { keepAlive: true })
    try {
      await traffic.next()
      site.link('bad', releaseFiles("res.statusCode = 500; res.end('bad')"))
      const error = await server.reload().catch((error: Error) => error)
      t.type(error, KidError)
      t.match(
        (error as Error).message,
        /^reload failed: \/\S+bad failed the check, because \d+ of \d+ requests failed \(old release: 0 of \d+\), such as GET \/cart; generation 1 keeps serving; to deploy it anyway, use preforkd reload --force$/,
      )
      await served.event('gone')
      t.same(await traffic.next(), ['one'])
      await t.rejects(server.promote(), UsageError)
      await t.rejects(server.reload(undefined, { canary: 'soon' }), /canary must be/)

      site.link('two', releaseFiles("res.end('two')"))
      const reload = server.reload(undefined, { canary: '10m' })
      t.match(await once(server, 'canary'), [{ generation: 3, durationMs: 600_000 }])
      await served.until(() => (server.status().canary?.new.requests ?? 0) > 20)
      t.match(server.status().canary, { new: { generation: 3, errors: 0 }, old: { generation: 1 } })
      await Promise.all([server.promote(), reload])
      t.equal(server.status().canary, undefined)
    } finally {
      await traffic.stop()
    }
    t.same([...new Set(traffic.texts)], ['one', 'bad', 'two'], 'no request is lost')
  },
)

const scgiFiles = (ending: string) => ({
  'handler.mjs': `export default (env, body, out) =>
    new Promise((resolve) => {
      out.on('close', resolve).write('Status: 200 OK\\r\\n\\r\\n', () => out.${ending})
    })`,
})

withServer(
  'reload() counts an SCGI response with status 200 as good only if it is complete',
  (t) => {
    site = new Site(t)
    site.link('one', scgiFiles("end('one')"))
    return {
      handler: site.path('current', 'handler.mjs'),
      protocol: 'scgi',
      kids: 1,
      slowAfter: 'off',
      logs: [/^reload failed/],
    }
  },
  async (t, served) => {
    const { server } = served
    let responseCount = 0
    let isStopped = false
    const traffic = (async () => {
      for (; !isStopped; responseCount++) {
        const client = served.client()
        client.socket.write(request('', { REQUEST_URI: '/' }))
        await client.outcome
      }
    })()
    try {
      await waitUntil(() => responseCount > 20, 'traffic')
      site.link('cut', scgiFiles('destroy()'))
      await t.rejects(server.reload(), /failed the check, because \d+ of \d+ requests failed/)
      site.link('two', scgiFiles("end('two')"))
      await t.resolves(server.reload())
    } finally {
      isStopped = true
      await traffic
    }
  },
)
