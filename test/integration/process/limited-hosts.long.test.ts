/** Runs servers on hosts that lack a facility of the kernel: see fixtures/limited-host.c. */

import { execFileSync, spawnSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { hasFacility } from '../../../src/system/facilities.js'
import { Connection, fetchBody } from '../../support/clients/http.js'
import { skipIfMissing, skipIfNodeIsShared } from '../../support/harness/peers.js'
import { CliRun, fixture, startServer } from '../../support/harness/run.js'
import { cliPath, TestProcess } from '../../support/harness/test-process.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'

const skip = skipIfMissing('cc')
const app = fixture('apps/own-pid.cjs')

/** Builds the library, and returns the environment of a host with these limits. */
function hostWith(t: Test, limits: string): { env: NodeJS.ProcessEnv; folder: string } {
  // Not t.testdir, whose path is too long for a socket.
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-host-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  const library = join(folder, 'limited-host.so')
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, fixture('limited-host.c'), '-ldl'])
  return { env: { LD_PRELOAD: library, HOST_LIMITS: limits }, folder }
}

/** Sends 20 requests at once, and returns the pids that answered. */
async function requestPids(run: TestProcess): Promise<number[]> {
  const bodies = await Promise.all(Array.from({ length: 20 }, () => fetchBody(run.address())))
  return [...new Set(bodies.map(Number))]
}

const warningsOf = ({ log }: TestProcess) =>
  unexpectedWarnings(log)
    .map(({ msg }) => msg)
    .filter((message) => /on this host|backlog length|\/proc/.test(message))

for (const limits of ['zero-tcp-info binfmt', 'short-tcp-info no-execveat no-timerfd no-memfd']) {
  test(`limited host: with ${limits}, the server works and warns about shedAfter once`, {
    skip,
  }, async (t) => {
    const { env } = hostWith(t, limits)
    const run = await startServer(t, ['--shed-after', '1m', app], { env })
    t.strictSame(await requestPids(run), run.kids)
    run.signal('SIGHUP')
    await run.logged(/^reloaded/)
    await run.stop(t)
    t.strictSame(warningsOf(run), [
      'shedAfter sheds late, and only one connection at a time on this host: TCP_INFO reports nothing',
    ])
  })
}

test('limited host: without execveat, kids still start after the Node.js binary was deleted', {
  skip: skip || skipIfNodeIsShared,
}, async (t) => {
  const { env, folder } = hostWith(t, 'no-execveat')
  const node = join(folder, 'node')
  copyFileSync(process.execPath, node)
  const run = await startServer(t, [app], { env, node })
  rmSync(node)
  run.signal('SIGHUP')
  await run.logged(/^reloaded/)
  t.ok(Number(await fetchBody(run.address())) > 0)
  await run.stop(t)
})

test('limited host: a backlog length that always reads 0 is ignored, with one warning', {
  skip: skip || (!hasFacility('tcpInfo') && 'needs TCP_INFO'),
}, async (t) => {
  const run = await startServer(t, [app], hostWith(t, 'zero-backlog'))
  t.strictSame(await requestPids(run), run.kids)
  await run.stop(t)
  t.match(warningsOf(run).join('\n'), /^ignoring the backlog length of 127\.0\.0\.1:\d+: .*$/)
})

test('limited host: without IPv6, listen(PORT) serves on IPv4', { skip }, async (t) => {
  const run = new CliRun(t, ['--kids', '1', app], hostWith(t, 'no-ipv6'))
  t.match((await run.ready()).addresses.join(), /^0\.0\.0\.0:\d+$/)
  t.strictSame(await requestPids(run), run.kids)
  await run.stop(t)
})

test('limited host: cluster.fork() works even if SO_PEERCRED does not identify the peer', {
  skip,
}, async (t) => {
  const run = new CliRun(t, [app, 'fork'], hostWith(t, 'own-credentials no-pidfd'))
  await run.ready()
  const [worker = 0] = await requestPids(run)
  t.ok(worker > 0 && !run.kids.includes(worker), 'a child of the primary responds')
  await run.stop(t)
})

test('limited host: without pidfd_open, ctl stack names it as the reason', { skip }, async (t) => {
  const { env, folder } = hostWith(t, 'no-pidfd')
  const control = ['--control', join(folder, 'control')]
  const run = await startServer(t, [...control, app], { env })
  const ctl = new CliRun(t, ['ctl', ...control, 'stack', '1'])
  await ctl.end(t)
  t.match(ctl.stdout, /no stack available: pidfd_open is unavailable\n$/)
  await run.stop(t)
})

test('limited host: --check prints what is degraded, and still exits with 0', {
  skip,
}, async (t) => {
  const host = hostWith(t, 'zero-tcp-info no-ipv6 no-pidfd no-memfd own-credentials')
  const run = new CliRun(t, ['--check', '--slow-after', '1s', '--shed-after', '1m', app], host)
  t.equal(await run.end(t), 0)
  t.equal(run.stdout, 'configuration is valid\n')
  for (const cause of ['TCP_INFO', 'IPv6', 'pidfd_open', 'SO_PEERCRED']) {
    t.match(run.stderr, new RegExp(`^degraded on this host: ${cause} [^:]+: \\w`, 'm'))
  }
  t.match(run.stderr, /^ {2}shedAfter sheds late/m)
  t.notMatch(run.stderr, /memfd_create|slowAfter/, 'a temporary file replaces the memfd')
})

test('limited host: if TCP_INFO returns zeros, only clients of Unix sockets count as local', {
  skip,
}, async (t) => {
  const { env, folder } = hostWith(t, 'zero-tcp-info')
  const path = join(folder, 'socket')
  const run = await startServer(t, ['--listen', `unix:${path}`, app], { env })
  const timeouts: unknown[] = []
  for (const listener of [0, 1]) {
    const connection = new Connection(run.address(listener))
    timeouts.push((await connection.request('/')).headers['keep-alive'])
    await connection.disconnect()
  }
  t.equal(timeouts[0], 'timeout=5')
  t.equal(timeouts[1], undefined, 'a local proxy decides itself when to close')
  await run.stop(t)
})

const hideProcesses = [
  'unshare',
  '--mount',
  'sh',
  '-c',
  'mount -t proc -o hidepid=2 proc /proc && exec setpriv --reuid=65534 --regid=65534 --clear-groups "$@"',
  'sh',
]

/** Needs root, and a checkout and a Node.js that the user nobody can read. */
function hidepidSkipReason(): string | false {
  const [program = '', ...args] = [...hideProcesses, process.execPath, cliPath, '--version']
  return spawnSync(program, args).status !== 0 && 'cannot run as nobody in a /proc with hidepid'
}

test('limited host: with hidepid and the user option, warns about maxRss and stack traces', {
  skip: hidepidSkipReason(),
}, async (t) => {
  const flags = ['--user', '65534', '--control', 'off', '--max-rss', '1GB']
  const command = [...hideProcesses, process.execPath, cliPath, ...flags, app, 'fork']
  const run = new TestProcess(command, { cwd: '/' })
  t.teardown(() => run.killAll())
  await run.ready()
  t.ok(Number(await fetchBody(run.address())) > 0, 'a hidden worker responds')
  t.equal(await run.signalAndWait('SIGTERM'), 0)
  t.match(warningsOf(run), [
    /^maxRss has no effect on this host: \/proc hides the kids/,
    /^\/proc hides the kids .* no stack traces/,
  ])
})
