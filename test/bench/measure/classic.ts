/** Compares handlers and programs with the classic servers that they replace. */

import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { root } from '../../docs-generator/pages.js'
import { type Bench, rotate } from '../bench.js'
import type { App } from '../candidates.js'
import {
  type ClassicRow,
  type ClassicTable,
  clientTables,
  echoProgram,
  programTable,
  rowScenario,
  workerRows,
  workerTables,
} from '../classic-servers.js'
import { compileEchoClient, runEchoClient } from '../echo-client.js'
import type { Figures, Server } from '../results.js'
import { searchPath } from '../servers.js'
import type { Throughput } from '../wrk.js'

/** After a turn, a server still works on its backlog. The next one waits for this share of a turn. */
const pauseShare = 0.15

/** The servers that may be missing, with their Debian package and a command that needs it. */
const optionalServers: Partial<Record<Server, { debianPackage: string; probe: string }>> = {
  tcpserver: { debianPackage: 'ucspi-tcp', probe: 'command -v tcpserver' },
  'net-server': { debianPackage: 'libnet-server-perl', probe: 'perl -MNet::Server::PreFork -e 1' },
}

interface RunningRow {
  readonly title: string
  readonly app: App
}

export async function measureClassic(bench: Bench): Promise<void> {
  compileEchoClient()
  execFileSync('cc', ['-O2', '-o', echoProgram, join(root, 'test/bench/echo-program.c')])
  await measureWorkers(bench)
  const rows = programTable.rows.filter((row) => isInstalled(bench, row))
  await withRows(bench, rows, (running) => measureEcho(bench, programTable, running))
}

/** Two identical servers can differ by 13 %, so each row spreads its rounds over several. */
async function measureWorkers(bench: Bench): Promise<void> {
  const { seconds, freshServers } = bench.plan.classic
  const rows = workerRows.filter((row) => isInstalled(bench, row))
  for (let start = 0; start < freshServers; start++) {
    await withRows(bench, rotate(rows, start), async (running) => {
      await warmUpEcho(bench, workerTables[0], running)
      for (const table of workerTables) {
        const rounds = Math.ceil(seconds / table.turnSeconds / freshServers)
        await measureRows(bench, table, running, rounds, echoTurn(table), start * rounds)
      }
    })
  }
}

export async function measureClients(bench: Bench): Promise<void> {
  compileEchoClient()
  for (const table of clientTables)
    await withRows(bench, table.rows, (running) => measureEcho(bench, table, running))
}

function isInstalled(bench: Bench, { title, server }: ClassicRow): boolean {
  const optional = optionalServers[server]
  if (optional === undefined) return true
  if (spawnSync('sh', ['-c', optional.probe], { env: { PATH: searchPath } }).status === 0)
    return true
  bench.log(`${title} is skipped, because it needs Debian's package ${optional.debianPackage}.`)
  return false
}

/** Starts each row, and those of preforkd also with the other build. */
export function withRows(
  bench: Bench,
  [row, ...laterRows]: readonly ClassicRow[],
  use: (running: readonly RunningRow[]) => Promise<void>,
  running: readonly RunningRow[] = [],
): Promise<void> {
  if (row === undefined) return use(running)
  const { title, server, spec } = row
  const servers: Server[] = server === 'preforkd' ? [server, 'before'] : [server]
  return bench.withStartedApps(
    servers,
    (each) => bench.startApp(each, spec),
    (apps) => withRows(bench, laterRows, use, [...running, ...apps.map((app) => ({ title, app }))]),
  )
}

/** Warms up the rows of a table, and measures them with the echo client. */
export async function measureEcho(
  bench: Bench,
  table: ClassicTable,
  running: readonly RunningRow[],
): Promise<void> {
  await warmUpEcho(bench, table, running)
  const rounds = bench.plan.classic.seconds / table.turnSeconds
  await measureRows(bench, table, running, rounds, echoTurn(table))
}

async function warmUpEcho(bench: Bench, { clients }: ClassicTable, running: readonly RunningRow[]) {
  for (let second = 0; second < bench.plan.classic.warmUpSeconds; second++)
    for (const { app } of running)
      await bench.attempt(app.server, () => runEchoClient(app.port, 1, clients))
}

function echoTurn({ turnSeconds, clients }: ClassicTable) {
  return async (port: number): Promise<Throughput> => {
    const throughput = await runEchoClient(port, turnSeconds, clients)
    await sleep(1_000 * pauseShare * turnSeconds)
    return throughput
  }
}

/** Gives each row one turn in each round. */
export async function measureRows(
  bench: Bench,
  table: ClassicTable,
  running: readonly RunningRow[],
  rounds: number,
  runTurn: (port: number) => Promise<Throughput>,
  firstRound = 0,
): Promise<void> {
  const measure = async (app: App): Promise<Figures> => {
    const cpuBeforeUs = table.measuresCpu ? app.cpuTimeUs() : undefined
    const { requests, perSecond, failed } = await runTurn(app.port)
    if (requests === 0) throw new Error('it has answered no request')
    const cpuUs = cpuBeforeUs === undefined ? null : (app.cpuTimeUs() - cpuBeforeUs) / requests
    return { perSecond, failed, cpuUs }
  }
  for (let round = firstRound; round < firstRound + rounds; round++)
    for (const { title, app } of rotate(running, round))
      await bench.measureInTurns(rowScenario(table, title), round, [app], measure)
}
