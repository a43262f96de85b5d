/** Compiles and runs echo-client.c, the load generator for plain TCP. */

import { execFileSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { root } from '../docs-generator/pages.js'
import { clientCount, type RunningLoad, runLoadGenerator } from './wrk.js'

const program = join(root, '.results/echo-client')

export function compileEchoClient(): void {
  mkdirSync(dirname(program), { recursive: true })
  execFileSync('cc', ['-O2', '-o', program, join(root, 'test/bench/echo-client.c')])
}

export function runEchoClient(port: number, seconds: number, clients = clientCount): RunningLoad {
  return runLoadGenerator(program, [port, clients, seconds].map(String), seconds, (output) => {
    const [requests = 0, failed = 0] = output.split(' ').map(Number)
    return { requests, perSecond: requests / seconds, failed }
  })
}
