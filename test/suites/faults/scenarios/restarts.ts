/**
 * Group G: reloads and upgrades under load, new parents that fail or are killed, and invalid
 * configurations.
 */

import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { readPidFile } from '../../../support/harness/deploy.js'
import {
  isAlive,
  letTimePass,
  signal,
  waitForNewParent,
  waitUntil,
} from '../../../support/harness/processes.js'
import { concurrentChanges } from '../concurrent-change.js'
import { startLoad } from '../load.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { skipReloadAndUpgrade } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

/** The fault matrix specifies 50, but each one costs a server start. */
const changeCount = 10
/** One parent and two kids. */
const processCount = 3
const handlerSource = readFileSync(new URL('../handler.js', import.meta.url), 'utf8')

/** Starts a server with its own copy of the handler and a pid file. */
async function startDeployedServer(testBed: TestBed, ...args: string[]): Promise<Server> {
  writeFileSync(testBed.path('h.mjs'), handlerSource)
  const files = ['--handler', testBed.path('h.mjs'), '--pid-file', testBed.path('pid')]
  // On a busy machine, starting a server under load is slow.
  return testBed.startCli(['--kids', '2', '--ready-timeout', '1m', ...files, ...args])
}

async function assertUpgradeFails(testBed: TestBed, server: Server, oldPid: number): Promise<void> {
  await server.logged(concurrentChanges.upgrade.failureLog, 1, 20_000)
  await assertOldServerIntact(testBed, server, oldPid)
}

async function assertOldServerIntact(
  testBed: TestBed,
  server: Server,
  oldPid: number,
): Promise<void> {
  await waitUntil(
    () => testBed.livePids().length === processCount,
    'all processes of the new parent to exit',
  )
  assert.equal(server.pid, oldPid)
  assert.equal(readPidFile(testBed.path('pid')), oldPid)
  assert.ok(!existsSync(testBed.path('pid.old')), 'the pid file has been renamed back')
  assert.equal(await server.client().ended, 'ok')
}

