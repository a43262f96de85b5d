/** Starting and stopping an embedded server, and its isolation from the embedding program. */

import { createServer } from 'node:net'
import { Worker } from 'node:worker_threads'
import { createPreforker, ListenError, UsageError } from 'preforkd'
import { test } from 'tap'
import { readProcessStat } from '../../../src/system/processes/stat.js'
import { isAlive, waitUntil, withTimeout } from '../../support/harness/processes.js'
import { httpApp } from '../../support/harness/server-helpers.js'
import {
  fixture,
  handlerOptions,
  withNewServer,
  withServer,
} from '../../support/harness/test-server.js'

withNewServer(
  'start: a server can be started only once',
  { ...handlerOptions('says-its-pid'), kids: 1 },
  async (t, { server }) => {
    const first = server.start()
    await t.rejects(
      server.start(),
      new UsageError('a preforker can be started only once: create a new one'),
    )
    await first
    await t.rejects(server.start(), UsageError)
    await server.stop()
    await t.rejects(server.start(), UsageError)
  },
)

for (const [what, options, message] of [
  [
    'a non-boolean allowHalfOpen export',
    handlerOptions('half-open-is-a-word'),
    `handler ${fixture('handlers/half-open-is-a-word.js')} exports allowHalfOpen, but it is neither true nor false: string`,
  ],
  [
    'an exported app that calls listen()',
    httpApp('listens'),
    `the default export of handler ${fixture('apps/listens.js')} has called listen(): only export the app`,
  ],
  ['a rejected promise of an app', httpApp('promised-in-vain.cjs'), /no database/],
] as const) {
  withNewServer(
    `start: fails for ${what}`,
    { ...options, kids: 1, mayLog: [/.*/] },
    async (t, served) => {
      t.match(await served.server.start().catch((cause) => cause), { name: 'KidError', message })
    },
  )
}

withNewServer(
  'stop during start: waiting clients are served, and ready is never emitted',
  { ...handlerOptions('setup-is-awaited'), kids: 1 },
  async (t, served) => {
    const started = served.server.start()
    await served.event('spawn')
    const client = served.client()
    await client.connected
    const stopped = served.server.stop()
    t.equal((await client.outcome).text, 'something\n')
    await withTimeout(Promise.all([started, stopped]), 'the start and the stop to settle')
    t.strictSame(served.seen('ready'), [])
    t.notMatch(served.log.map(({ msg }) => msg).join('\n'), /^ready/m)
  },
)

withNewServer(
  'stop before start: resolves, and the server can no longer start',
  { ...handlerOptions('says-its-pid') },
  async (t, { server }) => {
    t.equal(server.address, undefined)
    t.equal(server.url, '')
    t.equal(server.status().phase, 'new')
    await withTimeout(server.stop(), 'the stop')
    await server.closed
    await t.rejects(server.start(), UsageError)
  },
)

withNewServer(
  'stop: does not wait for a kid that is blocked in setup',
  { ...handlerOptions('loops-in-setup'), kids: 1, stopTimeout: '1h', mayLog: [/^kid 1 /] },
  async (_, served) => {
    const started = served.server.start()
    const { pid } = await served.event('spawn')
    // Before its loop starts, the kid could still react to `leave`.
    await waitUntil(() => (readProcessStat(pid)?.cpu ?? 0) > 1_500, 'the kid to loop')
    await withTimeout(Promise.allSettled([served.server.stop(), started]), 'the server to stop')
  },
)

for (const graceful of [true, false]) {
  withNewServer(
    `stop: a ${graceful ? 'graceful' : 'quick'} one does not wait long for kids that are in setup`,
    { ...handlerOptions('setup-hangs'), kids: 2, stopTimeout: '1h' },
    async (t, served) => {
      const started = served.server.start()
      await served.event('spawn', undefined, 2)
      const stopped = served.server.stop({ graceful })
      await withTimeout(stopped, 'the server to stop')
      await withTimeout(started, 'the start to settle')
      await served.assertCounters(t, { deaths: served.counters.spawns })
    },
  )
}

withServer(
  'stop: a quick stop overtakes a graceful one, and both calls resolve',
  { ...handlerOptions('never-ends'), kids: 1 },
  async (t, served) => {
    const heldClient = served.client()
    await heldClient.answered
    const gracefulStop = served.server.stop()
    await served.until(() => served.server.status().phase === 'leaving')
    const quickStop = served.server.stop({ graceful: false })
    await withTimeout(
      Promise.all([gracefulStop, quickStop, served.server.closed]),
      'both stops and closed to resolve',
      3_000,
    )
    t.equal(served.seen('stop').length, 1)
    t.equal(served.counters.lost, 1)
  },
)

