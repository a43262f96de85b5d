/** Runs `preforkd herd test` as a user does, against real servers. */

import { once } from 'node:events'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect, type ListenOptions } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { readTcpListeners } from '../../../src/system/sockets/tcp-listeners.js'
import { startHerd } from '../../../src/tools/herd/herd-processes.js'
import { findNeighbors } from '../../../src/tools/herd/probe/backends.js'
import type { HerdTestResult } from '../../../src/tools/herd/probe/result.js'
import { freePort, shortTempDirectory } from '../../support/harness/addresses.js'
import { assertCliFails, CliRun, fixture } from '../../support/harness/run.js'
import { TestProcess } from '../../support/harness/test-process.js'
import { findElements, parseXml } from '../../support/harness/xml.js'

const timeoutMs = 150_000
const host = '127.0.0.1'

async function startCluster(
  t: Test,
  policy: 'rr' | 'none',
  workers: number,
  behavior: string,
  listen: ListenOptions,
  cwd?: string,
): Promise<CliRun> {
  const server = new CliRun(t, [`${workers}`, behavior, JSON.stringify(listen)], {
    program: fixture('herd-server.cjs'),
    env: { NODE_CLUSTER_SCHED_POLICY: policy },
    cwd,
    timeoutMs,
  })
  await server.waitForOutput('listening', Math.max(1, workers))
  return server
}

async function runHerd(t: Test, exitCode: number, ...args: string[]): Promise<string> {
  const run = new CliRun(t, ['herd', ...args])
  t.equal(await run.end(t, timeoutMs), exitCode, `exit code ${run.stderr}`)
  return run.stdout
}

async function runTest(t: Test, ...args: string[]): Promise<string> {
  return runHerd(t, 0, 'test', ...args)
}

async function runJson(t: Test, ...args: string[]): Promise<HerdTestResult> {
  return JSON.parse(await runTest(t, ...args, '--json'))
}

