/** Group A: kids that die, once or repeatedly. */

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { isAlive, signal, waitUntil, withTimeout } from '../../../support/harness/processes.js'
import { createCgroup } from '../cgroups.js'
import { slowStartOptions } from '../concurrent-change.js'
import { hostileKidOptions, scriptedKidOptions } from '../kids.js'
import type { Row } from '../row.js'
import { skipForForeignKids, skipIfNeverServes, skipReload } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

/**
 * A kid dies with a connection. That connection is counted as lost, the next client is served, and
 * the kid is replaced.
 */
const busyDeathRows = (['SIGKILL', 'SIGSEGV', 'SIGABRT', 'SIGBUS', 'abort'] as const).map(
  (cause): Row => ({
    number: cause === 'SIGKILL' ? 2 : 12,
    group: 'A',
    part: cause,
    fault: 'a kid dies while it is busy',
    inject: 'a signal from outside, or a handler that calls process.abort()',
    ...(cause === 'SIGKILL' ? { quick: true } : {}),
    async run(testBed) {
      const server = await testBed.serve({ kids: 2, ...slowStartOptions })
      const client = server.client(cause === 'abort' ? cause : 'hold 60000')
      if (cause !== 'abort') await signal(await server.busyKid(), cause)
      const end = await client.ended
      assert.ok(['rst', 'eof'].includes(end), `its client ended with ${end}`)
      assert.equal(await server.client().ended, 'ok')
      await server.waitForEvent('idle', () => true, 3)
      const { counters } = await server.status()
      assert.deepEqual([counters.lost, counters.unanswered, counters.kills], [1, 0, {}])
      await server.logged(new RegExp(`^kid \\d+ ended by ${cause === 'abort' ? 'SIGABRT' : cause}`))
    },
  }),
)

/** Asserts that a server whose handler cannot load exits by itself and prints the reason. */
async function assertStartupFails(testBed: TestBed, handler: string, errorPattern: RegExp) {
  const path = testBed.path('handler.mjs')
  writeFileSync(path, handler)
  const server = testBed.launch({ args: ['--handler', path, '--kids', '2'], allowedExits: [3] })
  assert.equal(await withTimeout(server.ended, 'the server to give up', 15_000), 3)
  assert.match(server.stderr.trimEnd().split('\n').at(-1) as string, errorPattern)
}

