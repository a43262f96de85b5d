/**
 * The load generators of the benchmarks: wrk, ab, the lab's client for new connections, and a
 * fixed-rate client for keep-alive connections.
 */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { ClientProcess } from '../../src/tools/herd/lab/client-process.js'
import type { LabLoad, LabLoadResult, Requests } from '../../src/tools/herd/lab/lab-load.js'
import { percentile } from '../../src/tools/herd/statistics/statistics.js'
import { now } from '../clients/http.js'
import { placeOf } from '../clients/tcp.js'
import { Clients, type Plan } from '../outside/clients.js'
import type { Figures } from './contest.js'
import type { Size } from './servers.js'

const run = promisify(execFile)

/** How long wrk or ab may run beyond the measurement time. */
const patience = 20_000

/** The number of concurrent connections for wrk and ab. */
export const many = 32

export const closing = ['-H', 'Connection: close']

interface Served {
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
export const again = 3

export async function wrk(
  served: Served,
  seconds: number,
  flags: readonly string[] = [],
): Promise<Throughput> {
  const words = ['-d', `${seconds}s`, '-t', '1', '-c', `${many}`, ...flags, urlOf(served)]
  const { stdout } = await run('wrk', words, { timeout: seconds * 1000 + patience })
  return readWrk(stdout)
}

export function readWrk(printed: string): Throughput {
  const errors = /Socket errors: (.+)/.exec(printed)?.[1] ?? ''
  const counts = [...errors.matchAll(/\d+/g)].map(Number)
  const others = Number(/Non-2xx or 3xx responses: (\d+)/.exec(printed)?.[1] ?? 0)
  return {
    perSecond: numberIn(printed, /^Requests\/sec: +([\d.]+)/m),
    failed: counts.reduce((sum, count) => sum + count, others),
  }
}

/** Runs ab. With the flag -k it uses keep-alive. */
export async function ab(
  served: Served,
  seconds: number,
  flags: readonly string[] = [],
): Promise<Throughput> {
  // With -r, a connection reset is counted instead of ending the run. The large -n is needed
  // because `-t` alone implies 50,000 requests.
  const words = ['-q', '-r', '-t', `${seconds}`, '-n', '10000000', '-c', `${many}`, ...flags]
  const { stdout } = await run('ab', [...words, urlOf(served)], {
    timeout: seconds * 1000 + patience,
  })
  return readAb(stdout)
}

export function readAb(printed: string): Throughput {
  const others = Number(/^Non-2xx responses: +(\d+)/m.exec(printed)?.[1] ?? 0)
  return {
    perSecond: numberIn(printed, /^Requests per second: +([\d.]+)/m),
    failed: numberIn(printed, /^Failed requests: +(\d+)/m) + others,
  }
}

function urlOf({ port, path = '/fast' }: Served): string {
  return `http://127.0.0.1:${port}${path}`
}

function numberIn(text: string, pattern: RegExp): number {
  const found = pattern.exec(text)?.[1]
  if (found === undefined) throw new Error(`no ${pattern} in ${text}`)
  return Number(found)
}

/** Clients that reconnect as soon as they are served. No request blocks. */
export const closedLoop = {
  arrivals: { kind: 'loop', clients: many, gapUs: 0 },
  workPart: 0,
} as const

/** Poisson arrivals, of which a fraction blocks the serving process. */
export function atRate(rate: number, workPart = 0) {
  return { arrivals: { kind: 'poisson', rate }, workPart } as const
}

const get = (path: string) => `GET ${path} HTTP/1.1\r\nHost: compare\r\nConnection: close\r\n\r\n`

const requests: Readonly<Record<Size['protocol'], Requests>> = {
  tcp: { light: 'l', works: 'b' },
  http: { light: get('/fast'), works: get('/slow') },
}

/**
 * The lab's load client. It opens a new connection for each request, and uses little CPU compared
 * with the server.
 */
export class NewConnections {
  readonly #requests: Requests
  readonly #client = new ClientProcess()

  constructor(protocol: Size['protocol']) {
    this.#requests = requests[protocol]
  }

  make(
    { port }: Served,
    load: Pick<LabLoad, 'arrivals' | 'workPart'>,
    seconds: number,
    seed = 1,
  ): Promise<LabLoadResult> {
    const milliseconds = seconds * 1000
    return this.#client.make({ ...load, port, requests: this.#requests, milliseconds, seed })
  }

  /**
   * Warms up the JIT, before which a connection costs three times as much. Then sends connections
   * at a moderate rate, to also warm up the code for sleeping and waking.
   */
  async warmUp(served: Served, seconds: number): Promise<void> {
    await this.make(served, closedLoop, seconds)
    await this.make(served, atRate(2_000), seconds)
  }

  stop(): Promise<void> {
    return this.#client.stop()
  }
}

/** Extracts p50 and p99 in milliseconds, and the failure count. */
export function latenciesOf({ latencyUs: { p50, p99 }, failed }: LabLoadResult): Figures {
  return { 'p50 ms': (p50 ?? Number.NaN) / 1000, 'p99 ms': (p99 ?? Number.NaN) / 1000, failed }
}

/**
 * Measures the latency of light requests on keep-alive connections, ignoring the first `settle`
 * seconds.
 */
export async function askKept(
  served: Served,
  { seconds, settle, ...plan }: Pick<Plan, 'rate' | 'seconds' | 'slow'> & { settle: number },
): Promise<Figures> {
  const begun = now()
  const to = [placeOf(served.port)]
  const clients = new Clients({ ...plan, to, seconds: settle + seconds, keeps: true })
  await clients.finish()
  const { entries } = clients.ledger
  const late = entries.filter(({ sentAt }) => sentAt > begun + settle * 1_000)
  const answered = late.filter(({ became }) => became === 'answered')
  const light = answered.flatMap(({ told, took = 0 }) => (told.path === '/fast' ? [took] : []))
  return {
    'p50 ms': percentile(light, 0.5),
    'p90 ms': percentile(light, 0.9),
    'p99 ms': percentile(light, 0.99),
    'kept %': (100 * answered.filter(({ told }) => told.isKept).length) / answered.length,
    failed: late.length - answered.length,
  }
}
