/** Compares handlers and programs with the classic servers that they replace. */

import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { root } from '../../integration/docs/pages.js'
import { type Bench, rotate } from '../bench.js'
import type { App } from '../candidates.js'
import {
  type ClassicRow,
  type ClassicTable,
  classicTables,
  echoProgram,
} from '../classic-servers.js'
import { compileEchoClient, runEchoClient } from '../echo-client.js'
import type { Figures, Server } from '../results.js'
import { searchPath } from '../servers.js'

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
  for (const table of classicTables) {
    const rows = table.rows.filter((row) => isInstalled(bench, row))
    await withRows(bench, rows, (running) => measureTable(bench, table, running))
  }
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
function withRows(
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

async function measureTable(
  bench: Bench,
  { turnSeconds }: ClassicTable,
  running: readonly RunningRow[],
): Promise<void> {
  const { seconds, warmUpSeconds } = bench.plan.classic
  const measure = async ({ port }: App): Promise<Figures> => {
    const { requests, perSecond, failed } = await runEchoClient(port, turnSeconds)
    await sleep(1_000 * pauseShare * turnSeconds)
    if (requests === 0) throw new Error('it has answered no request')
    return { perSecond, failed }
  }
  for (let second = 0; second < warmUpSeconds; second++)
    for (const { app } of running) await bench.attempt(app.server, () => runEchoClient(app.port, 1))
  for (let round = 0; round < seconds / turnSeconds; round++)
    for (const { title, app } of rotate(running, round))
      await bench.measureInTurns(title, round, [app], measure)
}
