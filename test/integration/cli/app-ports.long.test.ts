/**
 * Programs open and close their own ports at any time, and each kid serves only the ports that its
 * program has opened.
 */

import { test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import type { Target } from '../../support/clients/tcp.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, freePorts } from '../../support/harness/run.js'

/** Sends a request on a new connection. Returns the response body, or the kind of failure. */
async function fetchBody(target: Target, path = '/'): Promise<string> {
  const { failed, text } = await sendRequest(target, path)
  return failed ?? text
}

test('app ports: kids can share a port, each listen on their own, and open or close one later', async (t) => {
  const port = await freePorts(4)
  const env = { PORT: `${port}`, OWN: `${port + 1}` }
  const run = new CliRun(t, ['--kids', '2', fixture('listening/as-told.cjs')], { env })
  await run.ready()
  const ownPortBodies = await Promise.all([1, 2].map((i) => fetchBody(port + i)))
  const pids = ownPortBodies.map((text) => text.split(' ')[1])
  t.equal(new Set(pids).size, 2, 'each kid has its own port')
  for (const [i, pid] of pids.entries()) {
    for (let attempt = 0; attempt < 4; attempt++) {
      t.equal(
        await fetchBody(port + 1 + i),
        `${port + 1 + i} ${pid}`,
        'only that kid responds on its port',
      )
    }
  }
  const latePort = port + 3
  t.equal(await fetchBody(latePort), 'refused')
  for (const i of [1, 2]) t.equal(await fetchBody(port + i, `/open/${latePort}`), 'open')
  const distinctAnswers = new Set<string>()
  // Use parallel clients, because sequential ones may all get the same kid.
  const isServedByBoth = async () => {
    const answers = await Promise.all(Array.from({ length: 20 }, () => fetchBody(latePort)))
    for (const answer of answers) distinctAnswers.add(answer)
    return distinctAnswers.size > 1
  }
  await waitUntil(isServedByBoth, 'both kids to serve the port that was opened later')
  t.same(distinctAnswers, new Set(pids.map((pid) => `${latePort} ${pid}`)))
  for (const i of [1, 2]) await fetchBody(port + i, `/close/${latePort}`)
  const isClosed = async () => (await fetchBody(latePort)) === 'refused'
  await waitUntil(isClosed, 'the port to be closed with its last server')
  t.match(await fetchBody(port), `${port} `, 'the other ports stay open')
  await run.stop(t)
})

test('app ports: a port that an app has probed is free for a server with one client, also in a drain', async (t) => {
  const port = await freePorts(2)
  const env = { PORT: `${port}` }
  const run = new CliRun(t, ['--kids', '1', fixture('listening/as-told.cjs')], { env })
  await run.ready()
  const client = run.client()
  client.send(`POST /probe/${port + 1} HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n`)
  await run.waitForOutput('probe requested')
  for (const attempt of ['first', 'again'])
    t.equal(await fetchBody(port, `/probe/${port + 1}`), 'was free', attempt)
  t.equal(await fetchBody(port, `/probe/${port}`), 'EADDRINUSE')
  run.signal('SIGHUP')
  await run.logged(/^reloaded/)
  client.send('x')
  t.match((await client.outcome).text, /was free/)
  await run.stop(t)
})
