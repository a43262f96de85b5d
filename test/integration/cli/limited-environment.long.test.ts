/**
 * The CLI in a deficient environment: too few descriptors, nowhere to write, an unreachable service
 * manager, a broken addon.
 */

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { fetchBody } from '../../support/clients/http.js'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { listOpenFds, waitUntil } from '../../support/harness/processes.js'
import { CliRun, fixture, startServer } from '../../support/harness/run.js'
import { cliPathOf, currentCheckout, install } from '../release/releases.js'
import { Account, appSource } from './account.js'
import { preforkdCommand } from './pseudo-terminal.js'

const handler = fixture('handlers/logs.js')
const serverList = JSON.stringify(
  ['a', 'b'].map((name) => ({ name, handler, listen: '127.0.0.1:0', kids: 1 })),
)
/** Each of Node's three event loops then has one more descriptor. */
const usesIoUring = listOpenFds().some((fd) => fd.includes('io_uring'))

/** Runs a shell command line in which `preforkd` is defined as the CLI. */
async function runInShell(t: Test, line: string, env: Record<string, string> = {}) {
  const script = `preforkd() { ${preforkdCommand} "$@"; }\n${line}`
  const run = new CliRun(t, [script], { node: 'sh', program: '-c', env })
  return { status: await run.end(t), stdout: run.stdout, stderr: run.stderr }
}

test('CLI: with too few descriptors, one sentence names the limit to raise', async (t) => {
  const listeningApp = fixture('listening/servers.js')
  const calls = [`--handler '${handler}'`, `'${listeningApp}'`, `--check --handler '${handler}'`]
  for (const [limit, call] of [usesIoUring ? 23 : 20, 30].flatMap((limit) =>
    calls.map((call) => [limit, call]),
  )) {
    const { status, stderr, stdout } = await runInShell(t, `ulimit -n ${limit}; preforkd ${call}`)
    t.equal(
      stderr,
      `preforkd: starting a server failed with EMFILE (this process may open only ${limit} files, but needs at least 38; raise the limit with ulimit -n, or LimitNOFILE= in systemd)\n`,
    )
    t.equal(status, 1)
    t.equal(stdout, '')
  }
  const enoughFdsResult = await runInShell(
    t,
    `ulimit -n ${usesIoUring ? 41 : 38}; preforkd --check --handler '${handler}'`,
  )
  t.equal(enoughFdsResult.status, 0, enoughFdsResult.stderr)
})

test('CLI: under a low file size limit, an app forks and its requests are counted', async (t) => {
  const directory = shortTempDirectory(t)
  const [app, control] = [join(directory, 'app.cjs'), join(directory, 'control')]
  writeFileSync(
    app,
    `const cluster = require('node:cluster')
    if (cluster.isPrimary) for (let count = 0; count < 2; count++) cluster.fork()
    else require('node:http').createServer((req, res) => res.end('ok')).listen(0, '127.0.0.1')`,
  )
  const script = `ulimit -f 512; exec ${preforkdCommand} --control '${control}' '${app}'`
  const run = new CliRun(t, [script], { node: 'sh', program: '-c' })
  await run.ready()
  t.equal(await fetchBody(run), 'ok')
  const readStatus = () => runInShell(t, `preforkd status --control '${control}'`)
  await waitUntil(
    async () => /^requests .*\b1 in total/m.test((await readStatus()).stdout),
    'a count',
  )
  await run.stop(t)
})

test('ctl: with too few descriptors, one sentence names the limit to raise', {
  skip: usesIoUring && 'this Node.js cannot run any script with so few descriptors',
}, async (t) => {
  const socket = join(t.testdir(), 'none')
  const { status, stderr } = await runInShell(
    t,
    `ulimit -n 20; preforkd ctl --control '${socket}' status`,
  )
  t.match(stderr, /^preforkd: starting preforkd ctl failed with EMFILE .*raise the limit.*\n$/)
  t.equal(status, 1)
})

