/** Group A: kids that are suspended, as by a debugger, or starved of CPU. */

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { setPriority } from 'node:os'
import { signalProcess } from '../../../../src/system/processes/start-process.js'
import { isAlive, letTimePass, signal } from '../../../support/harness/processes.js'
import type { Row, RunnableRow } from '../row.js'
import { skipReload } from '../skip-reasons.js'

/** How many kids keep running, and which kills are expected among the stopped ones. */
const variants = [
  { part: 'all', spared: 0, options: { acceptTimeout: 2_000 }, kills: { 'accept timeout': 4 } },
  { part: 'all but one', spared: 1, options: { acceptTimeout: 20_000 }, kills: {} },
  {
    part: 'all but one, with one order at a time',
    spared: 1,
    options: { acceptTimeout: 500, maxOrders: 1, lateAfter: 'never' },
    kills: undefined,
  },
] as const

export const stoppedKidRows: readonly Row[] = [
  {
    number: 5,
    group: 'A',
    fault: 'an idle kid is stopped and then gets an order',
    inject: 'SIGSTOP to the only kid',
    quick: true,
    skipColumns: skipReload,
    async run(testBed) {
      const server = await testBed.serve({ kids: 1, acceptTimeout: 500 })
      const victim = server.kids[0] as number
      await signal(victim, 'SIGSTOP')
      const client = server.client()
      assert.equal(await client.ended, 'ok')
      assert.notEqual(await client.servedBy(), victim)
      const { counters } = await server.status()
      assert.deepEqual(counters.kills, { 'accept timeout': 1 })
      assert.equal(counters.lost, 0)
    },
  },
  {
    number: 6,
    group: 'A',
    part: 'with connectionTimeout',
    fault: 'a kid is stopped while it is busy',
    inject: 'SIGSTOP while its handler holds a connection',
    async run(testBed) {
      const server = await testBed.serve({ kids: 2, connectionTimeout: 1_000 })
      const client = server.client('never')
      await signal(await server.busyKid(), 'SIGSTOP')
      for (let i = 0; i < 5; i++) assert.equal(await server.client().ended, 'ok')
      assert.notEqual(await client.ended, 'ok')
      const { counters } = await server.status()
      assert.deepEqual(counters.kills, { 'connection timeout': 1 })
    },
  },
  {
    number: 6,
    group: 'A',
    part: 'without connectionTimeout',
    fault: 'a kid is stopped while it is busy',
    inject: 'SIGSTOP while its handler holds a connection, SIGCONT 1.5 s later',
    skipColumns: skipReload,
    async run(testBed) {
      const server = await testBed.serve({ kids: 2 })
      const client = server.client('keep')
      const victim = await server.busyKid()
      await signal(victim, 'SIGSTOP')
      for (let i = 0; i < 5; i++) assert.equal(await server.client().ended, 'ok')
      // Wait longer than acceptTimeout, which must not apply because the kid has no open order.
      await letTimePass(1_500)
      const { counters, states } = await server.status()
      assert.deepEqual([counters.kills, states.busy], [{}, 1])
      await signal(victim, 'SIGCONT')
      client.release()
      assert.equal(await client.ended, 'ok')
    },
  },
  ...variants.map(
    ({ part, spared, options, kills }): RunnableRow => ({
      number: 8,
      group: 'A',
      part,
      fault: 'all kids are stopped, or all but one',
      inject: 'SIGSTOP to each, then as many clients',
      skipColumns: skipReload,
      async run(testBed) {
        const server = await testBed.serve({ kids: 4, ...options })
        const stoppedKids = server.kids.slice(spared)
        for (const pid of stoppedKids) await signal(pid, 'SIGSTOP')
        const startedAt = performance.now()
        const clients = Array.from({ length: 4 }, () => server.client())
        for (const client of clients) assert.equal(await client.ended, 'ok')
        const elapsedMs = performance.now() - startedAt
        testBed.figures[`four clients when kids were stopped, ${part}`] = elapsedMs
        const { counters } = await server.status()
        assert.equal(counters.lost, 0)
        // A kid that got no order is still stopped, and would hold its parent until stopTimeout.
        for (const pid of stoppedKids) if (isAlive(pid)) await signal(pid, 'SIGCONT')
        if (kills === undefined) return
        assert.deepEqual(counters.kills, kills)
        const killTimes = server.events('kill').map(({ at }) => at)
        const spreadMs =
          Math.max(0, ...killTimes) - Math.min(...killTimes, Number.POSITIVE_INFINITY)
        assert.ok(spreadMs < 2_000, `they time out together, not one after another: ${spreadMs} ms`)
      },
    }),
  ),
  ...[{ acceptTimeout: 200 }, { hangTimeout: 200 }].map(
    (limit): RunnableRow => ({
      number: 118,
      group: 'A',
      part: `with ${Object.keys(limit)}`,
      fault: 'a kid is starved of CPU',
      inject: 'nice 19 on the same CPU as a busy-looping process',
      needs: ['root', 'taskset'],
      skipColumns: skipReload,
      async run(testBed) {
        const server = await testBed.serve({ kids: 1, ...limit }, { extraEvents: ['order'] })
        const [kid = 0] = server.kids
        const spinCommand = [
          'taskset',
          '--cpu-list',
          lastCpu(),
          process.execPath,
          '-e',
          'for (;;) {}',
        ]
        const busyProcess = spawn(spinCommand[0] as string, spinCommand.slice(1))
        testBed.finally(() => signalProcess(busyProcess, 'SIGKILL'))
        await once(busyProcess, 'spawn')
        execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', lastCpu(), `${kid}`])
        // From now on the kid gets about 1 % of this CPU.
        setNice(kid, 19)
        // Send several orders, so that one arrives just after the kid has used up its time slice.
        for (const command of ['compute', '', '', '', '']) {
          if ((await server.client(command).ended) !== 'ok') await server.waitForEvent('kill')
        }
        // A starved kid gets at most ten times the timeout, which may not be enough on a busy
        // machine. It then loses its client. So only check that no kill came early.
        for (const { at, reason } of server.events('kill')) {
          const orders = server.events('order').filter((order) => order.at <= at)
          // An unanswered ping may be older than the last order, but not than the one before.
          const order = reason === 'hangs' ? (orders.at(-2) ?? orders[0]) : orders.at(-1)
          const sinceOrderMs = at - Number(order?.at)
          assert.ok(sinceOrderMs > 5 * 200, `killed after ${sinceOrderMs} ms`)
        }
        signalProcess(busyProcess, 'SIGKILL')
        if (isAlive(kid)) setNice(kid, 0)
      },
    }),
  ),
]

/**
 * Also sets the autogroup's nice value, because each kid has its own session and the kernel may
 * divide CPU time among sessions first.
 */
function setNice(kid: number, nice: number): void {
  setPriority(kid, nice)
  const autogroupPath = `/proc/${kid}/autogroup`
  if (existsSync(autogroupPath)) writeFileSync(autogroupPath, String(nice))
}

/** The last CPU that this process may run on. */
function lastCpu(): string {
  const status = readFileSync('/proc/self/status', 'latin1')
  return /^Cpus_allowed_list:.*?(\d+)$/m.exec(status)?.[1] ?? '0'
}
