/** Detached connections in real kids: counting, status and termination. */

import { handlerOptions, type TestServer, withServer } from '../../support/harness/test-server.js'

const baseOptions = { ...handlerOptions('detaches'), kids: 1 }

/** Opens a connection and has the handler detach it under a name. */
async function detach(testServer: TestServer, name: string) {
  const client = testServer.client()
  const { detached } = testServer.counters
  client.send(`detach ${name}\n`)
  await client.waitFor(/^ok/)
  // The client gets the reply before the parent learns of the detach.
  await testServer.until(() => testServer.counters.detached > detached)
  return client
}

withServer(
  'detach: frees the slot, and the connection stays open, counted and listed',
  baseOptions,
  async (t, served) => {
    const ann = await detach(served, 'ann')
    const bob = await detach(served, 'bob')
    const [kid] = served.server.status().kids
    t.match(kid, { state: 'idle', held: 0, slots: 1, detached: 2 })
    await served.assertCounters(t, { accepted: 2, held: 2, detached: 2, done: 0 })
    t.strictSame(await served.server.detached(), [
      { kid: 1, id: 1, status: 'talks with ann' },
      { kid: 1, id: 2, status: 'talks with bob' },
    ])
    const [once, twice] = await Promise.all([served.server.detached(), served.server.detached()])
    t.strictSame(once, twice, 'concurrent calls get the same result')
    ann.send('still\n')
    await ann.waitFor(/ok\nok\n/)
    await ann.end()
    await served.until(() => served.counters.done === 1)
    t.strictSame(await served.server.detached(), [{ kid: 1, id: 2, status: 'talks with bob' }])
    await bob.end()
    await served.until(() => served.counters.done === 2)
    t.strictSame(await served.server.detached(), [])
    await served.assertCounters(t, { accepted: 2, done: 2, held: 0, lost: 0 })
  },
)

withServer(
  'detach: throws with the reason if it is not possible, and the slot is kept',
  { ...baseOptions, maxDetached: 1 },
  async (t, served) => {
    const ann = await detach(served, 'ann')
    ann.send('detach ann\n')
    await ann.waitFor(/does not belong to this kid, is closed, or has lost its slot/)
    const bob = served.client()
    bob.send('detach bob\n')
    await bob.waitFor(/has 1 detached connection.*maxDetached/)
    await served.until(() => served.counters.held === 2)
    t.match(served.server.status().kids, [{ state: 'busy', held: 1, detached: 1 }])
  },
)

withServer(
  'detach: a graceful stop calls terminate with the reason, and waits',
  baseOptions,
  async (t, served) => {
    const ann = await detach(served, 'ann')
    await served.server.stop()
    t.match(await ann.outcome, { result: 'ok', text: 'ok\nbye: drain\n' })
    await served.assertCounters(t, { accepted: 1, done: 1, lost: 0, kills: {} })
  },
)

withServer(
  'detach: errors in status and terminate are logged, and the connection still ends',
  { ...baseOptions, logs: [/^status of a detached/, /^terminate of a detached/] },
  async (t, served) => {
    const ann = await detach(served, 'ann')
    ann.send('throws\n')
    await ann.waitFor(/ok\nok/)
    t.strictSame(await served.server.detached(), [{ kid: 1, id: 1, status: '-' }])
    await served.server.stop()
    await served.assertCounters(t, { accepted: 1, done: 1 })
  },
)

withServer('detach: a quick stop drops detached connections', baseOptions, async (t, served) => {
  const ann = await detach(served, 'ann')
  await served.server.stop({ graceful: false })
  t.ok(['closed', 'ok', 'reset'].includes((await ann.outcome).result))
  t.strictSame(served.counters.kills, {})
})
