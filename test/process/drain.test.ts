/** The steps of a drain, as an app with a SIGTERM listener and its clients see them. */

import { fetchBody, sendRequest } from '../clients/http.js'
import { withTimeout } from '../harness/processes.js'
import { fixture, type TestServer, withServer } from '../harness/test-server.js'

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
    t.match(await served.logged(/^the program must end/), { cut: 1, drainStep: 'wait for work' })
  },
)
