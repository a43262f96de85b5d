/** Where an exported app is served, once it calls `listen()` late or opens a further server. */

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { CliRun, freePorts } from '../../support/harness/run.js'

async function fetchBody(host: string, port: number): Promise<string> {
  const { failed, text } = await sendRequest(`${host}:${port}`, '/')
  return failed ?? text
}

/** Runs an exported app, whose kids evaluate `late` once the test has started their database. */
async function start(t: Test, late: string, kids: number) {
  const directory = shortTempDirectory(t)
  const [path, database] = [join(directory, 'app.cjs'), join(directory, 'database')]
  const port = await freePorts(2)
  const source = `const { createServer } = require('node:http')
  const port = ${port}
  const app = module.exports = (req, res) => res.end('app')
  const timer = setInterval(() => {
    if (!require('node:fs').existsSync('${database}')) return
    clearInterval(timer)
    ${late}.on('listening', () => console.log('has listened'))
  }, 20)`
  writeFileSync(path, source)
  const run = new CliRun(t, ['--kids', `${kids}`, path], { env: { PORT: `${port}` } })
  await run.ready()
  let count = 0
  async function startDatabase(): Promise<void> {
    writeFileSync(database, '')
    count += kids
    await run.logged(/^has listened/, count)
    rmSync(database)
  }
  return { run, port, startDatabase }
}

test('exported app: a late listen() narrows its port for all kids, and an upgrade keeps that', async (t) => {
  const { run, port, startDatabase } = await start(
    t,
    `createServer(app).listen(port, '127.0.0.1')`,
    2,
  )
  const answers = async () => [
    await fetchBody('127.0.0.1', port),
    await fetchBody('127.0.0.2', port),
  ]
  t.strictSame(await answers(), ['app', 'app'])
  await startDatabase()
  t.strictSame(await answers(), ['app', 'refused'])
  run.signal('SIGUSR2')
  await startDatabase()
  await run.logged(/^ready: /, 2)
  t.strictSame(await answers(), ['app', 'refused'])
  t.equal(run.lines(/^closed .*where the export/).length, 1)
  t.strictSame(run.lines(/requires a stop and a start/), [])
})

test('exported app: never answers on the port of a further server in a reload or an upgrade', async (t) => {
  const late = `createServer((req, res) => res.end('metrics')).listen(port + 1, '127.0.0.1')`
  const { run, port, startDatabase } = await start(t, late, 1)
  await startDatabase()
  for (const [i, signal] of (['SIGHUP', 'SIGUSR2'] as const).entries()) {
    run.signal(signal)
    await run.logged(/^serves .* exports/, i + 2)
    if (signal === 'SIGUSR2') await run.logged(/^stopped/)
    const metrics = fetchBody('127.0.0.1', port + 1)
    // An export that had the metrics port would answer there in the meantime.
    for (let n = 0; n < 10; n++) t.equal(await fetchBody('127.0.0.1', port), 'app', signal)
    await startDatabase()
    t.equal(await metrics, 'metrics', signal)
    await run.logged(/^reloaded/)
  }
  t.strictSame(run.lines(/^the app has opened/), [`the app has opened 127.0.0.1:${port + 1}`])
})

test('exported app: probes on loopback in two kids at once do not leave its port there', async (t) => {
  const late = `const probe = require('node:net').createServer()
    process.once('SIGURG', () =>
      probe.close(() => createServer(app).listen(port, () => console.log('has moved'))))
    probe.listen(port, '127.0.0.1', () => console.log('probes', process.pid))`
  const { run, port, startDatabase } = await start(t, late, 2)
  await startDatabase()
  for (const [i, line] of run.lines(/^probes /).entries()) {
    process.kill(Number(line.split(' ')[1]), 'SIGURG')
    await run.logged(/^has moved/, i + 1)
  }
  t.equal(await fetchBody('127.0.0.2', port), 'app')
})
