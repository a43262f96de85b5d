/**
 * A program's ports while its kids are replaced: opened late, dropped, moved, or closed in a crash.
 */

import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { sendRequest } from '../../support/clients/http.js'
import type { Target } from '../../support/clients/tcp.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { DeployDirectory } from '../../support/harness/deploy.js'
import { waitUntil } from '../../support/harness/processes.js'
import { CliRun, freePorts, runForStdout } from '../../support/harness/run.js'

/** Sends a request on a new connection. Returns the response body, or the kind of failure. */
async function fetchBody(target: Target, path = '/'): Promise<string> {
  const { failed, text } = await sendRequest(target, path)
  return failed ?? text
}

/** A program in which `open(port, host)` starts a server that responds with its pid. */
const programSource = (body: string) => `import { createServer } from 'node:http'
const open = (port, host = '127.0.0.1') =>
  createServer((request, response) => response.end(String(process.pid))).listen(port, host)
${body}`

async function start(t: Test, body: string, ...flags: string[]) {
  const deploy = new DeployDirectory(t, programSource(body))
  const run = new CliRun(t, [...flags, deploy.handler], { cwd: deploy.directory })
  await run.ready()
  return { deploy, run }
}

/** Sends requests until a process other than `pid` responds. Returns all failures on the way. */
async function failuresUntilReplaced(port: number, pid: string): Promise<string[]> {
  const failures: string[] = []
  await waitUntil(async () => {
    const answer = await fetchBody(port)
    if (/^\d+$/.test(answer)) return answer !== pid
    failures.push(answer)
    return false
  }, 'the next kid to answer')
  return failures
}

for (const variant of ['by the program', 'by --listen', 'with reloadStep 0']) {
  test(`app ports: a reload loses no client of a port that is opened late (${variant})`, async (t) => {
    const port = await freePorts(2)
    const listenFlags = [port, port + 1].flatMap((each) => ['--listen', `127.0.0.1:${each}`])
    const flags =
      { 'by --listen': listenFlags, 'with reloadStep 0': ['--reload-step', '0'] }[variant] ?? []
    const { deploy, run } = await start(
      t,
      `open(${port}); open(${port + 1})`,
      '--kids',
      '1',
      ...flags,
    )
    const pid = await fetchBody(port + 1)
    deploy.write(programSource(`open(${port}); setTimeout(open, 3_000, ${port + 1})`))
    run.signal('SIGHUP')
    t.same(await failuresUntilReplaced(port + 1, pid), [])
    await run.stop(t)
  })
}

test('app ports: clients wait for the successor of an app that closes its server and exits', async (t) => {
  const port = await freePorts(1)
  const body = `await new Promise((resolve) => setTimeout(resolve, 500))
  const server = open(${port})
  server.on('request', ({ url }) => url === '/fail' && server.close(() => process.exit(1)))`
  const { run } = await start(t, body, '--kids', '1')
  t.same(await failuresUntilReplaced(port, await fetchBody(port, '/fail')), [])
  await run.stop(t)
})

test("app ports: an on-demand pool opens the app's port and keeps it without kids", async (t) => {
  const port = await freePorts(1)
  const { run } = await start(t, `open(${port})`, '--min-spare', '0', '--idle-timeout', '100ms')
  await run.logged(/^kid 1 leaves: retire/)
  await waitUntil(() => run.kids.length === 0, 'the first kid to end')
  t.match(await fetchBody(port), /^\d+$/)
  await run.stop(t)
})

test('app ports: a running app can move its server to another address on the same port', async (t) => {
  const port = await freePorts(1)
  const body = `const server = open(${port}, '0.0.0.0')
  server.once('request', () => { server.close(); open(${port}) })`
  const { run } = await start(t, body, '--kids', '1')
  await fetchBody(port)
  const isWildcardClosed = async () => (await fetchBody(`127.0.0.2:${port}`)) === 'refused'
  await waitUntil(isWildcardClosed, 'the wildcard address to be closed')
  await waitUntil(async () => /^\d+$/.test(await fetchBody(port)), 'the new address to be open')
  t.same(run.lines(/requires a stop and a start/), [])
  await run.stop(t)
})

for (const variant of ['by the program', 'by --listen']) {
  test(`app ports: a release that only probes its port and then fails is refused (${variant})`, async (t) => {
    const port = await freePorts(1)
    const listenFlags = variant === 'by --listen' ? ['--listen', `127.0.0.1:${port}`] : []
    const flags = ['--kids', '1', '--reload-check', 'off', ...listenFlags]
    const { deploy, run } = await start(t, `open(${port})`, ...flags)
    const pid = await fetchBody(port)
    const probe = `const probe = open(${port}).on('listening', () => probe.close())`
    const failure = `setTimeout(() => { throw new Error('no database') }, 1_000)`
    deploy.write(programSource(`setTimeout(() => { ${probe}; ${failure} })`))
    run.signal('SIGHUP')
    await run.logged(/^reload(ed| failed)/)
    t.same(run.lines(/^reloaded/), [])
    t.equal(await fetchBody(port), pid, 'the old kid still serves')
    await run.stop(t)
  })
}

/** Defines `isFree(port, host)`. */
const probeSource = `const isFree = (port, host) => new Promise((resolve) => {
  const probe = open(port, host).on('error', () => resolve(false))
  probe.on('listening', () => probe.close(() => resolve(true)))
})`

