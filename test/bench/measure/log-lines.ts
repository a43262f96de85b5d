/** Measures what a line of a worker's output costs the supervisor, and checks that all arrive. */

import {
  createReadStream,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { waitUntil } from '../../support/harness/processes.js'
import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import {
  floodScenario,
  LineCounter,
  type LineKind,
  lineKinds,
  logServers,
  logWorkers,
  pinoHttpLines,
} from '../line-kinds.js'
import { cpuMs } from '../process-costs.js'
import type { Figures, Server } from '../results.js'

const timeoutMs = 180_000

async function waitForLines(file: string, count: number): Promise<void> {
  const counter = new LineCounter()
  let start = 0
  const haveAllArrived = async () => {
    for await (const piece of createReadStream(file, { start, encoding: 'latin1' })) {
      start += piece.length
      counter.add(piece)
    }
    return counter.count === count
  }
  await waitUntil(haveAllArrived, `${count} lines`, timeoutMs)
}

/** pm2's workers write the file themselves, so its daemon may still be reading its copies. */
function waitUntilIdle(app: App): Promise<void> {
  const isIdle = async () => {
    const beforeUs = app.cpuTimeUs()
    await sleep(20)
    return app.cpuTimeUs() - beforeUs < 1_000
  }
  return waitUntil(isIdle, 'an idle server', timeoutMs)
}

async function measureTurn(
  app: App,
  jobFolder: string,
  { line, perSecond = Number.POSITIVE_INFINITY }: LineKind,
  count: number,
): Promise<Figures> {
  const job = { line, count: count / logWorkers, pauseMs: (1_000 * logWorkers) / perSecond }
  truncateSync(app.outputFile)
  writeFileSync(join(jobFolder, 'next'), JSON.stringify(job))
  const supervisor = app.pids().slice(0, 1)
  const supervisorBeforeMs = cpuMs(supervisor)
  const cpuBeforeUs = app.cpuTimeUs()
  const startedAt = performance.now()
  renameSync(join(jobFolder, 'next'), join(jobFolder, 'job.json'))
  await waitForLines(app.outputFile, count)
  const elapsedMs = performance.now() - startedAt
  await waitUntilIdle(app)
  return {
    supervisorUs: (1_000 * (cpuMs(supervisor) - supervisorBeforeMs)) / count,
    cpuUs: (app.cpuTimeUs() - cpuBeforeUs) / count,
    perSecond: (1_000 * count) / elapsedMs,
  }
}

async function measureKind(bench: Bench, folder: string, kind: LineKind): Promise<void> {
  const { warmUpLines, rounds, lines, floodLines } = bench.plan.logLines
  const start = (server: Server) =>
    bench.startApp(server, {
      file: 'log-lines.mjs',
      workers: logWorkers,
      flags: kind.flags ?? [],
      env: { JOB_FOLDER: join(folder, server) },
      logsToFile: true,
    })
  const print = (app: App, count: number, each = kind) =>
    measureTurn(app, join(folder, app.server), each, count)
  await bench.withApps(logServers, start, async (apps) => {
    const { perSecond, ...unpaced } = kind
    for (const app of apps) {
      await bench.attempt(app.server, async () => {
        await print(app, warmUpLines, unpaced)
        if (perSecond !== undefined) await print(app, perSecond * bench.plan.warmUpSeconds)
      })
    }
    for (let round = 0; round < rounds; round++)
      await bench.measureInTurns(kind.title, round, apps, (app) => print(app, perSecond ?? lines))
    if (kind !== pinoHttpLines) return
    const ours = apps.filter(({ server }) => server === 'preforkd')
    await bench.measureInTurns(floodScenario, 0, ours, (app) => print(app, floodLines))
  })
}

export async function measureLogLines(bench: Bench): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-lines-'))
  try {
    for (const server of logServers) mkdirSync(join(folder, server))
    for (const kind of lineKinds) await measureKind(bench, folder, kind)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
