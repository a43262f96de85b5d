/**
 * Runs clients against a small pool while kids are reloaded and killed, and returns the problems
 * and statistics.
 */

import { mkdtempSync, rmSync } from 'node:fs'
import { seededRandom } from '../../../src/tools/herd/statistics/random.js'
import { percentile } from '../../../src/tools/herd/statistics/statistics.js'
import { now } from '../../support/clients/http.js'
import { Ledger, type LedgerTotals } from '../../support/clients/ledger.js'
import {
  letTimePass,
  listOpenFds,
  waitUntil,
  withTimeout,
} from '../../support/harness/processes.js'
import { CpuMonitor } from './cpu-monitor.js'
import { History } from './history.js'
import { checkTotals, explainLosses } from './losses.js'
import type { Pool } from './pools.js'
import type { UserRequest } from './requests.js'
import { Server } from './server.js'
import { formatTimeline } from './timeline.js'
import { Users } from './users.js'
import { WaitAnalysis } from './waits.js'

/** How long to wait for the last responses. */
const drainTimeoutMs = 60_000
/** The maximum number of failed requests that get a timeline. */
const maxTimelines = 5

export interface RunResult {
  /** One message per problem. */
  readonly problems: readonly string[]
  readonly sums: LedgerTotals
  /** The longest unexplained waits, in milliseconds. */
  readonly idle: readonly number[]
  /** The response times in milliseconds: median, 99th percentile and maximum. */
  readonly took: readonly number[]
  /** The most requests that overtook a single request within one kid. */
  readonly overtaken: number
  readonly reloads: number
  readonly deaths: number
}

/**
 * Clients and disruptions share the seed, so timing varies both. Run one pool at a time: concurrent
 * pools starve each other of CPU, which would excuse waits of half a second.
 */
export async function runUserTest(pool: Pool, seconds: number, seed: number): Promise<RunResult> {
  const before = listOpenFds().length
  // Use tmpfs, because a journal write that waits for the disk would block the kid without being
  // recorded.
  const folder = mkdtempSync('/dev/shm/preforkd-user-')
  const cpuMonitor = new CpuMonitor()
  try {
    const result = await runClients(pool, folder, cpuMonitor, seconds, seededRandom(seed))
    await waitUntil(() => listOpenFds().length <= before, 'descriptors of clients to be closed')
    return result
  } finally {
    cpuMonitor.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

async function runClients(
  pool: Pool,
  folder: string,
  cpuMonitor: CpuMonitor,
  seconds: number,
  random: () => number,
): Promise<RunResult> {
  const ledger = new Ledger<UserRequest>()
  const server = new Server(pool, folder)
  try {
    const endpoint = await server.ready()
    cpuMonitor.watch(server.pid)
    const startedAt = now()
    const users = new Users(pool, endpoint, ledger, random)
    let causedDeaths = 0
    while (now() < startedAt + seconds * 1_000) {
      await letTimePass(500 + 1_500 * random())
      if (await disrupt(server, users, random)) causedDeaths++
    }
    await withTimeout(users.end(), 'the last answers', drainTimeoutMs)
    const { counters, wrong: idleProblems } = await server.waitUntilIdle()
    const problems = [...idleProblems, ...(await server.stop(causedDeaths))]
    const history = new History(pool, server, ledger, now())
    explainLosses(history, ledger)
    const waits = new WaitAnalysis(history, cpuMonitor)
    const idlePhases = waits.findSlowPhases(0).sort((a, b) => b.idle - a.idle)
    const badRequests = [
      ...ledger.unexplained,
      ...waits.findSlowPhases().map(({ visited }) => visited),
    ]
    return {
      problems: [
        ...problems,
        ...checkTotals(history, counters, users.connections),
        ...badRequests
          .slice(0, maxTimelines)
          .map((visited) => formatTimeline(visited, history, idlePhases, startedAt)),
      ],
      sums: ledger.sums,
      idle: idlePhases.slice(0, 10).map(({ idle }) => Math.round(idle)),
      took: [0.5, 0.99, 1].map((part) => Math.round(percentile(ledger.waits, part))),
      overtaken: Math.max(...history.visits.map((visited) => history.countOvertakers(visited))),
      reloads: server.reloads.length,
      deaths: history.deaths.size,
    }
  } finally {
    server.end()
  }
}

/** Causes a reload, a death, or a death during a reload. Returns whether a kid was to die. */
async function disrupt(server: Server, users: Users, random: () => number): Promise<boolean> {
  const causeKidDeath = () => (random() < 0.5 ? server.killOne(random) : users.poison())
  const kind = random()
  if (kind < 0.6) await server.reload()
  else if (kind < 0.85) await causeKidDeath()
  else await Promise.all([server.reload(), letTimePass(500 * random()).then(causeKidDeath)])
  return kind >= 0.6
}
