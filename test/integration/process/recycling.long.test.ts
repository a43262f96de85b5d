/** Recycling and reloading kids, as seen by a program that embeds the server. */

import { handlerOptions, type TestServer, withServer } from '../../support/harness/test-server.js'

/** On a loaded machine, connections may wait while a replacement starts. */
const mayLog = [/^overload/]

/** Makes connections one after another, and counts the responses per pid. */
async function countByPid(served: TestServer, connections: number): Promise<Map<string, number>> {
  const answers = new Map<string, number>()
  for (let i = 0; i < connections; i++) {
    const { result, text } = await served.exchange()
    const pid = result === 'ok' ? (text.trim().split(' ')[0] ?? '') : result
    answers.set(pid, (answers.get(pid) ?? 0) + 1)
  }
  return answers
}

for (const pick of ['warm', 'fair'] as const) {
  withServer(
    `maxConnections 3: each kid serves exactly 3, with pick ${pick}`,
    {
      ...handlerOptions('says-its-pid'),
      kids: 2,
      pick,
      maxConnections: 3,
      maxConnectionsJitter: 0,
      mayLog,
    },
    async (t, served) => {
      const answers = await countByPid(served, 24)
      const gonePids = new Set(served.seen('gone').map(({ pid }) => String(pid)))
      const completeCounts = [...answers].filter(([pid]) => gonePids.has(pid))
      t.ok(completeCounts.length >= 5, `${completeCounts.length} kids have gone`)
      t.same(
        completeCounts.filter(([, count]) => count !== 3),
        [],
      )
      t.notOk([...answers.values()].some((count) => count > 3))
      t.same(served.counters.lost + served.counters.unanswered, 0)
    },
  )
}

withServer(
  'maxConnections: recycling under load loses no client',
  { ...handlerOptions('says-its-pid'), kids: 2, slots: 4, maxConnections: 10, mayLog },
  async (t, served) => {
    const clients = Array.from({ length: 8 }, () => countByPid(served, 12))
    const answered = (await Promise.all(clients)).flatMap((answers) => [...answers])
    t.notOk(
      answered.some(([pid]) => !/^\d+$/.test(pid)),
      'every client was answered',
    )
    t.ok(served.seen('gone').length >= 5, `${served.seen('gone').length} have gone`)
    t.equal(served.counters.lost, 0)
  },
)

withServer(
  'maxRss: a kid that exceeds it is replaced',
  { ...handlerOptions('leaks'), kids: 1, maxRss: '150MB', mayLog },
  async (t, served) => {
    await countByPid(served, 4)
    await served.event('spawn', ({ kid }) => kid === 2)
    await served.event('gone', ({ kid }) => kid === 1)
    t.match(await served.logged(/^kid 1 leaves: /), { msg: /^kid 1 leaves: maxRss: \d+ MB; / })
    t.same([...(await countByPid(served, 1)).keys()], [String(served.pid(2))])
    t.equal(served.counters.lost, 0)
  },
)

withServer(
  'killRss: a blocked job that exceeds it is killed and named, and the next client is served',
  {
    ...handlerOptions('runs-away'),
    kids: 1,
    killRss: '150MB',
    mayLog: [...mayLog, /^killed kid 1/, /^kid 1 died/],
  },
  async (t, served) => {
    t.equal((await served.exchange({ send: 'grow' })).text, '')
    await served.logged(/^killed kid 1: memory limit: it uses \d+ MB, .* 150MB, at: job grow;/)
    t.equal((await served.exchange({ send: 'small' })).text, 'ok')
  },
)

withServer(
  'reload: a server without running kids still detects a handler that does not load',
  {
    ...handlerOptions('says-its-pid'),
    minSpare: 0,
    maxKids: 2,
    logs: [/^reload failed: /],
    mayLog: [/./],
  },
  async (t, served) => {
    t.equal(served.livePids.length, 0, 'no kid runs before the first client')
    const { env } = served.server.options
    const brokenOptions = { ...handlerOptions('throws-on-import'), minSpare: 0, maxKids: 2, env }
    await t.rejects(served.server.reload({ ...brokenOptions, listen: '127.0.0.1:0' }), {
      message: /^reload failed: .*I throw on import.*; generation 1 keeps serving/,
    })
    t.equal((await served.exchange()).result, 'ok')
  },
)
