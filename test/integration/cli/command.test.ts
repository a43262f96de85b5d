/**
 * The CLI from start to exit: readiness, serving, signals, and what happens when the parent is
 * killed.
 */

import { spawnSync } from 'node:child_process'
import { chmodSync, copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Test, test } from 'tap'
import { shortTempDirectory } from '../../support/harness/addresses.js'
import { skipIfNodeIsShared } from '../../support/harness/peers.js'
import {
  isAlive,
  letTimePass,
  readProcStat,
  signal,
  waitUntil,
} from '../../support/harness/processes.js'
import { CliRun, fixture, type RunOptions, startServer } from '../../support/harness/run.js'
import { unexpectedWarnings } from '../../support/harness/unexpected-warnings.js'
import { noOtherUser } from '../process/another-user.js'

const handlerFlags = (name: string) => ['--handler', fixture(`handlers/${name}.js`)]

test('CLI: gets ready, serves, ignores irrelevant signals, and finishes connections on SIGTERM', async (t) => {
  const run = await startServer(t, [
    ...handlerFlags('holds'),
    '--kids',
    '2',
    '--accept-timeout',
    '600ms',
  ])
  const { addresses, kids, pid, msg } = await run.ready()
  t.match(addresses, [/^127\.0\.0\.1:[1-9]\d+$/])
  t.strictSame([pid, kids, run.kids.length], [run.pid, 2, 2])
  t.equal(msg, `ready: 2 kids on ${addresses[0]}, pid ${run.pid}, localhost only`)
  const firstKids = run.kids
  for (let i = 0; i < 50; i++) {
    for (const name of ['SIGCHLD', 'SIGCONT', 'SIGPIPE'] as const) run.signal(name)
    const client = run.client()
    t.ok(firstKids.includes(Number(await client.answered)))
    t.equal((await client.end()).result, 'ok')
  }

  await signal(run.pid, 'SIGSTOP')
  const clients = [run.client(), run.client(), run.client()]
  for (const client of clients) await client.connected
  // Stay stopped for longer than acceptTimeout.
  await letTimePass(1_000)
  await signal(run.pid, 'SIGCONT')
  await Promise.race(clients.map(({ answered }) => answered))
  t.not(readProcStat(run.pid)?.state, 'T')
  t.strictSame(run.kids, firstKids, 'no kid is killed because the parent was paused')

  // One client is still in the backlog.
  run.signal('SIGTERM')
  for (const client of clients) client.send('still there')
  for (const client of clients) {
    await client.waitFor(/still there/)
    t.equal((await client.end()).result, 'ok')
  }
  t.equal(await run.end(t), 0)
  t.equal((await run.client().outcome).result, 'refused')
  t.strictSame(unexpectedWarnings(run.log), [], 'the log has no warnings or errors')
  t.strictSame(run.lines(/debugger/i), [], 'no kid has a debugger')
  t.equal(run.stderr.trimEnd().split('\n').length, run.log.length, 'every line is JSON')
  t.equal(run.stdout, '')
})

/** A further SIGTERM within this time counts as the same one. */
const duplicateTermWindowMs = 1_000

test('CLI: SIGQUIT and a later SIGTERM or SIGINT stop at once, but a duplicate does not', async (t) => {
  for (const [first, then] of [
    ['SIGQUIT'],
    ['SIGINT', 'SIGINT'],
    ['SIGTERM', 'SIGTERM'],
  ] as const) {
    const run = await startServer(t, [...handlerFlags('holds'), '--stop-timeout', '1h'])
    const heldClient = run.client()
    await heldClient.answered
    run.signal(first)
    if (then !== undefined) {
      await run.logged(/^stops gracefully/)
      run.signal(first)
      await letTimePass(duplicateTermWindowMs)
      heldClient.send('still there')
      await heldClient.waitFor(/still there/)
      run.signal(then)
    }
    t.match((await heldClient.outcome).result, /^(ok|reset)$/)
    t.equal(await run.end(t), 0)
  }
})

test('CLI: SIGTERM does not speed up a graceful stop that a kid requested', async (t) => {
  const run = await startServer(t, [...handlerFlags('shuts-down'), '--kids', '2'])
  const heldClient = run.client()
  await heldClient.connected
  await run.client({ send: 'shut down' }).answered
  await run.logged(/^stops gracefully/)
  run.signal('SIGTERM')
  // Longer than a quick stop would take.
  await letTimePass(duplicateTermWindowMs)
  heldClient.send('still there')
  t.equal((await heldClient.outcome).text, 'asked\n')
  t.equal(await run.end(t), 0)
})

test('CLI: SIGTERM during startup leaves no process behind', async (t) => {
  const run = new CliRun(t, [
    ...handlerFlags('setup-hangs'),
    '--kids',
    '2',
    '--listen',
    '127.0.0.1:0',
  ])
  await waitUntil(() => run.kids.length === 2, 'kids to be spawned')
  await run.stop(t)
})

/**
 * Copies Node.js and gives the copy CAP_NET_BIND_SERVICE; undefined if that is not possible here.
 */
function privilegedNode(t: Test): string | undefined {
  const directory = shortTempDirectory(t)
  chmodSync(directory, 0o755)
  const node = join(directory, 'node')
  copyFileSync(process.execPath, node)
  const { status } = spawnSync('setcap', ['cap_net_bind_service=+ep', node])
  return status === 0 ? node : undefined
}

type Case = [what: string, args: readonly string[], options?: RunOptions]

async function assertKidsDieWithParent(t: Test, cases: readonly Case[]): Promise<void> {
  for (const [label, args, options] of cases) {
    const run = await startServer(t, ['--kids', '2', ...args], options)
    const { kids } = run
    await run.client().answered
    await signal(run.pid, 'SIGKILL')
    await waitUntil(() => !kids.some(isAlive), `the kids to exit (${label})`)
    t.equal(await run.end(t), 'SIGKILL', label)
  }
}

test('CLI: when the parent is killed, idle and busy-looping kids exit', (t) =>
  assertKidsDieWithParent(t, [
    ['idle', handlerFlags('says-its-pid')],
    ['busy', handlerFlags('loops-forever')],
  ]))

test('CLI: when the parent is killed, kids exit even if the kernel has cleared PDEATHSIG', {
  skip: noOtherUser,
}, async (t) => {
  // The kernel clears PDEATHSIG for a program with capabilities, and for one that makes any of
  // these calls.
  const dropsPrivileges = fixture('listening/becomes-nobody.js')
  const calls = ['setuid', 'seteuid', 'setgid', 'setegid']
  const cases = calls.map((call): Case => [call, [dropsPrivileges, call]])
  const node = skipIfNodeIsShared ? undefined : privilegedNode(t)
  if (node === undefined)
    t.pass('with capabilities', { skip: skipIfNodeIsShared || 'this host denies setcap' })
  else cases.push(['with capabilities', handlerFlags('loops-forever'), { node, uid: 65_534 }])
  await assertKidsDieWithParent(t, cases)
})
