/** Group A: kids that use ptrace to hide from their parent whether they are alive. */

import assert from 'node:assert/strict'
import { isAlive, readProcStat, signal, waitUntil } from '../../../support/harness/processes.js'
import { foreignKidOptions } from '../kids.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { skipForForeignKids } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

/**
 * Starts a server whose first kid hides its death in the given way. Returns the server and that
 * kid's pid.
 */
async function serveWithHidingKid(testBed: TestBed, mode: string, mayEnd: readonly number[] = []) {
  const options = {
    ...foreignKidOptions('python3', 'hides-its-death.py'),
    env: { HOW: mode },
    kids: 2,
  }
  const server = await testBed.serve(options, { allowedExits: mayEnd })
  const { pid } = await server.waitForEvent('gone', ({ kid }) => kid === 1)
  return { server, pid: pid as number }
}

/** Kills the process that is tracing kid 1. */
async function killTracer(server: Server): Promise<void> {
  const { msg: line } = await server.logged(/^kid 1 .*: process \d+ is tracing it/)
  await signal(Number(/process (\d+) is tracing/.exec(line)?.[1]), 'SIGKILL')
}

const needs = ['python3'] as const

export const hiddenDeathRows: readonly Row[] = [
  {
    number: 101,
    group: 'A',
    fault: 'a kid stops in a way that looks like an exit',
    inject: 'a foreign kid that makes its parent trace it (PTRACE_TRACEME)',
    needs,
    quick: true,
    skipColumns: skipForForeignKids,
    async run(testBed) {
      const { server, pid } = await serveWithHidingKid(testBed, 'stops')
      assert.ok(!isAlive(pid), 'the kid does not keep running untracked')
      const { counters } = await server.status()
      assert.deepEqual(counters.kills, { protocol: 1 })
    },
  },
  {
    number: 102,
    group: 'A',
    fault: 'a dead kid cannot be reaped',
    inject: 'a foreign kid that another process traces when it dies',
    needs,
    skipColumns: skipForForeignKids,
    async run(testBed) {
      const { server, pid } = await serveWithHidingKid(testBed, 'zombie')
      assert.equal(readProcStat(pid)?.state, 'Z')
      assert.equal(await server.client().ended, 'ok')
      await killTracer(server)
    },
  },
  {
    number: 103,
    group: 'A',
    fault: 'a kid cannot be killed',
    inject: 'a foreign kid whose tracer stops it while it exits',
    needs,
    repeats: 3,
    skipColumns: skipForForeignKids,
    async run(testBed) {
      const { server, pid } = await serveWithHidingKid(testBed, 'lingers', [1])
      assert.ok(isAlive(pid))
      assert.equal(await server.client().ended, 'ok')
      const startedAt = performance.now()
      await server.stop()
      testBed.figures['stop without a kid that cannot be killed'] = performance.now() - startedAt
      assert.equal(server.exit, 1)
      assert.match(server.stderr, new RegExp(`killing process ${pid} \\(kid 1\\)`))
      await killTracer(server)
      await waitUntil(() => !isAlive(pid), 'the kid to end with its tracer')
    },
  },
]
