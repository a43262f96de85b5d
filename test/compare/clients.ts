/**
 * The load generators of the benchmarks: wrk, ab, the lab's client for new connections, and a
 * fixed-rate client for keep-alive connections.
 */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { ClientProcess } from '../../src/tools/herd/lab/client-process.js'
import type { LabLoad, LabLoadResult, RequestPayloads } from '../../src/tools/herd/lab/lab-load.js'
import { percentile } from '../../src/tools/herd/statistics/statistics.js'
import { now } from '../clients/http.js'
import { resolveEndpoint } from '../clients/tcp.js'
import { LoadClients, type LoadPlan } from '../outside/clients.js'
import type { Measurements } from './comparison.js'
import type { ServerSize } from './servers.js'

const execFileAsync = promisify(execFile)

/** How long wrk or ab may run beyond the measurement time. */
const extraTimeoutMs = 20_000

/** The number of concurrent connections for wrk and ab. */
export const concurrency = 32

export const connectionCloseFlags = ['-H', 'Connection: close']

interface Target {
  readonly port: number
  readonly path?: string
}

export interface Throughput {
  readonly perSecond: number
  /** Socket errors and responses other than 2xx and 3xx. */
  readonly failed: number
}

/**
 * A short warm-up before each measurement, because V8 discards code that went unused while other
 * servers were measured.
 */
export const rewarmSeconds = 3

export async function wrk(
  target: Target,
  seconds: number,
  flags: readonly string[] = [],
): Promise<Throughput> {
  const args = ['-d', `${seconds}s`, '-t', '1', '-c', `${concurrency}`, ...flags, urlOf(target)]
  const { stdout } = await execFileAsync('wrk', args, { timeout: seconds * 1000 + extraTimeoutMs })
  return parseWrkOutput(stdout)
}

export function parseWrkOutput(output: string): Throughput {
  const errors = /Socket errors: (.+)/.exec(output)?.[1] ?? ''
  const counts = [...errors.matchAll(/\d+/g)].map(Number)
  const badStatusCount = Number(/Non-2xx or 3xx responses: (\d+)/.exec(output)?.[1] ?? 0)
  return {
    perSecond: matchNumber(output, /^Requests\/sec: +([\d.]+)/m),
    failed: counts.reduce((sum, count) => sum + count, badStatusCount),
  }
}

/** Runs ab. With the flag -k it uses keep-alive. */
export async function ab(
  target: Target,
  seconds: number,
  flags: readonly string[] = [],
): Promise<Throughput> {
  // With -r, a connection reset is counted instead of ending the run. The large -n is needed
  // because `-t` alone implies 50,000 requests.
  const args = ['-q', '-r', '-t', `${seconds}`, '-n', '10000000', '-c', `${concurrency}`, ...flags]
  const { stdout } = await execFileAsync('ab', [...args, urlOf(target)], {
    timeout: seconds * 1000 + extraTimeoutMs,
  })
  return parseAbOutput(stdout)
}

export function parseAbOutput(output: string): Throughput {
  const badStatusCount = Number(/^Non-2xx responses: +(\d+)/m.exec(output)?.[1] ?? 0)
  return {
    perSecond: matchNumber(output, /^Requests per second: +([\d.]+)/m),
    failed: matchNumber(output, /^Failed requests: +(\d+)/m) + badStatusCount,
  }
}

function urlOf({ port, path = '/fast' }: Target): string {
  return `http://127.0.0.1:${port}${path}`
}

function matchNumber(text: string, pattern: RegExp): number {
  const capturedText = pattern.exec(text)?.[1]
  if (capturedText === undefined) throw new Error(`no ${pattern} in ${text}`)
  return Number(capturedText)
}

/** Clients that reconnect as soon as they are served. No request blocks. */
export const closedLoop = {
  arrivals: { kind: 'loop', clients: concurrency, gapUs: 0 },
  heavyFraction: 0,
} as const

/** Poisson arrivals, of which a fraction blocks the serving process. */
export function poissonLoad(rate: number, heavyFraction = 0) {
  return { arrivals: { kind: 'poisson', rate }, heavyFraction } as const
}

const rawGetRequest = (path: string) =>
  `GET ${path} HTTP/1.1\r\nHost: compare\r\nConnection: close\r\n\r\n`

const requestsByProtocol: Readonly<Record<ServerSize['protocol'], RequestPayloads>> = {
  tcp: { light: 'l', heavy: 'b' },
  http: { light: rawGetRequest('/fast'), heavy: rawGetRequest('/slow') },
}

/**
 * The lab's load client. It opens a new connection for each request, and uses little CPU compared
 * with the server.
 */
export class NewConnectionClient {
  readonly #requests: RequestPayloads
  readonly #client = new ClientProcess()

  constructor(protocol: ServerSize['protocol']) {
    this.#requests = requestsByProtocol[protocol]
  }

  generateLoad(
    { port }: Target,
    load: Pick<LabLoad, 'arrivals' | 'heavyFraction'>,
    seconds: number,
    seed = 1,
  ): Promise<LabLoadResult> {
    const durationMs = seconds * 1000
    return this.#client.generateLoad({
      ...load,
      port,
      requests: this.#requests,
      milliseconds: durationMs,
      seed,
    })
  }

  /**
   * Warms up the JIT, before which a connection costs three times as much. Then sends connections
   * at a moderate rate, to also warm up the code for sleeping and waking.
   */
  async warmUp(target: Target, seconds: number): Promise<void> {
    await this.generateLoad(target, closedLoop, seconds)
    await this.generateLoad(target, poissonLoad(2_000), seconds)
  }

  stop(): Promise<void> {
    return this.#client.stop()
  }
}

/** Extracts p50 and p99 in milliseconds, and the failure count. */
export function latenciesOf({ latencyUs: { p50, p99 }, failed }: LabLoadResult): Measurements {
  return { 'p50 ms': (p50 ?? Number.NaN) / 1000, 'p99 ms': (p99 ?? Number.NaN) / 1000, failed }
}

/**
 * Measures the latency of light requests on keep-alive connections, ignoring the first `settle`
 * seconds.
 */
export async function measureKeepAlive(
  target: Target,
  { seconds, settle, ...plan }: Pick<LoadPlan, 'rate' | 'seconds' | 'slow'> & { settle: number },
): Promise<Measurements> {
  const startedAt = now()
  const endpoints = [resolveEndpoint(target.port)]
  const clients = new LoadClients({
    ...plan,
    to: endpoints,
    seconds: settle + seconds,
    keepAlive: true,
  })
  await clients.finish()
  const { entries } = clients.ledger
  const measuredEntries = entries.filter(({ sentAt }) => sentAt > startedAt + settle * 1_000)
  const answeredEntries = measuredEntries.filter(({ outcome }) => outcome === 'answered')
  const fastLatenciesMs = answeredEntries.flatMap(({ data, took = 0 }) =>
    data.path === '/fast' ? [took] : [],
  )
  return {
    'p50 ms': percentile(fastLatenciesMs, 0.5),
    'p90 ms': percentile(fastLatenciesMs, 0.9),
    'p99 ms': percentile(fastLatenciesMs, 0.99),
    'kept %':
      (100 * answeredEntries.filter(({ data }) => data.isKept).length) / answeredEntries.length,
    failed: measuredEntries.length - answeredEntries.length,
  }
}