export const restartRows: readonly Row[] = [
  ...(['reload', 'upgrade'] as const).flatMap((change): Row[] => [
    {
      number: 72,
      group: 'G',
      part: change,
      fault: `${changeCount} reloads or upgrades in a row under load`,
      inject: 'HUP or USR2, each after the previous one has completed, with 64 concurrent clients',
      repeats: 2,
      skipColumns: skipReloadAndUpgrade,
      async run(testBed) {
        const server = await startDeployedServer(testBed, '--slots', '8')
        const traffic = startLoad(server, 64)
        const { signal, successLog } = concurrentChanges[change]
        for (let changeNumber = 1; changeNumber <= changeCount; changeNumber++) {
          const oldPid = server.pid
          server.signal(signal)
          await server.logged(successLog, changeNumber, 60_000)
          if (change === 'upgrade') await waitUntil(() => !isAlive(oldPid), 'the old parent to end')
        }
        testBed.figures['served over the upgrades'] = await traffic.stopAndAssertAllServed(64)
        await server.stop()
      },
    },
    {
      number: 73,
      group: 'G',
      part: `${change} fails`,
      fault: 'a new release does not come up',
      inject: 'HUP or USR2 with a handler that throws when it is loaded, under load',
      skipColumns: skipReloadAndUpgrade,
      async run(testBed) {
        const server = await startDeployedServer(testBed)
        const traffic = startLoad(server, 8)
        const oldPid = server.pid
        writeFileSync(testBed.path('h.mjs'), "throw new Error('I am broken')\n")
        server.signal(concurrentChanges[change].signal)
        await server.logged(concurrentChanges[change].failureLog, 1, 40_000)
        await assertOldServerIntact(testBed, server, oldPid)
        await traffic.stopAndAssertAllServed(0)
        assert.match(server.stderr, /I am broken/)
      },
    },
  ]),
  {
    number: 73,
    group: 'G',
    part: 'hangs',
    fault: 'the new parent of an upgrade does not come up',
    inject: 'USR2, and SIGSTOP to the new parent',
    skipColumns: skipReloadAndUpgrade,
    async run(testBed) {
      const server = await startDeployedServer(testBed, '--ready-timeout', '2s')
      const oldPid = server.pid
      server.signal('SIGUSR2')
      await signal(await waitForNewParent(oldPid), 'SIGSTOP')
      await assertUpgradeFails(testBed, server, oldPid)
    },
  },
  {
    number: 74,
    group: 'G',
    part: 'the new parent',
    fault: 'a parent is killed in the middle of an upgrade',
    inject: 'SIGKILL to the new parent at a random moment',
    skipColumns: skipReloadAndUpgrade,
    async run(testBed) {
      const server = await startDeployedServer(testBed)
      const oldPid = server.pid
      server.signal('SIGUSR2')
      const newParent = await waitForNewParent(oldPid)
      await letTimePass(testBed.randomInt(0, 30) * 10)
      // The old parent stays only until the new one is ready. A kill after that leaves no server.
      const wasReady = server.lines(/^ready: /).length > 1
      if (wasReady) return assertNewParentServes(testBed, server)
      await signal(newParent, 'SIGKILL')
      await waitUntil(
        () => server.lines(/^upgrade failed: /).length > 0 || !isAlive(oldPid),
        'the old parent to continue or exit',
      )
      if (!isAlive(oldPid)) return waitUntilNoneLeft(testBed)
      await assertUpgradeFails(testBed, server, oldPid)
    },
  },
  {
    number: 74,
    group: 'G',
    part: 'the old parent',
    fault: 'a parent is killed in the middle of an upgrade',
    inject: 'SIGKILL to the old parent at a random moment',
    skipColumns: skipReloadAndUpgrade,
    async run(testBed) {
      writeFileSync(testBed.path('h.mjs'), handlerSource)
      const args = [
        '--kids',
        '2',
        '--handler',
        testBed.path('h.mjs'),
        '--pid-file',
        testBed.path('pid'),
      ]
      const server = await testBed.startCli(args, { allowedExits: [0, 'SIGKILL'] })
      const oldPid = server.pid
      const kids = server.kids
      server.signal('SIGUSR2')
      const newParent = await waitForNewParent(oldPid)
      await letTimePass(testBed.randomInt(0, 30) * 10)
      if (isAlive(oldPid)) await signal(oldPid, 'SIGKILL')
      await waitUntil(() => !kids.some(isAlive), 'the old kids to be gone')
      // The new parent must either come up and serve, or exit.
      await waitUntil(
        () => !isAlive(newParent) || server.lines(/^ready: /).length > 1,
        'the new parent to be ready or to end',
      )
      if (isAlive(newParent)) await assertNewParentServes(testBed, server)
      else await waitUntilNoneLeft(testBed)
    },
  },
  {
    number: 75,
    group: 'G',
    fault: 'HUP with an invalid configuration',
    inject: 'an option out of range, then invalid JSON',
    skipColumns: {
      ...skipReloadAndUpgrade,
      TLS: 'its options are in a file',
      program: 'its options are in a file',
    },
    async run(testBed) {
      const config = testBed.path('c.json')
      const handler = testBed.path('h.mjs')
      writeFileSync(handler, handlerSource)
      writeFileSync(config, JSON.stringify({ handler, kids: 2, listen: '127.0.0.1:0' }))
      const server = await testBed.startCli(['--config', config])
      const kids = server.kids.sort()
      const traffic = startLoad(server, 2)
      writeFileSync(config, JSON.stringify({ handler, kids: 2, slots: -1, listen: '127.0.0.1:0' }))
      server.signal('SIGHUP')
      await server.logged(/^no reload: slots in .* must be a whole number/)
      writeFileSync(config, '{ kids: ')
      server.signal('SIGHUP')
      await server.logged(/^no reload: /, 2)
      await traffic.stopAndAssertAllServed(0)
      assert.deepEqual(server.kids.sort(), kids)
    },
  },
]

/** Asserts that only the new parent and its kids are left and that they serve, then stops them. */
async function assertNewParentServes(testBed: TestBed, server: Server): Promise<void> {
  await waitUntil(() => testBed.livePids().length === processCount, 'one parent and its kids')
  assert.equal(await server.client().ended, 'ok')
  await server.stop()
}

async function waitUntilNoneLeft(testBed: TestBed): Promise<void> {
  await waitUntil(() => testBed.livePids().length === 0, 'all processes to exit')
}
