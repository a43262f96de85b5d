/** A page and its script must be of one release: clients load both while the server reloads with `--reload-step all`; run with the others. */

import { Agent, get } from 'node:http'
import { text } from 'node:stream/consumers'
import { test } from 'tap'
import { within } from '../harness/processes.js'
import { Deploy, Signalled } from '../process/deploy.js'

/** An app that names its release in all that it serves. */
const release = (number: number) =>
  `export default (req, res) => setTimeout(() => res.end('${number}'), 2)\n`

/** What an answer says, or how it failed. */
function load(port: number, path: string, agent: Agent): Promise<string> {
  return new Promise((resolve) => {
    const request = get({ host: '127.0.0.1', port, path, agent }, (response) =>
      text(response).then(resolve, ({ code }: NodeJS.ErrnoException) => resolve(`${code}`)),
    )
    request.on('error', ({ code }: NodeJS.ErrnoException) => resolve(`${code}`))
  })
}

/** A browser: it keeps connections, and loads a page and then two scripts at once. Returns what they said. */
async function browse(port: number, agent: Agent): Promise<{ at: number; said: string[] }> {
  const at = performance.now()
  const page = await load(port, '/', agent)
  const scripts = await Promise.all(['/a.js', '/b.js'].map((path) => load(port, path, agent)))
  return { at, said: [page, ...scripts] }
}

test('after a switch nobody gets anything of the old release, nor before it of the new', async (t) => {
  const deploy = new Deploy(t, release(1))
  const args = ['--handler', deploy.handler, '--protocol', 'http', '--kids', '3']
  const server = new Signalled(t, [...args, '--reload-step', 'all'])
  const port = Number(/:(\d+), pid/.exec(await server.said(/^ready: /))?.[1])
  let isOver = false
  const seen: { at: number; said: string[] }[] = []
  const browsers = Array.from({ length: 4 }, async () => {
    const agent = new Agent({ keepAlive: true })
    while (!isOver) seen.push(await browse(port, agent))
    agent.destroy()
  })
  t.teardown(() => {
    isOver = true
  })
  for (const number of [2, 3]) {
    deploy.write(release(number))
    server.signal('SIGHUP')
    await server.said(/^reloaded: /, number - 1)
    const switched = performance.now()
    const loaded = seen.length
    while (seen.length < loaded + 20) await within(browse(port, new Agent()), 'a page')
    const later = seen.filter(({ at }) => at > switched).flatMap(({ said }) => said)
    t.same([...new Set(later)], [`${number}`])
  }
  isOver = true
  await within(Promise.all(browsers), 'the browsers to end')
  const mixed = seen.filter(({ said }) => new Set(said).size > 1)
  // One for each client that was loading a page at the moment of the switch.
  t.ok(mixed.length <= 2 * browsers.length, `${mixed.length} of ${seen.length} pages are mixed`)
  t.same(
    mixed.flatMap(({ said }) => said).filter((said) => !/^\d$/.test(said)),
    [],
    'none failed',
  )
  await server.end(t)
})

test('if one kid does not start, all old ones go on', async (t) => {
  const deploy = new Deploy(t, release(1))
  const args = ['--handler', deploy.handler, '--protocol', 'http', '--kids', '2']
  const server = new Signalled(t, [...args, '--reload-step', 'all'])
  const port = Number(/:(\d+), pid/.exec(await server.said(/^ready: /))?.[1])
  const old = server.kids
  deploy.write(
    `export const setup = ({ index }) => { if (index === 1) throw new Error('no') }\n${release(2)}`,
  )
  server.signal('SIGHUP')
  await server.said(/^reload failed: .*; generation 1 goes on$/)
  await server.haveKids(2)
  t.same(server.kids, old)
  t.equal(await load(port, '/', new Agent()), '1')
  await server.end(t)
})
