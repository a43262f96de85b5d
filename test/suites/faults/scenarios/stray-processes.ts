/** Group A: grandchildren, closed pipes, reused pids, and children that are not kids. */

import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { signalProcess } from '../../../../src/system/processes/start-process.js'
import { findUnreaped } from '../../../support/harness/final-checks.js'
import {
  isAlive,
  letTimePass,
  readProcStat,
  signal,
  waitUntil,
} from '../../../support/harness/processes.js'
import { fixture } from '../../../support/harness/test-process.js'
import { scriptedKidOptions } from '../kids.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { skipForForeignKids } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

/** The pids of the `sleep` processes that the row has left behind. */
function sleepPids(testBed: TestBed): number[] {
  return testBed
    .livePids()
    .filter((pid) => readFileSync(`/proc/${pid}/comm`, 'latin1') === 'sleep\n')
}

/**
 * A kid leaves a process behind that holds its pipes. A stop must not wait for that process, and
 * the port must be free again.
 */
async function killKidWithGrandchild(testBed: TestBed, command: string): Promise<void> {
  const server = await testBed.serve({ kids: 2 }, { allowedExits: [0] })
  const kid = await server.client(`${command} 60`).servedBy()
  await waitUntil(() => sleepPids(testBed).length === 1, 'a grandchild')
  await signal(kid, 'SIGKILL')
  await server.waitForEvent('gone', ({ pid }) => pid === kid)
  assert.equal(await server.client().ended, 'ok')
  await assertStopsDespiteGrandchild(testBed, server)
}

async function assertStopsDespiteGrandchild(testBed: TestBed, server: Server): Promise<void> {
  const address = server.address()
  await server.stop()
  const grandchildren = sleepPids(testBed)
  assert.equal(grandchildren.length, 1, 'the grandchild lives on')
  if (address.kind === 'tcp') {
    const reboundServer = createServer().listen(address.port, address.host)
    await once(reboundServer, 'listening')
    reboundServer.close()
  }
  for (const pid of grandchildren) process.kill(pid, 'SIGKILL')
}

/** Spawns a process with the given pid. Returns undefined if other processes keep taking it. */
async function spawnWithPid(pid: number): Promise<ChildProcess | undefined> {
  for (let i = 0; i < 50; i++) {
    writeFileSync('/proc/sys/kernel/ns_last_pid', String(pid - 1))
    const canary = spawn('sleep', ['60'], { stdio: 'ignore' })
    if (canary.pid === pid) return canary
    signalProcess(canary, 'SIGKILL')
    // Rejects if the spawn has failed.
    await once(canary, 'exit')
  }
  return undefined
}

export const strayProcessRows: readonly Row[] = [
  {
    number: 16,
    group: 'A',
    part: 'of a handler',
    fault: 'a kid leaves a grandchild that holds its pipes',
    inject: 'a handler that spawns sleep with inherited stdio, and a killed kid',
    run: (testBed) => killKidWithGrandchild(testBed, 'grandchild'),
  },
  {
    number: 16,
    group: 'A',
    part: 'with all pipes',
    fault: 'a kid leaves a grandchild that holds its pipes',
    inject: 'a foreign kid that spawns sleep with all its pipes, and dies when ordered',
    needs: ['perl'],
    skipColumns: skipForForeignKids,
    async run(testBed) {
      const script = 'heir; say idle 1; order; exit 7'
      const server = await testBed.serve(
        { ...scriptedKidOptions(testBed, [script]), kids: 1 },
        { allowedExits: [0] },
      )
      assert.equal(await server.client().ended, 'ok')
      await assertStopsDespiteGrandchild(testBed, server)
    },
  },
  {
    number: 17,
    group: 'A',
    fault: 'a kid leaves a daemon behind',
    inject: 'a handler that starts setsid -f sleep, and a kid killed',
    run: (testBed) => killKidWithGrandchild(testBed, 'daemon'),
  },
  {
    number: 19,
    group: 'A',
    fault: 'the pid of a dead kid is reused before its kill timer fires',
    inject: 'ns_last_pid: a kid with connectionTimeout dies, a process of ours gets its pid',
    needs: ['root', 'next pid'],
    // Setting ns_last_pid gives recently used pids to the processes of other rows.
    exclusive: true,
    async run(testBed) {
      const server = await testBed.serve({ kids: 2, connectionTimeout: 1_500, stopTimeout: 500 })
      let canary: ChildProcess | undefined
      let startedAt = 0
      // A kid or a thread may take the pid first.
      for (let tries = 1; canary === undefined; tries++) {
        assert.ok(tries <= 5, 'other processes keep taking the pid')
        const client = server.client('hold 60000')
        const { kids } = await server.waitForStatus(({ states }) => states.busy === 1, 'a busy kid')
        const { pid = 0, number } = kids.find(({ held }) => held === 1) ?? {}
        startedAt = performance.now()
        await signal(pid, 'SIGKILL')
        await server.waitForEvent('gone', ({ kid }) => kid === number)
        await client.ended
        await server.waitForEvent('idle', () => true, 2 + tries)
        canary = await spawnWithPid(pid)
      }
      testBed.finally(() => signalProcess(canary, 'SIGKILL'))
      await letTimePass(Math.max(0, startedAt + 2_500 - performance.now()))
      await server.stop(false)
      assert.equal(
        readProcStat(canary.pid as number)?.state,
        'S',
        'the process that reused the pid is still alive',
      )
      const { counters } = server.end?.status ?? {}
      assert.deepEqual(counters?.kills, {})
    },
  },
  {
    number: 104,
    group: 'A',
    fault: 'a kid gives its parent zombie children that are not kids',
    inject: 'a foreign kid that starts 500 siblings (CLONE_PARENT), which exit',
    needs: ['python3'],
    skipColumns: skipForForeignKids,
    async run(testBed) {
      const siblingsCommand = `python3 ${fixture('programs/leaves-siblings.py')} 500`
      const kid = `${siblingsCommand} ${process.execPath} ${fixture('kids/behaves.js')}`
      const server = await testBed.startCli(['--kid', kid, '--kids', '1', '--ready-timeout', '1m'])
      const startedAt = performance.now()
      assert.equal(await server.client().ended, 'ok')
      assert.deepEqual(await findUnreaped(server.pid), [], 'all of them are reaped')
      testBed.figures['500 dead siblings of a kid are reaped after'] = performance.now() - startedAt
      await server.logged(/^reaped dead processes that are no kids: \d+$/)
    },
  },
  {
    number: 20,
    group: 'A',
    fault: 'a child of the parent that is not a kid dies',
    inject: "sh -c 'sleep 3600 & exec …': the parent inherits a child",
    quick: true,
    async run(testBed) {
      const prefix = ['sh', '-c', 'sleep 3600 & exec "$@"', 'sh']
      const server = await testBed.serve({ kids: 2 }, { prefix })
      await server.waitForEvent('spawn', undefined, 2)
      const findForeignChild = () => {
        const kidPids = server.events('spawn').map(({ pid }) => pid)
        return server.kids.find((pid) => !kidPids.includes(pid))
      }
      const child = findForeignChild()
      assert.ok(child, 'the parent has a child that is not a kid')
      process.kill(child)
      await waitUntil(() => !isAlive(child), 'the foreign child to die')
      assert.equal(await server.client().ended, 'ok')
      const { counters } = await server.waitForStatus(
        ({ states }) => states.idle === 2,
        'two idle kids',
      )
      assert.equal(counters.deaths, 0)
    },
  },
]