withServer(
  'stop: a graceful one serves the backlog, refuses new clients and loses nothing',
  { ...handlerOptions('holds'), kids: 2, mayLog: [/overload/] },
  async (t, served) => {
    const clients = Array.from({ length: 10 }, () => served.client())
    await Promise.all(clients.map(({ connected }) => connected))
    await Promise.all(clients.slice(0, 2).map(({ answered }) => answered))
    const stopped = served.server.stop()
    for (const client of clients) {
      await client.answered
      t.equal((await client.end()).result, 'ok')
    }
    await withTimeout(stopped, 'the server to stop')
    t.equal((await served.exchange()).result, 'refused')
    await served.assertCounters(t, { accepted: 10, done: 10, lost: 0, abandoned: 0 })
  },
)

test('library: `await using` stops the server at the end of its scope', async (t) => {
  const pids: number[] = []
  let address: unknown
  let url = ''
  {
    await using server = createPreforker({
      ...handlerOptions('says-its-pid'),
      kids: 2,
      listen: '127.0.0.1:0',
      logLevel: 'silent',
    })
    server.on('spawn', ({ pid }) => void pids.push(pid))
    await server.start()
    address = server.address
    url = server.url
  }
  t.match(address, { kind: 'tcp', host: '127.0.0.1' })
  t.match(url, /^tcp:\/\/127\.0\.0\.1:[1-9]\d*$/)
  t.equal(pids.length, 2)
  t.notOk(pids.some(isAlive))
})

withServer(
  'an event listener that throws is logged and has no other effect',
  {
    ...handlerOptions('says-its-pid'),
    kids: 1,
    logs: [/^a listener of 'order' failed$/, /^a listener of 'done' failed$/],
  },
  async (t, served) => {
    for (const name of ['order', 'done'] as const) {
      served.server.once(name, () => {
        throw new Error('not my day')
      })
    }
    t.equal((await served.exchange()).result, 'ok')
    await served.until(() => served.counters.done === 1)
    t.match(await served.logged(/'order' failed/), { err: { message: 'not my day' } })
    t.equal((await served.exchange()).result, 'ok')
  },
)

test('start: in a worker thread, rejects with a one-line UsageError', async (t) => {
  const source = `
    const { parentPort } = require('node:worker_threads')
    import('preforkd').then(async ({ createPreforker }) => {
      const server = createPreforker({ kid: 'cat', logLevel: 'silent' })
      await server.start().catch(({ name, message }) => parentPort.postMessage({ name, message }))
    })`
  const thread = new Worker(source, { eval: true, execArgv: [] })
  const message = await withTimeout(
    new Promise((resolve, reject) => thread.once('message', resolve).once('error', reject)),
    'the refusal',
  )
  t.match(message, { name: 'UsageError', message: /^preforkd must run in the main thread: / })
  await thread.terminate()
})

test('an address in use rejects with a ListenError, and kids are never spawned', async (t) => {
  const otherServer = createServer()
  await new Promise<void>((resolve) => otherServer.listen(0, '127.0.0.1', resolve))
  const { port } = otherServer.address() as { port: number }
  const server = createPreforker({
    ...handlerOptions('says-its-pid'),
    listen: `${port}`,
    logLevel: 'silent',
  })
  server.on('spawn', () => t.fail('a kid was spawned'))
  await t.rejects(server.start(), ListenError)
  await t.rejects(server.closed, ListenError)
  await new Promise((resolve) => otherServer.close(resolve))
})

withServer(
  'stop: a slow one logs what it is waiting for',
  { ...handlerOptions('holds'), kids: 2 },
  async (t, served) => {
    const heldClient = served.client()
    await heldClient.answered
    const stopped = served.server.stop()
    const { msg } = await served.logged(/^waits for/)
    t.match(msg, /^waits for 1 kid to finish; the oldest connections: kid \d, \d+ s: holds \d+$/)
    await heldClient.end()
    await withTimeout(stopped, 'the server to stop')
  },
)

withServer(
  "name option: is added to a custom logger's lines, and cannot change in a reload",
  { ...handlerOptions('says-its-pid'), kids: 1, name: 'shop', mayLog: [/cannot change name/] },
  async (t, { server, log }) => {
    const message =
      'a reload cannot change name, from "shop" to "none": that requires a stop and a start; a reload() that names what to serve replaces all options, so pass name too'
    const namelessOptions = { ...handlerOptions('says-its-pid'), listen: '127.0.0.1:0', kids: 1 }
    await t.rejects(server.reload(namelessOptions), { message })
    await server.stop()
    t.ok(log.length > 1 && log.every(({ name }) => name === 'shop'))
  },
)

withNewServer(
  'start: a kid that begins to drain during setup never reports ready',
  { ...handlerOptions('ends-in-setup'), kids: 1, mayLog: [/^kid \d+ ended /, /no kid can start/] },
  async (t, served) => {
    await t.rejects(withTimeout(served.server.start(), 'the start to fail'), /no kid can start/)
    t.strictSame(served.seen('idle'), [])
  },
)
