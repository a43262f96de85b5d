/**
 * Benchmarks requests per second without keep-alive against alternative servers, as far as they are
 * installed.
 */

import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { skipIfMissing } from '../process/peers.js'
import type { BenchOptions } from './arguments.js'
import { connectionCloseFlags, rewarmSeconds, wrk } from './clients.js'
import { runComparison } from './comparison.js'
import {
  type RunningServer,
  siblingPath,
  standardCandidates,
  startPreforkd,
  startProgram,
} from './servers.js'

const processCount = 4

const wsgiApp = `def application(environ, start_response):
    start_response('200 OK', [('Content-Length', '1'), ('Connection', 'close')])
    return [b'x']
`

export async function benchPeers(options: BenchOptions): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-peers-'))
  const blockingFlags = ['--blocking', 'on', '--handler', siblingPath('./served/blocks.mjs')]
  const size = ['--listen', '127.0.0.1:0', '--kids', `${processCount}`, '--slots', '8']
  try {
    await runComparison(options, {
      title: `requests/s, ${processCount} processes`,
      candidates: [
        ...standardCandidates(options, { protocol: 'http', kids: processCount, slots: 8 }),
        {
          name: 'preforkd, blocking',
          start: () => startPreforkd(options.dist, [...blockingFlags, ...size, ...options.flags]),
        },
        {
          name: 'kids in C that block',
          async start() {
            if (skipIfMissing('cc')) return undefined
            const program = join(folder, 'accepts')
            execFileSync('cc', ['-O2', '-o', program, siblingPath('./served/accepts.c')])
            return startProgram((port) => [program, `${port}`, `${processCount}`])
          },
        },
        {
          name: 'gunicorn, sync',
          async start() {
            if (skipIfMissing('gunicorn')) return undefined
            writeFileSync(join(folder, 'app.py'), wsgiApp)
            const flags = ['-w', `${processCount}`, '--chdir', folder, 'app']
            return startProgram((port) => ['gunicorn', '-b', `127.0.0.1:${port}`, ...flags])
          },
        },
      ],
      warmUp: (server) => wrk(server, options.warmUpSeconds, connectionCloseFlags),
      async measure(server: RunningServer) {
        await wrk(server, rewarmSeconds, connectionCloseFlags)
        const { perSecond, failed } = await wrk(server, options.seconds, connectionCloseFlags)
        return { 'requests/s': perSecond, failed }
      },
    })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