test('app ports: probes beside an open metrics port do not make a broken release ready', async (t) => {
  const port = await freePorts(2)
  const flags = ['--kids', '1', '--reload-check', 'off']
  const { deploy, run } = await start(t, `open(${port + 1}); open(${port})`, ...flags)
  deploy.write(
    programSource(`${probeSource}
  open(${port + 1})
  for (const _ of [1, 2, 3]) await isFree(${port})
  setTimeout(() => { throw new Error('no database') }, 1_500)`),
  )
  run.signal('SIGHUP')
  t.match((await run.logged(/^reload(ed| failed)/)).msg, /^reload failed/)
  await run.stop(t)
})

test('app ports: an app that probes its port on two addresses keeps it in an upgrade', async (t) => {
  const port = await freePorts(2)
  const body = `${probeSource}
  open(await isFree(${port}) && await isFree(${port}, '0.0.0.0') ? ${port} : ${port + 1})`
  const { run } = await start(t, body, '--kids', '1')
  run.signal('SIGUSR2')
  t.strictSame((await run.logged(/^ready: /, 2)).addresses, [`127.0.0.1:${port}`])
})

test('app ports: a kid is up before the callbacks that follow its listen() run', async (t) => {
  const port = await freePorts(1)
  const body = `import { existsSync, writeFileSync } from 'node:fs'
  open(${port})
  if (!existsSync('crashed')) setImmediate(() => { writeFileSync('crashed', ''); process.exit(1) })`
  const flags = ['--kids', '1', '--listen', `127.0.0.1:${port}`, '--log-level', 'debug']
  const { run } = await start(t, body, ...flags)
  await run.logged(/^kid 2 is up/)
  t.same(run.lines(/^kid 1 is up/), ['kid 1 is up'], 'the crash is not a failed start')
  await run.stop(t)
})

test('app ports: later kids that probe other addresses of their port cause no warning', async (t) => {
  const port = await freePorts(1)
  const body = `setTimeout(async () => {
    for (const host of Array(20).fill('0.0.0.0'))
      await new Promise((resolve) => { const s = open(${port}, host).on('listening', () => s.close(resolve)) })
    setTimeout(open, 50, ${port})
  })`
  const { run } = await start(t, body, '--kids', '3')
  t.match(await fetchBody(port), /^\d+$/)
  t.same(run.lines(/requires a stop and a start/), [])
  await run.stop(t)
})

test('a reload warns that another address on the same port needs a stop and a start', async (t) => {
  const port = await freePorts(1)
  // Each kid probes another address first, which must not cause a warning.
  const probe = `await new Promise((resolve) => { const s = open(${port}, '127.0.0.2').on('listening', () => s.close(resolve)) })`
  const controlFlags = ['--control', join(shortTempDirectory(t), 'control')]
  const localSource = `${probe}; open(${port})`
  const { deploy, run } = await start(t, localSource, '--kids', '2', ...controlFlags)
  t.same(run.lines(/requires a stop and a start/), [])
  deploy.write(programSource(`open(${port}, '0.0.0.0')`))
  const [first, ...others] = (await runForStdout(t, ['reload', ...controlFlags]))
    .trimEnd()
    .split('\n')
  const warning = `the app asks for 0.0.0.0:${port}, but the server still listens on 127.0.0.1:${port}: moving the app to another address on the same port requires a stop and a start`
  t.match(first, /^reloaded /)
  t.same(others, [warning], 'the command prints the warning')
  await run.logged(/^reloaded: generation 2/)
  t.same(run.lines(/requires a stop and a start/), [warning], 'the warning is logged once')
  await run.stop(t)
})

test('app ports: reloaded code can listen on a new port, and on a socket path that it deletes first', async (t) => {
  const port = await freePorts(2)
  const cwd = shortTempDirectory(t)
  const path = join(cwd, 'app.sock')
  const writeApp = (appPort: number) =>
    writeFileSync(
      join(cwd, 'server.js'),
      `const { rmSync } = require('node:fs')
      const { createServer } = require('node:http')
      rmSync('app.sock', { force: true })
      for (const place of ['app.sock', ${appPort}]) createServer((q, s) => s.end('at ${appPort}')).listen(place)
      process.on('SIGTERM', () => { rmSync('app.sock', { force: true }); process.exit(0) })`,
    )
  writeApp(port)
  const run = new CliRun(
    t,
    ['--kids', '2', '--ready-timeout', '15s', '--reload-check', 'off', 'server.js'],
    { cwd },
  )
  t.same(new Set((await run.ready()).addresses), new Set([`[::]:${port}`, `unix:${path}`]))
  t.equal(await fetchBody(path), `at ${port}`)
  writeApp(port + 1)
  run.signal('SIGHUP')
  await run.logged(/^the new release does not listen on \[::\]:\d+ after \d+ s/)
  await run.logged(/^reloaded: generation 2/)
  t.equal(await fetchBody(port + 1), `at ${port + 1}`)
  await waitUntil(async () => (await fetchBody(port)) === 'refused', 'the old port to be closed')
  const isSocketServed = async () => (await fetchBody(path)) === `at ${port + 1}`
  await waitUntil(isSocketServed, 'the socket path to be restored')
  rmSync(path, { force: true })
  await waitUntil(isSocketServed, 'the socket path to be restored after an outside deletion')
  await run.stop(t)
  t.strictSame(readdirSync(cwd), ['server.js'])
})
