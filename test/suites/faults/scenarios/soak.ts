/**
 * Group F: the soak test. It injects one fault after another under constant load, and detects leaks
 * in a long run.
 */

import assert from 'node:assert/strict'
import {
  childPids,
  letTimePass,
  listOpenFds,
  waitUntil,
} from '../../../support/harness/processes.js'
import { chaosFaults } from '../chaos.js'
import { startLoad } from '../load.js'
import { type KidDeath, unexplainedFailures } from '../match-failures.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { skipReloadAndUpgrade } from '../skip-reasons.js'
import { estimateSlope, type Sample } from '../slope.js'
import type { TestBed } from '../test-bed.js'
import { residentKiB } from '../usage.js'

/** A growing pool with two slots per kid, and timeouts short enough to be reached. */
const flags = [
  '--start-kids',
  '4',
  '--min-spare',
  '2',
  '--max-kids',
  '8',
  '--slots',
  '2',
  '--connection-timeout',
  '8s',
  '--stop-timeout',
  '10s',
  '--log-level',
  'debug',
]
/** After this time a kid may close an unfinished connection itself, which no counter records. */
const connectionTimeoutMs = 8_000
const clientCount = 64
/** The initial fraction of the run in which the parent's memory may still be settling. */
const warmUpFraction = 0.25
/** In a shorter run, a memory slope cannot be distinguished from noise. */
const minSecondsForSlope = 120
/** The parent's file descriptors per kid: two protocol pipes, stdout and stderr. */
const fdsPerKid = 4

export const soakRows: readonly Row[] = [
  {
    number: 119,
    group: 'F',
    fault: 'one fault after another, under load',
    inject: `one of ${Object.keys(chaosFaults).length} faults every 0.5 to 3 s, for the time given by --minutes`,
    suspendsParent: true,
    repeats: 1,
    skipColumns: skipReloadAndUpgrade,
    async run(testBed) {
      const server = await testBed.startCli(flags)
      await waitUntil(() => server.kids.length === 4, 'the first kids')
      const initialFdCount = countOwnFds(server.pid)
      const traffic = startLoad(server, clientCount, '', 200)
      const memorySamples: Sample[] = []
      const startedAt = performance.now()
      const elapsedSeconds = () => (performance.now() - startedAt) / 1_000
      const sample = () =>
        memorySamples.push({ at: elapsedSeconds(), value: residentKiB(server.pid) })
      const sampleTimer = setInterval(sample, 1_000)
      testBed.finally(() => clearInterval(sampleTimer))
      const kinds = Object.keys(chaosFaults)
      while (elapsedSeconds() < testBed.seconds) {
        await letTimePass(testBed.randomInt(500, 3_000))
        assert.equal(server.exit, undefined, 'the server lives')
        testBed.clients.forgetAnswered()
        await chaosFaults[kinds[testBed.randomInt(0, kinds.length - 1)] as string]?.(
          server,
          testBed,
        )
      }
      clearInterval(sampleTimer)
      await traffic.stop()
      // Once the faults stop, the parent must eventually have only its own fds and those for its
      // kids.
      await waitUntil(
        () => countOwnFds(server.pid) <= initialFdCount,
        'descriptors to be closed',
        40_000,
      )
      await assertFailuresExplained(testBed, server)
      if (testBed.seconds < minSecondsForSlope) return
      const { perHour, error, grows } = estimateSlope(
        memorySamples.slice(Math.floor(memorySamples.length * warmUpFraction)),
      )
      const inMib = (kib: number) => (kib / 1_024).toFixed(2)
      const slope = `${inMib(perHour)} MiB/h, standard error ${inMib(error)}`
      console.log(`the parent's memory: ${slope}`)
      assert.ok(!grows, `the parent's memory grows: ${slope}`)
    },
  },
]

/** The number of the parent's file descriptors, excluding those for its kids. */
function countOwnFds(pid: number): number {
  return listOpenFds(pid).length - fdsPerKid * childPids(pid).length
}

/**
 * Asserts that each failed client was in a kid when that kid died, instead of only comparing
 * totals.
 */
async function assertFailuresExplained(testBed: TestBed, server: Server): Promise<void> {
  // Clients that a fault has started may still be open.
  await waitUntil(() => testBed.clients.sums.open === 0, 'the last clients to end', 90_000)
  const servedClients = new Map(testBed.servedClients())
  // A kid closed these for connectionTimeout, which affects no other client.
  testBed.clients.explain(
    'connectionTimeout',
    ({ took = 0, how }) => took >= connectionTimeoutMs && how !== 'timeout',
  )
  const failures = testBed.clients.unexplained.map(({ data: { id, begun }, took = 0, how }) => ({
    id,
    begun,
    ended: begun + took,
    how,
    pid: servedClients.get(id),
  }))
  assert.deepEqual(
    unexplainedFailures(failures, deathsFromLog(server)),
    [],
    'a kid death explains every failed client',
  )
}

/** Extracts the kid exits that lost connections from the log, including those during a drain. */
function deathsFromLog({ log }: Server): KidDeath[] {
  const pids = new Map<number, number>()
  const deaths: KidDeath[] = []
  for (const { event, kid, kidPid, stream, time, lost, unanswered } of log) {
    if (kid === undefined || stream !== undefined) continue
    if (typeof kidPid === 'number') pids.set(kid, kidPid)
    if (event !== 'connections.lost') continue
    const pid = pids.get(kid) ?? 0
    deaths.push({ at: Number(time), pid, lost: Number(lost) + Number(unanswered) })
  }
  return deaths
}