export const deathRows: readonly Row[] = [
  {
    number: 1,
    group: 'A',
    fault: 'a kid is killed while it is idle',
    inject: 'SIGKILL from outside',
    quick: true,
    async run(testBed) {
      const server = await testBed.serve({ kids: 2 })
      const victim = server.kids[0] as number
      await signal(victim, 'SIGKILL')
      await server.waitForEvent('gone', ({ pid }) => pid === victim)
      await server.waitForEvent('idle', () => true, 3)
      const { counters } = await server.status()
      assert.equal(counters.lost + counters.unanswered, 0)
    },
  },
  ...busyDeathRows,
  {
    number: 9,
    group: 'A',
    part: 'at startup',
    fault: 'kids crash-loop',
    inject: 'a handler that exits with 0 when it is imported',
    quick: true,
    skipColumns: skipIfNeverServes,
    run: (testBed) => assertStartupFails(testBed, 'process.exit(0)', /^preforkd: .*exit code 0/),
  },
  {
    number: 9,
    group: 'A',
    part: 'later',
    fault: 'kids crash-loop',
    inject: 'a handler that starts exiting with 0 after startup, and one killed kid',
    repeats: 3,
    async run(testBed) {
      const path = testBed.path('handler.mjs')
      const validSource = `export default (socket) => socket.once('data', (d) => socket.end(\`\${parseInt(d)} \${process.pid}\\n\`))`
      writeFileSync(path, validSource)
      const server = await testBed.serve({ handler: path, kids: 2 })
      writeFileSync(path, 'process.exit(0)')
      await signal(server.kids[0] as number, 'SIGKILL')
      await server.logged(/pausing spawns for 2 s$/, 1, 20_000)
      // At most two die at once. There are five deaths before the backoff starts, then one spawn
      // per backoff period.
      assert.ok(server.events('spawn').length <= 2 + 7, `${server.events('spawn').length} spawns`)
      assert.equal(await server.client().ended, 'ok', 'the other kid still serves')
      writeFileSync(path, validSource)
      const startedAt = performance.now()
      await server.waitForEvent('idle', () => true, 3, 20_000)
      testBed.figures['as many kids as before again after'] = performance.now() - startedAt
    },
  },
  {
    number: 105,
    group: 'A',
    fault: 'kids come up and misbehave repeatedly',
    inject: 'foreign kids, except the first, that violate the protocol as soon as they are up',
    needs: ['perl'],
    quick: true,
    skipColumns: { ...skipForForeignKids, ...skipReload },
    async run(testBed) {
      const badScripts = Array(100).fill('say idle 1; say idle 1; linger')
      const server = await testBed.serve({
        ...scriptedKidOptions(testBed, [undefined, ...badScripts]),
        startKids: 1,
        maxKids: 2,
        minSpare: 2,
      })
      await server.logged(/^kids misbehave .*: pausing spawns for 2 s,/, 1, 20_000)
      assert.equal(await server.client().ended, 'ok', 'the first kid still serves')
      const spawnCount = server.events('spawn').length
      assert.ok(spawnCount <= 1 + 8, `${spawnCount} spawns`)
    },
  },
  {
    number: 10,
    group: 'A',
    part: 'throws',
    fault: 'the handler cannot be loaded',
    inject: 'a handler that throws when it is imported',
    skipColumns: skipIfNeverServes,
    run: (testBed) =>
      assertStartupFails(testBed, `throw new Error('no socks')`, /^preforkd: .*no socks/),
  },
  {
    number: 10,
    group: 'A',
    part: 'syntax',
    fault: 'the handler cannot be loaded',
    inject: 'a handler with a syntax error',
    skipColumns: skipIfNeverServes,
    run: (testBed) => assertStartupFails(testBed, 'export default (', /^preforkd: .*SyntaxError/),
  },
  {
    number: 11,
    group: 'A',
    fault: 'a kid reports a fatal error that no restart can fix',
    inject: 'exit code 125',
    quick: true,
    skipColumns: skipReload,
    async run(testBed) {
      const server = await testBed.serve({ kids: 2 }, { allowedExits: [1] })
      assert.notEqual(await server.client('exit 125').ended, 'ok')
      assert.equal(await server.ended, 1)
      assert.match(server.stderr, /kid \d+ ended with exit code 125, which asks for no restart/)
      // One replacement may have been spawned in the same turn.
      assert.ok(server.events('spawn').length <= 3, 'at most one replacement was spawned')
    },
  },
  {
    number: 13,
    group: 'A',
    part: 'V8 heap limit',
    fault: 'a kid runs out of memory',
    inject: '--max-old-space-size=32 and a handler that leaks',
    async run(testBed) {
      const env = { NODE_OPTIONS: '--max-old-space-size=32' }
      const server = await testBed.serve({ kids: 2, env })
      assert.notEqual(await server.client('leak').ended, 'ok')
      await server.logged(/^kid \d+ ended by SIGABRT/, 1, 20_000)
      await server.waitForEvent('idle', () => true, 3)
    },
  },
  {
    number: 13,
    group: 'A',
    part: 'OOM killer',
    fault: 'a kid runs out of memory',
    inject: 'a 400 MB cgroup for the server, and a handler that allocates more',
    needs: ['root', 'memory groups'],
    async run(testBed) {
      // In a PID namespace, the parent sees only the OOM kills of its own cgroup.
      const { procsPath } = createCgroup(testBed, 'memory', 'memory.limit_in_bytes=400000000')
      const prefix = ['sh', '-c', `echo $$ >'${procsPath}' && exec "$@"`, 'sh']
      const server = await testBed.serve({ kids: 2 }, { prefix })
      assert.notEqual(await server.client('hog').ended, 'ok')
      await server.logged(/^kid \d+ ended by SIGKILL from the kernel: memory ran out/)
      assert.deepEqual(
        server.lines(/^killed kid/),
        [],
        'the log does not attribute the kill to the parent',
      )
      await server.waitForEvent('idle', () => true, 3)
      const { counters } = await server.status()
      assert.deepEqual([counters.lost, counters.unanswered], [1, 0])
    },
  },
  {
    number: 14,
    group: 'A',
    fault: 'the parent is killed while a kid is in an endless loop',
    inject: 'SIGKILL to the parent; the handler of one kid spins',
    quick: true,
    skipColumns: { upgrade: 'covered by row 74' },
    async run(testBed) {
      const server = await testBed.serve({ kids: 2 }, { allowedExits: ['SIGKILL'] })
      const client = server.client('spin')
      await server.busyKid()
      const kids = server.kids
      const startedAt = performance.now()
      server.signal('SIGKILL')
      await waitUntil(() => !kids.some(isAlive), 'kids to be gone')
      testBed.figures['kids gone after the SIGKILL of the parent'] = performance.now() - startedAt
      assert.notEqual(await client.ended, 'ok')
      testBed.expectFailures(1, 'its parent was killed')
    },
  },
  {
    number: 15,
    group: 'A',
    fault: 'a kid refuses to exit',
    inject: 'a foreign kid that ignores leave, EOF on its pipes and every catchable signal',
    quick: true,
    skipColumns: skipForForeignKids,
    async run(testBed) {
      const options = {
        ...hostileKidOptions('ignores-leave', { BAD_KIDS: '1,2' }),
        kids: 2,
        stopTimeout: 500,
      }
      const server = await testBed.serve(options, { allowedExits: [0] })
      assert.equal(await server.client().ended, 'ok')
      const kids = server.kids
      await withTimeout(server.stop(), 'the server to kill its kids and end', 500 + 5_000)
      assert.ok(!kids.some(isAlive), 'both kids are gone')
      assert.deepEqual(server.end?.status.counters.kills, { 'stop timeout': 2 })
    },
  },
  {
    number: 21,
    group: 'A',
    fault: 'a kid kills its siblings every 100 ms',
    inject: 'a handler that sends SIGKILL to the other kids of its parent for 2 s',
    async run(testBed) {
      const server = await testBed.serve({ kids: 4 })
      const killerClient = server.client('murder 2000')
      const startedAt = performance.now()
      const client = server.client()
      await killerClient.ended
      await client.ended
      const spawnCount = server.events('spawn').length
      const seconds = (performance.now() - startedAt) / 1_000
      // Each sweep kills at most the three other kids.
      assert.ok(spawnCount <= 4 + 3 * (10 * seconds + 2), `${spawnCount} spawns in ${seconds} s`)
      // If the first kid of a reload was killed, its code counts as rejected and the pool freezes.
      const isFrozen = server.lines(/was rejected: /).length > 0
      assert.ok(spawnCount >= 7 || isFrozen, `${spawnCount} spawns`)
      await server.logged(/pausing spawns for \d+ s$|ended by SIGKILL/)
    },
  },
]
