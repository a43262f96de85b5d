/**
 * A page and its scripts must come from one release. Clients load both while the server reloads
 * with `--reload-step all`.
 */

import { test } from 'tap'
import { Connection, fetchBody } from '../../support/clients/http.js'
import { DeployDirectory, ServerUnderLoad } from '../../support/harness/deploy.js'
import { waitUntil, withTimeout } from '../../support/harness/processes.js'
import type { CliRun } from '../../support/harness/run.js'

/** An app that responds to every request with its release number. */
const releaseFiles = (number: number) =>
  `export default (req, res) => setTimeout(() => res.end('${number}'), 2)\n`

/**
 * Simulates a browser with two keep-alive connections, which loads a page and then two scripts in
 * parallel.
 */
function simulateBrowser(run: CliRun) {
  const connections: Connection[] = []
  /** Returns the response body, or the kind of failure. */
  const loadPath = async (path: string, i: number) => {
    const connection = connections[i]?.isReusable ? connections[i] : new Connection(run)
    connections[i] = connection
    const { failed, text } = await connection.request(path)
    return failed ?? text
  }
  return {
    async browse(): Promise<{ at: number; said: string[] }> {
      const at = performance.now()
      const page = await loadPath('/', 0)
      return { at, said: [page, ...(await Promise.all(['/a.js', '/b.js'].map(loadPath)))] }
    },
    leave: () => Promise.all(connections.map((connection) => connection.disconnect())),
  }
}

test('reloadStep all: clients get only the old release before the switch, and only the new one after', async (t) => {
  const deploy = new DeployDirectory(t, releaseFiles(1))
  const args = ['--handler', deploy.handler, '--protocol', 'http', '--kids', '3']
  const server = await ServerUnderLoad.ready(t, [...args, '--reload-step', 'all'])
  let isDone = false
  const pageLoads: { at: number; said: string[] }[] = []
  const browsers = Array.from({ length: 4 }, async () => {
    const { browse, leave } = simulateBrowser(server.run)
    while (!isDone) pageLoads.push(await browse())
    await leave()
  })
  t.teardown(() => {
    isDone = true
  })
  for (const number of [2, 3]) {
    deploy.write(releaseFiles(number))
    server.signal('SIGHUP')
    await server.waitForLog(/^reloaded: /, number - 1)
    const switchedAt = performance.now()
    const loadCount = pageLoads.length
    await waitUntil(() => pageLoads.length >= loadCount + 20, 'more pages')
    const laterAnswers = pageLoads.filter(({ at }) => at > switchedAt).flatMap(({ said }) => said)
    t.same([...new Set(laterAnswers)], [`${number}`])
  }
  isDone = true
  await withTimeout(Promise.all(browsers), 'the browsers to finish')
  const mixedLoads = pageLoads.filter(({ said }) => new Set(said).size > 1)
  // A page may be mixed only if it was loading at the moment of a switch.
  t.ok(
    mixedLoads.length <= 2 * browsers.length,
    `${mixedLoads.length} of ${pageLoads.length} pages are mixed`,
  )
  t.same(
    mixedLoads.flatMap(({ said }) => said).filter((said) => !/^\d$/.test(said)),
    [],
    'no request failed',
  )
  await server.end(t)
})

test('reloadStep all: if one new kid fails to start, all old kids keep serving', async (t) => {
  const deploy = new DeployDirectory(t, releaseFiles(1))
  const args = ['--handler', deploy.handler, '--protocol', 'http', '--kids', '2']
  const server = await ServerUnderLoad.ready(t, [...args, '--reload-step', 'all'])
  const oldKids = server.kids
  deploy.write(
    `export const setup = ({ index }) => { if (index === 1) throw new Error('no') }\n${releaseFiles(2)}`,
  )
  server.signal('SIGHUP')
  await server.waitForLog(/^reload failed: .*; generation 1 keeps serving$/)
  await server.waitForKids(2)
  t.same(server.kids, oldKids)
  t.equal(await fetchBody(server.run), '1')
  await server.end(t)
})
