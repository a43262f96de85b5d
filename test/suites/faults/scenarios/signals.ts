/** Group F: stops under load, signal storms, killed parents, and a stderr without a reader. */

import assert from 'node:assert/strict'
import { handledSignals as known } from '../../../../src/features/operations/service/signal-actions.js'
import { isAlive, letTimePass, signal, waitUntil } from '../../../support/harness/processes.js'
import type { FaultClient } from '../fault-client.js'
import { startLoad } from '../load.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import {
  skipIfLogUnread,
  skipIfNeverServes,
  skipReload,
  skipReloadAndUpgrade,
} from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

const allSignals = [...known, 'SIGCHLD'] as const
assert.equal(allSignals.length, 10, 'the row titles assume ten signals')

/** Sends a signal, and ignores ESRCH if the process has already exited. */
function signalIfAlive(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}

/**
 * Sends SIGTERM to the current parent until no process is left, because a new parent may just have
 * come up.
 */
async function terminateAll(testBed: TestBed, server: Server): Promise<void> {
  for (let i = 0; i < 40 && testBed.livePids().length > 0; i++) {
    signalIfAlive(server.pid, 'SIGTERM')
    await waitUntil(() => testBed.livePids().length === 0, 'all to end', 1_000).catch(() => {})
  }
  assert.deepEqual(testBed.livePids(), [], 'no process is left')
}

/** The ids of the clients that the handler has started to serve. */
function servedIds(testBed: TestBed): Set<number> {
  return new Set(testBed.servedClients().map(([id]) => id))
}

