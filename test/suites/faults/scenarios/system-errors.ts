/** Group D: failing or slow system calls that affect more than one connection. */

import assert from 'node:assert/strict'
import { letTimePass, signal, waitUntil } from '../../../support/harness/processes.js'
import { limitWithCgroup } from '../cgroups.js'
import { slowStartOptions } from '../concurrent-change.js'
import { limitDescriptors } from '../fd-limit.js'
import { startLoad } from '../load.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { skipIfNeverServes, skipReload, skipReloadAndUpgrade } from '../skip-reasons.js'
import { injectFromStart, injectIntoProcess } from '../strace.js'
import type { TestBed } from '../test-bed.js'

/**
 * A kid dies while the parent cannot spawn. The other kid must keep serving, and the pool must
 * recover afterwards.
 */
async function survivesSpawnFailures(
  testBed: TestBed,
  prevent: (server: Server) => Promise<() => unknown>,
) {
  const server = await testBed.serve({ kids: 2, ...slowStartOptions })
  const liftRestriction = await prevent(server)
  try {
    await signal(server.kids[0] as number, 'SIGKILL')
    const spawnFailedLog = /^kid \d+ could not be spawned/
    await server.logged(spawnFailedLog)
    const backoffLine = await server.logged(/pausing spawns for \d+ s$/)
    for (let i = 0; i < 20; i++) assert.equal(await server.client().ended, 'ok')
    await letTimePass(500)
    const laterFailures = server.log.filter(
      ({ msg, time }) => spawnFailedLog.test(msg) && time > backoffLine.time,
    )
    // One attempt per backoff period (1 s, 2 s and so on), and one more if there is a reload.
    const maxAttempts = Math.log2(1 + (Date.now() - backoffLine.time) / 1_000) + 2
    assert.ok(
      laterFailures.length <= maxAttempts,
      `${laterFailures.length} more spawn attempts during the backoff`,
    )
    assert.equal(server.kids.length, 1)
  } finally {
    await liftRestriction()
  }
  const startedAt = performance.now()
  await server.waitForEvent('idle', () => true, 3, 40_000)
  testBed.figures['as many kids as before again after'] = performance.now() - startedAt
}

