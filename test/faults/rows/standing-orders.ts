/**
 * Group A: faults that hit a kid with a standing order, and their effect on the connection that is
 * waiting for it.
 */

import assert from 'node:assert/strict'
import { signal } from '../../harness/processes.js'
import type { Bed } from '../bed.js'
import { ownChanges, sameKids } from '../reasons.js'
import type { BuiltRow, Row } from '../row.js'
import type { Server, Status } from '../server.js'
import { tamper } from '../strace.js'

const fault = 'a fault hits a kid that has a standing order'

/**
 * Starts one kid that is busy with `first` and has a standing order for the waiting client `next`.
 */
async function booked(bed: Bed, options: object = {}) {
  const server = await bed.serve({ kids: 1, ...options })
  const first = server.client('keep')
  await server.statusIs(({ states }) => states.busy === 1, 'a busy kid')
  const next = server.client()
  const { kids } = await server.statusIs(({ kids }) => kids[0]?.booked === true, 'a standing order')
  return { server, first, next, kid: kids[0]?.pid as number }
}

/** Builds a row that runs `act` against that setup, and then asserts that `next` is served. */
function row(
  part: string,
  inject: string,
  act: (given: Awaited<ReturnType<typeof booked>>) => Promise<unknown>,
): BuiltRow {
  return {
    number: 116,
    group: 'A',
    fault,
    part,
    inject,
    without: sameKids,
    async run(bed) {
      const given = await booked(bed)
      await act(given)
      assert.equal(await given.next.ended, 'ok')
    },
  }
}

const killsOf = async (server: Server) => (await server.status()).counters.kills
const isRenewed = ({ counters }: Status) => counters.deaths === 1

export const standingOrders: readonly Row[] = [
  {
    ...row('the kid dies', 'SIGKILL from outside', async ({ server, first, kid }) => {
      await signal(kid, 'SIGKILL')
      assert.notEqual(await first.ended, 'ok')
      // The parent cannot know whether the kid had accepted the second client, so it counts as
      // unanswered.
      const { counters } = await server.statusIs(isRenewed, 'the kid to die')
      assert.deepEqual([counters.lost, counters.unanswered], [1, 1])
    }),
    quick: true,
  },
  row('the kid is stopped', 'SIGSTOP, then one kid more', async ({ server, first, next, kid }) => {
    await signal(kid, 'SIGSTOP')
    await server.ask('resize', 1)
    assert.equal(await next.ended, 'ok')
    assert.notEqual(await next.servedBy(), kid)
    await signal(kid, 'SIGCONT')
    first.release()
    assert.equal(await first.ended, 'ok')
    await server.statusIs(({ kids }) => kids.every(({ booked }) => !booked), 'an answer')
    assert.deepEqual(await killsOf(server), {})
  }),
  row('the kid leaves', 'SIGTERM to the kid', async ({ server, first, next, kid }) => {
    await signal(kid, 'SIGTERM')
    assert.notEqual(await next.servedBy(), kid)
    first.release()
    assert.equal(await first.ended, 'ok')
    const { counters } = await server.statusIs(isRenewed, 'the kid to exit')
    assert.deepEqual([counters.lost, counters.unanswered, counters.kills], [0, 0, {}])
  }),
  {
    ...row('the server reloads', 'a reload', async ({ server, first, next, kid }) => {
      await server.ask('reload')
      assert.notEqual(await next.servedBy(), kid)
      first.release()
      assert.equal(await first.ended, 'ok')
      const { counters } = await server.statusIs(isRenewed, 'the end of the old kid')
      assert.deepEqual([counters.lost, counters.unanswered, counters.kills], [0, 0, {}])
    }),
    without: ownChanges,
  },
  row('the server stops', 'a graceful stop', async ({ server, first }) => {
    const stopped = server.stop()
    first.release()
    assert.equal(await first.ended, 'ok')
    await stopped
  }),
  {
    number: 116,
    group: 'A',
    fault,
    part: 'accept fails and the listener backs off',
    inject: 'strace: ENFILE for that accept',
    needs: ['strace'],
    without: sameKids,
    async run(bed) {
      const { server, first, next, kid } = await booked(bed)
      const trace = await tamper(bed, kid, 'accept4:error=ENFILE:when=1')
      first.release()
      assert.equal(await first.ended, 'ok')
      assert.equal(await next.ended, 'ok')
      await trace.stop()
      const { counters } = await server.status()
      assert.deepEqual([counters.failed, counters.deaths], [1, 0])
    },
  },
  {
    number: 116,
    group: 'A',
    fault,
    part: 'the kid is killed',
    inject: 'a connection that exceeds connectionTimeout',
    without: sameKids,
    async run(bed) {
      const { server, first, next } = await booked(bed, { connectionTimeout: 1_000 })
      assert.equal(await next.ended, 'ok')
      assert.notEqual(await first.ended, 'ok')
      assert.deepEqual(await killsOf(server), { 'connection timeout': 1 })
    },
  },
]
