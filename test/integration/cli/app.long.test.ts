/** `preforkd server.js` serves an app that listens. Errors are in startup-errors.long.test.ts. */

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { Client } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun, fixture, freePorts } from '../../support/harness/run.js'

/** A raw request, because one of the programs does not speak HTTP. */
const request = { send: 'GET / HTTP/1.0\r\n\r\n' }
const listeningSource =
  "require('node:http').createServer((q, s) => s.end('by itself')).listen(Number(process.env.PORT))"

/** Program sources by file name. */
const programs: Readonly<Record<string, string>> = {
  'server.js': listeningSource,
  'folder/index.js': listeningSource,
  'late.mjs':
    "import { createServer } from 'node:http'\nexport default () => {}\nsetTimeout(() => createServer((q, s) => s.end('by itself')).listen(Number(process.env.PORT)), 200)",
  // This program catches its error, so it does not count as failed.
  'caught.mjs':
    "import { createServer } from 'node:http'\nprocess.on('uncaughtException', () => createServer((q, s) => s.end('by itself')).listen(process.env.PORT))\nthrow 1",
}

test('app: listens on the addresses that it opens, and keeps its arguments and child processes', async (t) => {
  const directory = shortTempDirectory(t)
  mkdirSync(join(directory, 'folder'))
  for (const [name, text] of Object.entries(programs)) writeFileSync(join(directory, name), text)
  const port = `${await freePorts()}`
  const [local, all, both] = [
    [`127.0.0.1:${port}`],
    [`[::]:${port}`],
    [`127.0.0.1:${port}`, `[::1]:${port}`],
  ]
  const pathTo = (name: string) => join(directory, name)
  for (const [args, addresses, answer] of [
    [[fixture('listening/forks.cjs'), '--kids', 'x'], local, /true 0 --kids,x$/],
    [[fixture('listening/asks-first.cjs')], local, /hello back$/],
    [[fixture('listening/localhost.js')], both, /served$/],
    [['--listen', port, fixture('listening/localhost.js')], both, /served$/],
    // The program is resolved the way node resolves it.
    [[pathTo('server')], all, /by itself$/],
    [[pathTo('folder')], all, /by itself$/],
    [[pathTo('late.mjs')], all, /by itself$/],
    [[pathTo('caught.mjs')], all, /by itself$/],
  ] as const) {
    const run = new CliRun(t, ['--kids', '1', ...args], { env: { PORT: port } })
    t.same([...(await run.ready()).addresses].sort(), addresses, args.join(' '))
    for (const address of addresses)
      t.match((await new Client(address, request).outcome).text, answer, address)
    t.notMatch(run.stderr, ' failed: ')
    await run.stop(t)
  }
})

test('app: is stopped within stopTimeout even if it ignores SIGTERM or loops forever', async (t) => {
  const port = `${await freePorts()}`
  for (const path of ['/', '/busy']) {
    const args = ['--kids', '1', '--stop-timeout', '500ms', fixture('listening/stubborn.cjs')]
    const run = new CliRun(t, args, { env: { PORT: port } })
    const { addresses } = await run.ready()
    t.strictSame(addresses, [`127.0.0.1:${port}`], 'an address that it only probed is not listed')
    const answer = sendRequest(run, path)
    if (path === '/') t.match((await answer).text, /served$/)
    else await run.logged(/^busy for ever$/)
    await run.stop(t)
  }
})
