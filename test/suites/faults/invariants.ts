/**
 * Checks the invariants that must hold after every row of the fault matrix (T1 to T9), and
 * describes each violation.
 */

import { findDuplicates, type LedgerTotals } from '../../support/clients/ledger.js'
import {
  checkFinalStatus,
  findLeftoverProcesses,
  findUnreaped,
  isQuiescent,
} from '../../support/harness/final-checks.js'
import { letTimePass, waitUntil, withTimeout } from '../../support/harness/processes.js'
import type { Server } from './server.js'
import type { TestBed } from './test-bed.js'
import { readActivity } from './usage.js'

export interface InvariantReport {
  readonly violations: string[]
  readonly clients: LedgerTotals
  /** The number of clients that were served twice. */
  readonly servedTwice: number
  /** Measurements: durations in milliseconds, and counts. */
  readonly figures: Record<string, number>
}

/** Checks the running servers, stops them, and checks what they left behind. */
export async function checkInvariants(testBed: TestBed): Promise<InvariantReport> {
  const violations: string[] = []
  const check = (holds: boolean, message: string) => {
    if (!holds) violations.push(message)
  }
  const addViolations = (invariant: string, messages: readonly string[]) =>
    violations.push(...messages.map((message) => `${invariant}: ${message}`))
  const figures: Record<string, number> = { ...testBed.figures }
  const recordMax = (name: string, value: number) => {
    figures[name] = Math.max(figures[name] ?? 0, value)
  }
  const attempt = async (invariant: string, body: () => Promise<unknown>) => {
    await body().catch((error: Error) => violations.push(`${invariant}: ${error.message}`))
  }
  let lostCount = 0

  for (const server of testBed.servers) {
    const { allowedExits, outOfService = false } = server.launch
    server.isOver = true
    if (server.isRunning && server.exit === undefined && !outOfService) {
      await attempt('I8', async () =>
        recordMax('served again after', await measureRecoveryMs(server)),
      )
    }
    // Drop clients that would wait forever, for example on a hung kid. The row has made its
    // assertions about them.
    await server.dropClients()
    if (server.isRunning && server.exit === undefined) {
      await attempt('T7', async () => addViolations('T7', await findZombies(server)))
      figures.restarts = (figures.restarts ?? 0) + server.events('gone').length
      if (!server.launch.unfinished) {
        if (server.isLibrary) await attempt('T8', () => server.waitForStatus(isQuiescent, 'rest'))
        await attempt('T9', () => assertParentSleeps(server))
      }
      if (server.launch.concurrentChange !== undefined) {
        await attempt(server.launch.concurrentChange, () => server.completeChange())
        if (!outOfService) await attempt('I8', () => measureRecoveryMs(server))
      }
      await attempt('T1', async () => {
        const startedAt = performance.now()
        await server.stop(!server.launch.unfinished)
        recordMax('stop', performance.now() - startedAt)
      })
      check(server.exit === 0, `T1: after a stop it ended with ${server.exit}`)
    } else {
      await attempt('T1', () => withTimeout(server.ended, 'its end'))
      check(
        allowedExits?.includes(server.exit as number) ?? server.exit === 0,
        `T1: ended by itself with ${server.exit}`,
      )
    }
    addViolations('T4', findDefectLines(server.stderr))
    lostCount += countReportedFailures(server)
    if (server.end === undefined) {
      check(!server.isLibrary || allowedExits !== undefined, 'T8: it gave no last counters')
    } else {
      addViolations('T8', checkFinalStatus(server.end.status))
      const { extra } = server.end
      check(extra.length === 0, `T3: descriptors are left open: ${extra.join(', ')}`)
      recordMax('largest stall of the loop', server.end.stalls.largest)
      recordMax('largest stall of the loop, with a spawn', server.end.stalls.spawning)
    }
  }
  addViolations('T2', await findLeftoverProcesses(testBed, 5_000))
  const servedTwice = findDuplicates(testBed.servedClients().map(([id]) => id)).length
  check(servedTwice === 0, `T5: ${servedTwice} clients were served twice`)
  await attempt('T6', () => waitUntil(() => testBed.clients.sums.open === 0, 'all clients to end'))
  // The server's counters can explain resets and early EOFs, but never refusals or timeouts.
  testBed.clients.explain(
    'counted by the server',
    ({ how }) => how === 'rst' || how === 'eof',
    lostCount,
  )
  for (const { count, why } of testBed.expectedFailures)
    testBed.clients.explain(why, () => true, count)
  const clients = testBed.clients.sums
  const failedCount = testBed.clients.unexplained.length
  check(
    failedCount === 0,
    `T6: ${failedCount} clients failed without an explanation: ${JSON.stringify(clients)}`,
  )
  return { violations, clients, servedTwice, figures }
}

/**
 * Measures the milliseconds until a client is served again. Clients that fail before that must be
 * explained like any others.
 */
async function measureRecoveryMs(server: Server): Promise<number> {
  const startedAt = performance.now()
  // After an overload, the kids may not have reported its end yet.
  await server.waitUntilServing(5_000)
  return performance.now() - startedAt
}

/**
 * Finds unreaped kids. Only a library server reports its kids' pids; it may have other children
 * too.
 */
function findZombies(server: Server): Promise<string[]> {
  const kidPids = server.events('spawn').map(({ pid }) => pid)
  return findUnreaped(server.pid, kidPids.length === 0 ? undefined : kidPids, 2_000)
}

/**
 * Throws if the idle parent busy-loops, as it would if it watched a pipe at EOF without reading it.
 */
async function assertParentSleeps({ pid }: Server): Promise<void> {
  for (let tries = 0; tries < 25; tries++) {
    const before = readActivity(pid)
    await letTimePass(200)
    const { ran, slept } = readActivity(pid)
    if (slept > before.slept || ran - before.ran < 1) return
  }
  throw new Error('the parent never sleeps, and nobody comes')
}

/** The number of failed clients according to the server's counters, or else its log. */
function countReportedFailures(server: Server): number {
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
function findDefectLines(stderr: string): string[] {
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
