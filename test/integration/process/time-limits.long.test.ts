/** Connection timeouts, and that a stalled parent does not blame its kids for the delay. */

import { rawGet } from '../../support/clients/raw-http.js'
import { blockEventLoop, signal, withTimeout } from '../../support/harness/processes.js'
import { fixture, handlerOptions, withServer } from '../../support/harness/test-server.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

// With several slots, the kid closes the connection first, and is killed because its handler still
// does not finish.
for (const [slots, killLog] of [
  [
    1,
    /^killed kid 1: connection timeout: held a connection for \d+ ms: never ends; it was (asleep|running)/,
  ],
  [2, /^killed kid 1: connection timeout: .*: never ends; it was /],
] as const) {
  withServer(
    `connectionTimeout: with slots ${slots}, the kid is killed and the log has the label`,
    {
      ...handlerOptions('never-ends'),
      kids: 1,
      slots,
      connectionTimeout: 400,
      logs: [killLog, /^kid 1 died: 1 connection lost, at: never ends$/],
    },
    async (t, served) => {
      const { endedAfter } = await served.exchange()
      t.ok(endedAfter > 350, `ended after ${endedAfter.toFixed()} ms`)
      t.match(await served.event('kill'), { kid: 1, reason: 'connection timeout' })
      t.match(await served.event('lost'), { lost: 1 })
      await served.event('idle', ({ kid }) => kid === 2)
    },
  )
}

for (const [protocol, served, loop, other] of [
  [
    'http',
    fixture('apps/loops-when-told.js'),
    rawGet('/loop'),
    rawGet('/other', 'Connection: close\r\n'),
  ],
  ['tcp', fixture('handlers/loops-when-told.js'), 'loop', '/other'],
] as const) {
  withServer(
    `hangTimeout: a ${protocol} server recovers after its only kid loops forever`,
    {
      handler: served,
      protocol,
      kids: 1,
      hangTimeout: 1_000,
      logs: [
        /^killed kid 1: hangs: its event loop was blocked for \d+ ms.*; it was /,
        /^kid 1 died: 1 connection lost/,
      ],
    },
    async (t, served) => {
      const loopingClient = served.client({ send: loop })
      await served.logged(/^loops$/)
      const { result, text } = await served.exchange({ send: other })
      t.equal(result, 'ok')
      t.match(text, /\/other$/)
      t.match((await loopingClient.outcome).result, /^(closed|reset)$/)
      t.strictSame(served.counters.kills, { hangs: 1 })
    },
  )
}

withServer(
  'stalled parent: kills no kid if it blocks right after sending an order',
  { ...handlerOptions('says-its-pid'), kids: 2, acceptTimeout: 1_000 },
  async (t, served) => {
    // In the same event loop turn in which the order is sent.
    served.server.once('order', () => setImmediate(() => blockEventLoop(1_500)))
    t.equal((await served.exchange()).result, 'ok')
    t.equal((await served.exchange()).result, 'ok')
    t.strictSame(served.counters.kills, {})
    t.equal(served.counters.deaths, 0)
  },
)

withServer(
  'stalled parent: reads pending answers before it enforces deadlines',
  { ...handlerOptions('holds'), kids: 2, acceptTimeout: 1_000 },
  async (t, served) => {
    const first = served.client()
    const busyPid = Number(await first.answered)
    const idlePid = served.livePids.find((pid) => pid !== busyPid) as number
    await signal(idlePid, 'SIGSTOP')
    const second = served.client()
    await served.event('order', undefined, 2)
    // All in one turn: a status arrives and schedules a round, then the other kid answers while the
    // parent is blocked.
    served.server.once('done', () => {
      process.kill(idlePid, 'SIGCONT')
      blockEventLoop(1_500)
    })
    await first.end()
    t.match(await second.answered, /^\d+\n$/)
    await served.until(() => served.server.status().states.late === 0)
    t.strictSame(served.counters.kills, {})
  },
)

withServer(
  'stalled parent: does not time out kids that are starting',
  { ...handlerOptions('says-its-pid'), startKids: 1, maxKids: 2, readyTimeout: 2_500 },
  async (t, served) => {
    const { pid } = served.server.status().kids[0] ?? {}
    served.server.once('spawn', () => setImmediate(() => blockEventLoop(3_000)))
    process.kill(pid as number, 'SIGTERM')
    await served.event('idle', ({ kid }) => kid === 2)
    t.strictSame(served.counters.kills, {})
  },
)

withServer(
  'stopTimeout: bounds how long a graceful stop waits for a kid that cannot drain',
  {
    handler: fixture('handlers/never-ends.js'),
    kids: 1,
    stopTimeout: 500,
    logs: [/^killed kid 1: stop timeout/],
  },
  async (t, served) => {
    const heldClient = served.client()
    await heldClient.answered
    await served.until(() => JSON.stringify(served.server.status().kids).includes('never ends'))
    await signal(served.pid(1), 'SIGSTOP')
    const startedAt = performance.now()
    await withTimeout(served.server.stop(), 'a graceful stop')
    const elapsedMs = performance.now() - startedAt
    t.ok(elapsedMs > 450, `it lasted ${elapsedMs.toFixed()} ms`)
    t.match(await served.logged(/^kid 1 died: 1 connection lost, at: never ends$/), { level: 30 })
  },
)
