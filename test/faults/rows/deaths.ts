/** Group A: kids that die, once or repeatedly. */

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { isAlive, signal, until } from '../../harness/processes.js'
import type { Bed } from '../bed.js'
import { limitGroup } from '../control-group.js'
import { hostile, played } from '../kids.js'
import { foreignKids, neverServes, sameKids } from '../reasons.js'
import type { Row } from '../row.js'

/**
 * A kid dies with a connection. That connection is counted as lost, the next client is served, and
 * the kid is replaced.
 */
const busyDeaths = (['SIGKILL', 'SIGSEGV', 'SIGABRT', 'SIGBUS', 'abort'] as const).map(
  (how): Row => ({
    number: how === 'SIGKILL' ? 2 : 12,
    group: 'A',
    part: how,
    fault: 'a kid dies while it is busy',
    inject: 'a signal from outside, or a handler that calls process.abort()',
    ...(how === 'SIGKILL' ? { quick: true } : {}),
    async run(bed) {
      const server = await bed.serve({ kids: 2 })
      const client = server.client(how === 'abort' ? how : 'hold 60000')
      if (how !== 'abort') await signal(await server.busyKid(), how)
      const end = await client.ended
      assert.ok(['rst', 'eof'].includes(end), `its client ended with ${end}`)
      assert.equal(await server.client().ended, 'ok')
      await server.event('idle', () => true, 3)
      const { counters } = await server.status()
      assert.deepEqual([counters.lost, counters.unanswered, counters.kills], [1, 0, {}])
      await server.logged(new RegExp(`^kid \\d+ ended by ${how === 'abort' ? 'SIGABRT' : how}`))
    },
  }),
)

/** Asserts that a server whose handler cannot load exits by itself and prints the reason. */
async function neverStarts(bed: Bed, handler: string, why: RegExp) {
  const path = bed.path('handler.mjs')
  writeFileSync(path, handler)
  const begun = performance.now()
  const server = bed.launch({ args: ['--handler', path, '--kids', '2'], mayEnd: [3] })
  assert.equal(await server.ended, 3)
  assert.ok(performance.now() - begun < 15_000, 'the server gives up quickly')
  assert.match(server.stderr.trimEnd().split('\n').at(-1) as string, why)
}

