/**
 * Runs clients against a small pool while kids are reloaded and killed, and returns the problems
 * and statistics.
 */

import { mkdtempSync, rmSync } from 'node:fs'
import { randomFrom } from '../../src/tools/herd/statistics/random.js'
import { percentile } from '../../src/tools/herd/statistics/statistics.js'
import { now } from '../clients/http.js'
import { Ledger, type Sums } from '../clients/ledger.js'
import { descriptorsOf, pass, until, within } from '../harness/processes.js'
import { Cores } from './cores.js'
import { History } from './history.js'
import { explain, sums } from './losses.js'
import type { Pool } from './pools.js'
import { Server } from './server.js'
import { storyOf } from './story.js'
import { Users } from './users.js'
import type { Visit } from './visits.js'
import { Waits } from './waits.js'

/** How long to wait for the last responses. */
const patience = 60_000
/** The maximum number of failed requests that get a timeline. */
const mostStories = 5

export interface Verdict {
  /** One message per problem. */
  readonly wrong: readonly string[]
  readonly sums: Sums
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
 * The same seed gives the same clients and the same disruptions. Run one pool at a time: concurrent
 * pools starve each other of CPU, which would excuse waits of half a second.
 */
export async function run(pool: Pool, seconds: number, seed: number): Promise<Verdict> {
  const before = descriptorsOf().length
  // Use tmpfs, because a journal write that waits for the disk would block the kid without being
  // recorded.
  const folder = mkdtempSync('/dev/shm/preforkd-user-')
  const cores = new Cores()
  try {
    const verdict = await visit(pool, folder, cores, seconds, randomFrom(seed))
    await until(() => descriptorsOf().length <= before, 'descriptors of clients to be closed')
    return verdict
  } finally {
    cores.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

async function visit(
  pool: Pool,
  folder: string,
  cores: Cores,
  seconds: number,
  random: () => number,
): Promise<Verdict> {
  const ledger = new Ledger<Visit>()
  const server = new Server(pool, folder)
  try {
    const place = await server.ready()
    cores.watch(server.pid)
    const begun = now()
    const users = new Users(pool, place, ledger, random)
    while (now() < begun + seconds * 1_000) {
      await pass(500 + 1_500 * random())
      await trouble(server, users, random)
    }
    await within(users.end(), 'the last answers', patience)
    const { counters, wrong: unrest } = await server.rest()
    const wrong = [...unrest, ...(await server.stop())]
    const history = new History(pool, server, ledger, now())
    explain(history, ledger)
    const waits = new Waits(history, cores)
    const idle = waits.late(0).sort((a, b) => b.idle - a.idle)
    const bad = [...ledger.unexplained, ...waits.late().map(({ visited }) => visited)]
    return {
      wrong: [
        ...wrong,
        ...sums(history, counters, users.connections),
        ...bad.slice(0, mostStories).map((visited) => storyOf(visited, history, idle, begun)),
      ],
      sums: ledger.sums,
      idle: idle.slice(0, 10).map(({ idle }) => Math.round(idle)),
      took: [0.5, 0.99, 1].map((part) => Math.round(percentile(ledger.waits, part))),
      overtaken: Math.max(...history.visits.map((visited) => history.overtakersOf(visited))),
      reloads: server.reloads.length,
      deaths: history.deaths.size,
    }
  } finally {
    server.end()
  }
}

/** Causes a reload, a death, or a death during a reload. */
async function trouble(server: Server, users: Users, random: () => number): Promise<void> {
  const die = () => (random() < 0.5 ? server.killOne(random) : users.poison())
  const kind = random()
  if (kind < 0.6) await server.reload()
  else if (kind < 0.85) await die()
  else await Promise.all([server.reload(), pass(500 * random()).then(die)])
}
