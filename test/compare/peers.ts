/**
 * Benchmarks requests per second without keep-alive against alternative servers, as far as they are
 * installed.
 */

import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { without } from '../process/peers.js'
import type { Arguments } from './arguments.js'
import { again, closing, wrk } from './clients.js'
import { hold } from './contest.js'
import { beside, type Running, startPreforkd, startProgram, usualContestants } from './servers.js'

const processes = 4

const wsgi = `def application(environ, start_response):
    start_response('200 OK', [('Content-Length', '1'), ('Connection', 'close')])
    return [b'x']
`

export async function peers(given: Arguments): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'preforkd-peers-'))
  const blocking = ['--blocking', 'on', '--handler', beside('./served/blocks.mjs')]
  const size = ['--listen', '127.0.0.1:0', '--kids', `${processes}`, '--slots', '8']
  try {
    await hold(given, {
      title: `requests/s, ${processes} processes`,
      contestants: [
        ...usualContestants(given, { protocol: 'http', kids: processes, slots: 8 }),
        {
          name: 'preforkd, blocking',
          start: () => startPreforkd(given.dist, [...blocking, ...size, ...given.flags]),
        },
        {
          name: 'kids in C that block',
          async start() {
            if (without('cc')) return undefined
            const program = join(folder, 'accepts')
            execFileSync('cc', ['-O2', '-o', program, beside('./served/accepts.c')])
            return startProgram((port) => [program, `${port}`, `${processes}`])
          },
        },
        {
          name: 'gunicorn, sync',
          async start() {
            if (without('gunicorn')) return undefined
            writeFileSync(join(folder, 'app.py'), wsgi)
            const flags = ['-w', `${processes}`, '--chdir', folder, 'app']
            return startProgram((port) => ['gunicorn', '-b', `127.0.0.1:${port}`, ...flags])
          },
        },
      ],
      warmUp: (server) => wrk(server, given.warmUp, closing),
      async measure(server: Running) {
        await wrk(server, again, closing)
        const { perSecond, failed } = await wrk(server, given.seconds, closing)
        return { 'requests/s': perSecond, failed }
      },
    })
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
}
