/**
 * Group F: the soak test. It injects one fault after another under constant load, and detects leaks
 * in a long run.
 */

import assert from 'node:assert/strict'
import { descriptorsOf, offspring, pass, until } from '../../harness/processes.js'
import type { Bed } from '../bed.js'
import { chaos } from '../chaos.js'
import { type Death, unexplained } from '../explain.js'
import { load } from '../load.js'
import { ownChanges } from '../reasons.js'
import type { Row } from '../row.js'
import type { Server } from '../server.js'
import { type Sample, slopeOf } from '../slope.js'
import { memoryOf } from '../usage.js'

/** A growing pool with two slots per kid, and timeouts short enough to be reached. */
const flags = [
  ...['--start-kids', '4', '--min-spare', '2', '--max-kids', '8', '--slots', '2'],
  ...['--connection-timeout', '8s', '--stop-timeout', '10s', '--log-level', 'debug'],
]
/** After this time a kid may close an unfinished connection itself, which no counter records. */
const connectionTimeout = 8_000
const clients = 64
/** The initial fraction of the run in which the parent's memory may still be settling. */
const warmUp = 0.25
/** In a shorter run, a memory slope cannot be distinguished from noise. */
const leastForSlope = 120
/** The parent's file descriptors per kid: two protocol pipes, stdout and stderr. */
const perKid = 4

export const longRuns: readonly Row[] = [
  {
    number: 119,
    group: 'F',
    fault: 'one fault after another, under load',
    inject: `one of ${Object.keys(chaos).length} faults every 0.5 to 3 s, for the time given by --minutes`,
    halts: true,
    repeats: 1,
    without: ownChanges,
    async run(bed) {
      const server = await bed.command(flags)
      await until(() => server.kids.length === 4, 'the first kids')
      const first = ownDescriptors(server.pid)
      const traffic = load(server, clients, '', 200)
      const memory: Sample[] = []
      const begun = performance.now()
      const seconds = () => (performance.now() - begun) / 1_000
      const sample = () => memory.push({ at: seconds(), value: memoryOf(server.pid) })
      const sampling = setInterval(sample, 1_000)
      bed.finally(() => clearInterval(sampling))
      const kinds = Object.keys(chaos)
      while (seconds() < bed.seconds) {
        await pass(bed.between(500, 3_000))
        assert.equal(server.exit, undefined, 'the server lives')
        bed.clients.forgetAnswered()
        await chaos[kinds[bed.between(0, kinds.length - 1)] as string]?.(server, bed)
      }
      clearInterval(sampling)
      await traffic.stop()
      // Once the faults stop, the parent must eventually have only its own fds and those for its
      // kids.
      await until(() => ownDescriptors(server.pid) <= first, 'descriptors to be closed', 40_000)
      await eachIsExplained(bed, server)
      if (bed.seconds < leastForSlope) return
      const { perHour, error, grows } = slopeOf(memory.slice(Math.floor(memory.length * warmUp)))
      const inMib = (kib: number) => (kib / 1_024).toFixed(2)
      const slope = `${inMib(perHour)} MiB/h, standard error ${inMib(error)}`
      console.log(`the parent's memory: ${slope}`)
      assert.ok(!grows, `the parent's memory grows: ${slope}`)
    },
  },
]

/** The number of the parent's file descriptors, excluding those for its kids. */
function ownDescriptors(pid: number): number {
  return descriptorsOf(pid).length - perKid * offspring(pid).length
}

/**
 * Asserts that each failed client was in a kid when that kid died, instead of only comparing
 * totals.
 */
async function eachIsExplained(bed: Bed, server: Server): Promise<void> {
  // Clients that a fault has started may still be open.
  await until(() => bed.clients.sums.open === 0, 'the last clients to end', 90_000)
  const served = new Map(bed.begun())
  // A kid closed these for connectionTimeout, which affects no other client.
  bed.clients.explain(
    'connectionTimeout',
    ({ took = 0, how }) => took >= connectionTimeout && how !== 'timeout',
  )
  const failures = bed.clients.unexplained.map(({ told: { id, begun }, took = 0, how }) => ({
    id,
    begun,
    ended: begun + took,
    how,
    pid: served.get(id),
  }))
  assert.deepEqual(
    unexplained(failures, deathsIn(server)),
    [],
    'a kid death explains every failed client',
  )
}

/** Extracts the kid deaths that lost connections from the log. */
function deathsIn({ log }: Server): Death[] {
  const pids = new Map<number, number>()
  const deaths: Death[] = []
  for (const { msg, kid, kidPid, stream, time, lost, unanswered } of log) {
    if (kid === undefined || stream !== undefined) continue
    if (typeof kidPid === 'number') pids.set(kid, kidPid)
    if (!/^kid \d+ died: /.test(msg)) continue
    const pid = pids.get(kid) ?? 0
    deaths.push({ at: Number(time), pid, lost: Number(lost) + Number(unanswered) })
  }
  return deaths
}
