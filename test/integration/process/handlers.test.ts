/** Socket handlers in real kids: failures, the `kid` API, hooks and module formats. */

import { createRequire } from 'node:module'
import { withTimeout } from '../../support/harness/processes.js'
import {
  fixture,
  handlerOptions,
  withNewServer,
  withServer,
} from '../../support/harness/test-server.js'

for (const [name, message] of Object.entries({ throws: 'I throw', rejects: 'I reject' })) {
  withServer(
    `a handler that ${name} loses only its own connection, and the kid continues`,
    { ...handlerOptions(name), kids: 1, logs: [/^the handler failed; its connection is closed$/] },
    async (t, served) => {
      const { result } = await served.exchange({ send: 'hello' })
      t.ok(['closed', 'reset'].includes(result), result)
      t.match(await served.logged(/handler failed/), { kid: 1, level: 50, err: { message } })
      await served.exchange()
      await served.until(() => served.counters.done === 2)
      await served.assertCounters(t, { accepted: 2, done: 2, lost: 0, deaths: 0 })
    },
  )
}

withServer(
  'an HTTP handler that is run without --protocol http gets a hint in the log',
  {
    ...handlerOptions('takes-requests'),
    kids: 1,
    logs: [
      / takes \(req, res\), but will get TCP sockets: /,
      /^the handler failed: it expects HTTP requests, which needs --protocol http$/,
    ],
  },
  async (_, served) => {
    await served.exchange()
    await served.logged(/handler failed/)
  },
)

withServer(
  'an uncaught exception is logged, and its kid is replaced',
  {
    ...handlerOptions('throws-later'),
    kids: 1,
    logs: [
      /Error: I throw later/,
      /^kid 1 ended with exit code 1$/,
      /^kid 1 died: 1 connection lost$/,
    ],
    mayLog: [/^kid 2/, / at /, /throws-later\.js/, /throw new Error/, /\^$/, /^Node\.js v/],
  },
  async (t, served) => {
    const { text } = await served.exchange()
    t.ok(['', String(served.pid(1))].includes(text.trim()))
    t.match(await served.event('lost'), { kid: 1, lost: 1, unanswered: 0 })
    await served.event('idle', ({ kid }) => kid === 2)
    await served.assertCounters(t, { accepted: 1, lost: 1, kills: {} })
  },
)

withServer(
  "a slot is freed only when the handler's promise settles",
  {
    ...handlerOptions('never-settles'),
    kids: 2,
    unfinished: true,
  },
  async (t, served) => {
    const first = await served.exchange()
    const second = await served.exchange()
    t.strictSame([first.result, second.result], ['ok', 'ok'])
    t.not(first.text, second.text)
    await served.assertCounters(t, { accepted: 2, done: 0, held: 2 })
    await served.server.stop({ graceful: false })
    t.equal(served.counters.lost, 2)
    const losses = served.log.filter(({ msg }) => /^kid \d died: 1 connection lost$/.test(msg))
    t.strictSame(
      losses.map(({ level }) => level),
      [30, 30],
      'losses in a quick stop are logged as info, even for the last kid',
    )
  },
)

withNewServer(
  'kid.shutdown: a graceful stop finishes active and queued connections',
  { ...handlerOptions('shuts-down'), kids: 1 },
  async (t, served) => {
    await served.server.start()
    const first = served.client()
    await served.event('order')
    const queuedClient = served.client({ send: 'please' })
    await queuedClient.connected
    first.send('please')
    t.match(await first.outcome, { result: 'ok', text: 'asked\n' })
    t.match(await queuedClient.outcome, { result: 'ok', text: 'asked\n' })
    await withTimeout(served.server.closed, 'the server to stop')
    t.ok(served.log.some(({ msg }) => msg === 'kid 1 asks the server to stop gracefully'))
    t.equal((await served.exchange()).result, 'refused')
    await served.assertCounters(t, { accepted: 2, done: 2, lost: 0 })
  },
)