export const signalRows: readonly Row[] = [
  {
    number: 62,
    group: 'F',
    fault: 'TERM while kids are busy and clients are waiting',
    inject: '8 clients at a time, 20 ms each; TERM after ten have been served',
    async run(testBed) {
      const server = await testBed.startCli(['--kids', '3'])
      const clients: FaultClient[] = []
      let signalledAt = Number.POSITIVE_INFINITY
      const loop = async () => {
        for (;;) {
          const client = server.client('hold 20')
          clients.push(client)
          await client.connected
          const wasQueued = performance.now() < signalledAt && !client.socket.destroyed
          const end = await client.ended
          if (end === 'ok') continue
          assert.ok(!wasQueued, `a client that was queued before the stop ended with ${end}`)
          assert.ok(
            !servedIds(testBed).has(client.id),
            `a client that was accepted ended with ${end}`,
          )
          testBed.expectFailures(1, 'the client connected after the stop began')
          return
        }
      }
      const loops = Array.from({ length: 8 }, loop)
      await waitUntil(() => servedIds(testBed).size >= 10, 'ten to be served')
      server.signal('SIGTERM')
      signalledAt = performance.now()
      await Promise.all(loops)
      assert.equal(await server.ended, 0)
      const outcomes = await Promise.all(clients.map(({ ended }) => ended))
      const firstRefusedIndex = outcomes.indexOf('refused')
      assert.ok(
        firstRefusedIndex < 0 || !outcomes.slice(firstRefusedIndex).includes('ok'),
        'no client is served after the first refusal',
      )
    },
  },
  {
    number: 63,
    group: 'F',
    fault: 'any three signals in a row',
    inject: 'four random triples of ten signals; signals.test.ts covers all 1000',
    skipColumns: skipReloadAndUpgrade,
    async run(testBed) {
      for (let i = 0; i < 4; i++) {
        const server = await testBed.startCli(['--kids', '1'], {
          allowedExits: [0],
          outOfService: true,
        })
        for (let n = 0; n < 3; n++) {
          signalIfAlive(
            server.pid,
            allSignals[testBed.randomInt(0, allSignals.length - 1)] as NodeJS.Signals,
          )
          await letTimePass(testBed.randomInt(0, 60))
        }
        await terminateAll(testBed, server)
        assert.equal(await server.ended, 0)
      }
    },
  },
  {
    number: 64,
    group: 'F',
    fault: 'HUP a thousand times in a second',
    inject: 'kill, every millisecond',
    skipColumns: skipReloadAndUpgrade,
    async run(testBed) {
      const server = await testBed.startCli(['--kids', '2'])
      let maxKidsSeen = 0
      for (let i = 0; i < 1_000; i++) {
        server.signal('SIGHUP')
        await letTimePass(1)
        if (i % 50 === 0) maxKidsSeen = Math.max(maxKidsSeen, server.kids.length)
      }
      await server.logged(/^reloaded: /)
      maxKidsSeen = Math.max(maxKidsSeen, server.kids.length)
      // A launcher process may briefly show up next to the kid that it becomes.
      assert.ok(
        maxKidsSeen <= 5,
        `at most twice the pool size, plus one that is starting: ${maxKidsSeen}`,
      )
      const countReloads = () => server.lines(/^reloads: /).length
      await waitUntil(
        () => server.lines(/^reloaded: /).length === countReloads() && server.kids.length === 2,
        'the last reload to end, with two kids',
        30_000,
      )
      testBed.figures['generations of 1000 HUPs'] = countReloads()
      assert.ok(countReloads() < 100, `they are coalesced: ${countReloads()}`)
    },
  },
  {
    number: 65,
    group: 'F',
    fault: 'TERM at any moment during startup',
    inject: 'kill, 0 to 500 ms after the start, five times',
    quick: true,
    repeats: 20,
    skipColumns: skipIfNeverServes,
    async run(testBed) {
      const starts = Array.from({ length: 5 }, async (_, i) => {
        await letTimePass(i * 20)
        // Until Node.js has started there is no signal handler, so SIGTERM kills the process.
        const server = testBed.launch({ args: ['--kids', '2'], allowedExits: [0, 'SIGTERM'] })
        await letTimePass(testBed.randomInt(0, 100) * 5)
        signalIfAlive(server.process.pid as number, 'SIGTERM')
        await server.ended
      })
      await Promise.all(starts)
      await waitUntil(() => testBed.livePids().length === 0, 'all processes to exit')
    },
  },
  {
    number: 66,
    group: 'F',
    fault: 'the parent is killed under load',
    inject: 'SIGKILL while kids are idle, busy, and in an endless loop; then a new start',
    skipColumns: { ...skipReload, upgrade: 'covered by row 74' },
    async run(testBed) {
      const listenArgs = ['--listen', `unix:${testBed.path('s')}`, '--kids', '4']
      const server = await testBed.startCli(listenArgs, { allowedExits: ['SIGKILL'] })
      const clients = [server.client('spin'), server.client('never'), server.client('never')]
      await waitUntil(() => servedIds(testBed).size === 3, 'three to be held')
      const kids = server.kids
      assert.equal(kids.length, 4)
      const startedAt = performance.now()
      await signal(server.pid, 'SIGKILL')
      await waitUntil(() => !kids.some(isAlive), 'the kids to be gone', 2_000)
      testBed.figures['kids gone after'] = performance.now() - startedAt
      for (const client of clients) {
        const end = await client.ended
        assert.ok(['rst', 'eof'].includes(end), `a client ended with ${end}`)
      }
      testBed.expectFailures(clients.length, 'the parent is dead and cannot count them')
      const nextServer = await testBed.startCli(listenArgs)
      assert.equal(await nextServer.client().ended, 'ok')
    },
  },
  {
    number: 69,
    group: 'F',
    fault: 'the reader of stderr goes away',
    inject: 'the reading end is closed; then clients, and a kid that is killed',
    skipColumns: skipIfLogUnread,
    async run(testBed) {
      const server = await testBed.startCli(['--kids', '2', '--log-level', 'debug'])
      server.process.stderr?.destroy()
      for (let i = 0; i < 50; i++) assert.equal(await server.client().ended, 'ok')
      const [victim = 0] = server.kids
      await signal(victim, 'SIGKILL')
      await waitUntil(
        () => server.kids.length === 2 && !server.kids.includes(victim),
        'another kid',
      )
      for (let i = 0; i < 50; i++) assert.equal(await server.client().ended, 'ok')
    },
  },
  {
    number: 70,
    group: 'F',
    fault: 'the terminal hangs up',
    inject: 'HUP to the parent and all its kids at once, with stderr closed',
    skipColumns: skipIfLogUnread,
    async run(testBed) {
      const server = await testBed.startCli(['--kids', '2'])
      const parent = server.pid
      const kids = server.kids
      const traffic = startLoad(server, 2)
      // The signals that a terminal sends to its whole process group. Kids must ignore them.
      for (const name of ['SIGINT', 'SIGHUP', 'SIGWINCH'] as const) {
        for (const pid of kids) signalIfAlive(pid, name)
      }
      await letTimePass(200)
      assert.deepEqual(server.kids, kids)
      server.process.stderr?.destroy()
      for (const pid of [parent, ...kids]) signalIfAlive(pid, 'SIGHUP')
      // Kids ignore SIGHUP, and the parent does a normal reload.
      await waitUntil(() => !kids.some(isAlive) && server.kids.length === 2, 'new kids', 20_000)
      await traffic.stopAndAssertAllServed(0)
      assert.ok(isAlive(parent), 'the parent lives')
    },
  },
]
