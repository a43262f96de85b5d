/** Group F: a parent that is suspended, with or without its kids, and a wall clock that jumps. */

import assert from 'node:assert/strict'
import { readdirSync, writeFileSync } from 'node:fs'
import { letTimePass, signal } from '../../../support/harness/processes.js'
import { startLoad } from '../load.js'
import type { Row } from '../row.js'
import { skipReload } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

/** The value of acceptTimeout and connectionTimeout. The suspension lasts three times as long. */
const timeoutMs = 750
const suspendMs = 3 * timeoutMs

async function suspendAndResume(testBed: TestBed, includeKids: boolean): Promise<void> {
  const server = await testBed.serve({
    kids: 2,
    acceptTimeout: timeoutMs,
    connectionTimeout: timeoutMs,
    readyTimeout: 10_000,
  })
  const kids = server.kids.sort()
  const traffic = startLoad(server, 8)
  await server.waitForStatus(({ counters }) => counters.done > 20, 'traffic')
  const suspendedPids = includeKids ? [...kids, server.pid] : [server.pid]
  for (const pid of suspendedPids) await signal(pid, 'SIGSTOP')
  await letTimePass(suspendMs)
  // Resume the parent first: it must not time out kids that have not run yet.
  for (const pid of suspendedPids.reverse()) process.kill(pid, 'SIGCONT')
  const { counters } = await server.status()
  await server.waitForStatus((now) => now.counters.done > counters.done + 20, 'traffic again')
  await traffic.stopAndAssertAllServed(40)
  assert.deepEqual(server.events('kill'), [], 'no kid was killed')
  assert.deepEqual(server.kids.sort(), kids, 'the kids are the same')
  assert.equal(
    server.lines(/^the parent was paused for [12]\.\d s: this process was suspended/).length,
    1,
  )
  // The stall is deliberate here, so record the false kills instead.
  testBed.figures['false kills'] = server.events('kill').length
}

/**
 * The path of libfaketime. It is preloaded directly, because the faketime command cannot make the
 * time jump.
 */
function findLibfaketime(): string {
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

export const timeRows: readonly Row[] = [
  {
    number: 67,
    group: 'F',
    fault: 'the parent is suspended for three times every timeout, then resumed',
    inject: 'SIGSTOP and SIGCONT under load',
    suspendsParent: true,
    skipColumns: skipReload,
    run: (testBed) => suspendAndResume(testBed, false),
  },
  {
    number: 68,
    group: 'F',
    fault: 'the parent and its kids are suspended for three times every timeout, then resumed',
    inject: 'SIGSTOP and SIGCONT to all of them under load',
    suspendsParent: true,
    skipColumns: skipReload,
    run: (testBed) => suspendAndResume(testBed, true),
  },
  {
    number: 71,
    group: 'F',
    fault: 'the wall clock jumps back an hour and forward a day',
    inject: 'libfaketime in the parent and its kids, the monotonic clock left alone',
    needs: ['faketime'],
    skipColumns: skipReload,
    async run(testBed) {
      const file = testBed.path('clock')
      writeFileSync(file, '+0\n')
      const server = await testBed.startCli(['--kids', '2', '--connection-timeout', '5s'], {
        env: {
          LD_PRELOAD: findLibfaketime(),
          FAKETIME_TIMESTAMP_FILE: file,
          FAKETIME_NO_CACHE: '1',
          FAKETIME_DONT_FAKE_MONOTONIC: '1',
        },
      })
      const kids = server.kids.sort()
      const traffic = startLoad(server, 4)
      for (const jump of ['-1h', '+1d', '+0']) {
        writeFileSync(file, `${jump}\n`)
        await Promise.all([letTimePass(400), traffic.waitForServed(10)])
      }
      await traffic.stopAndAssertAllServed(20)
      assert.deepEqual(server.lines(/^killed/), [])
      assert.deepEqual(server.kids.sort(), kids)
      // Verify that libfaketime really changed the parent's clock.
      writeFileSync(file, '+1d\n')
      await server.stop()
      const dayMs = 86_400_000
      const aheadMs = Number(server.log.at(-1)?.time) - Date.now()
      assert.ok(Math.abs(aheadMs - dayMs) < 60_000, `the parent's clock was ${aheadMs} ms ahead`)
    },
  },
]
