/** Group A: kids that use ptrace to hide from their parent whether they are alive. */

import assert from 'node:assert/strict'
import { isAlive, lookAt, signal, until } from '../../harness/processes.js'
import type { Bed } from '../bed.js'
import { foreign } from '../kids.js'
import { foreignKids } from '../reasons.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'

/**
 * Starts a server whose first kid hides its death in the given way. Returns the server and that
 * kid's pid.
 */
async function serveHider(bed: Bed, how: string, mayEnd: readonly number[] = []) {
  const options = { ...foreign('python3', 'hides-its-death.py'), env: { HOW: how }, kids: 2 }
  const server = await bed.serve(options, { mayEnd })
  const { pid } = await server.event('gone', ({ kid }) => kid === 1)
  return { server, pid: pid as number }
}

/** Kills the process that is tracing kid 1. */
async function endTracer(server: Server): Promise<void> {
  const { msg: line } = await server.logged(/^kid 1 .*: process \d+ is tracing it/)
  await signal(Number(/process (\d+) is tracing/.exec(line)?.[1]), 'SIGKILL')
}

const needs = ['python3'] as const

export const hiddenDeaths: readonly Row[] = [
  {
    number: 101,
    group: 'A',
    fault: 'a kid stops in a way that looks like an exit',
    inject: 'a foreign kid that makes its parent trace it (PTRACE_TRACEME)',
    needs,
    quick: true,
    without: foreignKids,
    async run(bed) {
      const { server, pid } = await serveHider(bed, 'stops')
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
    without: foreignKids,
    async run(bed) {
      const { server, pid } = await serveHider(bed, 'zombie')
      assert.equal(lookAt(pid)?.state, 'Z')
      assert.equal(await server.client().ended, 'ok')
      await endTracer(server)
    },
  },
  {
    number: 103,
    group: 'A',
    fault: 'a kid cannot be killed',
    inject: 'a foreign kid whose tracer stops it while it exits',
    needs,
    repeats: 3,
    without: foreignKids,
    async run(bed) {
      const { server, pid } = await serveHider(bed, 'lingers', [1])
      assert.ok(isAlive(pid))
      assert.equal(await server.client().ended, 'ok')
      const begun = performance.now()
      await server.stop()
      bed.figures['stop without a kid that cannot be killed'] = performance.now() - begun
      assert.equal(server.exit, 1)
      assert.match(server.stderr, new RegExp(`killing process ${pid} \\(kid 1\\)`))
      await endTracer(server)
      await until(() => !isAlive(pid), 'the kid to end with its tracer')
    },
  },
]
