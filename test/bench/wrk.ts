/** Runs wrk, the load generator for maximum throughput. */

import { execFile, type PromiseWithChild } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

/** How long a load generator may run beyond the measurement time. */
const extraTimeoutMs = 20_000
/** Only a bound, for a load that ends after a number of requests. */
const maxCountedSeconds = 300
export const clientCount = 32

export interface Throughput {
  readonly requests: number
  readonly perSecond: number
  /** Socket errors and responses other than 2xx and 3xx. */
  readonly failed: number
}

/** On SIGINT, the generator ends early and still reports. */
export type RunningLoad = PromiseWithChild<Throughput>

/** Sends requests as fast as they are answered. */
export type Load = (port: number, seconds: number) => Promise<Throughput>

export function runLoadGenerator(
  program: string,
  args: readonly string[],
  seconds: number,
  parseOutput: (output: string) => Throughput,
): RunningLoad {
  const timeout = seconds * 1_000 + extraTimeoutMs
  // A paused process would not react to SIGTERM.
  const run = promisify(execFile)(program, args, { timeout, killSignal: 'SIGKILL' })
  const result = run.then(({ stdout }) => parseOutput(stdout))
  return Object.assign(result, { child: run.child })
}

export function runWrk(
  port: number,
  seconds: number,
  headers: readonly string[] = [],
  path = '/',
  clients = clientCount,
): RunningLoad {
  const url = `http://127.0.0.1:${port}${path}`
  const args = [
    '-t1',
    `-c${clients}`,
    `-d${seconds}s`,
    // The default of 2 s is too close to the pause between two time slices.
    '--timeout=5s',
    ...headers.flatMap((each) => ['-H', each]),
    url,
  ]
  return runLoadGenerator('wrk', args, seconds, parseWrkOutput)
}

/**
 * Sends `count` requests on keep-alive connections, plus those that are then in flight.
 * @throws Error if fewer are answered
 */
export async function runWrkForCount(port: number, count: number): Promise<Throughput> {
  const script = fileURLToPath(new URL('count-responses.lua', import.meta.url))
  const args = [
    '-t1',
    `-c${clientCount}`,
    `-d${maxCountedSeconds}s`,
    `--script=${script}`,
    `http://127.0.0.1:${port}/`,
    `${count}`,
  ]
  const load = runLoadGenerator('wrk', args, maxCountedSeconds, parseWrkOutput)
  load.child.stderr?.once('data', () => load.child.kill('SIGINT'))
  const result = await load
  if (result.requests < count)
    throw new Error(`it answered ${result.requests} of ${count} requests`)
  return result
}

export function parseWrkOutput(output: string): Throughput {
  const errors = /Socket errors: (.+)/.exec(output)?.[1] ?? ''
  const counts = [...errors.matchAll(/\d+/g)].map(Number)
  const badStatusCount = Number(/Non-2xx or 3xx responses: (\d+)/.exec(output)?.[1] ?? 0)
  return {
    requests: matchNumber(output, /(\d+) requests in/),
    perSecond: matchNumber(output, /^Requests\/sec: +([\d.]+)/m),
    failed: counts.reduce((sum, count) => sum + count, badStatusCount),
  }
}

function matchNumber(text: string, pattern: RegExp): number {
  const capturedText = pattern.exec(text)?.[1]
  if (capturedText === undefined) throw new Error(`no ${pattern} in ${text}`)
  return Number(capturedText)
}