test('--check: names the directory in which it cannot create its socket', async (t) => {
  const TMPDIR = join(t.testdir(), 'none')
  const { status, stderr } = await runInShell(t, `preforkd --check --handler '${handler}'`, {
    TMPDIR,
  })
  t.equal(
    stderr,
    `preforkd: --check cannot create a socket in ${TMPDIR} (ENOENT): set TMPDIR to a writable directory\n`,
  )
  t.equal(status, 2)
})

test('CLI: reports a full disk on stdout', {
  skip: process.platform !== 'linux' && 'needs /dev/full',
}, async (t) => {
  const list = join(t.testdir({ 'list.json': serverList }), 'list.json')
  for (const call of [
    '--help',
    `--print-config --handler '${handler}'`,
    `--print-config --config '${list}'`,
  ]) {
    const { status, stderr } = await runInShell(t, `preforkd ${call} >/dev/full`)
    t.match(stderr, /^preforkd: cannot write to standard output: ENOSPC.*\n$/)
    t.equal(status, 1)
  }
  t.strictSame(
    (await runInShell(t, 'preforkd --help >&-')).stderr,
    '',
    'a closed stdout is not an error',
  )
})

test('CLI: a reader that has closed the pipe, as head does, is not a failure', async (t) => {
  const account = new Account(t, {
    'list.json': JSON.stringify(
      ['a', 'b'].map((name) => ({ name, app: 'server.js', listen: '127.0.0.1:0', kids: 1 })),
    ),
    'server.js': appSource,
  })
  // The FIFO has lost its only reader before the command starts.
  const closedPipe = 'mkfifo pipe; exec 3<>pipe 4>pipe 3<&-; rm pipe; exec "$@" >&4 2>&4 4>&-'
  const exitCodeOf = async (script: string, ...call: string[]) => {
    const args = [script, 'sh', process.execPath, cliPathOf(currentCheckout), ...call]
    return (await account.run(args, { node: 'sh', program: '-c' })).exit
  }
  for (const call of ['--print-config', '--check', '--daemon']) {
    t.equal(await exitCodeOf(closedPipe, '--config', 'list.json', call), 0, call)
  }
  t.equal(await exitCodeOf(closedPipe, 'reload', '--force'), 0)
  const servers = JSON.parse(await account.output(['list', '--json']))
  t.has(servers, [{ generation: 2 }, { generation: 2 }], 'the reload goes on after its first line')
  for (const call of [
    ['logs', '--follow'],
    ['ctl', 'events', '--name', 'a'],
  ]) {
    t.equal(await exitCodeOf(closedPipe, ...call), 0, call.join(' '))
    if (process.platform === 'linux') t.equal(await exitCodeOf('exec "$@" >/dev/full', ...call), 1)
  }
  await account.output(['stop', 'all'])
  await account.waitUntilEmpty()
})

test('CLI: a vsock NOTIFY_SOCKET gets a warning, and the server still serves', async (t) => {
  const run = await startServer(t, ['--handler', handler], {
    env: { NOTIFY_SOCKET: 'vsock:2:9999' },
  })
  t.equal((await run.client().outcome).result, 'ok')
  await run.stop(t)
  const warnings = run.log.filter(({ msg }) => msg.includes('vsock'))
  t.match(warnings, [{ level: 40, msg: /^cannot report .* NOTIFY_SOCKET is vsock:2:9999/ }])
  t.equal(warnings.length, 1)
})

test('CLI: an addon that fails to load is reported as such, not as a listen error', async (t) => {
  const folder = t.testdir()
  install(currentCheckout, folder)
  writeFileSync(join(folder, 'src/native/build/Release/preforkd.node'), 'not a library')
  const args = ['--handler', handler, '--listen', '127.0.0.1:0', '--control', 'off']
  const run = new CliRun(t, args, { program: cliPathOf(folder) })
  t.equal(await run.end(t), 1)
  t.match(run.stderr, /^preforkd: loading native code .*node-gyp rebuild.*\n$/)
})
