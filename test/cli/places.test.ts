/** Programs open and close their own places, at any time, and each kid serves only what its program has opened. */

import { test } from 'tap'
import { ask } from '../clients/http.js'
import type { Where } from '../clients/tcp.js'
import { until } from '../harness/processes.js'
import { fixture, freePorts, Run } from '../harness/run.js'

/** The body of the answer over a new connection, or what became of it instead. */
async function says(where: Where, path = '/'): Promise<string> {
  const { failed, text } = await ask(where, path)
  return failed ?? text
}

test('a port for all kids, one for each, and one that is opened later', async (t) => {
  const port = await freePorts(4)
  const env = { PORT: `${port}`, OWN: `${port + 1}` }
  const run = new Run(t, ['--kids', '2', fixture('listening/as-told.cjs')], { env })
  await run.ready()
  const own = await Promise.all([1, 2].map((i) => says(port + i)))
  const pids = own.map((text) => text.split(' ')[1])
  t.equal(new Set(pids).size, 2, 'each kid has its own')
  for (const [i, pid] of pids.entries()) {
    for (let again = 0; again < 4; again++) {
      t.equal(await says(port + 1 + i), `${port + 1 + i} ${pid}`, 'and only that kid answers there')
    }
  }
  const late = port + 3
  t.equal(await says(late), 'refused')
  for (const i of [1, 2]) t.equal(await says(port + i, `/open/${late}`), 'open')
  const served = new Set<string>()
  // Clients that come one after another may all get the kid that was busy last.
  const isServedByBoth = async () => {
    const answers = await Promise.all(Array.from({ length: 20 }, () => says(late)))
    for (const answer of answers) served.add(answer)
    return served.size > 1
  }
  await until(isServedByBoth, 'both kids to serve the port that was opened later')
  t.same(served, new Set(pids.map((pid) => `${late} ${pid}`)))
  for (const i of [1, 2]) await says(port + i, `/close/${late}`)
  const isClosed = async () => (await says(late)) === 'refused'
  await until(isClosed, 'it to be closed with the last server')
  t.match(await says(port), `${port} `, 'the others go on')
  await run.stop(t)
})
