/** Group A: what happens to a kid while it has a standing order, and to the connection that waits for it. */

import assert from 'node:assert/strict'
import { signal } from '../../harness/processes.js'
import type { Bed } from '../bed.js'
import { ownChanges, sameKids } from '../reasons.js'
import type { BuiltRow, Row } from '../row.js'
import type { Server, Status } from '../server.js'
import { tamper } from '../strace.js'

const fault = 'something happens while a kid has a standing order'

/** One kid that is busy with `first` and has a standing order, for which `next` waits. */
async function booked(bed: Bed, options: object = {}) {
  const server = await bed.serve({ kids: 1, ...options })
  const first = server.client('keep')
  await server.statusIs(({ states }) => states.busy === 1, 'a busy kid')
  const next = server.client()
  const { kids } = await server.statusIs(({ kids }) => kids[0]?.booked === true, 'a standing order')
  return { server, first, next, kid: kids[0]?.pid as number }
}

/** A row of this number. Then `next` was served, and nobody was blamed. */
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
    ...row('it dies', 'SIGKILL from outside', async ({ server, first, kid }) => {
      await signal(kid, 'SIGKILL')
      assert.notEqual(await first.ended, 'ok')
      // Whether it had accepted the second is not known, so that one counts too.
      const { counters } = await server.statusIs(isRenewed, 'its death')
      assert.deepEqual([counters.lost, counters.unanswered], [1, 1])
    }),
    quick: true,
  },
  row('it is stopped', 'SIGSTOP, then one kid more', async ({ server, first, next, kid }) => {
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
  row('it leaves', 'SIGTERM to the kid', async ({ server, first, next, kid }) => {
    await signal(kid, 'SIGTERM')
    assert.notEqual(await next.servedBy(), kid)
    first.release()
    assert.equal(await first.ended, 'ok')
    const { counters } = await server.statusIs(isRenewed, 'its end')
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
    part: 'its accept fails and the listener rests',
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
    part: 'it is killed',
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