export const systemErrorRows: readonly Row[] = [
  {
    number: 46,
    group: 'D',
    fault: 'the parent has no file descriptors left to spawn a kid',
    inject: 'prlimit --nofile on the parent, and a kid killed',
    needs: ['prlimit'],
    quick: true,
    repeats: 5,
    run: (testBed) =>
      survivesSpawnFailures(testBed, async ({ pid, launch }) => {
        // Vary which of the parent's opens fails. With TLS there are more, and the dead kid frees a
        // few fds.
        return limitDescriptors(pid, testBed.randomInt(0, launch.secure ? 6 : 3))
      }),
  },
  {
    number: 46,
    group: 'D',
    part: 'each in turn',
    fault: 'the parent runs out of file descriptors at each step of a reload',
    inject: 'prlimit --nofile on the parent, one more for each reload until one succeeds',
    needs: ['prlimit'],
    quick: true,
    skipColumns: skipReloadAndUpgrade,
    async run(testBed) {
      const server = await testBed.serve({ kids: 1 })
      for (let spareFds = 0, isDone = false; !isDone; spareFds++) {
        assert.ok(spareFds < 50, 'a reload eventually succeeds')
        const restoreLimit = limitDescriptors(server.pid, spareFds)
        const failure = await server.sendCommand('reload').then(
          () => undefined,
          (error: Error) => error.message,
        )
        restoreLimit()
        isDone = failure === undefined
        if (failure !== undefined) assert.match(failure, /EMFILE/)
        assert.equal(await server.client().ended, 'ok')
      }
    },
  },
  ...(['EBADF', 'EINVAL', 'ENOTSOCK'] as const).map(
    (error): Row => ({
      number: 48,
      group: 'D',
      part: error,
      fault: "a kid's listener fd is no longer a listener",
      inject: `strace: ${error} for every accept of one kid`,
      needs: ['strace'],
      skipColumns: skipReload,
      async run(testBed) {
        const server = await testBed.serve({ kids: 2, pick: 'fair' })
        const victim = server.kids[0] as number
        await injectIntoProcess(testBed, victim, `accept4:error=${error}`)
        // The parent needs another client to find out whether the listener itself is broken.
        const isGone = () => server.events('gone').some(({ pid }) => pid === victim)
        for (let i = 0; i < 4 || !isGone(); i++) {
          assert.ok(i < 1_000, 'the kid is replaced')
          assert.equal(await server.client().ended, 'ok')
        }
        const { counters } = await server.status()
        assert.deepEqual(Object.values(counters.kills), [1])
        assert.equal(counters.lost + counters.unanswered, 0)
      },
    }),
  ),
  {
    number: 48,
    group: 'D',
    part: 'EINVAL in all kids',
    fault: "a kid's listener fd is no longer a listener",
    inject: 'strace: EINVAL for every accept of every kid, including future ones',
    needs: ['strace'],
    skipColumns: skipIfNeverServes,
    async run(testBed) {
      const { prefix } = injectFromStart(testBed, 'accept4:error=EINVAL')
      const server = await testBed.serve(
        { kids: 2 },
        { prefix, outOfService: true, unfinished: true },
      )
      server.client()
      await server.waitForEvent('kill', () => true, 2)
      await letTimePass(2_000)
      const kills = server.events('kill')
      assert.ok(
        kills.every(({ reason }) => reason === 'bad listener'),
        'all kills have the reason bad listener',
      )
      // Each kid gets one order, so kills cannot be more frequent than kid startups.
      assert.ok(kills.length <= 22, `${kills.length} kills in 2 s`)
    },
  },
  {
    number: 49,
    group: 'D',
    part: 'real',
    fault: 'the system has reached its process limit',
    inject: 'a cgroup for the parent with pids.max=1, and a killed kid',
    needs: ['root', 'process groups'],
    repeats: 5,
    run: (testBed) =>
      survivesSpawnFailures(testBed, async ({ pid }) => {
        const setLimit = limitWithCgroup(testBed, pid, 'pids', 'pids.max=1')
        return () => setLimit('pids.max=max')
      }),
  },
  {
    number: 49,
    group: 'D',
    part: 'injected',
    fault: 'the system has reached its process limit',
    inject: 'strace: EAGAIN for fork, vfork, clone and clone3 of the parent, and a kid killed',
    needs: ['strace'],
    repeats: 5,
    run: (testBed) =>
      survivesSpawnFailures(testBed, async ({ pid }) => {
        const trace = await injectIntoProcess(testBed, pid, 'fork,vfork,clone,clone3:error=EAGAIN')
        return () => trace.stop()
      }),
  },
  {
    number: 50,
    group: 'D',
    part: 'signals',
    fault: "the parent's epoll_wait is interrupted repeatedly",
    inject:
      'SIGUSR1 and SIGCHLD to the parent, a thousand a second, for 2 s and 100 clients at least',
    async run(testBed) {
      const server = await testBed.startCli(['--kids', '2'])
      const clients = startLoad(server, 4)
      const startedAt = performance.now()
      let sentSignals = 0
      const stormTimer = setInterval(() => {
        // Catch up on all signals that are due, even if this timer is late.
        for (; sentSignals < performance.now() - startedAt; sentSignals++) {
          server.signal('SIGUSR1')
          server.signal('SIGCHLD')
        }
      }, 1)
      await Promise.all([letTimePass(2_000), clients.waitForServed(100)]).finally(() =>
        clearInterval(stormTimer),
      )
      await clients.stopAndAssertAllServed(0)
    },
  },
  {
    number: 50,
    group: 'D',
    part: 'EINTR',
    fault: "the parent's epoll_wait is interrupted repeatedly",
    inject: 'strace: EINTR for every second epoll_wait of the parent, 300 times',
    needs: ['strace'],
    async run(testBed) {
      const server = await testBed.serve({ kids: 2 })
      // Limit the injections: detaching strace during an injected call makes it fail with ENOSYS,
      // which crashes Node.js.
      const injectionSpec = 'epoll_wait,epoll_pwait:error=EINTR:when=1..600+2'
      const trace = await injectIntoProcess(testBed, server.pid, injectionSpec)
      const clients = startLoad(server, 4)
      await waitUntil(() => trace.lines().length >= 300, '300 calls to be interrupted')
      const { ok: served } = await clients.stop()
      await trace.stop()
      assert.ok(served >= 50, `${served} served`)
    },
  },
  {
    number: 51,
    group: 'D',
    part: 'late',
    fault: 'accept is slow',
    inject: 'strace: accept of every kid is delayed by 300 ms',
    needs: ['strace'],
    async run(testBed) {
      const { prefix } = injectFromStart(testBed, 'accept4:delay_enter=300000')
      const server = await testBed.serve({ kids: 2 }, { prefix })
      const clients = Array.from({ length: 4 }, () => server.client())
      for (const client of clients) assert.equal(await client.ended, 'ok')
      const { counters } = await server.status()
      assert.deepEqual(counters.kills, {})
      assert.ok(counters.late > 0, 'orders were late')
    },
  },
  {
    number: 51,
    group: 'D',
    part: 'too long',
    fault: 'accept is slow',
    inject: 'strace: accept of one kid is delayed by 3 s, three times acceptTimeout',
    needs: ['strace'],
    skipColumns: skipReload,
    async run(testBed) {
      const server = await testBed.serve({ kids: 1, acceptTimeout: 1_000 })
      const victim = server.kids[0] as number
      await injectIntoProcess(testBed, victim, 'accept4:delay_enter=3000000')
      const client = server.client()
      assert.equal(await client.ended, 'ok')
      assert.notEqual(await client.servedBy(), victim)
      const { counters } = await server.status()
      assert.deepEqual(counters.kills, { 'accept timeout': 1 })
    },
  },
]
