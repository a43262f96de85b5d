/** Compiles and runs echo-client.c, the load generator for plain TCP. */

import { execFile, execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { root } from '../docs/pages.js'
import { clientCount, extraTimeoutMs, type Throughput } from './wrk.js'

const program = join(root, '.results/echo-client')

export function compileEchoClient(): void {
  mkdirSync(dirname(program), { recursive: true })
  execFileSync('cc', ['-O2', '-o', program, join(root, 'test/bench/echo-client.c')])
}

export async function runEchoClient(port: number, seconds: number): Promise<Throughput> {
  const args = [port, clientCount, seconds].map(String)
  const timeout = seconds * 1_000 + extraTimeoutMs
  const { stdout } = await promisify(execFile)(program, args, { timeout })
  const [requests = 0, failed = 0] = stdout.split(' ').map(Number)
  return { requests, perSecond: requests / seconds, failed }
}
