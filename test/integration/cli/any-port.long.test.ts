/** Which listener a program gets for `listen(0)`, and how many listeners its kids can share. */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun, fixture, freePorts } from '../../support/harness/run.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'

/** A server of two kids, whose program runs in this mode. */
async function start(t: Test, mode: string) {
  const modeFile = join(shortTempDirectory(t), 'mode')
  writeFileSync(modeFile, mode)
  const port = await freePorts()
  const env = { PORT: `${port}`, MODE_FILE: modeFile }
  const run = new CliRun(t, ['--kids', '2', fixture('listening/any-port.cjs')], { env })
  let { pid } = await run.ready()
  let reloads = 0
  return {
    run,
    port,
    /** The ports that the servers of this name have had, when there have been so many. */
    async portsOf(name: string, count: number): Promise<number[]> {
      const pattern = new RegExp(`^${name} on \\d+$`)
      await run.logged(pattern, count)
      return run.lines(pattern).map((line) => Number(line.split(' ').at(-1)))
    },
    async reload(next = mode): Promise<void> {
      writeFileSync(modeFile, next)
      process.kill(pid, 'SIGHUP')
      await run.logged(/^reloaded/, ++reloads)
    },
    async upgrade(): Promise<void> {
      process.kill(pid, 'SIGUSR2')
      pid = (await run.logged(/^ready: /, 2)).pid as number
    },
  }
}

test('listen(0): all kids share one port, which survives a reload and an upgrade', async (t) => {
  const server = await start(t, 'zero')
  await server.reload()
  await server.upgrade()
  const [port = 0, ...others] = await server.portsOf('public', 6)
  t.strictSame(others, new Array(5).fill(port))
  t.equal(await fetchBody(port, '/'), 'public')
})

test('listen(0): a private server of a new release does not get the public port', async (t) => {
  const server = await start(t, 'public')
  await server.reload('private')
  const [port = 0] = await server.portsOf('private', 2)
  t.not(port, server.port)
  t.equal(await fetchBody(port, '/'), 'private')
  t.equal(await fetchBody(server.port, '/'), 'public')
  await server.run.stop(t)
})

test('listen(0): a port that an app probes and then closes is really free, also after reloads', async (t) => {
  const server = await start(t, 'findsFree')
  await server.reload()
  await server.reload()
  await server.run.logged(/^found port/, 6)
  t.strictSame(server.run.lines(/^found port/), new Array(6).fill('found port: ECONNREFUSED'))
  await server.run.stop(t)
})

test('listen(0): an app can listen on the free port that it has just probed', async (t) => {
  const server = await start(t, 'usesFree')
  await server.run.logged(/^has the found port/, 2)
  t.strictSame(server.run.lines(/^has the found/), new Array(2).fill('has the found port: true'))
  const [port = 0] = await server.portsOf('public', 2)
  t.equal(await fetchBody(port, '/'), 'public')
  await server.run.stop(t)
})

test('listen(0): an app that probes the public port first keeps it across a reload and an upgrade', async (t) => {
  const server = await start(t, 'probes')
  await server.reload()
  await server.upgrade()
  t.strictSame(await server.portsOf('public', 6), new Array(6).fill(server.port))
})

/** The number of shared listeners depends on the descriptor limit. */
async function startWithLimit(t: Test, limit: number, count: number, kids: number) {
  const port = await freePorts()
  const ulimitPrefix = ['sh', '-c', `ulimit -n ${limit} && exec "$@"`, 'sh', process.execPath]
  const words = [...ulimitPrefix, cliPath, '--kids', `${kids}`, fixture('listening/many-ports.cjs')]
  const run = new TestProcess(words, { env: { PORT: `${port}`, COUNT: `${count}` } })
  t.teardown(() => run.killAll())
  return run
}

test('shared listeners: two kids can share 32 under a limit of 1024 descriptors', async (t) => {
  const run = await startWithLimit(t, 1_024, 32, 2)
  const { addresses, kids } = await run.ready()
  t.strictSame([addresses.length, kids], [32, 2])
  t.equal(await fetchBody(addresses[31] as string, '/'), '32')
  t.strictSame(run.lines(/only this kid|EADDRINUSE/), [])
})

test('shared listeners: the log states the limit when an app opens too many', async (t) => {
  const run = await startWithLimit(t, 1_024, 33, 1)
  const { msg } = await run.logged(/^only this kid serves/)
  t.match(msg, /127\.0\.1\.33:\d+, .* can share 32 addresses/)
})
