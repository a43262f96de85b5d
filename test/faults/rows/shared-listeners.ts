/** Group C: kids that tamper with the shared listener. */

import assert from 'node:assert/strict'
import { freePort } from '../../harness/places.js'
import type { Bed } from '../bed.js'
import { played } from '../kids.js'
import { load } from '../load.js'
import { foreignKids, neverServes, sameKids } from '../reasons.js'
import type { BuiltRow, Row } from '../row.js'

interface Change {
  readonly number: number
  /** The tampering actions: see meddle.js. */
  readonly how: string
  /** How the log describes the change. */
  readonly said: string
  readonly where?: 'a port that was asked for' | 'a Unix socket'
}

const shut = 'was shut down, and waiting clients were reset'
const changes: readonly Change[] = [
  { number: 37, how: 'blocking', said: 'was set to blocking mode' },
  { number: 38, how: 'shut', said: shut },
  { number: 38, how: 'shut', said: shut, where: 'a port that was asked for' },
  { number: 38, how: 'shut', said: shut, where: 'a Unix socket' },
  { number: 39, how: 'backlog', said: 'had its backlog changed' },
  { number: 110, how: 'linger', said: 'had its SO_LINGER changed' },
  { number: 110, how: 'defer', said: 'had its TCP_DEFER_ACCEPT changed' },
  { number: 110, how: 'connect', said: shut },
  {
    number: 110,
    how: 'blocking,backlog,defer',
    said: 'was set to blocking mode, had its backlog changed, had its TCP_DEFER_ACCEPT changed',
  },
]

/**
 * A kid tampers with the listener under load. The parent must restore it at the same address, and
 * kill no kid.
 */
function rowOf({ number, how, said, where }: Change): BuiltRow {
  const isUnix = where === 'a Unix socket'
  const isOwn = 'a program may configure its own listener this way'
  return {
    number,
    group: 'C',
    part: [how, where].filter(Boolean).join(', '),
    fault: 'a kid tampers with the shared listener',
    inject: "a system call on its copy of the listener's fd",
    quick: true,
    without: {
      ...(said === shut ? {} : { program: isOwn }),
      ...(isUnix ? neverServes : {}),
    },
    async run(bed) {
      const places = {
        'a port that was asked for': `127.0.0.1:${await freePort()}`,
        'a Unix socket': unixAt(bed),
      }
      const listen = where === undefined ? {} : { listen: places[where] }
      const server = bed.launch({
        options: { kids: 2, connectionTimeout: 20_000, ...listen },
        ...(isUnix ? { mayEnd: [1] } : {}),
      })
      await server.ready()
      const address = server.address()
      assert.equal(await server.client(`meddle ${how}`).ended, 'ok')
      const begun = performance.now()
      const traffic = load(server, 4)
      const end = isUnix ? 'this cannot be repaired' : 'this was repaired'
      await server.logged(new RegExp(`^some kid has meddled with .*: it ${said}; ${end}$`))
      bed.figures['a changed listener is put right after'] = performance.now() - begun
      if (isUnix) {
        await server.logged(/^listening again at unix:.* failed with EINVAL/)
        assert.equal(await server.ended, 1, 'the listener cannot be restored, so the server stops')
      } else await server.servesAgain(10_000)
      const { ok, dropped, ...others } = await traffic.stop()
      assert.equal(others.eof, 0, 'no client is accepted and closed without a response')
      bed.excuse(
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

function unixAt(bed: Bed): string {
  return `unix:${bed.path('s')}`
}

export const sharedListeners: readonly Row[] = [
  ...changes.map(rowOf),
  {
    number: 40,
    group: 'C',
    fault: 'a kid accepts without an order',
    inject: 'a kid that polls accept every half millisecond, and serves what it gets',
    needs: ['perl'],
    without: { ...foreignKids, ...sameKids },
    async run(bed) {
      const server = await bed.serve({ ...played(bed, ['say idle 1; steal']), kids: 3 })
      const { kids } = await server.status()
      const thief = kids.find(({ number }) => number === 1)?.pid
      let stolen = 0
      for (let i = 0; i < 200; i++) if ((await server.client().servedBy()) === thief) stolen++
      assert.ok(stolen > 0, 'the thief got some')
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
    without: { ...foreignKids, ...sameKids },
    async run(bed) {
      const script = 'say idle 1; close listener; order; say failed SEQ 0 EBADF; linger'
      const server = await bed.serve({ ...played(bed, [script]), kids: 2, pick: 'fair' })
      for (let i = 0; i < 3; i++) assert.equal(await server.client().ended, 'ok')
      await server.event('kill', ({ kid, reason }) => kid === 1 && reason === 'bad listener')
      await server.event('gone', ({ kid }) => kid === 1)
    },
  },
  {
    number: 42,
    group: 'C',
    fault: 'a kid holds a connection forever',
    inject: 'a handler that never responds, with one slot and with several',
    async run(bed) {
      for (const slots of [1, 3]) {
        const server = await bed.serve({ kids: 2, slots, connectionTimeout: 500 })
        const held = server.client('never')
        await server.statusIs(
          ({ counters }) => counters.accepted === 1,
          'the connection to be accepted',
        )
        assert.equal(await server.client().ended, 'ok', 'others are served')
        const end = await held.ended
        assert.ok(['rst', 'eof'].includes(end), end)
        const { counters } = await server.statusIs(
          ({ counters }) => counters.held === 0,
          'the connection to end',
        )
        // With one slot the parent kills the kid. With several, the kid closes the socket and
        // reports it as done.
        if (slots === 1) assert.equal(counters.kills['connection timeout'], 1)
        else bed.excuse(1, 'connectionTimeout: closed by the kid, and counted as done')
      }
    },
  },
]
