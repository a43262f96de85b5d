/** `--container`, `status --ready`, and servers that are process 1. */

import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'tap'
import { freePort, shortTempDirectory } from '../../support/harness/addresses.js'
import { signal } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'

/** The user namespace keeps root's sockets out of /run. */
const unshareFlags = ['--map-user=1000', '--pid', '--fork', '--kill-child', '--mount-proc']
const skip =
  spawnSync('unshare', [...unshareFlags, 'true']).status !== 0 && 'needs unshare, as root'
const asProcess1 = { node: 'unshare', flags: [...unshareFlags, process.execPath] }

/** It answers once the request has ended, so that a test decides for how long it is in flight. */
const app = `require('node:http').createServer((request, response) => {
  console.log('in flight')
  request.resume().on('end', () => response.end('ok'))
}).listen(process.env.PORT ?? 0, '127.0.0.1')`

const endlessConfig = "console.log('loading'); await new Promise(() => setInterval(() => {}, 1000))"

test('--container: logs to stdout, ignores SIGWINCH, and drains on SIGINT', async (t) => {
  const port = await freePort()
  const options = { cwd: t.testdir({ 'app.cjs': app }), env: { PORT: `${port}` } }
  const control = `--control=${join(shortTempDirectory(t), 'control')}`
  const run = new CliRun(
    t,
    [control, '--kids=1', '--stop-timeout=1m', '--container', 'app.cjs'],
    options,
  )
  await run.waitForOutput('unreachable from outside the container')
  await signal(run.pid, 'SIGWINCH')
  t.equal(await new CliRun(t, ['status', '--ready', control]).ended, 0)
  const upload = request({ host: '127.0.0.1', port, method: 'POST', agent: false })
  upload.flushHeaders()
  await run.waitForOutput('in flight')
  run.signal('SIGINT')
  await run.waitForOutput('server.stopping_gracefully')
  const check = new CliRun(t, ['status', '--ready', control])
  t.equal(await check.ended, 1)
  t.equal(check.stderr, 'preforkd: not ready: the server is stopping\n')
  const [response] = await once(upload.end(), 'response')
  t.equal(await text(response), 'ok')
  t.equal(await run.end(t), 0)
  t.match(run.stdout, /"severity":"INFO".*"in flight"/)
  t.equal(run.stderr, '')
})

test('process 1: exits on SIGTERM while the configuration loads', { skip }, async (t) => {
  const run = new CliRun(t, [], {
    ...asProcess1,
    cwd: t.testdir({ 'preforkd.config.mjs': endlessConfig }),
  })
  await run.waitForOutput('loading')
  process.kill(run.kids[0] as number, 'SIGTERM')
  t.equal(await run.end(t), 143)
})

test('process 1: replicas share a socket directory, and each stops its own', {
  skip,
}, async (t) => {
  const directory = shortTempDirectory(t)
  const options = { cwd: t.testdir({ 'app.cjs': app }), env: { PREFORKD_TMPDIR: directory } }
  const start = async () => {
    const run = new CliRun(t, ['--name=web', '--kids=1', 'app.cjs'], { ...asProcess1, ...options })
    await run.ready()
    return run
  }
  const [first, second] = [await start(), await start()]
  t.match(readdirSync(join(directory, 'preforkd-1000')).sort(), [/^1-\d+\.sock$/, /^1\.sock$/])
  const flags = [`--target=${second.kids[0]}`, '-U', '-p', '-m', '--preserve-credentials']
  new CliRun(t, ['stop'], { ...options, node: 'nsenter', flags: [...flags, process.execPath] })
  t.equal(await second.end(t), 0)
  t.strictSame(first.lines(/stopping/), [])
  await signal(first.kids[0] as number, 'SIGTERM')
  t.equal(await first.end(t), 0)
})

test('process 1: a sidecar finds a neighbor, but a loading replica does not', {
  skip,
}, async (t) => {
  const cwd = t.testdir({ 'app.cjs': app, 'slow.mjs': endlessConfig })
  const options = { ...asProcess1, cwd, env: { PREFORKD_TMPDIR: shortTempDirectory(t) } }
  const neighbor = new CliRun(t, ['--kids=1', 'app.cjs'], options)
  const replica = new CliRun(t, ['--config=slow.mjs'], options)
  await replica.waitForOutput('loading')
  const replicaPid = replica.kids[0] as number
  // Otherwise it gives up on its configuration after 10 s.
  process.kill(replicaPid, 'SIGSTOP')
  await neighbor.ready()
  const flags = [`--target=${replicaPid}`, '-U', '-p', '-m', '--preserve-credentials']
  const inReplica = { ...options, node: 'nsenter', flags: [...flags, process.execPath] }
  const checks = [options, inReplica].map(
    (each) => new CliRun(t, ['status', '--ready'], each).ended,
  )
  t.strictSame(await Promise.all(checks), [0, 3])
  process.kill(neighbor.kids[0] as number, 'SIGTERM')
  process.kill(replicaPid, 'SIGKILL')
  for (const run of [neighbor, replica]) await run.end(t)
})

test('below an init process: stop returns before the container ends', { skip }, async (t) => {
  const cwd = t.testdir({
    'app.cjs': app,
    // Delays the parent's exit until the test allows it.
    'preforkd.config.cjs': `process.on('exit', () => {
      const cell = new Int32Array(new SharedArrayBuffer(4))
      while (!require('node:fs').existsSync('go')) Atomics.wait(cell, 0, 0, 20)
    })
    module.exports = { app: 'app.cjs', kids: 1 }`,
  })
  const env = { PREFORKD_TMPDIR: shortTempDirectory(t) }
  const init = ['sh', '-c', '"$@"; exit $?', 'sh', process.execPath]
  const run = new CliRun(t, [], { cwd, env, node: 'unshare', flags: [...unshareFlags, ...init] })
  await run.ready()
  const flags = [`--target=${run.kids[0]}`, '-U', '-p', '-m', '--preserve-credentials']
  const stop = new CliRun(t, ['stop'], {
    env,
    node: 'nsenter',
    flags: [...flags, process.execPath],
  })
  t.equal(await stop.end(t), 0)
  t.match(stop.stdout, /^stopped/)
  writeFileSync(join(cwd, 'go'), '')
  t.equal(await run.end(t), 0)
})
