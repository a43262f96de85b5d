/**
 * SIGTTIN, SIGTTOU, SIGWINCH, SIGSTOP and SIGCONT sent to a real server, and exit code 125 from its
 * kids.
 */

import { test } from 'tap'
import { Client } from '../../support/clients/tcp.js'
import { DeployDirectory, ServerUnderLoad } from '../../support/harness/deploy.js'
import { letTimePass, readProcStat, waitUntil } from '../../support/harness/processes.js'
import { CliRun } from '../../support/harness/run.js'
import { useRealTimeScale } from '../../support/harness/time-scale.js'

useRealTimeScale()

/** Sends SIGSTOP to the processes and waits until they are stopped. */
async function pauseProcesses(pids: readonly number[]): Promise<void> {
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  await waitUntil(() => pids.every((pid) => readProcStat(pid)?.state === 'T'), 'all to be stopped')
}

test('signals: SIGTTIN, SIGTTOU and SIGWINCH grow, shrink and park the pool, and no client fails', async (t) => {
  const server = await ServerUnderLoad.ready(t, [
    '--handler',
    new DeployDirectory(t).handler,
    '--kids',
    '1',
  ])
  for (const kids of [2, 3]) {
    server.signal('SIGTTIN')
    await server.waitForKids(kids)
  }
  server.clients.begin(2)
  for (const kids of [2, 1, 1]) {
    server.signal('SIGTTOU')
    await server.waitForKids(kids)
  }
  await server.waitForLog(/^resized/, 5)
  await server.clients.waitForMore(20)
  t.equal(server.kids.length, 1, 'one kid always remains')

  server.signal('SIGWINCH')
  await server.waitForLog(/^parked/)
  await server.waitForKids(0)
  const waitingClients = Array.from({ length: 5 }, () => new Client(server.clients.address()))
  for (const { connected } of waitingClients) await connected
  server.signal('SIGHUP')
  for (const { outcome } of waitingClients) t.equal((await outcome).result, 'ok')
  await server.waitForLog(/^reloaded: generation 2/)

  t.comment('a server that is parked during a reload stays parked')
  server.signal('SIGHUP')
  await server.waitForLog(/^reloads: /, 2)
  server.signal('SIGWINCH')
  await server.waitForLog(/^no reload: the server was parked in the meantime/)
  await server.waitForKids(0)
  server.signal('SIGHUP')
  await server.waitForLog(/^reloaded: generation 4 is serving/)
  await server.clients.waitForMore(20)
  await server.end(t)
})

test('signals: no kid is killed after a long SIGSTOP of the parent, or of the parent and its kids', async (t) => {
  // The pause below is three times as long as these timeouts.
  const timeoutFlags = ['--accept-timeout', '600ms', '--connection-timeout', '600ms']
  const server = await ServerUnderLoad.ready(t, [
    '--handler',
    new DeployDirectory(t).handler,
    '--kids',
    '2',
    ...timeoutFlags,
  ])
  const kids = server.kids.sort()
  const { parent } = server
  server.clients.begin(8)
  for (const includesKids of [false, true]) {
    await server.clients.waitForMore(30)
    // Stop the kids first, so that they have unanswered orders when everything resumes.
    if (includesKids) await pauseProcesses(kids)
    if (includesKids) await letTimePass(50)
    await pauseProcesses([parent])
    await letTimePass(1_800)
    // Resume the parent first: it must not blame kids that have not run yet.
    for (const pid of includesKids ? [parent, ...kids] : [parent]) process.kill(pid, 'SIGCONT')
    await server.clients.waitForMore(30)
    t.same(server.lines(/^killed/), [])
    t.same(server.kids.sort(), kids, 'the kids are the same')
  }
  await server.end(t)
})

test('exit code 125 from a starting kid stops the server with exit code 1 and one sentence', async (t) => {
  const { handler } = new DeployDirectory(t, 'process.exit(125)\n')
  const run = new CliRun(t, ['--handler', handler, '--listen', '127.0.0.1:0', '--kids', '2'])
  t.equal(await run.end(t), 1)
  const errorLines = run.stderr.split('\n').filter((line) => line.startsWith('preforkd: '))
  t.match(errorLines, [/^preforkd: kid \d ended with exit code 125, which asks for no restart/])
  t.equal(errorLines.length, 1)
})
