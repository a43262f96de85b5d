/** Runs wrk, the load generator for maximum throughput. */

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** How long a load generator may run beyond the measurement time. */
export const extraTimeoutMs = 20_000
export const clientCount = 32

export interface Throughput {
  readonly requests: number
  readonly perSecond: number
  /** Socket errors and responses other than 2xx and 3xx. */
  readonly failed: number
}

/** Sends requests as fast as they are answered. */
export type Load = (port: number, seconds: number) => Promise<Throughput>

export async function runWrk(
  port: number,
  seconds: number,
  headers: readonly string[] = [],
  path = '/',
): Promise<Throughput> {
  const url = `http://127.0.0.1:${port}${path}`
  const args = [
    '-t1',
    `-c${clientCount}`,
    `-d${seconds}s`,
    ...headers.flatMap((each) => ['-H', each]),
    url,
  ]
  const timeout = seconds * 1_000 + extraTimeoutMs
  const { stdout } = await promisify(execFile)('wrk', args, { timeout })
  return parseWrkOutput(stdout)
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
