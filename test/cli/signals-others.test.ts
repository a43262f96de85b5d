/**
 * SIGTTIN, SIGTTOU, SIGWINCH, SIGSTOP and SIGCONT sent to a real server, and exit code 125 from its
 * kids.
 */

import { test } from 'tap'
import { Client } from '../clients/tcp.js'
import { lookAt, pass, until } from '../harness/processes.js'
import { Run } from '../harness/run.js'
import { Deploy, Signalled } from '../process/deploy.js'

/** Sends SIGSTOP to the processes and waits until they are stopped. */
async function stop(pids: readonly number[]): Promise<void> {
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  await until(() => pids.every((pid) => lookAt(pid)?.state === 'T'), 'all to be stopped')
}

test('signals: SIGTTIN, SIGTTOU and SIGWINCH grow, shrink and park the pool, and no client fails', async (t) => {
  const server = await Signalled.ready(t, ['--handler', new Deploy(t).handler, '--kids', '1'])
  for (const kids of [2, 3]) {
    server.signal('SIGTTIN')
    await server.haveKids(kids)
  }
  server.clients.begin(2)
  for (const kids of [2, 1, 1]) {
    server.signal('SIGTTOU')
    await server.haveKids(kids)
  }
  await server.said(/^resized/, 5)
  await server.clients.more(20)
  t.equal(server.kids.length, 1, 'one kid always remains')

  server.signal('SIGWINCH')
  await server.said(/^parked/)
  await server.haveKids(0)
  const waiting = Array.from({ length: 5 }, () => new Client(server.clients.address()))
  for (const { connected } of waiting) await connected
  server.signal('SIGHUP')
  for (const { outcome } of waiting) t.equal((await outcome).result, 'ok')
  await server.said(/^reloaded: generation 2/)

  t.comment('a server that is parked during a reload stays parked')
  server.signal('SIGHUP')
  await server.said(/^reloads: /, 2)
  server.signal('SIGWINCH')
  await server.said(/^no reload: the server was parked in the meantime/)
  await server.haveKids(0)
  server.signal('SIGHUP')
  await server.said(/^reloaded: generation 4 is serving/)
  await server.clients.more(20)
  await server.end(t)
})

test('signals: no kid is killed after a long SIGSTOP of the parent, or of the parent and its kids', async (t) => {
  // The pause below is three times as long as these timeouts.
  const times = ['--accept-timeout', '600ms', '--connection-timeout', '600ms']
  const server = await Signalled.ready(t, [
    '--handler',
    new Deploy(t).handler,
    '--kids',
    '2',
    ...times,
  ])
  const kids = server.kids.sort()
  const { parent } = server
  server.clients.begin(8)
  for (const whole of [false, true]) {
    await server.clients.more(30)
    // Stop the kids first, so that they have unanswered orders when everything resumes.
    if (whole) await stop(kids)
    if (whole) await pass(50)
    await stop([parent])
    await pass(1_800)
    // Resume the parent first: it must not blame kids that have not run yet.
    for (const pid of whole ? [parent, ...kids] : [parent]) process.kill(pid, 'SIGCONT')
    await server.clients.more(30)
    t.same(server.lines(/^killed/), [])
    t.same(server.kids.sort(), kids, 'the kids are the same')
  }
  await server.end(t)
})

test('exit code 125 from a starting kid stops the server with exit code 1 and one sentence', async (t) => {
  const { handler } = new Deploy(t, 'process.exit(125)\n')
  const run = new Run(t, ['--handler', handler, '--listen', '127.0.0.1:0', '--kids', '2'])
  t.equal(await run.end(t), 1)
  const sentences = run.stderr.split('\n').filter((line) => line.startsWith('preforkd: '))
  t.match(sentences, [/^preforkd: kid \d ended with exit code 125, which asks for no restart/])
  t.equal(sentences.length, 1)
})
