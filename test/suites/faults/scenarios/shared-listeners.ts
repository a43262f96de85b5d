/** Group C: kids that tamper with the shared listener. */

import assert from 'node:assert/strict'
import { freePort } from '../../../support/harness/addresses.js'
import { slowStartOptions } from '../concurrent-change.js'
import { scriptedKidOptions } from '../kids.js'
import { startLoad } from '../load.js'
import type { Row, RunnableRow } from '../row.js'
import { skipForForeignKids, skipIfNeverServes, skipReload } from '../skip-reasons.js'
import type { TestBed } from '../test-bed.js'

interface Tampering {
  readonly number: number
  /** The tampering actions: see meddle.js. */
  readonly actions: string
  /** How the log describes the change. */
  readonly logText: string
  readonly where?: 'a port that was asked for' | 'a Unix socket'
}

const shutDownText = 'was shut down, and waiting clients were reset'
const tamperings: readonly Tampering[] = [
  { number: 37, actions: 'blocking', logText: 'was set to blocking mode' },
  { number: 38, actions: 'shut', logText: shutDownText },
  { number: 38, actions: 'shut', logText: shutDownText, where: 'a port that was asked for' },
  { number: 38, actions: 'shut', logText: shutDownText, where: 'a Unix socket' },
  { number: 39, actions: 'backlog', logText: 'had its backlog changed' },
  { number: 110, actions: 'linger', logText: 'had its SO_LINGER changed' },
  { number: 110, actions: 'defer', logText: 'had its TCP_DEFER_ACCEPT changed' },
  { number: 110, actions: 'connect', logText: shutDownText },
  {
    number: 110,
    actions: 'blocking,backlog,defer',
    logText: 'was set to blocking mode, had its backlog changed, had its TCP_DEFER_ACCEPT changed',
  },
]

/**
 * A kid tampers with the listener under load. The parent must restore it at the same address, and
 * kill no kid.
 */
function toRow({ number, actions, logText, where }: Tampering): RunnableRow {
  const isUnix = where === 'a Unix socket'
  const programSkipReason = 'a program may configure its own listener this way'
  return {
    number,
    group: 'C',
    part: [actions, where].filter(Boolean).join(', '),
    fault: 'a kid tampers with the shared listener',
    inject: "a system call on its copy of the listener's fd",
    quick: true,
    skipColumns: {
      ...(logText === shutDownText ? {} : { program: programSkipReason }),
      ...(isUnix ? skipIfNeverServes : {}),
    },
    async run(testBed) {
      const addresses = {
        'a port that was asked for': `127.0.0.1:${await freePort()}`,
        'a Unix socket': unixAddress(testBed),
      }
      const listen = where === undefined ? {} : { listen: addresses[where] }
      const server = testBed.launch({
        options: { kids: 2, connectionTimeout: 20_000, ...slowStartOptions, ...listen },
        ...(isUnix ? { allowedExits: [1] } : {}),
      })
      await server.ready()
      const address = server.address()
      assert.equal(await server.client(`meddle ${actions}`).ended, 'ok')
      const startedAt = performance.now()
      const traffic = startLoad(server, 4)
      const end = isUnix ? 'this cannot be repaired' : 'this was repaired'
      await server.logged(
        new RegExp(
          `^a kid has tampered with .*: the socket that all kids share ${logText}; ${end}$`,
        ),
      )
      testBed.figures['a changed listener is put right after'] = performance.now() - startedAt
      if (isUnix) {
        await server.logged(/^listening again at unix:.* failed with EINVAL/)
        assert.equal(await server.ended, 1, 'the listener cannot be restored, so the server stops')
      } else await server.waitUntilServing(10_000)
      const { ok, dropped, ...others } = await traffic.stop()
      assert.equal(others.eof, 0, 'no client is accepted and closed without a response')
      testBed.expectFailures(
        others.rst + others.refused + others.timeout,
        'the listener was down, or its backlog was reset',
      )
      if (isUnix) return
      assert.deepEqual(server.address(), address)
      // More clients than a backlog of 0 would admit.
      const clients = Array.from({ length: 20 }, () => server.client())
      for (const client of clients) assert.equal(await client.ended, 'ok')
      const { counters } = await server.status()
      assert.deepEqual([counters.meddled, counters.kills], [1, {}], 'no kid is killed')
    },
  }
}

function unixAddress(testBed: TestBed): string {
  return `unix:${testBed.path('s')}`
}

export const sharedListenerRows: readonly Row[] = [
  ...tamperings.map(toRow),
  {
    number: 40,
    group: 'C',
    fault: 'a kid accepts without an order',
    inject: 'a kid that polls accept every half millisecond, and serves what it gets',
    needs: ['perl'],
    skipColumns: { ...skipForForeignKids, ...skipReload },
    async run(testBed) {
      const server = await testBed.serve({
        ...scriptedKidOptions(testBed, ['say idle 1; steal']),
        kids: 3,
        // The thief ignores `leave`. Unless it misses an order first, only this timeout ends it.
        stopTimeout: 5_000,
      })
      const { kids } = await server.status()
      const thief = kids.find(({ number }) => number === 1)?.pid
      let stolenCount = 0
      for (let i = 0; i < 200; i++) if ((await server.client().servedBy()) === thief) stolenCount++
      assert.ok(stolenCount > 0, 'the thief got some')
      const { counters } = await server.status()
      assert.ok(counters.orders <= 800, `no spin: ${counters.orders} orders for 200 connections`)
    },
  },
  {
    number: 41,
    group: 'C',
    fault: 'a kid closes its copy of the listener',
    inject: 'close(3), after which it replies with EBADF',
    needs: ['perl'],
    skipColumns: { ...skipForForeignKids, ...skipReload },
    async run(testBed) {
      const script = 'say idle 1; close listener; order; say failed SEQ 0 EBADF; linger'
      const server = await testBed.serve({
        ...scriptedKidOptions(testBed, [script]),
        kids: 2,
        pick: 'fair',
      })
      for (let i = 0; i < 3; i++) assert.equal(await server.client().ended, 'ok')
      await server.waitForEvent('kill', ({ kid, reason }) => kid === 1 && reason === 'bad listener')
      await server.waitForEvent('gone', ({ kid }) => kid === 1)
    },
  },
  {
    number: 42,
    group: 'C',
    fault: 'a kid holds a connection forever',
    inject: 'a handler that never responds, with one slot and with several',
    async run(testBed) {
      for (const slots of [1, 3]) {
        const server = await testBed.serve({ kids: 2, slots, connectionTimeout: 500 })
        const heldClient = server.client('never')
        await server.waitForStatus(
          ({ counters }) => counters.accepted === 1,
          'the connection to be accepted',
        )
        assert.equal(await server.client().ended, 'ok', 'others are served')
        const end = await heldClient.ended
        assert.ok(['rst', 'eof'].includes(end), end)
        const { counters } = await server.waitForStatus(
          ({ counters }) => counters.held === 0,
          'the connection to end',
        )
        // With one slot the parent kills the kid. With several, the kid closes the socket and
        // reports it as done.
        if (slots === 1) assert.equal(counters.kills['connection timeout'], 1)
        else testBed.expectFailures(1, 'connectionTimeout: closed by the kid, and counted as done')
      }
    },
  },
]
