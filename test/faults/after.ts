/**
 * Checks the invariants that must hold after every row of the fault matrix (T1 to T9), and
 * describes each violation.
 */

import { type Sums, twice } from '../clients/ledger.js'
import { isAtRest, leftOf, unreaped, wrongWithLastStatus } from '../harness/at-the-end.js'
import { pass, until, within } from '../harness/processes.js'
import type { Bed } from './bed.js'
import type { Server } from './server.js'
import { activityOf } from './usage.js'

export interface After {
  readonly wrong: string[]
  readonly clients: Sums
  /** The number of clients that were served twice. */
  readonly again: number
  /** Measurements: durations in milliseconds, and counts. */
  readonly figures: Record<string, number>
}

/** Checks the running servers, stops them, and checks what they left behind. */
export async function lookAfter(bed: Bed): Promise<After> {
  const wrong: string[] = []
  const check = (good: boolean, sentence: string) => {
    if (!good) wrong.push(sentence)
  }
  const note = (what: string, sentences: readonly string[]) =>
    wrong.push(...sentences.map((sentence) => `${what}: ${sentence}`))
  const figures: Record<string, number> = { ...bed.figures }
  const largest = (name: string, value: number) => {
    figures[name] = Math.max(figures[name] ?? 0, value)
  }
  const attempt = async (what: string, body: () => Promise<unknown>) => {
    await body().catch((error: Error) => wrong.push(`${what}: ${error.message}`))
  }
  let lost = 0

  for (const server of bed.servers) {
    const { mayEnd, outOfService = false } = server.launch
    server.isOver = true
    if (server.runs && server.exit === undefined && !outOfService) {
      await attempt('I8', async () => largest('served again after', await backAfter(server)))
    }
    // Drop clients that would wait forever, for example on a hung kid. The row has made its
    // assertions about them.
    await server.dropClients()
    if (server.runs && server.exit === undefined) {
      await attempt('T7', async () => note('T7', await zombiesOf(server)))
      figures.restarts = (figures.restarts ?? 0) + server.events('gone').length
      if (!server.launch.unfinished) {
        if (server.isLibrary) await attempt('T8', () => server.statusIs(isAtRest, 'rest'))
        await attempt('T9', () => idles(server))
      }
      if (server.launch.meanwhile !== undefined) {
        await attempt(server.launch.meanwhile, () => server.completeChange())
        if (!outOfService) await attempt('I8', () => backAfter(server))
      }
      await attempt('T1', async () => {
        const begun = performance.now()
        await server.stop(!server.launch.unfinished)
        largest('stop', performance.now() - begun)
      })
      check(server.exit === 0, `T1: after a stop it ended with ${server.exit}`)
    } else {
      await attempt('T1', () => within(server.ended, 'its end'))
      check(
        mayEnd?.includes(server.exit as number) ?? server.exit === 0,
        `T1: ended by itself with ${server.exit}`,
      )
    }
    note('T4', defectsIn(server.stderr))
    lost += lostBy(server)
    if (server.end === undefined) {
      check(!server.isLibrary || mayEnd !== undefined, 'T8: it gave no last counters')
    } else {
      note('T8', wrongWithLastStatus(server.end.status))
      const { extra } = server.end
      check(extra.length === 0, `T3: descriptors are left open: ${extra.join(', ')}`)
      largest('largest stall of the loop', server.end.stalls.largest)
      largest('largest stall of the loop, with a spawn', server.end.stalls.spawning)
    }
  }
  note('T2', await leftOf(bed, 5_000))
  const again = twice(bed.begun().map(([id]) => id)).length
  check(again === 0, `T5: ${again} clients were served twice`)
  await attempt('T6', () => until(() => bed.clients.sums.open === 0, 'all clients to end'))
  // The server's counters can explain resets and early EOFs, but never refusals or timeouts.
  bed.clients.explain('counted by the server', ({ how }) => how === 'rst' || how === 'eof', lost)
  for (const { count, why } of bed.excuses) bed.clients.explain(why, () => true, count)
  const clients = bed.clients.sums
  const failed = bed.clients.unexplained.length
  check(
    failed === 0,
    `T6: ${failed} clients failed and nothing says why: ${JSON.stringify(clients)}`,
  )
  return { wrong, clients, again, figures }
}

/**
 * Measures the milliseconds until a client is served again. Clients that fail before that must be
 * explained like any others.
 */
async function backAfter(server: Server): Promise<number> {
  const begun = performance.now()
  // After an overload, the kids may not have reported its end yet.
  await server.servesAgain(5_000)
  return performance.now() - begun
}

/**
 * Finds unreaped kids. Only a library server reports its kids' pids; it may have other children
 * too.
 */
function zombiesOf(server: Server): Promise<string[]> {
  const own = server.events('spawn').map(({ pid }) => pid)
  return unreaped(server.pid, own.length === 0 ? undefined : own, 2_000)
}

/**
 * Throws if the idle parent busy-loops, as it would if it watched a pipe at EOF without reading it.
 */
async function idles({ pid }: Server): Promise<void> {
  for (let tries = 0; tries < 25; tries++) {
    const before = activityOf(pid)
    await pass(200)
    const { ran, slept } = activityOf(pid)
    if (slept > before.slept || ran - before.ran < 1) return
  }
  throw new Error('the parent never sleeps, and nobody comes')
}

/** The number of failed clients according to the server's counters, or else its log. */
function lostBy(server: Server): number {
  if (server.end === undefined) {
    return server.log.reduce(
      (sum, { lost, unanswered }) => sum + Number(lost ?? 0) + Number(unanswered ?? 0),
      0,
    )
  }
  const { lost, unanswered, shed, abandoned } = server.end.status.counters
  return lost + unanswered + shed + abandoned
}

/** Finds stderr lines that indicate a bug in preforkd, which no fault may cause. */
function defectsIn(stderr: string): string[] {
  return (
    stderr
      .split('\n')
      .filter((line) =>
        /defect in preforkd|assert|uncaught|a listener of|^\s+at .*dist\/(parent|core|operate|cli|preforker)/i.test(
          line,
        ),
      )
      // Ignore kids' output, because handlers may throw anything.
      .filter((line) => !/"kid":/.test(line))
  )
}
