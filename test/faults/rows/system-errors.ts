/** Group D: failing or slow system calls that affect more than one connection. */

import assert from 'node:assert/strict'
import { pass, signal, until } from '../../harness/processes.js'
import type { Bed } from '../bed.js'
import { limitGroup } from '../control-group.js'
import { load } from '../load.js'
import { neverServes, ownChanges, sameKids } from '../reasons.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { limitDescriptors } from '../shortage.js'
import { tamper, tampered } from '../strace.js'

/**
 * A kid dies while the parent cannot spawn. The other kid must keep serving, and the pool must
 * recover afterwards.
 */
async function cannotSpawn(bed: Bed, prevent: (server: Server) => Promise<() => unknown>) {
  const server = await bed.serve({ kids: 2 })
  const allow = await prevent(server)
  try {
    await signal(server.kids[0] as number, 'SIGKILL')
    const failed = /^kid \d+ could not be spawned/
    await server.logged(failed)
    const rests = await server.logged(/pausing spawns for \d+ s$/)
    for (let i = 0; i < 20; i++) assert.equal(await server.client().ended, 'ok')
    await pass(500)
    const more = server.log.filter(({ msg, time }) => failed.test(msg) && time > rests.time)
    // One attempt per backoff period (1 s, 2 s and so on), and one more if there is a reload.
    const most = Math.log2(1 + (Date.now() - rests.time) / 1_000) + 2
    assert.ok(more.length <= most, `${more.length} more spawn attempts during the backoff`)
    assert.equal(server.kids.length, 1)
  } finally {
    await allow()
  }
  const begun = performance.now()
  await server.event('idle', () => true, 3, 40_000)
  bed.figures['as many kids as before again after'] = performance.now() - begun
}

export const systemErrors: readonly Row[] = [
  {
    number: 46,
    group: 'D',
    fault: 'the parent has no file descriptors left to spawn a kid',
    inject: 'prlimit --nofile on the parent, and a kid killed',
    needs: ['prlimit'],
    quick: true,
    repeats: 5,
    run: (bed) =>
      cannotSpawn(bed, async ({ pid, launch }) => {
        // Vary which of the parent's opens fails. With TLS there are more, and the dead kid frees a
        // few fds.
        return limitDescriptors(pid, bed.between(0, launch.secure ? 6 : 3))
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
    without: ownChanges,
    async run(bed) {
      const server = await bed.serve({ kids: 1 })
      for (let spare = 0, isDone = false; !isDone; spare++) {
        assert.ok(spare < 50, 'a reload eventually succeeds')
        const allow = limitDescriptors(server.pid, spare)
        const failure = await server.ask('reload').then(
          () => undefined,
          (error: Error) => error.message,
        )
        allow()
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
      without: sameKids,
      async run(bed) {
        const server = await bed.serve({ kids: 2, pick: 'fair' })
        const victim = server.kids[0] as number
        await tamper(bed, victim, `accept4:error=${error}`)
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
    without: neverServes,
    async run(bed) {
      const { prefix } = tampered(bed, 'accept4:error=EINVAL')
      const server = await bed.serve({ kids: 2 }, { prefix, outOfService: true, unfinished: true })
      server.client()
      await server.event('kill', () => true, 2)
      await pass(2_000)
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
    run: (bed) =>
      cannotSpawn(bed, async ({ pid }) => {
        const set = limitGroup(bed, pid, 'pids', 'pids.max=1')
        return () => set('pids.max=max')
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
    run: (bed) =>
      cannotSpawn(bed, async ({ pid }) => {
        const trace = await tamper(bed, pid, 'fork,vfork,clone,clone3:error=EAGAIN')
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
    async run(bed) {
      const server = await bed.command(['--kids', '2'])
      const clients = load(server, 4)
      const begun = performance.now()
      let sent = 0
      const storm = setInterval(() => {
        // Catch up on all signals that are due, even if this timer is late.
        for (; sent < performance.now() - begun; sent++) {
          server.signal('SIGUSR1')
          server.signal('SIGCHLD')
        }
      }, 1)
      await Promise.all([pass(2_000), clients.serves(100)]).finally(() => clearInterval(storm))
      await clients.servedAll(0)
    },
  },
  {
    number: 50,
    group: 'D',
    part: 'EINTR',
    fault: "the parent's epoll_wait is interrupted repeatedly",
    inject: 'strace: EINTR for every second epoll_wait of the parent, 300 times',
    needs: ['strace'],
    async run(bed) {
      const server = await bed.serve({ kids: 2 })
      // Limit the injections: detaching strace during an injected call makes it fail with ENOSYS,
      // which crashes Node.js.
      const calls = 'epoll_wait,epoll_pwait:error=EINTR:when=1..600+2'
      const trace = await tamper(bed, server.pid, calls)
      const clients = load(server, 4)
      await until(() => trace.lines().length >= 300, '300 calls to be interrupted')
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
    async run(bed) {
      const { prefix } = tampered(bed, 'accept4:delay_enter=300000')
      const server = await bed.serve({ kids: 2 }, { prefix })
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
    without: sameKids,
    async run(bed) {
      const server = await bed.serve({ kids: 1, acceptTimeout: 1_000 })
      const victim = server.kids[0] as number
      await tamper(bed, victim, 'accept4:delay_enter=3000000')
      const client = server.client()
      assert.equal(await client.ended, 'ok')
      assert.notEqual(await client.servedBy(), victim)
      const { counters } = await server.status()
      assert.deepEqual(counters.kills, { 'accept timeout': 1 })
    },
  },
]
