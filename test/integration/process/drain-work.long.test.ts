/** The work that reaches a kid late in its drain: from a `close` listener, or from another kid. */

import { type Test, test } from 'tap'
import { letTimePass, waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, startServer } from '../../support/harness/run.js'

/** Work has the first 4 s of such a stop, and the connections have 7.2 s. */
async function stopInResponse(t: Test, saveMs: number) {
  const run = await startServer(t, ['--stop-timeout', '8s', fixture('drain/saves-on-close.js')])
  const client = run.client({ send: `POST /${saveMs} HTTP/1.1\r\nHost: a\r\n\r\n` })
  await client.waitFor(/begun/)
  run.signal('SIGTERM')
  return { run, client }
}

/** Stops two kids, while the one that is not the primary has a request. Returns its client. */
async function stopBesideRequest(t: Test, env = {}) {
  const flags = '--listen 127.0.0.1:0 --kids 2 --pick fair --stop-timeout 10m'.split(' ')
  const run = new CliRun(t, [...flags, fixture('drain/primary.js')], { env })
  await run.ready()
  const send = 'POST /paid HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nConnection: close\r\n\r\n'
  let client = run.client({ send })
  await waitUntil(async () => {
    if ((await client.answered).includes('X-Primary: false')) return true
    client.send('.')
    await client.outcome
    client = run.client({ send })
    return false
  }, 'a request to the second kid')
  run.signal('SIGTERM')
  return { run, client }
}

test('drain: late work', async (t) => {
  t.jobs = 5

  void t.test(
    "drain: a late close listener's work is finished after the deadline for work",
    async (t) => {
      const { run, client } = await stopInResponse(t, 1_000)
      await letTimePass(4_200)
      await client.drop()
      t.equal(await run.end(t), 0)
      t.match(run.stdout + run.stderr, 'saved')
      t.strictSame(run.lines(/unfinished background work/), [])
    },
  )

  void t.test("drain: a cut connection's work that cannot finish in time is logged", async (t) => {
    const { run } = await stopInResponse(t, 2_000)
    await run.end(t)
    t.equal(run.lines(/unfinished background work.*a timer/).length, 1)
  })

  for (const LISTENER of ['', '1'])
    void t.test(
      `drain: a primary ${LISTENER ? 'with' : 'without'} a signal listener handles the last message`,
      async (t) => {
        const { run, client } = await stopBesideRequest(t, { LISTENER })
        await letTimePass(1_000)
        client.send('.')
        t.equal(await run.end(t), 0)
        t.match(run.stdout + run.stderr, 'wrote /paid')
      },
    )

  void t.test(
    "drain: another kid's long request does not hold up the primary's shutdown code, and its lost message is logged",
    async (t) => {
      const { run, client } = await stopBesideRequest(t, { LISTENER: '1' })
      await run.waitForOutput('saved')
      await waitUntil(() => run.kids.length === 1, "the primary's exit")
      client.send('.')
      t.equal(await run.end(t), 0)
      t.strictSame(run.lines(/^the primary had already exited/), [
        'the primary had already exited, and missed 1 message from other kids',
      ])
    },
  )
})
