/** Tests what users see of an app's keep-alive requests, which kids record in their journals. */

import { Connection, type HttpResult } from '../../support/clients/http.js'
import { waitUntil } from '../../support/harness/processes.js'
import { fixture, type TestServer, withServer } from '../../support/harness/test-server.js'

const app = { app: fixture('apps/waits-for-signal.cjs'), kids: 1 }

/** Waits until the status shows this many connections in slots, and parked. */
function waitForCounts({ server }: TestServer, held: number, parked: number): Promise<void> {
  const hasCounts = () =>
    server.status().kids.some((kid) => kid.held === held && kid.parked === parked)
  return waitUntil(hasCounts, `${held} held and ${parked} parked connections`)
}

/** Opens connections that have each had one request. */
async function openKeptConnections(served: TestServer, count: number) {
  const connections = Array.from({ length: count }, () => new Connection(served))
  const [first] = await Promise.all(connections.map((connection) => connection.request()))
  await waitForCounts(served, 0, count)
  return { connections, pid: Number(first?.text) }
}

/** Resolves when each connection has a request that the app holds, with their results. */
async function startHeldRequests(connections: Connection[]) {
  const results: Promise<HttpResult>[] = []
  for (const connection of connections)
    await new Promise((onHeaders) => results.push(connection.request({ path: '/hold', onHeaders })))
  return results
}

for (const [name, options, usesJournal] of [
  ['an app', {}, true],
  ['a cluster worker', { env: { FORKS: '1' } }, true],
  ['an app with slots', { slots: 50 }, false],
  ['an app with connectionTimeout', { connectionTimeout: '1m' }, false],
] as const) {
  withServer(
    `keep-alive requests of ${name} are all answered, and ${usesJournal ? 'rarely cause' : 'each cause'} a round`,
    { ...app, ...options },
    async (t, served) => {
      const { connections, pid } = await openKeptConnections(served, 4)
      let roundCount = 0
      served.server.on('round', () => roundCount++)
      // More than one ring of records.
      const batchCount = 160
      const startedAt = performance.now()
      const answers: string[] = []
      for (let batch = 0; batch < batchCount; batch++) {
        // They take turns, because the pipe omits a pause between two requests if it is short.
        const active = connections.filter((_, index) => index % 2 === batch % 2)
        const results = await Promise.all(active.map((connection) => connection.request()))
        answers.push(...results.map(({ status, text }) => `${status} ${text}`))
      }
      t.strictSame(answers, new Array(2 * batchCount).fill(`200 ${pid}`))
      // The parent has a few rounds of its own each second.
      const otherRounds = (5 * (performance.now() - startedAt)) / 1_000
      if (usesJournal) t.ok(roundCount - otherRounds < batchCount / 8, `${roundCount} rounds`)
      else t.ok(roundCount > batchCount / 4, `${roundCount} rounds`)

      const results = await startHeldRequests(connections.slice(1))
      await waitForCounts(served, 3, 1)
      process.kill(pid, 'SIGUSR2')
      await Promise.all(results)
      await waitForCounts(served, 0, 4)
      for (const connection of connections) connection.disconnect()
      await served.assertCounters(t, { accepted: 4, done: 4, held: 0 })
      t.strictSame(served.seen('kill'), [])
    },
  )
}

withServer(
  'a killed kid of an app: the log tells its running requests from its finished ones',
  { ...app, logs: [/kid 1 ended by SIGKILL/, /kid 1 died: 30 connections lost, 10 of them idle/] },
  async (t, served) => {
    const { connections, pid } = await openKeptConnections(served, 30)
    const finished = await startHeldRequests(connections.slice(20))
    await waitForCounts(served, 10, 20)
    process.kill(pid, 'SIGUSR2')
    await Promise.all(finished)
    // The parent learns of these changes only from the dead kid's journal.
    await startHeldRequests(connections.slice(0, 20))
    process.kill(pid, 'SIGKILL')
    await served.event('gone')
    t.match(served.counters, { lost: 30, lostIdle: 10 })
    await served.event('idle', ({ kid }) => kid === 2)
  },
)