t.test('herd test', async (t) => {
  t.jobs = 4

  t.test('herd test: SCHED_NONE has a herd, on one screen and in the report', async (t) => {
    const [port, out] = [await freePort(), shortTempDirectory(t)]
    await startCluster(t, 'none', 6, 'http', { host, port })
    const text = await runTest(t, `http://localhost:${port}/`, '--out', out)
    t.match(text, /^Thundering herd: a connection wakes [456]\.\d of 6 workers\.\n/)
    t.match(text, /wakeups +\d.*latency p50 +\d.*p99 +\d.*burst of 24 connections/s)
    t.match(text, /needless wakeups cost \d.*\(herd-server\.cjs\).*SCHED_RR.*herd\.md\.\n$/s)
    t.notMatch(text, /.{81}|(.*\n){24}/, 'it fits on one screen')
    const page = parseXml(readFileSync(join(out, 'report.html'), 'utf8'))
    t.equal(findElements(page, { class: 'verdict' })[0]?.text, text.split('\n')[0])
    t.equal(readdirSync(join(out, 'plots')).length, 4)
  })

  t.test('herd test: round-robin has no herd, although a worker wakes ten times', async (t) => {
    const port = await freePort()
    const server = await startCluster(t, 'rr', 4, 'queries', { host, port })
    const result = await runJson(t, `http://${host}:${port}/`)
    t.has(result, { isHerd: false, workers: 4, parentPids: [server.pid] })
    t.ok(Number(result.wakeupsPerConnection) > 4, `${result.wakeupsPerConnection} wakeups`)
    t.notMatch(result.warnings.join(), 'Other clients', 'it recognizes its own connections')
  })

  t.test(
    'herd test: finds a Unix socket with a relative path, and --strict fails for its herd',
    async (t) => {
      const directory = shortTempDirectory(t)
      await startCluster(t, 'none', 6, 'ping', { path: 'a.sock' }, directory)
      const path = join(directory, 'a.sock')
      const args = ['test', path, '--send', 'PING\\r\\n', '--json', '--strict']
      const result = JSON.parse(await runHerd(t, 5, ...args))
      t.match(result, { isHerd: true, workers: 6, latencyUs: { p50: Number }, burst: { size: 24 } })
      await assertCliFails(t, ['herd', 'test', path, '--send', 'PING'], 2, /without a reply: check/)
    },
  )

  for (const strategy of ['reuseport', 'preforkd'] as const) {
    t.test(`herd test: finds the workers of ${strategy}, and no herd`, async (t) => {
      const herd = await startHerd(strategy, 4, new AbortController().signal)
      t.teardown(() => herd.stop())
      const { isHerd, workerPids } = await runJson(t, `${herd.port}`, '--send', '\\x00', '--strict')
      t.equal(isHerd, false)
      t.strictSame([...workerPids].sort(), [...herd.kidPids].sort())
    })
  }

  t.test('herd test: names a single worker, another client and a missing request', async (t) => {
    const port = await freePort()
    await startCluster(t, 'rr', 1, 'ping', { host, port })
    const other = connect(port, host)
    await once(other, 'connect')
    const result = await runJson(t, `${port}`).finally(() => other.destroy())
    t.has(result, { isHerd: null, workers: 1, latencyUs: null })
    t.match(result.verdict, 'single worker')
    t.match(result.warnings.join(), /Other clients had 1 .*carried no request/)
  })

  t.test('herd test --strict: has an exit code for no verdict, and still prints it', async (t) => {
    const port = await freePort()
    await startCluster(t, 'none', 0, 'http', { host, port })
    // `herd` has --json too, and takes it if it comes first.
    const output = await runHerd(t, 6, '--json', 'test', `${port}`, '--strict')
    t.equal(JSON.parse(output).isHerd, null)
  })

  for (const [kind, waiters, verdict] of [
    ['threads', 8, /^Thundering herd: .* of 8 threads/],
    ['lock', 2, /^No herd: .* of 2 workers/],
    ['helpers', 2, /^Thundering herd: .* of 2 workers/],
  ] as const) {
    t.test(`herd test: counts the waiters of a Python server with ${kind}`, async (t) => {
      const port = await freePort()
      const command = ['python3', fixture('herd-server.py'), kind, `${port}`]
      const server = new TestProcess(command, { cwd: shortTempDirectory(t), timeoutMs })
      t.teardown(() => server.signal('SIGKILL'))
      await server.waitForOutput('listening', waiters)
      const result = await runJson(t, `${port}`, '--send', 'hello')
      t.match(result, { verdict, program: 'herd-server.py' })
      t.strictSame(result.parentPids, kind === 'threads' ? [] : [server.pid])
    })
  }

  t.test('herd test: is brief with a single process, and names the server behind it', async (t) => {
    const [port, directory] = [await freePort(), shortTempDirectory(t)]
    const path = join(directory, 'a.sock')
    await startCluster(t, 'none', 0, 'http', { path })
    await startCluster(t, 'none', 0, 'proxy', { host, port }, directory)
    const { verdict, connections, advice } = await runJson(t, `http://${host}:${port}/`)
    t.match(verdict, 'a single worker process with one waiting thread')
    t.ok(connections <= 8, `${connections} connections`)
    t.match(advice.at(-1), `also woke ${path} (herd-server.cjs).`)
  })

  t.test('herd test: a worker that has started late is not a server behind a proxy', async (t) => {
    const port = await freePort()
    const { pid } = await startCluster(t, 'none', 1, 'http', { host, port })
    const isOwn = ({ address }: { address: string }) => address === `${host}:${port}`
    const inodes = readTcpListeners('self')
      .filter(isOwn)
      .map(({ inode }) => inode)
    t.ok(findNeighbors([pid as number], []).some(isOwn), 'the worker holds the listener')
    t.notOk(findNeighbors([pid as number], inodes).some(isOwn))
  })

  t.test('herd test: refuses a missing listener, and the directory of a lab run', async (t) => {
    const [port, out] = [await freePort(), shortTempDirectory(t)]
    const file = join(out, 'results.jsonl')
    writeFileSync(file, '')
    await assertCliFails(t, ['herd', 'test', `${port}`], 2, `nothing is listening on port ${port}`)
    await assertCliFails(t, ['herd', 'test', file], 2, `nothing is listening on ${file}`)
    await assertCliFails(t, ['herd', 'test', `${port}`, '--out', out], 2, /a run of the lab/)
  })
})

t.test('herd test: names a server that stops replying during the warm-up', async (t) => {
  const port = await freePort()
  await startCluster(t, 'rr', 2, 'limited', { host, port })
  const { verdict, warnings } = await runJson(t, `http://${host}:${port}/`)
  t.match(verdict, 'the server stopped replying')
  t.match(warnings.join(), /\d of \d+ connections failed/)
})

const skip = process.geteuid?.() !== 0 && 'needs root'

t.test("herd test: refuses another user's server", { skip }, async (t) => {
  const port = await freePort()
  await startCluster(t, 'rr', 1, 'http', { host, port })
  await assertCliFails(t, ['herd', 'test', `${port}`], 2, /belong to another user/, { uid: 65_534 })
})
