/**
 * Group A: faults that hit a kid with a standing order, and their effect on the connection that is
 * waiting for it.
 */

import assert from 'node:assert/strict'
import { signal } from '../../../support/harness/processes.js'
import type { Row, RunnableRow } from '../row.js'
import type { Server, Status } from '../server.js'
import { skipReload, skipReloadAndUpgrade } from '../skip-reasons.js'
import { injectIntoProcess } from '../strace.js'
import type { TestBed } from '../test-bed.js'

const fault = 'a fault hits a kid that has a standing order'

/**
 * Starts one kid that is busy with `first` and has a standing order for the waiting client `next`.
 */
async function serveWithStandingOrder(testBed: TestBed, options: object = {}) {
  const server = await testBed.serve({ kids: 1, ...options })
  const first = server.client('keep')
  await server.waitForStatus(({ states }) => states.busy === 1, 'a busy kid')
  const nextClient = server.client()
  const { kids } = await server.waitForStatus(
    ({ kids }) => kids[0]?.booked === true,
    'a standing order',
  )
  return { server, first, next: nextClient, kid: kids[0]?.pid as number }
}

/** Builds a row that runs `act` against that setup, and then asserts that `next` is served. */
function createRow(
  part: string,
  inject: string,
  act: (setup: Awaited<ReturnType<typeof serveWithStandingOrder>>) => Promise<unknown>,
): RunnableRow {
  return {
    number: 116,
    group: 'A',
    fault,
    part,
    inject,
    skipColumns: skipReload,
    async run(testBed) {
      const setup = await serveWithStandingOrder(testBed)
      await act(setup)
      assert.equal(await setup.next.ended, 'ok')
    },
  }
}

const killsOf = async (server: Server) => (await server.status()).counters.kills
const hasOneDeath = ({ counters }: Status) => counters.deaths === 1

export const standingOrderRows: readonly Row[] = [
  {
    ...createRow('the kid dies', 'SIGKILL from outside', async ({ server, first, kid }) => {
      await signal(kid, 'SIGKILL')
      assert.notEqual(await first.ended, 'ok')
      // The parent cannot know whether the kid had accepted the second client, so it counts as
      // unanswered.
      const { counters } = await server.waitForStatus(hasOneDeath, 'the kid to die')
      assert.deepEqual([counters.lost, counters.unanswered], [1, 1])
    }),
    quick: true,
  },
  createRow(
    'the kid is stopped',
    'SIGSTOP, then one kid more',
    async ({ server, first, next, kid }) => {
      await signal(kid, 'SIGSTOP')
      await server.sendCommand('resize', 1)
      assert.equal(await next.ended, 'ok')
      assert.notEqual(await next.servedBy(), kid)
      await signal(kid, 'SIGCONT')
      first.release()
      assert.equal(await first.ended, 'ok')
      await server.waitForStatus(({ kids }) => kids.every(({ booked }) => !booked), 'an answer')
      assert.deepEqual(await killsOf(server), {})
    },
  ),
  createRow('the kid leaves', 'SIGTERM to the kid', async ({ server, first, next, kid }) => {
    await signal(kid, 'SIGTERM')
    assert.notEqual(await next.servedBy(), kid)
    first.release()
    assert.equal(await first.ended, 'ok')
    const { counters } = await server.waitForStatus(hasOneDeath, 'the kid to exit')
    assert.deepEqual([counters.lost, counters.unanswered, counters.kills], [0, 0, {}])
  }),
  {
    ...createRow('the server reloads', 'a reload', async ({ server, first, next, kid }) => {
      await server.sendCommand('reload')
      assert.notEqual(await next.servedBy(), kid)
      first.release()
      assert.equal(await first.ended, 'ok')
      const { counters } = await server.waitForStatus(hasOneDeath, 'the end of the old kid')
      assert.deepEqual([counters.lost, counters.unanswered, counters.kills], [0, 0, {}])
    }),
    skipColumns: skipReloadAndUpgrade,
  },
  createRow('the server stops', 'a graceful stop', async ({ server, first }) => {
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
    skipColumns: skipReload,
    async run(testBed) {
      const { server, first, next, kid } = await serveWithStandingOrder(testBed)
      const trace = await injectIntoProcess(testBed, kid, 'accept4:error=ENFILE:when=1')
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
    skipColumns: skipReload,
    async run(testBed) {
      const { server, first, next } = await serveWithStandingOrder(testBed, {
        connectionTimeout: 1_000,
      })
      assert.equal(await next.ended, 'ok')
      assert.notEqual(await first.ended, 'ok')
      assert.deepEqual(await killsOf(server), { 'connection timeout': 1 })
    },
  },
]
