/** What test/suites/drain/contract.ts leaves out: unusual listeners, and the wording of the log. */

import { fetchBody, sendRequest } from '../../support/clients/http.js'
import { withTimeout } from '../../support/harness/processes.js'
import {
  fixture,
  socketPath,
  type TestServer,
  withServer,
} from '../../support/harness/test-server.js'

/** A step that used its whole time would outlast every timeout of these tests. */
const app = (listener: string, options: object = {}) => ({
  app: fixture('listening/shuts-down.js'),
  appArgs: [listener],
  kids: 1,
  stopTimeout: '10m',
  ...options,
})

const stop = ({ server }: TestServer) => withTimeout(server.stop(), 'the server to stop')

/** Resolves when the response has begun. */
async function open(served: TestServer, request: object) {
  let result: ReturnType<typeof sendRequest> | undefined
  await new Promise((onHeaders) => {
    result = sendRequest(served, { path: '/events', ...request, onHeaders })
  })
  return { result }
}

for (const [listener, waitForWork] of [
  ['slow', 'on'],
  ['child', 'on'],
  ['child', 'off'],
] as const) {
  withServer(
    `drain: the signal listener '${listener}' may take over 5 s with waitForWork ${waitForWork}`,
    app(listener, { waitForWork }),
    async (t, served) => {
      await stop(served)
      t.ok(await served.logged(/^finished$/))
    },
  )
}

withServer(
  'drain: an interval does not delay the exit of an app whose signal listener only logs',
  app('logs'),
  async (t, served) => {
    await stop(served)
    t.ok(await served.logged(/^signalled$/))
  },
)

withServer(
  'drain: streams are closed while the signal listener runs, so server.close() calls back',
  app('closes'),
  async (t, served) => {
    const { result } = await open(served, {
      method: 'POST',
      headers: { 'Mcp-Method': 'subscriptions/listen' },
    })
    await stop(served)
    t.ok(await served.logged(/^closed$/))
    t.equal((await result)?.failed, 'closed')
  },
)

withServer(
  'drain: a response to a POST that pauses midway is still completed',
  app('exits'),
  async (t, served) => {
    const { result } = await open(served, { method: 'POST', path: '/pause' })
    await stop(served)
    t.equal((await result)?.text, 'begun ended')
  },
)

withServer(
  'drain: endless work delays the shutdown signal by waitForWork, and is named in the log',
  app('exits', {
    waitForWork: '300ms',
    logs: [/\(waitForWork gives more time\); pending: a timer$/],
  }),
  async (t, served) => {
    await fetchBody(served, '/work')
    await served.server.reload()
    t.match(await served.event('gone'), { kid: 1, code: 0 })
    t.match(await served.logged(/^the app has unfinished background work/), {
      cut: 1,
      drainStep: 'wait for work',
    })
  },
)

withServer(
  'stop: does not wait for the app to end an event stream whose client has left',
  app('none'),
  async (t, served) => {
    const client = served.client({ send: 'GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n' })
    await client.answered
    await client.drop()
    await stop(served)
    await served.assertCounters(t, { done: 1, lost: 0 })
  },
)

/** Serves a row of the drain contract. */
const contractRow = (ROW: string, LISTENER = '') => ({
  app: fixture('drain/app.js'),
  env: { ROW, LISTENER },
  kids: 1,
  stopTimeout: '10m',
})

async function holdConnection(served: TestServer) {
  const client = served.client({ send: 'hello\n' })
  await served.logged(/^holding/)
  return client
}

withServer(
  'stop: a chatty raw connection does not hold back the signal, and is still served after it',
  contractRow('chatty connection', 'plain'),
  async (t, served) => {
    const client = await holdConnection(served)
    const interval = setInterval(() => client.socket.write('ping\n'), 200)
    t.teardown(() => clearInterval(interval))
    const stopped = stop(served)
    await served.logged(/^signalled/)
    clearInterval(interval)
    client.socket.end('bye\n')
    t.match((await client.outcome).text, /bye\n$/)
    await stopped
  },
)

withServer(
  "stop: neither a cron job nor a listener's forced exit keeps a quiet connection open",
  contractRow('idle connection', 'forced'),
  async (t, served) => {
    await holdConnection(served)
    await stop(served)
    t.ok(await served.logged(/^saved/))
  },
)

withServer(
  'stop: closes a quiet connection on a Unix socket, which has no TCP_INFO',
  (t) => ({ ...contractRow('idle connection'), listen: `unix:${socketPath(t)}` }),
  async (t, served) => {
    await holdConnection(served)
    await stop(served)
    t.match(served.seen('gone'), [{ code: 0 }])
  },
)

withServer(
  'stop: an interval still flushes its batch if the only listener is that of signal-exit',
  contractRow('batch', 'signal-exit'),
  async (t, served) => {
    await fetchBody(served)
    await stop(served)
    t.ok(await served.logged(/^done/))
  },
)

const rawHandler = { handler: fixture('drain/handler.js'), env: { ROW: 'idle connection' } }

withServer(
  'stop: teardown runs although a client waits in the backlog for the only slot',
  {
    ...rawHandler,
    kids: 1,
    stopTimeout: '9s',
    logs: [/out of time/, /^the stop resets 1 waiting connection .*stopTimeout gives more time/],
    mayLog: [/slots/],
  },
  async (t, served) => {
    await holdConnection(served)
    await served.client().connected
    await stop(served)
    t.ok(await served.logged(/^saved/))
  },
)

withServer(
  'single reload: the log names what holds the old kid, and advises no longer timeout',
  {
    ...rawHandler,
    single: 'on',
    leaveTimeout: '9s',
    logs: [/"finish requests" is over; pending: an open connection$/],
  },
  async (t, served) => {
    await holdConnection(served)
    await served.server.reload()
    t.ok(await served.logged(/^new clients wait .* held by: an open connection$/))
  },
)

withServer(
  'single reload: the warning for an abandoned timer names waitForWork',
  app('exits', { reloadStep: 0, waitForWork: '300ms', logs: [/unfinished background work/] }),
  async (t, served) => {
    await fetchBody(served, '/work')
    await served.server.reload()
    t.ok(await served.logged(/\(waitForWork gives more time\); pending: a timer$/))
  },
)