export const deaths: readonly Row[] = [
  {
    number: 1,
    group: 'A',
    fault: 'a kid is killed while it is idle',
    inject: 'SIGKILL from outside',
    quick: true,
    async run(bed) {
      const server = await bed.serve({ kids: 2 })
      const victim = server.kids[0] as number
      await signal(victim, 'SIGKILL')
      await server.event('gone', ({ pid }) => pid === victim)
      await server.event('idle', () => true, 3)
      const { counters } = await server.status()
      assert.equal(counters.lost + counters.unanswered, 0)
    },
  },
  ...busyDeaths,
  {
    number: 9,
    group: 'A',
    part: 'at startup',
    fault: 'kids crash-loop',
    inject: 'a handler that exits with 0 when it is imported',
    quick: true,
    without: neverServes,
    run: (bed) => neverStarts(bed, 'process.exit(0)', /^preforkd: .*exit code 0/),
  },
  {
    number: 9,
    group: 'A',
    part: 'later',
    fault: 'kids crash-loop',
    inject: 'a handler that starts exiting with 0 after startup, and one killed kid',
    repeats: 3,
    async run(bed) {
      const path = bed.path('handler.mjs')
      const good = `export default (socket) => socket.once('data', (d) => socket.end(\`\${parseInt(d)} \${process.pid}\\n\`))`
      writeFileSync(path, good)
      const server = await bed.serve({ handler: path, kids: 2 })
      writeFileSync(path, 'process.exit(0)')
      await signal(server.kids[0] as number, 'SIGKILL')
      await server.logged(/pausing spawns for 2 s$/, 1, 20_000)
      // At most two die at once. There are five deaths before the backoff starts, then one spawn
      // per backoff period.
      assert.ok(server.events('spawn').length <= 2 + 7, `${server.events('spawn').length} spawns`)
      assert.equal(await server.client().ended, 'ok', 'the other kid still serves')
      writeFileSync(path, good)
      const begun = performance.now()
      await server.event('idle', () => true, 3, 20_000)
      bed.figures['as many kids as before again after'] = performance.now() - begun
    },
  },
  {
    number: 105,
    group: 'A',
    fault: 'kids come up and misbehave repeatedly',
    inject: 'foreign kids, except the first, that violate the protocol as soon as they are up',
    needs: ['perl'],
    quick: true,
    without: { ...foreignKids, ...sameKids },
    async run(bed) {
      const bad = Array(100).fill('say idle 1; say idle 1; linger')
      const server = await bed.serve({
        ...played(bed, [undefined, ...bad]),
        startKids: 1,
        maxKids: 2,
        minSpare: 2,
      })
      await server.logged(/^kids misbehave .*: pausing spawns for 2 s$/, 1, 20_000)
      assert.equal(await server.client().ended, 'ok', 'the first kid still serves')
      const spawns = server.events('spawn').length
      assert.ok(spawns <= 1 + 8, `${spawns} spawns`)
    },
  },
  {
    number: 10,
    group: 'A',
    part: 'throws',
    fault: 'the handler cannot be loaded',
    inject: 'a handler that throws when it is imported',
    without: neverServes,
    run: (bed) => neverStarts(bed, `throw new Error('no socks')`, /^preforkd: .*no socks/),
  },
  {
    number: 10,
    group: 'A',
    part: 'syntax',
    fault: 'the handler cannot be loaded',
    inject: 'a handler with a syntax error',
    without: neverServes,
    run: (bed) => neverStarts(bed, 'export default (', /^preforkd: .*SyntaxError/),
  },
  {
    number: 11,
    group: 'A',
    fault: 'a kid reports a fatal error that no restart can fix',
    inject: 'exit code 125',
    quick: true,
    without: sameKids,
    async run(bed) {
      const server = await bed.serve({ kids: 2 }, { mayEnd: [1] })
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
    async run(bed) {
      const env = { NODE_OPTIONS: '--max-old-space-size=32' }
      const server = await bed.serve({ kids: 2, env })
      assert.notEqual(await server.client('leak').ended, 'ok')
      await server.logged(/^kid \d+ ended by SIGABRT/, 1, 20_000)
      await server.event('idle', () => true, 3)
    },
  },
  {
    number: 13,
    group: 'A',
    part: 'OOM killer',
    fault: 'a kid runs out of memory',
    inject: 'a 200 MB cgroup per kid, and a handler that allocates more',
    needs: ['root', 'memory groups'],
    async run(bed) {
      const server = await bed.serve({ kids: 2 })
      for (const pid of server.kids) {
        limitGroup(bed, pid, 'memory', 'memory.limit_in_bytes=200000000')
      }
      assert.notEqual(await server.client('hog').ended, 'ok')
      await server.logged(/^kid \d+ ended by SIGKILL from the kernel: memory ran out/)
      assert.deepEqual(
        server.lines(/^killed kid/),
        [],
        'the log does not attribute the kill to the parent',
      )
      await server.event('idle', () => true, 3)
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
    without: { upgrade: 'covered by row 74' },
    async run(bed) {
      const server = await bed.serve({ kids: 2 }, { mayEnd: ['SIGKILL'] })
      const client = server.client('spin')
      await server.busyKid()
      const kids = server.kids
      const begun = performance.now()
      server.signal('SIGKILL')
      await until(() => !kids.some(isAlive), 'kids to be gone')
      bed.figures['kids gone after the SIGKILL of the parent'] = performance.now() - begun
      assert.notEqual(await client.ended, 'ok')
      bed.excuse(1, 'its parent was killed')
    },
  },
  {
    number: 15,
    group: 'A',
    fault: 'a kid refuses to exit',
    inject: 'a foreign kid that ignores leave, EOF on its pipes and every catchable signal',
    quick: true,
    without: foreignKids,
    async run(bed) {
      const options = {
        ...hostile('ignores-leave', { BAD_KIDS: '1,2' }),
        kids: 2,
        stopTimeout: 500,
      }
      const server = await bed.serve(options, { mayEnd: [0] })
      assert.equal(await server.client().ended, 'ok')
      const kids = server.kids
      const begun = performance.now()
      await server.stop()
      const took = performance.now() - begun
      assert.ok(took < 500 + 5_000, `${took} ms`)
      assert.ok(!kids.some(isAlive), 'both kids are gone')
      assert.deepEqual(server.end?.status.counters.kills, { 'stop timeout': 2 })
    },
  },
  {
    number: 21,
    group: 'A',
    fault: 'a kid kills its siblings every 100 ms',
    inject: 'a handler that sends SIGKILL to the other kids of its parent for 2 s',
    async run(bed) {
      const server = await bed.serve({ kids: 4 })
      const evil = server.client('murder 2000')
      const begun = performance.now()
      const client = server.client()
      await evil.ended
      await client.ended
      const spawns = server.events('spawn').length
      const seconds = (performance.now() - begun) / 1_000
      // Each sweep kills at most the three other kids.
      assert.ok(spawns <= 4 + 3 * (10 * seconds + 2), `${spawns} spawns in ${seconds} s`)
      // If the first kid of a reload was killed, its code counts as rejected and the pool freezes.
      const isFrozen = server.lines(/was rejected: no kids will be started/).length > 0
      assert.ok(spawns >= 7 || isFrozen, `${spawns} spawns`)
      await server.logged(/pausing spawns for \d+ s$|ended by SIGKILL/)
    },
  },
]
