/** Programs open and close their own places, at any time, and each kid serves only what its program has opened. */

import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SocketAddress } from 'preforkd'
import { test } from 'tap'
import { Client } from '../clients/tcp.js'
import { within } from '../harness/processes.js'
import { fixture, freePorts, Run } from '../harness/run.js'
import { peerDirectory } from '../process/peers.js'

/** The body of the answer over a new connection, or what became of it instead. */
async function ask(to: number | string, path = '/'): Promise<string> {
  const address =
    typeof to === 'number'
      ? { kind: 'tcp', name: '', host: '127.0.0.1', port: to }
      : { kind: 'unix', name: '', path: to }
  const send = `GET ${path} HTTP/1.0\r\n\r\n`
  const { result, text } = await new Client(address as SocketAddress, { send }).outcome
  return result === 'ok' ? (text.split('\r\n\r\n')[1] ?? '') : result
}

/** Settles once `done` does with true. Each try is a new client, so this does not turn idly. */
function eventually(done: () => Promise<boolean>, what: string): Promise<void> {
  const tries = async () => {
    while (!(await done()));
  }
  return within(tries(), what)
}

test('a port for all kids, one for each, and one that is opened later', async (t) => {
  const port = await freePorts(4)
  const env = { PORT: `${port}`, OWN: `${port + 1}` }
  const run = new Run(t, ['--kids', '2', fixture('listening/as-told.cjs')], { env })
  await run.ready()
  const own = await Promise.all([1, 2].map((i) => ask(port + i)))
  const pids = own.map((text) => text.split(' ')[1])
  t.equal(new Set(pids).size, 2, 'each kid has its own')
  for (const [i, pid] of pids.entries()) {
    for (let again = 0; again < 4; again++) {
      t.equal(await ask(port + 1 + i), `${port + 1 + i} ${pid}`, 'and only that kid answers there')
    }
  }
  const late = port + 3
  t.equal(await ask(late), 'refused')
  for (const i of [1, 2]) t.equal(await ask(port + i, `/open/${late}`), 'open')
  const served = new Set<string>()
  const isServedByBoth = async () => served.add(await ask(late)).size === 2
  await eventually(isServedByBoth, 'both kids to serve the port that was opened later')
  for (const i of [1, 2]) await ask(port + i, `/close/${late}`)
  const isClosed = async () => (await ask(late)) === 'refused'
  await eventually(isClosed, 'it to be closed with the last server')
  t.match(await ask(port), `${port} `, 'the others go on')
  await run.stop(t)
})

test('after a reload, new code listens elsewhere: at another port, and at a path that it deletes first', async (t) => {
  const port = await freePorts(2)
  const cwd = peerDirectory(t)
  const path = join(cwd, 'app.sock')
  const write = (at: number) =>
    writeFileSync(
      join(cwd, 'server.js'),
      `const { rmSync } = require('node:fs')
      const { createServer } = require('node:http')
      rmSync('app.sock', { force: true })
      for (const place of ['app.sock', ${at}]) createServer((q, s) => s.end('at ${at}')).listen(place)
      process.on('SIGTERM', () => { rmSync('app.sock', { force: true }); process.exit(0) })`,
    )
  write(port)
  const run = new Run(t, ['--kids', '2', 'server.js'], { cwd })
  t.same(new Set((await run.ready()).addresses), new Set([`[::]:${port}`, `unix:${path}`]))
  t.equal(await ask(path), `at ${port}`)
  write(port + 1)
  run.signal('SIGHUP')
  await run.logged(/^reloaded: generation 2/)
  t.equal(await ask(port + 1), `at ${port + 1}`)
  await eventually(async () => (await ask(port)) === 'refused', 'the old port to be closed')
  const isThere = async () => (await ask(path)) === `at ${port + 1}`
  await eventually(isThere, 'the path to be there again')
  rmSync(path, { force: true })
  await eventually(isThere, 'it also if somebody else removes it')
  await run.stop(t)
  t.strictSame(readdirSync(cwd), ['server.js'])
})