withServer(
  'kid.shutdown: with now, the server stops immediately',
  { ...handlerOptions('shuts-down'), kids: 2 },
  async (t, served) => {
    const heldClient = served.client()
    await served.event('order')
    await served.exchange({ send: 'now' })
    t.ok(['closed', 'reset'].includes((await heldClient.outcome).result))
    await withTimeout(served.server.closed, 'the server to stop')
    t.strictSame(served.counters.kills, {})
    // The connection that requested the stop may or may not have completed.
    t.ok([1, 2].includes(served.counters.lost), 'active connections count as lost')
  },
)

withServer(
  'kid.recycle: the kid finishes its connection before it is replaced',
  { ...handlerOptions('recycles'), kids: 1 },
  async (t, served) => {
    const pids = []
    for (let i = 1; i <= 3; i++) {
      const { result, text } = await served.exchange()
      t.equal(result, 'ok')
      t.match(text, / true\n$/, 'kid.signal is aborted')
      pids.push(text)
      t.match(await served.event('gone', ({ kid }) => kid === i), { code: 0, signal: null })
    }
    t.equal(new Set(pids).size, 3)
    await served.assertCounters(t, { accepted: 3, done: 3, lost: 0, kills: {} })
    t.ok(served.log.some(({ msg }) => msg.startsWith('kid 1 leaves: recycle;')))
  },
)

withServer(
  'kid.label: is sanitized, shown in the status, and cleared with its connection',
  { ...handlerOptions('labels'), kids: 1 },
  async (t, served) => {
    const client = served.client()
    const label = () => served.server.status().kids[0]?.label ?? ''
    client.send('tea for two')
    await served.until(() => label() === 'tea for two')
    client.send(`caf\u00e9\n${'long '.repeat(30)}`)
    await served.until(() => label().startsWith('caf'))
    t.match(label(), /^[\x20-\x7e]{40,64}$/)
    await client.end()
    await served.until(() => served.counters.done === 1)
    t.equal(label(), '')
  },
)

withServer(
  "a kid's log, stdout and stderr appear in the server log with its number",
  {
    ...handlerOptions('logs'),
    listen: ['web=127.0.0.1:0', '127.0.0.1:0'],
    kids: 1,
    logs: [/^said on standard error$/],
  },
  async (t, served) => {
    const { text } = await served.exchange()
    const [web] = served.server.addresses
    t.match(JSON.parse(text), { number: 0, name: 'web', kid: 1, generation: 1 })
    t.equal(JSON.parse(text).address, web?.kind === 'tcp' && `${web.host}:${web.port}`)
    t.match(await served.logged(/^said by the kid$/), { kid: 1, level: 30, shoe: 43 })
    t.match(await served.logged(/^said on standard output$/), { kid: 1, stream: 'stdout' })
    t.match(await served.logged(/^said on standard error$/), { kid: 1, stream: 'stderr' })
    t.match(JSON.parse((await served.exchange({}, 1)).text), { number: 1, name: '127.0.0.1:0' })
  },
)

for (const how of ['a graceful', 'a quick'] as const) {
  withServer(
    `teardown is awaited at ${how} stop`,
    { ...handlerOptions('teardown-is-awaited'), kids: 2 },
    async (t, served) => {
      await served.exchange()
      await served.until(() => served.counters.done === 1)
      await withTimeout(
        served.server.stop({ graceful: how === 'a graceful' }),
        'the server to stop',
      )
      t.equal(served.log.filter(({ msg }) => msg === 'teardown begins').length, 2)
      t.equal(served.log.filter(({ msg }) => msg === 'teardown ends').length, 2)
    },
  )
}

withServer(
  'a handler may be a CommonJS module, which the parent never loads',
  { handler: fixture('handlers/commonjs.cjs'), kids: 1 },
  async (t, served) => {
    t.match(await served.exchange(), { text: 'something\n' })
    // This process is the parent.
    const { cache } = createRequire(import.meta.url)
    t.notOk(fixture('handlers/commonjs.cjs') in cache)
    await import(fixture('handlers/commonjs.cjs'))
    t.ok(fixture('handlers/commonjs.cjs') in cache, 'a loaded module would appear in the cache')
  },
)

withServer(
  'a handler may be a CommonJS module with exports.default',
  { handler: fixture('handlers/commonjs-named.cjs'), kids: 1 },
  async (t, served) => {
    t.match(await served.exchange(), { result: 'ok' })
  },
)
