/** Group F: a parent that is suspended, with or without its kids, and a wall clock that jumps. */

import assert from 'node:assert/strict'
import { readdirSync, writeFileSync } from 'node:fs'
import { pass, signal } from '../../harness/processes.js'
import type { Bed } from '../bed.js'
import { load } from '../load.js'
import { sameKids } from '../reasons.js'
import type { Row } from '../row.js'

/** The value of acceptTimeout and connectionTimeout. The suspension lasts three times as long. */
const timeout = 750
const sleep = 3 * timeout

async function sleeps(bed: Bed, whole: boolean): Promise<void> {
  const server = await bed.serve({
    kids: 2,
    acceptTimeout: timeout,
    connectionTimeout: timeout,
    readyTimeout: 10_000,
  })
  const kids = server.kids.sort()
  const traffic = load(server, 8)
  await server.statusIs(({ counters }) => counters.done > 20, 'traffic')
  const asleep = whole ? [...kids, server.pid] : [server.pid]
  for (const pid of asleep) await signal(pid, 'SIGSTOP')
  await pass(sleep)
  // Resume the parent first: it must not time out kids that have not run yet.
  for (const pid of asleep.reverse()) process.kill(pid, 'SIGCONT')
  const { counters } = await server.status()
  await server.statusIs((now) => now.counters.done > counters.done + 20, 'traffic again')
  await traffic.servedAll(40)
  assert.deepEqual(server.events('kill'), [], 'no kid was killed')
  assert.deepEqual(server.kids.sort(), kids, 'the kids are the same')
  assert.equal(server.lines(/^goes on after [12]\.\d s: this process was suspended/).length, 1)
  // The stall is deliberate here, so record the false kills instead.
  bed.figures['false kills'] = server.events('kill').length
}

/**
 * The path of libfaketime. It is preloaded directly, because the faketime command cannot make the
 * time jump.
 */
function fakeClock(): string {
  for (const directory of readdirSync('/usr/lib', { withFileTypes: true })) {
    if (!directory.isDirectory()) continue
    const path = `/usr/lib/${directory.name}/faketime`
    try {
      if (readdirSync(path).includes('libfaketimeMT.so.1')) return `${path}/libfaketimeMT.so.1`
    } catch {
      // Not in this directory.
    }
  }
  throw new Error('faketime is there, and libfaketimeMT.so.1 is not')
}

export const time: readonly Row[] = [
  {
    number: 67,
    group: 'F',
    fault: 'the parent is suspended for three times every timeout, then resumed',
    inject: 'SIGSTOP and SIGCONT under load',
    halts: true,
    without: sameKids,
    run: (bed) => sleeps(bed, false),
  },
  {
    number: 68,
    group: 'F',
    fault: 'the parent and its kids are suspended for three times every timeout, then resumed',
    inject: 'SIGSTOP and SIGCONT to all of them under load',
    halts: true,
    without: sameKids,
    run: (bed) => sleeps(bed, true),
  },
  {
    number: 71,
    group: 'F',
    fault: 'the wall clock jumps back an hour and forward a day',
    inject: 'libfaketime in the parent and its kids, the monotonic clock left alone',
    needs: ['faketime'],
    without: sameKids,
    async run(bed) {
      const file = bed.path('clock')
      writeFileSync(file, '+0\n')
      const server = await bed.command(['--kids', '2', '--connection-timeout', '5s'], {
        env: {
          LD_PRELOAD: fakeClock(),
          FAKETIME_TIMESTAMP_FILE: file,
          FAKETIME_NO_CACHE: '1',
          FAKETIME_DONT_FAKE_MONOTONIC: '1',
        },
      })
      const kids = server.kids.sort()
      const traffic = load(server, 4)
      for (const jump of ['-1h', '+1d', '+0']) {
        writeFileSync(file, `${jump}\n`)
        await Promise.all([pass(400), traffic.serves(10)])
      }
      await traffic.servedAll(20)
      assert.deepEqual(server.lines(/^killed/), [])
      assert.deepEqual(server.kids.sort(), kids)
      // Verify that libfaketime really changed the parent's clock.
      writeFileSync(file, '+1d\n')
      await server.stop()
      const day = 86_400_000
      const ahead = Number(server.log.at(-1)?.time) - Date.now()
      assert.ok(Math.abs(ahead - day) < 60_000, `the parent's clock was ${ahead} ms ahead`)
    },
  },
]
