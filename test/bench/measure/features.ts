/** Measures the CPU time of the features in ../features.ts, and of their plain equivalents. */

import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import net from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import tls from 'node:tls'
import { fileURLToPath } from 'node:url'
import { type CertificatePair, makeCertificate } from '../../support/harness/certificates.js'
import { waitUntil } from '../../support/harness/processes.js'
import type { Bench } from '../bench.js'
import type { App } from '../candidates.js'
import { createRequest, exchange, runExchanges, withConnection } from '../exchange-client.js'
import {
  type Feature,
  featureClientCount,
  featureScenario,
  features,
  type InputSize,
  inputSizes,
  logQueries,
} from '../features.js'
import type { Server } from '../results.js'

const host = '127.0.0.1'
const plainLogPrinter = fileURLToPath(new URL('../served/print-log.mjs', import.meta.url))

export async function measureFeatures(bench: Bench): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-features-'))
  try {
    const certificate = makeCertificate(folder)
    for (const feature of features) await measureFeature(bench, feature, certificate)
    await measureLogs(bench, folder)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}

function startFeature(bench: Bench, server: Server, feature: Feature, pair: CertificatePair) {
  const env = { FEATURE: feature.name, CERT: pair.cert, KEY: pair.key }
  const options = {
    handler: './features.mjs',
    kids: 1,
    // Plain Node.js serves all clients at once too, and so gets the same batches.
    slots: 100,
    ...feature.options,
    ...(feature.name === 'tls' && { tlsCert: pair.cert, tlsKey: pair.key }),
  }
  const spec = { file: 'features-plain.mjs', workers: options.kids, env }
  return bench.startApp(server, server === 'node' ? spec : { ...spec, options })
}

async function measureFeature(bench: Bench, feature: Feature, pair: CertificatePair) {
  const { warmUpSeconds, rounds, turnSeconds } = bench.plan.features
  const secureContext = tls.createSecureContext({ ca: pair.pem })
  const runTurn = async (app: App, { bytes }: InputSize) => {
    const { port } = app
    const cookies = feature.name === 'sticky' ? await openSessions(port, feature) : [undefined]
    const load = {
      connect: () =>
        feature.name === 'tls'
          ? tls.connect({ host, port, secureContext, servername: 'localhost' })
          : net.connect(port, host),
      requests: cookies.map((cookie) => createRequest(feature.head(bytes, cookie), bytes)),
      keepsAlive: feature.options.protocol === 'http',
      clients: featureClientCount,
    }
    const cpuBeforeUs = app.cpuTimeUs()
    const count = await runExchanges(load, turnSeconds)
    return { cpuUs: (app.cpuTimeUs() - cpuBeforeUs) / count }
  }
  const start = (server: Server) => startFeature(bench, server, feature, pair)
  await bench.withApps(['node', 'preforkd', 'library', 'before'], start, async (apps) => {
    for (const size of inputSizes) {
      // The small exchanges have warmed up most of the code.
      const warmUpRounds = size.name === 'small' ? Math.round(warmUpSeconds / turnSeconds) : 1
      for (let round = 0; round < warmUpRounds; round++)
        for (const app of apps) await bench.attempt(app.server, () => runTurn(app, size))
      for (let round = 0; round < rounds; round++)
        await bench.measureInTurns(featureScenario(feature, size), round, apps, (app) =>
          runTurn(app, size),
        )
    }
  })
}

/** Returns a cookie of each of the two workers. With both in turn, half the requests are relayed. */
async function openSessions(port: number, { head }: Feature): Promise<string[]> {
  const cookies = new Set<string>()
  const hasBoth = async () => {
    const start = await withConnection(net.connect(port, host), (socket) =>
      exchange(socket, createRequest(head(1), 1)),
    )
    return cookies.add(/session=\d+/.exec(start)?.[0] ?? '').size === 2
  }
  await waitUntil(hasBoth, 'a session in each worker')
  return [...cookies]
}

async function measureLogs(bench: Bench, folder: string): Promise<void> {
  const logFile = join(folder, 'server.log')
  const controlOf = (server: Server) => join(folder, `${server}.sock`)
  const start = (server: Server) => {
    const options = {
      program: 'cat',
      kids: 1,
      logFile,
      logLevel: 'error',
      control: controlOf(server),
    }
    return bench.startApp(server, { file: 'hello.mjs', workers: 1, options })
  }
  await bench.withApps(['preforkd', 'before'], start, async (apps) => {
    // The plain script reads the same file, and needs no server of its own.
    const readers = [...apps, { ...(apps[0] as App), server: 'node' as const }]
    for (const size of inputSizes) {
      writeFileSync(logFile, createLog(size.lines))
      for (const query of logQueries) {
        const commandOf = ({ server, preforkdCli }: App) =>
          server === 'node'
            ? [plainLogPrinter, logFile, `${query.minLevel}`]
            : [preforkdCli, 'logs', '--control', controlOf(server), ...query.flags]
        for (let round = 0; round < bench.plan.features.rounds; round++)
          await bench.measureInTurns(featureScenario(query, size), round, readers, async (app) => ({
            cpuUs: timeNode(commandOf(app), query.minLevel === 0 ? size.lines : 1),
          }))
      }
    }
  })
}

/** The lines of an app that logs JSON. The first is an error. */
function createLog(lineCount: number): string {
  const startTime = Date.now() - lineCount
  const createLine = (_: unknown, index: number) =>
    JSON.stringify({
      level: index === 0 ? 50 : 30,
      time: startTime + index,
      pid: 1_234,
      kid: 1,
      stream: 'stdout',
      req: { id: index, method: 'GET', url: `/orders/${index}`, remoteAddress: '192.0.2.1' },
      res: { statusCode: 200 },
      responseTime: 12,
      msg: 'request completed',
    })
  return `${Array.from({ length: lineCount }, createLine).join('\n')}\n`
}

/**
 * Runs node, and returns its CPU time in microseconds.
 * @throws Error if it prints another number of lines
 */
function timeNode(args: readonly string[], lineCount: number): number {
  const { stdout, stderr } = spawnSync(
    'bash',
    [
      '--norc',
      '-c',
      'TIMEFORMAT="%3U %3S"; { time "$@"; } | wc -l',
      'bash',
      process.execPath,
      ...args,
    ],
    { encoding: 'utf8', env: { PATH: process.env.PATH }, timeout: 60_000 },
  )
  if (Number(stdout) !== lineCount)
    throw new Error(`it printed ${Number(stdout)} of ${lineCount} lines: ${stderr}`)
  const [userSeconds = 0, systemSeconds = 0] = stderr.trim().split(/\s/).slice(-2).map(Number)
  return 1e6 * (userSeconds + systemSeconds)
}
