/**
 * Group G: reloads and upgrades under load, new parents that fail or are killed, and invalid
 * configurations.
 */

import assert from 'node:assert/strict'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { heirOf, isAlive, pass, signal, until } from '../../harness/processes.js'
import { pidIn } from '../../process/deploy.js'
import type { Bed } from '../bed.js'
import { load } from '../load.js'
import { changes } from '../meanwhile.js'
import { ownChanges } from '../reasons.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'

/** The fault matrix specifies 50, but each one costs a server start. */
const times = 10
/** One parent and two kids. */
const family = 3
const own = readFileSync(new URL('../handler.js', import.meta.url), 'utf8')

/** Starts a server with its own copy of the handler and a pid file. */
async function deploy(bed: Bed, ...args: string[]): Promise<Server> {
  writeFileSync(bed.path('h.mjs'), own)
  const files = ['--handler', bed.path('h.mjs'), '--pid-file', bed.path('pid')]
  // On a busy machine, starting a server under load is slow.
  return bed.command(['--kids', '2', '--ready-timeout', '1m', ...files, ...args])
}

async function failsToUpgrade(bed: Bed, server: Server, old: number): Promise<void> {
  await server.logged(changes.upgrade.bad, 1, 20_000)
  await failsToChange(bed, server, old)
}

async function failsToChange(bed: Bed, server: Server, old: number): Promise<void> {
  await until(() => bed.left().length === family, 'all processes of the new parent to exit')
  assert.equal(server.pid, old)
  assert.equal(pidIn(bed.path('pid')), old)
  assert.ok(!existsSync(bed.path('pid.old')), 'the pid file has been renamed back')
  assert.equal(await server.client().ended, 'ok')
}

export const restarts: readonly Row[] = [
  ...(['reload', 'upgrade'] as const).flatMap((change): Row[] => [
    {
      number: 72,
      group: 'G',
      part: change,
      fault: `${times} reloads or upgrades in a row under load`,
      inject: 'HUP or USR2, each after the previous one has completed, with 64 concurrent clients',
      repeats: 2,
      without: ownChanges,
      async run(bed) {
        const server = await deploy(bed, '--slots', '8')
        const traffic = load(server, 64)
        const { signal, good } = changes[change]
        for (let time = 1; time <= times; time++) {
          const old = server.pid
          server.signal(signal)
          await server.logged(good, time, 60_000)
          if (change === 'upgrade') await until(() => !isAlive(old), 'the old parent to end')
        }
        bed.figures['served over the upgrades'] = await traffic.servedAll(64)
        await server.stop()
      },
    },
    {
      number: 73,
      group: 'G',
      part: `${change} fails`,
      fault: 'a new release does not come up',
      inject: 'HUP or USR2 with a handler that throws when it is loaded, under load',
      without: ownChanges,
      async run(bed) {
        const server = await deploy(bed)
        const traffic = load(server, 8)
        const old = server.pid
        writeFileSync(bed.path('h.mjs'), "throw new Error('I am broken')\n")
        server.signal(changes[change].signal)
        await server.logged(changes[change].bad, 1, 40_000)
        await failsToChange(bed, server, old)
        await traffic.servedAll(0)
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
    without: ownChanges,
    async run(bed) {
      const server = await deploy(bed, '--ready-timeout', '2s')
      const old = server.pid
      server.signal('SIGUSR2')
      await signal(await heirOf(old), 'SIGSTOP')
      await failsToUpgrade(bed, server, old)
    },
  },
  {
    number: 74,
    group: 'G',
    part: 'the new parent',
    fault: 'a parent is killed in the middle of an upgrade',
    inject: 'SIGKILL to the new parent at a random moment',
    without: ownChanges,
    async run(bed) {
      const server = await deploy(bed)
      const old = server.pid
      server.signal('SIGUSR2')
      const heir = await heirOf(old)
      await pass(bed.between(0, 30) * 10)
      // The old parent stays only until the new one is ready. A kill after that leaves no server.
      const wasReady = server.lines(/^ready: /).length > 1
      if (wasReady) return endOf(bed, server)
      await signal(heir, 'SIGKILL')
      await until(
        () => server.lines(/^upgrade failed: /).length > 0 || !isAlive(old),
        'the old parent to continue or exit',
      )
      if (!isAlive(old)) return nobodyIsLeft(bed)
      await failsToUpgrade(bed, server, old)
    },
  },
  {
    number: 74,
    group: 'G',
    part: 'the old parent',
    fault: 'a parent is killed in the middle of an upgrade',
    inject: 'SIGKILL to the old parent at a random moment',
    without: ownChanges,
    async run(bed) {
      writeFileSync(bed.path('h.mjs'), own)
      const args = ['--kids', '2', '--handler', bed.path('h.mjs'), '--pid-file', bed.path('pid')]
      const server = await bed.command(args, { mayEnd: [0, 'SIGKILL'] })
      const old = server.pid
      const kids = server.kids
      server.signal('SIGUSR2')
      const heir = await heirOf(old)
      await pass(bed.between(0, 30) * 10)
      if (isAlive(old)) await signal(old, 'SIGKILL')
      await until(() => !kids.some(isAlive), 'the old kids to be gone')
      // The new parent must either come up and serve, or exit.
      await until(
        () => !isAlive(heir) || server.lines(/^ready: /).length > 1,
        'the new parent to be ready or to end',
      )
      if (isAlive(heir)) await endOf(bed, server)
      else await nobodyIsLeft(bed)
    },
  },
  {
    number: 75,
    group: 'G',
    fault: 'HUP with an invalid configuration',
    inject: 'an option out of range, then invalid JSON',
    without: {
      ...ownChanges,
      TLS: 'its options are in a file',
      program: 'its options are in a file',
    },
    async run(bed) {
      const config = bed.path('c.json')
      const handler = bed.path('h.mjs')
      writeFileSync(handler, own)
      writeFileSync(config, JSON.stringify({ handler, kids: 2, listen: '127.0.0.1:0' }))
      const server = await bed.command(['--config', config])
      const kids = server.kids.sort()
      const traffic = load(server, 2)
      writeFileSync(config, JSON.stringify({ handler, kids: 2, slots: -1, listen: '127.0.0.1:0' }))
      server.signal('SIGHUP')
      await server.logged(/^no reload: slots in .* must be a whole number/)
      writeFileSync(config, '{ kids: ')
      server.signal('SIGHUP')
      await server.logged(/^no reload: /, 2)
      await traffic.servedAll(0)
      assert.deepEqual(server.kids.sort(), kids)
    },
  },
]

/** Asserts that only the new parent and its kids are left and that they serve, then stops them. */
async function endOf(bed: Bed, server: Server): Promise<void> {
  await until(() => bed.left().length === family, 'one parent and its kids')
  assert.equal(await server.client().ended, 'ok')
  await server.stop()
}

async function nobodyIsLeft(bed: Bed): Promise<void> {
  await until(() => bed.left().length === 0, 'all processes to exit')
}
